"""After a recovery, tells a party what became of its unfinished requests, and records that.

In a recovery, a *successor* network replaces a chain that lost its quorum, and the last blocks may
be lost. The successor inherits the old chain's *reply table*, which has the results of each party's
most recent requests. This module compares it with the party's own record of its requests
(``Intents``).
"""

import msgspec

from chainsim.checks.results import outcome_of
from chainsim.processes.deployed.folder import Folder
from chainsim.processes.deployed.history import History
from chainsim.processes.deployed.intents import FORGOTTEN, LEFT_OUT, Intent, Intents, Result
from chainsim.processes.deployed.outcomes import final_result
from chainsim.processes.recovery.definition import Definition
from chainsim.trace import records
from nodes.ledger.values.replies import ReplyTable
from nodes.state_tree import StateTree
from scenarios.values.client_ids import client_id


def settle(folder: Folder, definition: Definition) -> list[str]:
    """Records the outcome of each request that had no result or whose block was lost, and returns a
    sentence for each. If a request had no effect, its reference (idempotency key) can be used
    again."""
    genesis, intents = definition.genesis, Intents(folder.path)
    assert genesis.predecessor
    chain = genesis.predecessor.chain.hex()
    _adopt_last_request(folder, intents, chain)
    table = ReplyTable(genesis.policies.request_window)
    table.install(StateTree().update(definition.replies_of(folder.id)))
    answers = []
    # First withdraw the results that came from blocks which the recovery has lost.
    intents.void_lost(genesis.predecessor)
    for ticket, before in list(intents.results.items()):
        intent, number = intents.by_ticket[ticket], before.number
        if intent.chain != chain or number is None or before.code:
            continue
        # ``void_lost`` leaves a detail like "...: it got OK in block 9, which is LOST". Reuse its
        # ending.
        if before.is_left_out and (lost := before.detail.partition(": it ")[2]):
            result, fate = before, f"{lost}. Submit it again"
        elif outcome := outcome_of(table.cached(folder.id, number) or b""):
            result = final_result(intent, number, outcome)
            fate = f"is final with {result.code} in block {result.height} of the retired chain"
        elif table.has_passed(folder.id, number):
            result = Result(number=number, detail=before.detail or FORGOTTEN)
            fate = "is too old to look up, and may have taken effect"
        else:
            result = Result(number=number, detail=LEFT_OUT)
            fate = "has no effect on the successor. Submit it again"
        intents.update(ticket, result)
        reference = f" (reference {intent.reference})" if intent.reference else ""
        answers.append(f"Request {number} of {folder.id}{reference} {fate}.")
    intents.sync()
    return answers


def _adopt_last_request(folder: Folder, intents: Intents, chain: str) -> None:
    """Older releases kept no record of ``Intents``. For such a folder, this creates one entry, from
    the last request in the party's trace file."""
    if intents.by_ticket:
        return
    last = History(folder, client_id(folder.id, folder.spec.directory)).last_request()
    if isinstance(last, records.Submitted | records.Final | records.Refused):
        result = Result(number=last.number)
        if isinstance(last, records.Final) and (outcome := outcome_of(last.result)):
            result = Result(number=last.number, chain=chain, **msgspec.structs.asdict(outcome))
        intents.begin([Intent(last.number, chain, b"")])
        intents.update(last.number, result)
