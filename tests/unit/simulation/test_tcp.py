"""The TCP model, compared with the Mathis formula and with timers worked out from the RFCs."""

from collections.abc import Sequence
from math import sqrt
from typing import Any

import msgspec
import pytest

from chainsim.benchmark.network import steady
from chainsim.runs.build import build
from chainsim.runs.follow_ups.loads.bottleneck import bottleneck_without_trial
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from chainsim.trace.recorder import Recorder
from consensus.effects import Effect, Send, SetTimer
from consensus.events import Boot, Event, TimerFired
from scenarios.faults import Fault
from scenarios.faults.network import Link
from scenarios.faults.process import Crash
from scenarios.loader import load_text
from tests.cases import sized
from tests.unit.simulation.dummies import MS, SECOND, Dummy, Stage, constant, links, ping

MSS = 1448


def arrivals(
    sends: Sequence[tuple[int, int]],
    faults: Sequence[Fault] = (),
    *,
    latency_us: int = 10 * MS,
    **network: Any,
) -> list[int]:
    """The arrival times at b of a's messages, which are given as (time, bytes of text)."""

    def react(_node: Dummy, event: Event) -> list[Effect]:
        if isinstance(event, Boot):
            return [SetTimer(("send", str(i)), at_us) for i, (at_us, _) in enumerate(sends)]
        assert isinstance(event, TimerFired)
        number = int(event.key[1])
        return [Send("b", ping("a", number + 1, "x" * sends[number][1]))]

    settings = links(latency=constant(latency_us), transport="tcp", **network)
    stage = Stage("ab", {"a": react}, network=settings)
    stage.world.add_faults(faults)
    stage.world.run(3600 * SECOND)
    received = stage.received("b")
    numbers = [number for _, _, number in received]
    assert numbers == sorted(set(numbers))
    return [at_us for at_us, _, _ in received]


def cut(at_us: int, for_us: int, sender: str = "a", receiver: str = "b") -> Link:
    return Link(from_=(sender,), to=(receiver,), loss=1_000_000, at=at_us, for_=for_us)


def mathis_ratio(rtt_ms: int, loss: float, segments: int) -> float:
    """The throughput of a long transfer, relative to MSS / RTT * sqrt(3 / 2p)."""
    sends = [(MS, 100 * MSS)] * (segments // 100)
    times_us = arrivals(sends, latency_us=rtt_ms * MS // 2, loss=round(loss * 10**6))
    first = len(times_us) // 4  # after slow start
    per_s = 100 * (len(times_us) - 1 - first) * SECOND / (times_us[-1] - times_us[first])
    return per_s / (1000 / rtt_ms * sqrt(1.5 / loss))


@pytest.mark.slow
@pytest.mark.parametrize("rtt_ms", [10, 130])
@pytest.mark.parametrize("loss", sized([0.01], [0.001, 0.003, 0.01]))
def test_the_throughput_under_loss_is_near_the_mathis_formula(rtt_ms: int, loss: float) -> None:
    assert 0.75 < mathis_ratio(rtt_ms, loss, round(60 / loss)) < 1.3


@pytest.mark.parametrize(
    ("cut_ms", "sent_ms"), [(1, 220), (221, 440), (441, 880), (881, 1760), (1761, 3520)]
)
def test_single_lost_segment_is_retransmitted_by_a_probe_with_back_off(
    cut_ms: int, sent_ms: int
) -> None:
    times_us = arrivals([(SECOND, 10)], [cut(SECOND, cut_ms * MS)])
    assert times_us == [SECOND + (sent_ms + 10) * MS]


def test_two_lost_segments_trigger_a_tail_loss_probe_after_two_round_trips() -> None:
    times_us = arrivals([(SECOND, 2000)], [cut(SECOND, MS)])
    assert times_us == [SECOND + (42 + 20 + 10) * MS]


def test_message_after_a_lost_segment_waits_for_its_retransmission() -> None:
    times_us = arrivals([(SECOND, 10), (SECOND + 30 * MS, 10)], [cut(SECOND, MS)])
    assert times_us == [SECOND + (30 + 20 + 10) * MS] * 2


def test_lost_acknowledgement_delays_retransmission_until_the_tail_loss_probe() -> None:
    faults = [cut(SECOND, MS), cut(SECOND, 35 * MS, "b", "a")]
    times_us = arrivals([(SECOND, 10), (SECOND + 30 * MS, 10)], faults)
    assert times_us == [SECOND + (30 + 42 + 20 + 10) * MS] * 2


def test_slow_start_doubles_from_ten_segments_and_restarts_after_idle_time() -> None:
    size = 69 * MSS  # 10 + 20 + 40 segments
    times_us = arrivals([(SECOND, size), (1100 * MS, size), (9 * SECOND, size)])
    assert times_us == [1050 * MS, 1110 * MS, 9050 * MS]


GROW_TO_320 = (SECOND, 309 * MSS)
"""10 + 20 + 40 + 80 + 160 segments, of which the last leave at 1.08 s."""


@pytest.mark.parametrize(("segments", "took_ms"), [(80, 10), (81, 30), (200, 30)])
def test_two_timeouts_of_idle_time_cut_the_congestion_window_to_a_quarter(
    segments: int, took_ms: int
) -> None:
    times_us = arrivals([GROW_TO_320, (1600 * MS, (segments - 1) * MSS)])
    assert times_us[-1] == (1600 + took_ms) * MS


@pytest.mark.parametrize(("segments", "took_ms"), [(87, 10), (88, 30)])
def test_unused_congestion_window_shrinks_halfway_to_ten_segments_per_timeout(
    segments: int, took_ms: int
) -> None:
    trickle = [(at_ms * MS, 10) for at_ms in range(1200, 1800, 120)]  # 165 at 1.32 s, 87 at 1.56 s
    times_us = arrivals([GROW_TO_320, *trickle, (1750 * MS, (segments - 1) * MSS)])
    assert times_us[-1] == (1750 + took_ms) * MS


def test_each_segment_carries_ninety_bytes_of_headers() -> None:
    size = ping("a", 1, "x" * 3000).wire_size
    times_us = arrivals([(SECOND, 3000)], bandwidth=8_000_000)
    assert times_us == [SECOND + size + 3 * 90 + 10 * MS]


@pytest.mark.slow
def test_long_transfer_without_loss_uses_the_full_bandwidth() -> None:
    times_us = arrivals([(MS, 100 * MSS)] * 40, bandwidth=8_000_000)
    assert times_us[-1] == pytest.approx(4000 * (MSS + 90), rel=0.02)


def test_a_restarted_receiver_is_reached_after_a_new_handshake() -> None:
    crash = Crash(node="b", at=2 * SECOND, for_=SECOND)
    times_us = arrivals([(SECOND, 10), (2500 * MS, 10), (4 * SECOND, 10)], [crash])
    assert times_us == [1010 * MS, 4030 * MS]


@pytest.mark.slow
def test_cpu_lookahead_and_tracing_do_not_change_the_digest_under_tcp_loss() -> None:
    scenario = steady(16, 3)
    network = msgspec.structs.replace(scenario.network, transport="tcp", loss=30_000)
    scenario = msgspec.structs.replace(scenario, network=network)
    ahead = build(scenario)
    digest = ahead.run().digest
    assert ahead.world.validators[0].inbox is not None
    assert build(scenario, plain=True).run().digest == digest
    assert build(scenario, Recorder("messages")).run().digest == digest


WAN = """
schema = 6
name = "wan"
duration = "4s"
validators = 4
network = {{ transport = "tcp", latency = {{ kind = "constant", value = "65ms" }}, {network} }}
consensus = {{ signatures = "fast", block_max_txs = 1000 }}
genesis = {{ include = "cash", policies.request_window = 5000 }}
workload = [{{ kind = "transfers", rate = "400/s", stop = "4s" }}]
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("network", "setting"),
    [("loss = 0.05", "network.loss"), ('bandwidth = "1Mbit"', "network.bandwidth")],
)
def test_bottleneck_distinguishes_the_tcp_window_from_the_link_bandwidth(
    network: str, setting: str
) -> None:
    simulation = build(load_text(WAN.format(network=network)))
    measured = Utilisation(simulation, 2 * SECOND, 4 * SECOND)
    simulation.world.run(4 * SECOND)
    found = bottleneck_without_trial(measured)
    assert found.settings[0] == setting
    assert ("TCP window" in found.description) == (setting == "network.loss")
