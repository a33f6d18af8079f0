"""Ordered links, judged only by what the nodes send and are given."""

from collections import Counter
from collections.abc import Sequence
from itertools import permutations
from typing import Any

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chainsim.simulation.devices import cpu
from chainsim.simulation.network.timing import NOTICE_US, RESET_AFTER_US
from consensus.declaring.lookup import DEFAULT, declaration_of
from consensus.effects import Compute, Effect, Persist, Send, SetTimer
from consensus.events import Boot, Event, LinkChanged, Receive, TimerFired
from consensus.messages import Request
from scenarios.faults import Fault
from scenarios.faults.network import Clog, Flapping, Isolate, Link, Mangle, Partition
from scenarios.faults.process import Crash, Pause
from tests.cases import sized
from tests.unit.simulation.dummies import (
    MS,
    SECOND,
    Dummy,
    Ping,
    Stage,
    constant,
    links,
    ping,
    prices,
)

ORDERED = msgspec.structs.replace(declaration_of(DEFAULT), links="ordered")
NAMES = "abc"
EVERY_US = 200 * MS


def talk(
    faults: Sequence[Fault], until_us: int, *, fsync_us: int = 0, seed: int = 1, **network: Any
) -> Stage:
    """Each node keeps sending to all peers. A ping carries the number of connections to its
    receiver that the sender has been told of, and its place among the sends since the last one."""
    connections: Counter[tuple[str, str]] = Counter()
    places: Counter[tuple[str, str]] = Counter()

    def send(node: str, peer: str) -> Send:
        places[node, peer] += 1
        return Send(peer, ping(node, places[node, peer], str(connections[node, peer])))

    def react(node: Dummy, event: Event) -> list[Effect]:
        if isinstance(event, LinkChanged) and event.up:
            connections[node.id, event.peer] += 1
            places[node.id, event.peer] = 0
            return [send(node.id, event.peer)]
        if isinstance(event, Boot | TimerFired):
            sends = [send(node.id, peer) for peer in NAMES * 2 if peer != node.id]
            return [Persist("log", 1), *sends, SetTimer(("talk",), EVERY_US)]
        return [Compute(verifications=1)]

    stage = Stage(
        NAMES,
        react,
        seed=seed,
        network=links(latency=constant(10 * MS), **network),
        cpu=prices(verify=3 * MS),
        fsync_us=fsync_us,
        protocol=ORDERED,
    )
    stage.world.add_faults(faults)
    stage.world.run(until_us)
    return stage


def connections_at(stage: Stage, node: str, peer: str) -> list[list[tuple[int, int]]]:
    """The (sender's connection, place) of the pings in each connection that the node saw. Asserts
    that link events alternate, and that pings arrive only while the link is up."""
    found: list[list[tuple[int, int]]] = []
    up = False
    for event in stage.memory[node]:
        if isinstance(event, Boot):
            up = False
        elif isinstance(event, LinkChanged) and event.peer == peer:
            assert event.up != up
            up = event.up
            found += [[]] if up else []
        elif isinstance(event, Receive) and event.message.sender == peer:
            assert up
            assert isinstance(event.message, Ping)
            found[-1].append((int(event.message.text), event.message.number))
    return found


def changes(stage: Stage, node: str, peer: str) -> list[tuple[int, bool]]:
    events = (it for it in stage.memory[node] if isinstance(it, LinkChanged))
    return [(it.now_us, it.up) for it in events if it.peer == peer]


@st.composite
def faults(draw: st.DrawFn) -> Fault:
    one, other, _ = draw(st.permutations(NAMES))
    length_us = draw(st.sampled_from([1, 15 * MS, 400 * MS, 3 * SECOND, 5 * SECOND, 7 * SECOND]))
    when: Any = {"at": draw(st.integers(0, 400)) * 10 * MS, "for_": length_us}
    link: Any = {"from_": (one,), "to": (other,), **when}
    kinds = [
        Crash(node=one, **when),
        Pause(node=one, **when),
        Isolate(node=one, **when),
        Partition(groups=((one,), (other,)), asymmetric=True, **when),
        Clog(**link),
        Flapping(down=length_us // 2 + MS, up=300 * MS, **link),
        Link(loss=600_000, duplicate=500_000, reorder=500_000, **link),
        Link(latency=SECOND, corrupt=300_000, **link),
        Link(bandwidth=8000, **link),
        Mangle(probability=300_000, delay=700 * MS, **link),
        Mangle(probability=300_000, drop=True, **link),
        Mangle(probability=300_000, replay=50 * MS, **link),
    ]
    return kinds[draw(st.integers(0, len(kinds) - 1))]


@pytest.mark.slow
@pytest.mark.parametrize("tcp", [False, True])
@settings(max_examples=sized(15, 40), deadline=None)
@given(
    st.lists(faults(), min_size=1, max_size=5),
    st.sampled_from([0, 150 * MS]),
    st.sampled_from([0, 50_000]),
    st.integers(0, 1000),
)
def test_each_connection_delivers_a_prefix_of_its_sends_under_any_faults(
    tcp: bool, drawn: list[Fault], fsync_us: int, loss: int, seed: int
) -> None:
    stage = talk(
        drawn,
        20 * SECOND,
        fsync_us=fsync_us,
        seed=seed,
        loss=loss,
        jitter=10**6,
        transport="tcp" if tcp else None,
    )
    for node, peer in permutations(NAMES, 2):
        used = [pings for pings in connections_at(stage, node, peer) if pings]
        numbers = [pings[0][0] for pings in used]
        assert numbers == sorted(set(numbers))
        for number, pings in zip(numbers, used, strict=True):
            assert pings == [(number, place + 1) for place in range(len(pings))]
        assert max(at for at, sender, _ in stage.received(node) if sender == peer) > 17 * SECOND
    assert min(stage.world.messages().delivered.values()) >= 0


def test_connection_opens_after_two_latencies_at_one_end_and_three_at_the_other() -> None:
    stage = talk([], SECOND)
    assert changes(stage, "a", "b") == [(20 * MS, True)]
    assert changes(stage, "b", "a") == [(30 * MS, True)]


def test_a_short_cut_delays_messages_and_loses_none() -> None:
    stage = talk([Isolate(node="a", at=SECOND, for_=3 * SECOND)], 6 * SECOND - MS)
    (pings,) = connections_at(stage, "a", "b")
    assert len(pings) == 1 + 2 * 29
    assert not [at for at in stage.times("a") if SECOND < at < 4 * SECOND]


@pytest.mark.slow
@pytest.mark.parametrize("one_way", [False, True])
def test_a_long_cut_resets_both_ends_and_they_reconnect_within_the_bound(one_way: bool) -> None:
    cut = Partition(groups=(("a",), ("b",)), asymmetric=one_way, at=SECOND, for_=9 * SECOND)
    stage = talk([cut], 13 * SECOND)
    for node, peer in ("ab", "ba"):
        _, (down_us, _), (up_us, _) = changes(stage, node, peer)
        assert 0 <= down_us - SECOND - RESET_AFTER_US <= NOTICE_US
        assert 0 < up_us - 10 * SECOND <= stage.world.network.recovery_us()


def test_send_delayed_by_an_fsync_is_not_delivered_on_a_later_connection() -> None:
    crash = Crash(node="b", at=SECOND + 50 * MS, for_=MS)
    stage = talk([crash], 3 * SECOND, fsync_us=300 * MS)
    assert connections_at(stage, "b", "a")[1][:2] == [(2, 1), (2, 2)]


def test_a_paused_receiver_keeps_order_across_priorities_and_past_the_queue_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(cpu, "SENDER_LIMIT", 2)
    request = Request(b"chain", 0, "a", 1, b"operation", b"signature")
    sent = [request, *(ping("a", number) for number in range(5))]
    stage = Stage(
        "ab",
        {"a": lambda _, event: [Send("b", it) for it in sent if isinstance(event, Boot)]},
        network=links(jitter=10**6, transport="ordered"),
    )
    stage.world.add_faults([Pause(node="b", at=1, for_=SECOND)])
    stage.world.run(2 * SECOND)
    assert [getattr(event, "message", event) for event in stage.memory["b"][1:]] == sent
