"""The crash of a client improves no figure of a run in which clients are cut off."""

import pytest

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from tests.simulation.figures.service_runs import SECOND
from tests.simulation.markets.market_day import pay, scenario, script

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

OTHERS = ("treasury", "cb", "vault", "b", "c")
NO_REQUESTS = '{ kind = "mangle", type = "request", drop = true, at = "5s", until = "60s" }'


def fault(kind, *nodes, at=5, until=60):
    return f'{{ kind = "{kind}", nodes = {list(nodes)}, at = "{at}s", until = "{until}s" }}'


def figure_s(name, *faults, protocol="pbft"):
    """A figure, in seconds, of a run in which a pays at 10 s."""
    settings = f"consensus.protocol={protocol}", "workload[0].start=2s"
    steps = script(pay("10s", "a", "b", "1.00 EUR"))
    case = scenario(steps, *faults, duration="2m", settings=settings)
    return summarise(case, build(case).run(), 0).figures[name] / SECOND


@pytest.mark.diagonal
@pytest.mark.parametrize("shared", [fault("isolate", "a", *OTHERS), NO_REQUESTS])
@pytest.mark.parametrize(
    ("protocol", "own"),
    [
        ("raft", fault("crash", "a", at=11)),
        ("pbft", fault("crash", "a", at=8, until=30)),
        ("qbft", fault("pause", "a", at=11, until=90)),
        ("pbft", fault("crash", "a", *OTHERS, at=8)),
    ],
)
def test_the_crash_of_the_waiting_client_does_not_end_an_outage(shared, protocol, own):
    assert 55 <= figure_s("longest_recovery", shared, own, protocol=protocol) < 55.5


@pytest.mark.parametrize("others", [[], [fault("crash", "b")], [fault("isolate", "c")]])
def test_a_cut_of_some_parties_is_no_outage_although_only_they_have_business(others):
    cut = fault("isolate", "a", "cb")
    assert figure_s("time_down", cut, *others) == 0
    assert figure_s("longest_wait", cut, *others) > 50
