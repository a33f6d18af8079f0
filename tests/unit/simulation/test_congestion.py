"""The queues of a congested link and of a saturated CPU."""

from chainsim.simulation.devices.cpu import CLIENTS, CONSENSUS, Ingress
from consensus.effects import Broadcast, Send, SetTimer
from consensus.messages import Request
from tests.unit.simulation.dummies import (
    MS,
    SECOND,
    Stage,
    constant,
    links,
    on_boot,
    on_timer,
    ping,
)

SLOW = links(latency=constant(MS), bandwidth=80_000)
"""A message of 1,000 bytes takes 0.1 s."""


def large(number: int):
    return ping("a", number, "x" * 1000)


def test_a_message_is_not_queued_while_a_copy_waits_for_the_same_receiver() -> None:
    boot = [Send("b", large(1)), Send("b", large(2)), Broadcast(("b", "c"), large(2))]
    later = {"again": [Send("b", large(2))]}
    react = on_timer(later, [*boot, SetTimer(("again",), 500 * MS)])
    stage = Stage("abc", {"a": react}, network=SLOW)
    stage.world.run(SECOND)
    assert [number for _, _, number in stage.received("b")] == [1, 2, 2]
    assert [number for _, _, number in stage.received("c")] == [2]
    assert stage.world.messages().dropped_by_cause == {"coalesced": 1}


def test_forwarded_requests_leave_after_the_other_messages_of_a_validator() -> None:
    requests = [Send("b", Request(b"", 0, "c", number, bytes(1000), b"")) for number in (7, 8, 8)]
    boot = on_boot(Send("b", large(1)), *requests, Send("b", large(2)))
    stage = Stage("ab", {"a": boot}, network=SLOW)
    stage.world.run(SECOND)
    assert [event.message.number for event in stage.memory["b"][1:]] == [1, 2, 7, 8]


def test_granting_turns_lets_one_request_per_client_overtake_consensus_messages() -> None:
    ingress = Ingress()
    for class_, sender, name in (
        (CLIENTS, 1, "a1"),
        (CLIENTS, 1, "a2"),
        (CLIENTS, 2, "b1"),
        (CONSENSUS, 3, "vote"),
    ):
        ingress.push(class_, sender, (None, 0, name))
    ingress.grant_turns()
    assert [ingress.pop()[2] for _ in range(4)] == ["a1", "b1", "vote", "a2"]
