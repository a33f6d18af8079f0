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
def test_a_cut_of_all_parties_with_business_counts_from_its_start_whatever_idle_ones_do(others):
    assert 55 <= figure_s("time_down", fault("isolate", "a", "cb"), *others) < 55.5


@pytest.mark.parametrize("crashed", [("a",), OTHERS, ("a", *OTHERS)])
def test_cutting_off_one_client_is_no_outage_whichever_clients_crash(crashed):
    assert figure_s("time_down", fault("isolate", "a"), fault("crash", *crashed)) == 0


@pytest.mark.parametrize(("at", "until"), [(5, 60), (11, 60), (4, 90)])
def test_finality_counts_the_time_in_which_a_crashed_client_is_cut_off(at, until):
    faults = fault("isolate", "a"), fault("crash", "a", at=at, until=until)
    assert figure_s("finality_max", *faults) == pytest.approx(50, abs=0.5)
