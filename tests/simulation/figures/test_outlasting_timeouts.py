"""Outputs and the stress test allow for a time-out that has doubled during an outage."""

import pytest

from chainsim.cli import main
from chainsim.dashboard.app import App
from chainsim.runs.build import build
from chainsim.runs.follow_ups.baseline import undisturbed
from chainsim.studies.stress.screening.probe import FaultProbe
from scenarios.loader import load_text
from tests.simulation.figures.service_runs import SECOND, run
from tests.unit.dashboard.support import cause, live, screen, until

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

LOST_COMMITS = '{ kind = "mangle", type = "commit", drop = true, at = "2s", for = "80s" }'
VETO = '{ kind = "byzantine", nodes = ["v0", "v1"], behaviour = "veto", at = "2s", for = "80s" }'

# The second payment waits from 09:05. When north is back, round 5 has begun, which east leads.
# It ends 126 s after that payment, and so 136 s after the crash.
MARKET = """
schema = 6
name = "standby"
duration = 2027-06-08T10:00:00
ends_with_work = true
calendar = { start = 2027-06-08, day = "24h", hours = "09:00-09:30", held_up_after = "1m" }
consensus = { signatures = "fast", protocol = "qbft" }
network.latency = { kind = "constant", value = "10ms" }
validators = [
  { id = "north", city = "porto", standby = { city = "faro", after = "80s" } },
  { id = "south", city = "faro" },
  { id = "east", city = "porto" },
  { id = "west", city = "evora" },
]
faults = [{ kind = "crash", node = "city:porto", at = 2027-06-08T09:04:50, for = "5m" }]
expect.beside = "undisturbed"

[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "fir", name = "Fir Bank", role = "bank", city = "faro" },
  { id = "yew", name = "Yew Bank", role = "bank", city = "evora" },
]
accounts = [
  { id = "fir/cash", owner = "fir", balance = ["9000.00 EUR"] },
  { id = "yew/cash", owner = "yew", balance = ["9000.00 EUR"] },
]

[[workload]]
kind = "log"
queue = true
rows = [
  { time = "09:01", from = "fir", to = "yew", amount = "2000.00 EUR" },
  { time = "09:05", from = "yew", to = "fir", amount = "1000.00 EUR" },
]
"""


@pytest.fixture
def printed(tmp_path, capsys):
    def output(command, *options):
        path = tmp_path / "standby.toml"
        path.write_text(MARKET)
        with pytest.raises(SystemExit, match=r"^0$"):
            main([command, str(path), "--out", str(tmp_path), *options])
        return " ".join(capsys.readouterr().out.split())

    return output


@pytest.mark.parametrize(
    ("fault", "node", "seconds"), [(LOST_COMMITS, "v2", 64), (VETO, "v1", 128)]
)
def test_the_time_out_is_blamed_from_the_end_of_the_fault(fault, node, seconds):
    crash = f'{{ kind = "crash", node = "{node}", at = "50s" }}'
    ignore = 'expect.safety = "ignore"'
    summary = run(f"{fault}, {crash}", ignore, rate="2/s", stop="5s", duration="5m")
    outage = summary.service.longest_outage()
    wait = outage.doubled
    assert (wait.from_us, wait.until_us) == (82 * SECOND, outage.until_us)
    assert round(wait.reason.timeout_us / SECOND) == seconds
    assert wait.reason.cap == "consensus.max_view_timeout"
    assert "doubled" not in outage.cause_between(3 * SECOND, 80 * SECOND).cause
    assert outage.cause_between(3 * SECOND, 90 * SECOND).cause.endswith(f"then {wait.cause}")
    assert outage.cause_between(85 * SECOND, 90 * SECOND).cause == wait.cause


def test_a_prompt_recovery_blames_no_time_out():
    summary = run(LOST_COMMITS, rate="2/s", stop="5s", duration="5m")
    assert summary.service.longest_outage().doubled is None


def test_the_summary_gives_both_causes_and_the_cap(printed):
    text = printed("run")
    assert "in the longest stop, 2 of 4 could vote, 3 needed (north, east down)" in text
    assert (
        "time-out doubled to 64 s, which prolonged a stop by 56.2 s; "
        "consensus.qbft.max_round_timeout would cap it"
    ) in text


def test_the_dashboard_names_the_time_out_before_it_expires():
    scenario = load_text(MARKET, "standby")
    app = App(live(scenario), 1_000)
    until(app.run, scenario.faults[0].at + 110 * SECOND)
    assert "time-out that has doubled to 64 s" in cause(screen(app, 200, 50))


def test_screening_takes_the_worst_leader_and_starts_the_timers_at_the_first_step():
    scenario = load_text(MARKET, "standby")
    schedule = FaultProbe(build(undisturbed(scenario))).schedule(scenario.faults)
    assert round(schedule.longest_halt_us(scenario.duration) / SECOND) == 136


def test_the_stress_test_gives_a_halt_that_is_longer_than_that_of_the_largest_hold_up(printed):
    text = printed("stress", "--for", "5m", "--targets", "city:porto", "--jobs", "1")
    assert "Largest hold-up: 2,000.00 EUR" in text
    assert "Longest halt: 135 s" in text


def test_a_second_stop_blames_the_timeout_that_the_first_one_doubled(printed):
    lost = '{kind="mangle", type="commit", drop=true, at=2027-06-08T09:00:30, for="4m"}'
    crash = '{kind="crash", node="primary", at=2027-06-08T09:04:20, for="30m"}'
    settings = ("consensus.protocol=pbft", "validators=5", f"faults=[{lost}, {crash}]")
    text = printed("run", *(f"--set={setting}" for setting in settings))
    assert "stalled in the longest stop, no commit message reached a quorum" in text
    assert (
        "time-out doubled to 240 s, which prolonged a stop by 126 s; "
        "consensus.max_view_timeout would cap it"
    ) in text
