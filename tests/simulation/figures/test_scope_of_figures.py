"""A figure that could be taken for another says what it covers."""

import re

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.dashboard.app import App
from chainsim.report.wording.summary.figure_texts import GAP, figure_rows
from chainsim.report.wording.summary.money_tables import objective_table
from chainsim.report.wording.summary.overview import overview_of
from scenarios.loader import load_text
from tests.unit.cli.printed import told
from tests.unit.dashboard.support import finish, in_view, live, note, screen, until

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "scope"
duration = "100s"
ends_with_work = true
validators = 4
calendar = { start = 2027-03-01, day = "24h" }
consensus.signatures = "fast"
network.latency = { kind = "constant", value = "5ms" }
genesis.include = "none"
genesis.currencies = ["USD"]
genesis.parties = [
  { id = "ministry", role = "ministry", balance = ["1000.00 USD"] },
  { id = "cb", role = "central-bank" },
  { id = "court", role = "licensor" },
  { id = "vault", role = "vault" },
  { id = "ash", role = "bank", balance = ["5000.00 USD"] },
  { id = "oak", role = "bank", balance = ["5000.00 USD"] },
]
genesis.series = [
  { id = "BOND", instrument = "bond", coupon = "6%", maturity_date = 2028-03-01 },
  { id = "GOLD", instrument = "commodity", metal = "gold" },
]
"""
OUTAGE = 'faults = [{ kind = "crash", nodes = ["v2", "v3"], at = "4s", for = "5s" }]'


def pay(at, amount, more=""):
    return f'{{ at = "{at}", pay = "{amount}", from = "ash", to = "oak"{more} }}'


def market(*steps, faults=OUTAGE):
    return f"{MARKET}steps = [{', '.join(steps)}]\n{faults}"


@pytest.fixture
def run(tmp_path):
    def run_text(text, *settings):
        path = tmp_path / "scope.toml"
        path.write_text(text)
        return chainsim.run(path, settings)

    return run_text


def test_uptime_names_its_window_if_the_simulation_stopped_earlier(run):
    text = market(pay("20s", "1.00 USD"))
    early, whole = run(text).summary, run(text, "stop_early=false").summary
    assert early.figures["uptime_ppm"] == whole.figures["uptime_ppm"] == 929_467
    assert figure_rows(whole)["service"].startswith("uptime 92.94 % · time down 7.05 s")
    expected = "uptime 92.94 % of 100 s (the last 79.95 s idle), time down 7.05 s"
    assert figure_rows(early)["service"].startswith(expected.replace(", ", GAP))
    app = App(live(load_text(text)), 1_000)
    finish(app.run)
    app.press("tab")
    assert expected in note(app, "SERVICE", (120, 40))


def test_uptime_ends_when_the_user_leaves_the_dashboard():
    watched = live(load_text(market(pay("20s", "1.00 USD"))))
    until(watched, 10_000_000)
    assert watched.leave().measures.figures["uptime_ppm"].value == 500_000


def test_the_list_of_blocks_explains_a_count_that_differs_from_the_summary(run):
    # The close is due before the bid has its result, so the central bank sends a probe.
    auction = """[[workload]]
    kind = "days"
    [[workload]]
    kind = "auction"
    id = "first"
    series = "BOND"
    target = "1000.00 USD"
    bids = [{ dealer = "ash", amount = "1000.00 USD", price = 99 }]
    opens = "2s"
    first_bid = "3s"
    closes = "3020ms"
    allots = "9s"
    settles = "86410s"
    """
    result = run(market(pay("1s", "1.00 USD"), faults=auction).replace('"100s"', '"25h"'))
    final = result.summary.transactions.final
    text = " ".join(repr(result.chain.find("")).split())
    assert f"blocks, {final + 1} transactions" in text
    assert f"The run's summary counts {final} final transactions" in text
    assert "including 1 probe" in text
    assert "summary" not in repr(result.chain.find("1-2"))


def test_a_payment_is_due_from_the_first_moment_of_its_wait():
    steps = pay("2s", "1.00 USD"), pay("5s", "20.00 USD"), pay("8s", "300.00 USD")
    app = App(live(load_text(market(*steps))), 1_000)
    until(app.run, 5_500_000)
    text = " ".join(screen(in_view(app, "market"), 100, 40).split())
    assert "so far 1 on time (1.00 USD)" in text
    assert "now 20 USD ash to oak" in text
    assert "00:00:08 300 USD ash to oak" in text


@pytest.mark.parametrize(
    ("at", "remark"), [("20s", "apart from what an order blocked"), ("25h", "")]
)
def test_a_completed_day_mentions_what_a_freeze_blocked_on_that_day(run, at, remark):
    steps = pay("2s", "1.00 USD"), '{ at = "15s", freeze = "ash" }', pay(at, "20.00 USD")
    summary = run(market(*steps), "duration=26h").summary
    assert summary.money.blocked
    recovery = overview_of(summary).story.recovery
    assert recovery.objectives[1][1:] == (True, remark)
    # Only a longer outage has its objectives shown.
    _, completion = objective_table(summary, replace(recovery, longest_us=60_000_000)).rows
    assert completion[2] == remark


@pytest.mark.parametrize(
    ("issued", "paid", "cash"),
    [
        ("10 oz GOLD", "2.5 oz GOLD", []),
        ("10.00 USD", "2.50 USD", ["2.50 USD"]),
    ],
)
def test_a_minting_and_a_transfer_are_two_settlements_of_which_only_the_payment_has_a_value(
    run, issued, paid, cash
):
    text = market(f'{{ issue = "{issued}", to = "ash" }}', pay("5s", paid), faults="")
    row = re.search(r"settled 2 of 2[^|]*", told(run(text).summary))[0]
    assert re.findall(r"for ([\d.]+ \w+)", row) == cash


def test_under_schema_6_a_run_that_stops_early_ends_at_its_duration(run):
    text = market(pay("20s", "1.00 USD"))
    summary = run(text, "calendar.day=200s", "ends_with_work=false").summary
    assert summary.virtual_time_us == summary.figures["virtual_time"] == 100_000_000
    assert figure_rows(summary)["service"].startswith("uptime 92.94 % · time down 7.05 s")


def test_an_outage_that_outlasts_the_run_does_not_meet_the_recovery_objective(run):
    outage = OUTAGE.replace('for = "5s"', 'for = "5m"')
    summary = run(market(pay("20s", "1.00 USD"), faults=outage)).summary
    assert overview_of(summary).story.recovery.resumed_in_time is None
    assert "service stopped for at least 96 s" in told(summary)
