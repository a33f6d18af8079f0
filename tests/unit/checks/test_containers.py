"""Every container of a validator or client has a bound, and leaks break these bounds."""

from collections import deque
from collections.abc import Iterator
from functools import cache
from typing import Any

import msgspec
import pytest

from chainsim.checks.safety.containers import container_bounds, excesses
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.runs.build import Simulation, build
from consensus.common.checkpoints import Checkpoints
from consensus.effects import SupplyBlocks
from consensus.messages import State
from consensus.pbft.replica import Replica
from nodes.chain import Chain
from nodes.client import Client
from nodes.client_log import ClientLog
from nodes.mempool import Mempool
from scenarios.loader import load
from tests.mutants.edits import Edit, table
from tests.unit.pbft.transfer_bench import TransferBench, behind

pytestmark = pytest.mark.slow

EXEMPT = {
    "node.ledger": "the ledger's permanent records",
    "node.clients": "the host's list of the parties' clients",
    "node._file._opening": "the genesis state",
    "node._file._last": "immutable trees",
    "node._own_effects": "a constant table of handlers",
    "node._responder.table": "a constant table of handlers",
    "node._responder.proofs._table": "a constant table of handlers",
    "node.replica._messages": "a constant table of handlers",
    "node.replica._timers": "a constant table of handlers",
    "node._configurations": "one permanent record per epoch",
    "node._log.ends": "one permanent record per epoch",
    "node._cosigners": "configuration",
    "node._directory": "configuration, which no message can change",
    "node._verifier": "shared by all nodes; it has its own limits",
    "core.configurations": "one permanent record per epoch",
    "core.observers": "configuration, which no message can change",
    "core._kinds": "a constant table of verifiers",
    "core.committee": "one entry per member",
    "core._keys": "the current committee's keys",
    "core.out": "replaced at each event",
    "core.agreement.current.prepares": "keyed by position in the committee",
    "core.agreement.passed": "replaced at each height",
}
"""Paths of mutable containers, or of their owners, that need no bound."""


@cache
def finished(protocol: str) -> Simulation:
    simulation = build(load("explore-base", (f"consensus.protocol={protocol}",)))
    simulation.run()
    return simulation


def containers(node: Any) -> Iterator[tuple[str, object]]:
    """Each mutable container that the node's objects refer to, with its shortest path."""
    core = getattr(getattr(node, "replica", None), "core", None)
    queue = deque((("core", core), ("node", node)))
    seen: list[Any] = []
    while queue:
        path, value = queue.popleft()
        if any(value is other for other in seen):
            continue
        seen.append(value)
        if path in EXEMPT:
            continue
        if isinstance(value, dict | list | set | deque | bytearray):
            yield path, value
        elif type(value).__module__.startswith(("consensus.", "nodes.")):
            if isinstance(value, msgspec.Struct) and value.__struct_config__.frozen:
                continue
            names = (*getattr(value, "__dict__", ()), *getattr(value, "__slots__", ()))
            queue.extend((f"{path}.{name}", getattr(value, name, None)) for name in names)


@pytest.mark.diagonal
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize("id_", ["v1", "dealer-a"])
def test_every_mutable_container_has_a_bound_or_an_exemption(protocol: str, id_: str) -> None:
    simulation = finished(protocol)
    node = simulation.world.node(id_)
    found = dict(containers(node))
    assert len(found) >= 3
    bounds = container_bounds(node, simulation.parameters.limits)
    bounded = {id(container) for bound in bounds for container in bound.containers.values()}
    assert [path for path, container in found.items() if id(container) not in bounded] == []


class Subclass(Replica):
    """A user's variant of PBFT, which may keep other state."""


def test_replica_subclass_gets_only_the_memory_bounds_of_the_generic_validator() -> None:
    simulation = build(load("quick", (f"consensus.protocol={__name__}:Subclass",)))
    simulation.run()
    bounds = container_bounds(
        simulation.world.node(simulation.context.committee.ids[0]), simulation.parameters.limits
    )
    owners = {name.partition(".")[0] for bound in bounds for name in bound.containers}
    assert owners == {"customers", "pool", "responder", "snapshots"}


LEAKS: dict[str, Edit] = {
    "pool.digests": (Mempool, "_drop", "self._digests.discard(held.digest)", "pass"),
    "pool.proposed": (Mempool, "remove", "self._proposed.discard((client, number))", "pass"),
    "chain.blocks": (Chain, "forget_below", "if height > self.height:", "if True:"),
    "checkpoints.votes": (Checkpoints, "_move", "(self._votes, self.own,", "(self.own,"),
    "log.open": (ClientLog, "settled", "del self.open[number]", "pass"),
    "outstanding": (Client, "_has_room", "< self._window", "<= self._window"),
}
SMALL = (
    "consensus.checkpoint_interval=1",
    "consensus.window=2",
    "consensus.limits.blocks_kept=1",
    "genesis.policies.request_window=1",
)


@pytest.mark.parametrize("name", LEAKS)
def test_a_leak_is_found_within_a_short_run_and_named(name: str) -> None:
    (mutant,) = table(0, [(name, "memory", (LEAKS[name],))]).values()
    assert mutant.apply is not None
    with mutant.apply():
        found = run_scenario(load("explore-base", SMALL)).failure("bounded-memory")
    assert f"its table {name} must hold" in found.detail


def test_state_transfer_made_needless_by_arriving_blocks_leaves_no_partial_state() -> None:
    bench = TransferBench()
    behind(bench, 10)
    host = bench["r3"]
    bench.rule = lambda _from, _to, message: not isinstance(message, State)
    bench.run_for(3_000_000)
    assert host.validator.full.fetching
    for effect in bench["r0"].validator._supply(0, SupplyBlocks("r3", 1, 10))[:-1]:
        host.receive(effect.message)
    bench.run_for(3_000_000)
    assert (host.height, host.validator.full.fetching, host.installed) == (10, False, [])
    assert not list(excesses(host.validator, bench.parameters.limits, pruned=True))
