"""A fault states its effects as typed values, and every wording covers all of them."""

import pytest

from chainsim.report.wording.network.effects import hit_messages, labels, messages_clause
from scenarios.faults import Fault
from scenarios.faults.clock import Drift, Skew
from scenarios.faults.disk import SlowFsync
from scenarios.faults.effects import Effect, OnMessages, Slowdown, WrongClock
from scenarios.faults.network import Clog, Link, Mangle
from scenarios.faults.process import Crash
from scenarios.values.units import PPM

SECOND = 1_000_000
LOSSY_AND_FAR = Link(node="v1", loss=PPM // 100, latency=3 * SECOND, at=0)


@pytest.mark.parametrize(
    ("fault", "effects"),
    [
        (LOSSY_AND_FAR, [OnMessages("lost", 10_000), OnMessages("delayed", delay_us=3 * SECOND)]),
        (Link(node="v1", loss=PPM, latency=SECOND, at=0), [OnMessages("lost")]),
        (Link(node="v1", loss=0, at=0), []),
        (
            Link(to="v1", bandwidth=64_000, corrupt=1, reorder=2, duplicate=3, at=0),
            [
                OnMessages("throttled", bandwidth_bps=64_000),
                OnMessages("damaged", 1),
                OnMessages("reordered", 2),
                OnMessages("duplicated", 3),
            ],
        ),
        (Mangle(drop=True, probability=PPM // 4, at=0), [OnMessages("lost", PPM // 4)]),
        (Mangle(delay=SECOND, nth=2, at=0), [OnMessages("delayed", None, SECOND)]),
        (Clog(node="v1", at=0), [OnMessages("held")]),
        (SlowFsync(node="v1", factor=4 * PPM, at=0), [Slowdown("disk", 4 * PPM)]),
        (Skew(node="v1", by=-SECOND), [WrongClock(ahead_us=-SECOND)]),
        (Drift(node="v1", rate=2 * PPM), [WrongClock(rate_ppm=2 * PPM)]),
        (Crash(node="v1", at=0), []),
    ],
)
def test_a_fault_states_each_effect_of_its_settings(fault: Fault, effects: list[Effect]) -> None:
    assert list(fault.effects()) == effects


def test_shorter_labels_leave_no_effect_out() -> None:
    assert labels(LOSSY_AND_FAR) == (
        "1 % of messages lost, and all delayed by 3 s",
        "1 % lost, 3 s delay",
        "lost, delayed",
        "bad links",
    )


@pytest.mark.parametrize(
    ("fault", "clause"),
    [
        (Link(to="city:oslo", loss=1_000, at=0), "0.1 % of messages to v1+v2 were lost"),
        (
            Link(from_="v1", to="random:1", bandwidth=64_000, at=0),
            "all messages from v1 to some nodes were throttled to 64kbit/s",
        ),
        (
            Mangle(from_="primary", type="commit", sequence=5, nth=1, hold=True, at=0),
            "some COMMIT messages about decision 5 from the leader were held back",
        ),
    ],
)
def test_a_clause_names_the_share_the_messages_and_their_fate(fault: Fault, clause: str) -> None:
    assert messages_clause(fault, hit_messages(fault, ("v1", "v2"), "+".join), "were") == clause
