"""A Byzantine primary or client cannot harm a validator or its other clients."""

import msgspec
import pytest

from consensus.effects import Broadcast, Effect, Send, SetTimer
from consensus.events import Receive, Submit, TimerFired
from consensus.messages import (
    Batch,
    Reply,
    ViewChange,
)
from nodes.effects import RequestFinal
from nodes.ledger.request_execution import Result
from nodes.ledger.values.replies import PASSED
from tests.unit.nodes.validator_bench import World


def test_forged_request_does_not_finalise_the_clients_real_request() -> None:
    """A Byzantine primary orders a request in c0's name under its own key."""
    world = World()
    world.client.handle(Submit(0, b"op"))  # request 1 is on its way
    forged = world.request("c0", 1, b"forged", key="eve")
    block = world.decided(1, Batch(0, (forged,)))
    final: list[Effect] = []
    for name in ("r1", "r2"):  # honest
        for effect in world.validators[name].handle(Receive(1, block)):
            if isinstance(effect, Send) and isinstance(effect.message, Reply):
                final += world.client.handle(Receive(2, effect.message))
    done = [e for e in final if isinstance(e, RequestFinal)]
    assert not done, msgspec.msgpack.decode(done[0].result, type=Result)


def test_a_request_below_the_window_leaves_the_pool() -> None:
    """c0 (Byzantine) gives 1 to r2 alone and 2**40 to the primary."""
    world = World()
    v = world.validators["r2"]
    effects = v.handle(Receive(1, world.request("c0", 1)))
    assert any(isinstance(e, SetTimer) and e.key == ("request",) for e in effects)
    v.handle(Receive(2, world.decided(1, Batch(0, (world.request("c0", 2**40, key="c0"),)))))
    assert v.ledger.is_stale("c0", 1), "it must execute under the number"
    effects = v.handle(TimerFired(3_000_000, ("request",)))
    assert not [
        e for e in effects if isinstance(e, Broadcast) and isinstance(e.message, ViewChange)
    ]


def test_request_below_the_window_gets_a_window_passed_reply() -> None:
    """Else it would ask for ever, and send nothing new."""
    world = World()
    v = world.validators["r2"]
    v.handle(Receive(1, world.decided(1, Batch(0, (world.request("c0", 65),)))))
    answers = {}
    for number in (1, 2, 65):  # the window is 64 wide
        for effect in v.handle(Receive(2, world.request("c0", number))):
            if isinstance(effect, Send) and isinstance(effect.message, Reply):
                answers[number] = effect.message.result == PASSED
    assert answers == {1: True, 65: False}


@pytest.mark.slow
def test_table_of_forwarded_requests_stays_bounded() -> None:
    """The client signs two operations per number: the backup gets one, the other is ordered."""
    world = World()
    v = world.validators["r2"]
    for n in range(1, 200):
        v.handle(Receive(n * 10**7, world.request("c0", n, b"A")))
        v.handle(Receive(n * 10**7, world.decided(n, Batch(0, (world.request("c0", n, b"BBB"),)))))
    assert not v.mempool.waiting
    assert len(v.replica.core.requests._forwarded) <= 1  # type: ignore[attr-defined]
