"""Compares what proofs say about a run with what browsing derives from its tables."""

import runpy
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from chainsim.api.chains import block_source
from chainsim.api.proofs import prove
from chainsim.api.results import Run
from chainsim.chain.proofs.checking import check_proof
from chainsim.chain.proofs.file import Proof, encode_proof
from chainsim.chain.proofs.wording import sentence
from chainsim.support.exit_codes import Refused
from nodes.ledger.outcomes.deals import ENDED

EXAMPLE = Path(__file__).parents[2] / "docs/examples/verify_proof.py"
_verify = runpy.run_path(str(EXAMPLE))["verify"]


def outsiders_facts(proof: object, genesis: object) -> dict | None:
    """The fact that the manual's verifier reads in a proof; None if it rejects the proof."""
    with TemporaryDirectory() as folder:
        paths = Path(folder, "proof.json"), Path(folder, "genesis.json")
        for path, content in zip(paths, (proof, genesis), strict=True):
            path.write_bytes(msgspec.json.encode(content))
        try:
            return _verify(*paths)
        except ValueError:
            return None


def proof_cases(run: Run) -> Iterator[str]:
    """Proves the holders of cash, and one transaction of each type and outcome. Yields an empty
    string for each case that holds, or else its sentence."""
    with block_source(run.folder) as source:
        genesis = source.origin.genesis
        covered = max((slot.height for slot in source.slots() if slot.checkpoint), default=0)
        if not covered or not source.origin.vote_type:
            return
    entries = run.chain.find("transactions").transactions
    kinds = {(e.type, e.outcome): e.id for e in entries if e.height and e.height <= covered}
    for shown in run.chain.transactions(kinds.values()):
        made, _ = prove(run.folder, shown)
        signed = check_proof(msgspec.json.decode(encode_proof(made.proof), type=Proof), genesis)
        proven, text = signed.fact.transaction, sentence(signed)
        yield "" if (proven.height, proven.line) == (shown.height, shown.line) else text
        yield "" if outsiders_facts(made.proof, genesis) else f"only chainsim accepts: {text}"
        if proven.deal and not made.is_outdated and not shown.type.endswith("_CANCEL"):
            status = proven.deal.status
            expected = (status.lower(),) if status in ENDED else ("waiting", "unfilled")
            yield "" if shown.outcome in expected else text
    cash = run.chain.holders(genesis.currency)
    if cash.holders:
        try:
            made, _ = prove(run.folder, cash)
        except Refused as error:  # all cash was minted after the last checkpoint
            is_later = covered < source.height and "no holdings to prove" in str(error)
            yield "" if is_later else str(error)
            return
        held = {holding.account: holding.minor for holding in made.signed.fact.holdings}
        is_final = held == {holder.account: holder.balance.minor for holder in cash.holders}
        yield "" if is_final or made.is_outdated else sentence(made.signed)
