"""Proofs of a transaction or of holdings, which anyone can check with the chain's genesis alone.

``file`` is the format, ``making`` collects a proof from a stored chain, and ``checking`` verifies
its signatures and hashes. ``facts`` reads what the verified data says, and ``wording`` prints it.
``names`` tells ids from free text. docs/reference/proof-format.md specifies what is valid.
"""
