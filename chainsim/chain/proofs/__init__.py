"""Proofs of a transaction or of holdings, which anyone can check with the chain's genesis alone.

- ``file``: the format of a proof.
- ``making``: collects a proof from a stored chain.
- ``checking``: verifies its signatures and hashes.
- ``facts``: reads what the verified data says.
- ``wording``: prints that as a sentence.
- ``names``: keeps a sender's free text out of that sentence.

docs/reference/proof-format.md specifies what is valid.
"""
