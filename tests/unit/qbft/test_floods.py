"""Rule 14: whatever one member sends, no table outgrows its limit, and each table has one."""

from collections.abc import Callable
from itertools import product
from typing import Any

import pytest

from consensus.messages import Message, signed
from consensus.parameters import DEFAULT_LIMITS
from consensus.qbft.core import Core
from consensus.qbft.messages import Commit, Prepare, RoundChange
from tests.unit.pbft import tables
from tests.unit.pbft.bench import CHAIN
from tests.unit.qbft.bench import Bench

pytestmark = pytest.mark.slow

OWN: dict[str, Callable[[Core], int]] = {
    "early.kept": lambda core: tables.n(core) * DEFAULT_LIMITS.early_per_sender,
    "agreement.decisions": tables.window,
    "current.changes": tables.n,
    "current.repeated": tables.n,
    "gossip.checkpoints": tables.n,
    "gossip.announced": tables.n,
    "rounds.absent": tables.n,
    "rounds.expired": lambda _core: 2,
    "requests.forwarded_in": lambda _core: 2,
    "current.commits": lambda _core: 2,
    "prepares.votes": tables.n,
    "commits.votes": lambda core: 2 * tables.n(core),
}
"""Limits of the QBFT-specific tables; the shared ones are in ``tables.LIMITS``."""


def held(core: Core) -> dict[str, int]:
    """The size of every table of a replica, found by introspection."""
    current = core.agreement.current
    components: dict[str, Any] = {
        name: part
        for name, part in vars(core).items()
        if type(part).__module__.startswith(("consensus.common", "consensus.qbft"))
    }
    components |= {"core": core, "current": current, "prepares": current.prepares}
    components["early"] = core.agreement.early.kept
    found = {
        f"{component}.{name.lstrip('_')}": tables.entries(value)
        for component, part in components.items()
        for name, value in vars(part).items()
        if isinstance(value, tables.CONTAINERS)
    }
    ballots = current.commits.values()
    return {**found, "commits.votes": sum(len(ballot.votes) for ballot in ballots)}


def over(core: Core) -> list[str]:
    """Tables without a limit, and those that hold more than theirs."""
    limits = {**tables.LIMITS, **OWN}
    return [
        f"{name} holds {size}"
        for name, size in held(core).items()
        if name not in tables.FIXED and (name not in limits or size > limits[name](core))
    ]


def test_rule_14_every_replica_table_has_a_size_limit() -> None:
    bench = Bench(4)
    bench.decide(1, 2)
    assert over(bench["r1"].replica.core) == []


def test_rule_14_a_message_flood_from_one_validator_stays_within_the_per_sender_limit() -> None:
    bench = Bench(4)
    host, signer = bench["r3"], bench.signers["r0"]
    places = [*product(range(12), range(12)), *product((1 << 40, 1 << 61), (1, 2, 1 << 61))]
    for view, height in places:
        block = bench.block(view + 1, by="r0")
        place = (CHAIN, 0, "r0", view, height)
        junk: list[Message] = [
            bench.proposal(block, view, height, sender="r0"),
            signed(Prepare(*place, block.digest), signer),
            signed(Commit(*place, block.digest), signer),
            signed(RoundChange(*place), signer),
        ]
        for message in junk:
            host.receive(message)
            host.receive(message)
        assert over(host.replica.core) == []
    assert host.replica.view == 0
    assert len(host.replica.core.agreement.early.kept) == DEFAULT_LIMITS.early_per_sender
    bench.decide(1, 2, 3)
    bench.run_for(5_000_000)
    assert len({tuple(each.history) for each in bench.hosts.values()}) == 1
