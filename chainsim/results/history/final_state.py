"""Reads the state of the nodes and their ledgers at the end of a run, for the checks and the
summary.

Most results come from the run's trace. This module instead looks directly at the simulated nodes.
"""

from collections import Counter
from collections.abc import Callable, Container, Mapping, Sequence
from functools import cache

from msgspec.structs import replace

from chainsim.checks.context import LedgerStatus, NodeStatus, RunEnd
from chainsim.results.history.receipts import receipts_of
from chainsim.simulation.faults.impairments import withheld_messages
from chainsim.simulation.world import World
from consensus.common.waits import Halted, Idle
from consensus.types import NodeId
from nodes.block import Block
from nodes.client import Client
from nodes.ledger.execution import Ledger
from nodes.ledger.store.kinds import Key
from nodes.ledger.values.records import Balance, BalanceKey, amounts_by_partition
from nodes.validator import Validator


def read(world: World, honest: set[NodeId], left_out: Container[NodeId] = ()) -> RunEnd:
    """Collects the final state of nodes, ledgers and clients for the checks.

    The fault ``diverge`` corrupts a ledger on purpose. Its changes are undone in the result, so
    that the checks don't report them. After a fork, ``left_out`` names the nodes on the other
    branches; the full ledger entries are not taken from those.
    """
    running = {
        host.id: node
        for host in world.validators
        if host.id in honest and isinstance(node := world.node(host.id), Validator)
    }
    corrections = {
        id_: world.faults.miscalculations.corrections(node) for id_, node in running.items()
    }
    on_chain = [id_ for id_ in running if id_ not in left_out]
    furthest = max(on_chain, key=lambda id_: running[id_].ledger.height, default=None)
    entries = {}
    if furthest is not None:
        entries[furthest] = running[furthest].ledger.entries()
        _apply_corrections(entries[furthest], corrections[furthest])
    return RunEnd(
        at_us=world.now_us,
        nodes=node_statuses(world),
        ledgers=_ledger_statuses(running, corrections),
        entries=entries,
        clients={
            host.id: host.node.waits_for()
            for host in world.hosts[1:]
            if isinstance(host.node, Client)
        },
        withheld=withheld_messages(world, world.faults.active),
    )


def _apply_corrections(entries: dict[Key, object], corrections: Mapping[Key, object]) -> None:
    for key, value in corrections.items():
        if value is None:
            entries.pop(key, None)
        else:
            entries[key] = value


def _ledger_statuses(
    running: Mapping[NodeId, Validator], corrections: Mapping[NodeId, Mapping[Key, object]]
) -> dict[NodeId, LedgerStatus]:
    """The status of each ledger. Equal statuses share one object, to save memory."""
    statuses: dict[NodeId, LedgerStatus] = {}
    for id_, node in running.items():
        status = ledger_status(node)
        if corrections[id_]:
            entries = node.ledger.entries()
            _apply_corrections(entries, corrections[id_])
            balances = (
                (key[1], key[2], entry)
                for key, entry in entries.items()
                if isinstance(entry, Balance)
            )
            status = replace(status, balances=amounts_by_partition(balances))
        statuses[id_] = next((other for other in statuses.values() if other == status), status)
    return statuses


def node_statuses(world: World) -> dict[NodeId, NodeStatus]:
    """The status of each validator and observer."""
    nodes: dict[NodeId, NodeStatus] = {}
    for host in world.validators:
        node, held = world.node(host.id), host.buffer_peaks()
        if isinstance(node, Validator):
            timers = tuple(host.timers.due_us.items())
            nodes[host.id] = replace(node_status(node, held), timers=timers)
        else:
            nodes[host.id] = NodeStatus(up=False, view=0, active=False, executed=0, held=held)
    return nodes


def node_status(validator: Validator, held: Mapping[str, int]) -> NodeStatus:
    """The status of a running validator; ``held`` gives the peak size of each message buffer."""
    view, active, executed, stable = validator.status()
    wait = validator.waits_for()
    return NodeStatus(
        up=True,
        view=view,
        active=active,
        executed=executed,
        stable=stable,
        epoch=validator.committee.epoch,
        held=held,
        waits_for=str(wait),  # msgspec encodes no subclass of str
        requests=dict(validator.mempool.oldest()),
        fetching=validator.full.fetching,
        request_timeout_us=validator.full.request_timeout_us,
        turn=validator.turn,
        leader=validator.leader,
        idle=isinstance(wait, Idle),
        halted=isinstance(wait, Halted),
        transfer=validator.full.transfer,
    )


def ledger_status(validator: Validator) -> LedgerStatus:
    """The height and balances of a validator's ledger."""
    return LedgerStatus(height=validator.ledger.height, balances=balances_of(validator.ledger))


def agreed_balance_lookup(
    end: RunEnd, chain: Sequence[Block], opening: Mapping[BalanceKey, int]
) -> Callable[[str, str, str], int]:
    """Returns a function from (account, asset, partition) to the balance at the end of ``chain``.

    It starts from the most advanced ledger. The validators that executed the last blocks may be
    down, so the postings of any blocks that this ledger lacks are added."""
    ledgers = (*end.ledgers.values(), LedgerStatus(height=0, balances=opening))
    furthest = max(ledgers, key=lambda ledger: ledger.height)

    @cache
    def missing() -> Counter[BalanceKey]:
        deltas = Counter[BalanceKey]()
        for receipt in receipts_of(chain[furthest.height :]):
            for posting in receipt.postings:
                deltas[posting.account, posting.asset, posting.partition] += posting.delta
        return deltas

    return lambda *key: furthest.balances.get(key, 0) + missing()[key]


def balances_of(ledger: Ledger) -> dict[BalanceKey, int]:
    """All balances of a ledger that are not zero."""
    return amounts_by_partition(ledger.holdings())
