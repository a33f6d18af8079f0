"""What each fault touched is counted, and one that touched nothing says why."""

from collections.abc import Sequence

import pytest

from chainsim.trace.records import FaultTouched, Hindered
from consensus.effects import Compute, Effect, Persist, Send, SetTimer
from consensus.events import Boot, Event, TimerFired
from scenarios.faults import Fault
from scenarios.faults.base import When
from scenarios.faults.clock import Drift, Jump, Skew
from scenarios.faults.disk import BitRot, Full, LostFsync, PowerLoss, SlowFsync, TornWrite
from scenarios.faults.network import Clog, Flapping, Isolate, Link, Mangle, Partition, Priorities
from scenarios.faults.process import Crash, LateStart, Pause, Restart, SlowCpu
from tests.unit.simulation.dummies import MS, SECOND, Dummy, Stage, constant, links, ping, prices

EVERY_US = 100 * MS


def work(node: Dummy, event: Event) -> list[Effect]:
    """``a`` writes, computes and tells ``b`` every 100 ms; ``b`` and ``c`` do nothing."""
    if node.id != "a" or not isinstance(event, Boot | TimerFired):
        return []
    number = event.now_us // EVERY_US
    return [
        Compute(signatures=1),
        Persist("log", ("note", number)),
        Send("b", ping("a", number)),
        SetTimer(("work",), EVERY_US),
    ]


def told(faults: Sequence[Fault], until_us: int = SECOND) -> list[FaultTouched]:
    """The last that is told of each window, by its place in the file and its beginning."""
    stage = Stage(
        "abc",
        work,
        network=links(latency=constant(MS)),
        cpu=prices(sign=10),
        fsync_us=MS,
    )
    records = stage.listen(FaultTouched)
    stage.world.add_faults(faults)
    stage.world.run(until_us)
    stage.world.emit_fault_outcomes()
    last = {(record.index, record.since_us): record for record in records}
    return [last[key] for key in sorted(last, key=lambda key: (key[0], key[1] or 0))]


def one(fault: Fault) -> dict[str, int] | str:
    """What one fault touched, or why nothing."""
    (record,) = told([fault])
    assert bool(record.touched) != bool(record.nothing)
    return record.touched or record.nothing


AT = {"at": 250 * MS, "for_": 300 * MS}
"""Three messages, three writes, three readings of a clock."""


@pytest.mark.parametrize(
    ("fault", "touched"),
    [
        (Crash(node="a", **AT), {"processes stopped": 1}),
        (Restart(node="a", at=250 * MS), {"processes stopped": 1}),
        (LateStart(node="a", at=250 * MS), {"processes stopped": 1}),
        (Pause(node="a", **AT), {"processes stopped": 1}),
        (Full(node="a", **AT), {"processes stopped": 1}),
        (PowerLoss(nodes=("a", "c"), **AT), {"processes stopped": 2}),
        (SlowCpu(node="a", factor=2_000_000, **AT), {"tasks slowed": 3}),
        (SlowFsync(node="a", factor=2_000_000, **AT), {"fsyncs slowed": 3}),
        (Isolate(node="a", **AT), {"messages lost": 3}),
        (Partition(groups=(("a",),), **AT), {"messages lost": 3}),
        (Flapping(from_="a", down=SECOND, up=MS, **AT), {"messages lost": 3}),
        (Clog(from_="a", **AT), {"messages held": 3}),
        (Link(from_="a", loss=1_000_000, **AT), {"messages lost": 3}),
        (Link(from_="a", latency=5 * MS, **AT), {"messages delayed": 3}),
        (Link(from_="a", bandwidth=1000, **AT), {"messages delayed": 3}),
        (Link(from_="a", duplicate=1_000_000, **AT), {"messages copied": 3}),
        (Link(from_="a", reorder=1_000_000, **AT), {"messages delayed": 3}),
        (Link(from_="a", corrupt=1_000_000, **AT), {"messages damaged": 3}),
        (Mangle(sequence=3, drop=True, **AT), {"messages lost": 1}),
        (Mangle(sequence=3, delay=MS, **AT), {"messages delayed": 1}),
        (Mangle(sequence=3, replay=MS, **AT), {"messages copied": 1}),
        (Mangle(sequence=3, corrupt="sender", **AT), {"messages damaged": 1}),
        (Priorities(order=("c", "b"), step=MS, **AT), {"messages delayed": 3}),
        (Skew(node="a", by=MS, **AT), {"clock readings shifted": 3}),
        (Jump(node="a", by=-MS, **AT), {"clock readings shifted": 3}),
        (Drift(node="a", rate=1_000_100, **AT), {"clock readings shifted": 3}),
    ],
    ids=lambda value: type(value).__name__ if isinstance(value, Fault) else "",
)
def test_fault_counts_its_effects(fault: Fault, touched: dict[str, int]) -> None:
    assert one(fault) == touched


@pytest.mark.parametrize(
    ("fault", "why"),
    [
        (Crash(node="role:exchange", **AT), "it hit nobody"),
        (Crash(node="random:f", **AT), "it hit nobody"),
        (Link(from_="random:f", to="a", loss=1_000_000, **AT), "it hit nobody"),
        (Crash(node="a", at=2 * SECOND), "the run ended before it began"),
        (
            Crash(node="a", when=When(event="prepared")),
            "what it waited for never happened",
        ),
        (Isolate(node="c", **AT), "no message went over its links"),
        (Partition(groups=(("c",),), **AT), "no message went over its links"),
        (Clog(from_="c", **AT), "no message went over its links"),
        (Mangle(from_="b", drop=True, **AT), "no message went over its links"),
        (Mangle(type="commit", drop=True, **AT), "no message matched"),
        (Mangle(nth=9, drop=True, **AT), "fewer than 9 messages matched"),
        (Link(from_="a", loss=1, **AT), "chance spared all messages"),
        (Link(from_="a", loss=0, **AT), "its probability is 0 %"),
        (
            Flapping(from_="a", down=MS, up=SECOND, **AT),
            "its links were up whenever a message went over them",
        ),
        (
            Priorities(order=("b", "c"), step=MS, **AT),
            "all messages went to the first in its order",
        ),
        (SlowCpu(node="b", factor=2_000_000, **AT), "the CPU had nothing to do"),
        (SlowFsync(node="b", factor=2_000_000, **AT), "no fsync that takes time began"),
        (Full(node="b", **AT), "nothing was written"),
        (
            PowerLoss(node="b", **AT),
            "the power fails at a disk's next write or sync, and none came",
        ),
        (LostFsync(node="a", **AT), "no crash lost what it claimed to have written"),
        (TornWrite(node="a", **AT), "no crash came in the middle of a write"),
        (BitRot(node="a", **AT), "nobody read what it damaged"),
        (Skew(node="c", by=MS, **AT), "nobody read the clock"),
    ],
    ids=lambda value: type(value).__name__ if isinstance(value, Fault) else "",
)
def test_fault_without_effect_reports_the_reason(fault: Fault, why: str) -> None:
    assert one(fault) == why


def counts(*faults: Fault) -> list[dict[str, int] | str]:
    return [record.touched or record.nothing for record in told(faults)]


@pytest.mark.parametrize("kind", [Crash, Pause])
def test_crash_of_a_node_that_is_already_down_counts_no_effect(kind: type[Crash | Pause]) -> None:
    """Only a fault that lasts longer than the one before keeps a process down."""
    first = kind(node="a", at=200 * MS, for_=300 * MS)
    within = kind(node="a", at=300 * MS, for_=100 * MS)
    beyond = kind(node="a", at=400 * MS, for_=200 * MS)
    stopped = {"processes stopped": 1}
    was = "whom it hit was down" + (" or stood still" if kind is Pause else "") + " already"
    assert counts(within, first, beyond) == [was, stopped, stopped]


def test_cutting_an_already_cut_link_counts_no_effect() -> None:
    first = Isolate(node="a", at=200 * MS, for_=500 * MS)
    within = Partition(groups=(("a",),), at=250 * MS, for_=100 * MS)
    slower = Link(from_="a", latency=MS, at=250 * MS, for_=100 * MS)
    covered = "covered by another fault"
    assert counts(within, slower, first) == [covered, covered, {"messages lost": 5}]


def test_lower_latency_fault_is_masked_by_a_higher_one() -> None:
    low = Link(from_="a", latency=2 * MS, **AT)
    high = Link(from_="a", latency=5 * MS, **AT)
    assert counts(low, high) == ["covered by another fault", {"messages delayed": 3}]


def test_disk_fault_counts_an_effect_only_when_the_damage_is_observed() -> None:
    """What they lose or damage counts at the crash or boot that shows it, however much later."""
    crash = Crash(node="a", at=700_500, for_=100 * MS)
    lost, _ = counts(LostFsync(node="a", at=250 * MS), crash)
    assert lost == {"writes lost": 4}, "the fifth wasn't claimed yet"
    rotten, _ = counts(BitRot(node="a", records=2, at=250 * MS, for_=MS), crash)
    assert rotten == {"damaged records read": 2}
    torn, _ = counts(TornWrite(node="a", at=250 * MS), crash)
    assert torn == {"files torn": 1}


def test_each_activation_of_a_fault_counts_its_effects_separately() -> None:
    crash = Crash(node="a", at=100 * MS, every=300 * MS, for_=100 * MS, until=500 * MS)
    mangle = Mangle(sequence=4, drop=True, at=0, every=300 * MS, for_=250 * MS, until=700 * MS)
    assert [record.since_us for record in told([crash])] == [100 * MS, 400 * MS]
    idle = "no message matched"
    assert counts(mangle) == [idle, {"messages lost": 1}, idle]


def test_link_counts_as_impaired_from_the_first_affected_message() -> None:
    """Whatever stands still before that, the fault isn't the reason."""

    def held(fault: Fault) -> list[tuple[int, tuple[tuple[str, str], ...]]]:
        stage = Stage("abc", work, network=links(latency=constant(MS)))
        records = stage.listen(Hindered)
        stage.world.add_faults([fault])
        stage.world.run(SECOND)
        return [(record.at_us // MS, record.lines) for record in records]

    cut = Partition(groups=(("a",), ("b",)), asymmetric=True, **AT)
    lines = (("a", "b"), ("a", "c"))
    assert held(cut) == [(250, ()), (300, lines), (550, ())]
    assert held(Mangle(sequence=99, drop=True, **AT)) == [(250, ()), (550, ())]
