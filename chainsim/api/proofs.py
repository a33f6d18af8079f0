"""Proves what was found by browsing the folder of a run or a validator."""

from __future__ import annotations

from pathlib import Path

from chainsim.api.chains import block_source, fork_note, stored_summary
from chainsim.chain.browse import values
from chainsim.chain.proofs import wording
from chainsim.chain.proofs.making import MadeProof, Subject, checkpoint_remedy, make_proof
from chainsim.chain.walk import Progress
from chainsim.results.storage.run_folder import is_validator
from chainsim.support.exit_codes import Refused
from chainsim.support.text.prose import first_few
from nodes.ledger.genesis import Genesis


def prove(
    folder: Path, found: values.Shown, progress: Progress | None = None
) -> tuple[MadeProof, list[str]]:
    """A proof, and what its maker should know about it. Raises ``Refused`` and ``Damage``."""
    with block_source(folder) as source:
        subject = _subject(found, source.origin.genesis)
        further = {}
        if is_validator(folder):
            from chainsim.processes.deployed.stored_chain import StoredChain, journal_checkpoints

            # Without them, a proof needs every header up to the validator's last checkpoint.
            assert isinstance(source, StoredChain)
            further = journal_checkpoints(source.folder)
        made = make_proof(source, subject, further, progress)
    notes = []
    if made.is_outdated:
        notes.append(
            f"This is out of date: it changed by block {source.height:,}, whose results no "
            f"checkpoint signs. {checkpoint_remedy(source, source.height)}"
        )
    elif made.is_outdated is None:
        notes.append("This may be out of date: the folder lacks some later blocks.")
    if fork := fork_note(stored_summary(folder)):
        notes.append(f"{fork} Another branch may prove the opposite, and no proof shows that.")
    if source.origin.is_seeded:
        notes.append(wording.DEMONSTRATION)
    return made, [*notes, wording.DISCLOSURE]


def _subject(found: values.Shown, genesis: Genesis) -> Subject:
    match found:
        case values.Transaction(height=int(height), position=int(position)):
            return Subject(height, position)
        case values.Transaction():
            raise Refused(f"{found.id} is in no block of this chain, so nothing proves it")
        case values.Account() if not found.statements:
            if found.owner not in (None, found.id):
                # The account was never used, so it is unknown which asset the user has in mind.
                assets = (*genesis.currencies, *(series.id for series in genesis.series))
                return Subject(holdings=tuple((found.id, asset) for asset in assets))
            raise Refused(f"{found.id} has no holdings to prove; name an account")
        case values.Account():
            return Subject(holdings=tuple((each.account, each.asset) for each in found.statements))
        case values.Asset():
            return Subject(asset=found.id)
        case values.Block() | values.Transactions():
            names = [entry.id for entry in found.transactions]
        case values.Matches():
            names = [match.name for match in found.matches]
        case _:
            names = []
    choice = f"; choose from {', '.join(first_few(names))}" if names else ""
    raise Refused(f"--proof needs one transaction, account, party or asset as WHAT{choice}")
