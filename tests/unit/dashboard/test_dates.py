"""Dates, clock times, names and protocol terms in the dashboard."""

from typing import Final

import pytest

from chainsim.cli.common import dashboard
from chainsim.dashboard.app import App
from chainsim.runs.build import build
from chainsim.support.exit_codes import Refused
from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from tests.unit.dashboard.support import (
    arrive,
    box,
    finish,
    in_view,
    live,
    market_text,
    note,
    screen,
    small,
    tile,
    until,
)

FRIDAY: Final = """
schema = 6
name = "friday"
duration = "20m"
calendar = { start = 2021-03-05, day = "24h", skip_closed_days = true }
consensus.signatures = "fast"
validators = [
  { id = "mof", role = "ministry" },
  { id = "sbp", role = "central-bank" },
  { id = "v2" },
  { id = "v3" },
]

[genesis]
include = "none"
parties = [
  { id = "mof", role = "ministry" },
  { id = "sbp", role = "central-bank" },
  { id = "bank", role = "bank" },
]
accounts = [
  { id = "mof/cash", owner = "mof", balance = ["1000000.00 PKR"] },
  { id = "bank/cash", owner = "bank" },
  { id = "bank/bonds", owner = "bank", balance = ["1000000.00 PKR BOND"] },
]

[[genesis.series]]
id = "BOND"
isin = "PIID0531C011"
instrument = "bond"
issue_date = 2020-09-05
maturity_date = 2025-09-05
denomination = "5000.00 PKR"
issuer_account = "mof/cash"
coupon = 6.25
terms = { record_days = 1 }

[[workload]]
kind = "days"
start = "0s"
count = 1

[[workload]]
kind = "coupons"
start = "0s"
declare_after = "1m"
pay_after = "5m"
redeem_after = "15m"

[[faults]]
kind = "crash"
nodes = ["mof", "mof.desk", "v3"]
at = 2021-03-05T00:04:00
for = "10m"
"""


def friday() -> Scenario:
    return load_text(FRIDAY)


def go(app: App, text: str) -> None:
    for key in ("g", *text, "enter"):
        app.press(key)
    arrive(app.run)


@pytest.mark.slow
def test_run_with_real_days_shows_dates_clock_times_and_party_names() -> None:
    app = in_view(App(live(friday()), 1_000), "consensus")
    go(app, "2021-03-05T00:10")
    app.press("c")
    text = screen(app, 200, 60)
    assert "Fri 2021-03-05 00:10:00.000000   ‖ PAUSED" in text
    assert " 00:04:00.000 ! mof's client process is down" in text
    assert "crash begins: mof, v3, mof's client" in text
    assert "mof boots at 2021-03-05 00:10:00.000001" in text
    assert ".desk" not in text
    assert box(screen(in_view(app, "programme"), 200, 60), "history")[0].startswith("00:04:00 ")


@pytest.mark.slow
def test_money_line_reports_payments_made_later_than_planned() -> None:
    app = App(live(friday()), 1_000)
    until(app.run, 800_000_000)
    assert tile(screen(app, 80, 24), "money") == "SAFE; 31,250 PKR waiting"
    assert "─ 31,250.00 PKR waiting " in market_text(app)
    finish(app.run)
    assert tile(screen(app, 80, 24), "money") == "SAFE; nothing overdue"
    assert "31,250.00 PKR was delayed by 9 min, but met its deadline" in market_text(app)


@pytest.mark.slow
def test_compressed_days_show_the_date_beside_the_virtual_time() -> None:
    app = App(live(load("sovereign-day", ["consensus.signatures=fast"])), 1_000)
    until(app.run, 10_000_000)
    text = screen(app, 120, 40)
    assert "2021-03-03 10.000 of 120 s" in text
    assert " s (2021-03-03), as Ministry of Finance was down" in note(app, "NOW", (120, 40))


def test_events_of_another_day_carry_their_dates() -> None:
    scene = App(live(friday()), 1_000).scene()
    assert scene.stamps([1_000]) == ["00:00:00.001"]
    assert scene.stamps([0, 86_400_000_000]) == [
        "2021-03-05 00:00:00.000",
        "2021-03-08 00:00:00.000",
    ]


def test_closed_day_is_refused_with_the_nearest_business_days() -> None:
    nearest = "the nearest are 2021-03-05 and 2021-03-08"
    app = App(live(friday()), 1_000)
    go(app, "2021-03-06T10:00")
    assert app.run.now_us == 0
    assert nearest in " ".join(screen(app, 80, 24).split())
    with pytest.raises(Refused, match=f"--at: 2021-03-06 is on a weekend.*{nearest}"):
        dashboard.time_of("2021-03-06T10:00", friday(), live=True)


@pytest.mark.parametrize("text", ["90", "1m30s", "2021-03-05T00:01:30", "2021-03-05 00:01:30"])
def test_at_option_accepts_seconds_durations_and_date_times(text: str) -> None:
    assert dashboard.time_of(text, friday(), live=True) == 90_000_000


def test_date_is_refused_in_a_run_without_dates() -> None:
    with pytest.raises(Refused, match="this run has no dates"):
        dashboard.time_of("2021-03-05T10:00", small(), live=True)


@pytest.mark.slow
def test_event_lines_have_dates_and_party_names(capsys: pytest.CaptureFixture[str]) -> None:
    simulation = build(friday())
    dashboard.print_events(simulation)
    simulation.run()
    assert "2021-03-05 00:04:00.000 ! mof's client process is down\n" in capsys.readouterr().err


@pytest.mark.slow
def test_messages_of_a_qbft_run_do_not_use_the_terms_of_pbft() -> None:
    app = App(live(load("quick", ["consensus.protocol=qbft"])), 1_000)
    app.press("p")
    assert "no earlier fault, round change or violation" in screen(app, 120, 40)
    app.player.stop_when("round-entered round 2")
    assert app.player.breakpoint == "round-entered round 2"
    for key in ("b", "q", "down", "b", "q"):
        app.press(key)
        arrive(app.run)
    text = screen(app, 200, 60)
    assert "2 are Byzantine, the protocol tolerates 1" in text
    assert "PBFT" not in text
