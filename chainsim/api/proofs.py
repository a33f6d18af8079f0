"""Makes the proof of ``chainsim show --proof``, from the folder of a run or a validator.

The proof is about a transaction, an account or an asset that the user has looked up. It leads to a
*checkpoint*, a state that a quorum has signed, so anybody with the genesis can verify it offline.
"""

from pathlib import Path

from chainsim.api.chains import block_source, fork_note, stored_summary
from chainsim.chain.browse import values
from chainsim.chain.browse.reserves import last_statements, refused_backing
from chainsim.chain.proofs import wording
from chainsim.chain.proofs.making import MadeProof, Subject, checkpoint_remedy, make_proof
from chainsim.chain.walk import Progress
from chainsim.results.figures.money.shortfalls import StockStatement, stock_statements_in
from chainsim.results.storage.run_folder import is_node_folder
from chainsim.support.exit_codes import Refused
from chainsim.support.text.prose import first_few
from chainsim.support.text.quantities import format_ppm_percent
from nodes.block import Block
from nodes.ledger.genesis import Genesis


def prove(
    folder: Path, shown: values.Shown, progress: Progress | None = None
) -> tuple[MadeProof, list[str]]:
    """Returns a proof of ``shown``, and caveats for the user. Raises ``Refused`` and ``Damage``."""
    with block_source(folder) as source:
        subject = _subject_to_prove(shown, source.origin.genesis)
        extra_checkpoints = {}
        if is_node_folder(folder):
            from chainsim.processes.deployed.stored_chain import StoredChain, journal_checkpoints

            # Without the checkpoints in the validator's own records, a proof needs every header
            # up to its last checkpoint.
            assert isinstance(source, StoredChain)
            extra_checkpoints = journal_checkpoints(source.folder)
        statements: list[StockStatement] = []

        def keep_statements(block: Block) -> None:
            statements.extend(stock_statements_in([block]))

        made = make_proof(source, subject, extra_checkpoints, progress, keep_statements)
    # The ledger's state has no trace of a refused statement, and so no proof has.
    stated = last_statements(statements)
    notes = [
        f"The proof can't show that the vault later stated a stock that covers only "
        f"{format_ppm_percent(refused.backed_ppm)} of {series}, because the ledger refused that."
        for series in made.signed.fact.tokens
        if (refused := refused_backing(stated, series, int))
    ]
    if made.is_outdated:
        notes.append(
            f"This is out of date: it changed by block {source.height:,}, whose results no "
            f"checkpoint signs. {checkpoint_remedy(source, source.height)}"
        )
    elif made.is_outdated is None:
        notes.append("This may be out of date: the folder lacks some later blocks.")
    if fork := fork_note(stored_summary(folder)):
        notes.append(f"{fork} Another branch may prove the opposite, and no proof shows that.")
    # Keys that derive from a simulation's seed are no secret, so the proof is only a demonstration.
    if source.origin.is_seeded:
        notes.append(wording.DEMONSTRATION)
    return made, [*notes, wording.DISCLOSURE]


def _subject_to_prove(shown: values.Shown, genesis: Genesis) -> Subject:
    """The fact to prove about ``shown``. Raises ``Refused`` unless there is exactly one."""
    match shown:
        case values.Transaction(height=int(height), position=int(position)):
            return Subject(height, position)
        case values.Transaction():
            raise Refused(f"{shown.id} is in no block of this chain, so nothing proves it")
        case values.Account() if not shown.statements:
            if shown.owner not in (None, shown.id):
                # The account was never used, so it is unknown which asset the user has in mind.
                assets = (*genesis.currencies, *(series.id for series in genesis.series))
                return Subject(holdings=tuple((shown.id, asset) for asset in assets))
            raise Refused(f"{shown.id} has no holdings to prove; name an account")
        case values.Account():
            return Subject(
                holdings=tuple(
                    (statement.account, statement.asset) for statement in shown.statements
                )
            )
        case values.Asset():
            return Subject(asset=shown.id)
        case values.Block() | values.Transactions():
            names = [entry.id for entry in shown.transactions]
        case values.Matches():
            names = [match.name for match in shown.matches]
        case _:
            names = []
    choice = f"; choose from {', '.join(first_few(names))}" if names else ""
    raise Refused(f"--proof needs one transaction, account, party or asset as WHAT{choice}")
