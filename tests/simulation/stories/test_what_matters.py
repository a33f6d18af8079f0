"""Verdict and summary tell what a party or an operator must know, and claim nothing else."""

import re
from io import StringIO

import pytest
from rich.console import Console

from chainsim.cli.write_and_run.variation_table import tables
from chainsim.dashboard.app import App
from chainsim.dashboard.model.scene import verdict_statements
from chainsim.report.terminal.summary import print_summary
from chainsim.report.wording.outcome.verdict import full_verdict, verdict
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.summary.queues import queue_rows
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.summary import from_json, to_json
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.studies.planning.measuring import measure
from tests.points import point_of
from tests.simulation.markets.market_day import down, leg, outage, pay, scenario, script, step
from tests.unit.cli.printed import brief_words, told
from tests.unit.dashboard.support import finish, live

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

PAYMENTS = script(pay("1m", "c", "b"), pay("3m", "a", "b"), pay("9m", "c", "b"))


def run(workloads, *faults, settings=()):
    """A run's summary as it is stored, and the dashboard's closing lines."""
    market = scenario(workloads, *faults, duration="10m", settings=settings)
    result = build(market, memoise=True).run()
    summary = from_json(to_json(summarise(market, result, 0)).encode())
    assert outcome_of(summary) == outcome_of(result)
    assert summary.exit_code == 0
    return summary, str(verdict_statements(result))


def queued(at, source, target, amount, more=""):
    body = leg(source, target, f"{amount}.00 EUR") + more
    return step(at, source, "PAYMENT_QUEUE", body, ", wait = false")


@pytest.mark.parametrize("kind", ["crash", "isolate", "pause"])
def test_a_party_whose_business_waited_without_service_is_named(kind):
    summary, dashboard = run(PAYMENTS, down("a b", "2m", "8m").replace("crash", kind))
    assert (summary.outcome.tone, summary.outcome.concerns) == ("warning", ("unserved",))
    words = "a had no service, and its business waited up to 5 min"
    assert told(summary).startswith("For 6 min, a had no service; ")
    assert "waited a: its business waited up to 5 min |" in told(summary)
    assert "no service a, b: 6 min |" in told(summary)
    assert words in verdict(summary)
    assert words in dashboard


@pytest.mark.parametrize(
    "faults", [[down("a", "1m", "230s")], [down("a", "2m", "8m"), outage("2m", "450s")]]
)
def test_a_wait_that_is_short_apart_from_an_outage_names_no_party(faults):
    summary, _ = run(PAYMENTS, *faults)
    assert summary.unserved == ()


def test_a_wait_without_an_end_is_told_as_such():
    summary, _ = run(PAYMENTS, down("a", "2m"))
    assert "its business had waited up to 7 min when the run ended" in told(summary)


def test_a_wait_that_ended_is_not_merged_into_one_that_did_not():
    payments = script(pay("3m", "a", "b"), pay("6m", "c", "b"))
    summary, _ = run(payments, down("a", "2m", "8m"), down("c", "5m"))
    assert "a and c had no service, and their business waited up to 5 min" in full_verdict(summary)


def test_an_extended_auction_is_told():
    auction = """{ kind = "auction", id = "x", series = "B", target = "100.00 EUR", cash = "main", \
securities = "main", opens = "1m", first_bid = "90s", closes = "2m", allots = "6m", \
settles = "7m", bids = [{ dealer = "c", amount = "100.00 EUR", price = 92 }] }"""
    summary, _ = run(auction, outage("80s", "5m"))
    assert "the auction of B was extended by 180 s" in told(summary)


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_every_closing_line_names_a_proven_cheat(protocol):
    cheat = '{ kind = "byzantine", behaviour = "conflicting-votes", node = "v1" }'
    summary, dashboard = run(PAYMENTS, cheat, settings=[f"consensus.protocol={protocol}"])
    for line in (verdict(summary), brief_words(summary), dashboard):
        assert "signed proof that v1 cheated" in line
    console = Console(file=StringIO(), width=120)
    print_summary(console, summary, brief=False)
    text = console.file.getvalue()
    assert (text.count("✓ caught up"), text.count("✗ proven to have cheated")) == (3, 1)


@pytest.mark.parametrize("until", [None, "6m"])
def test_an_unnoticed_divergence_is_amber_although_the_validator_crashes(until):
    faults = '{ kind = "diverge", node = "v1", at = "30s" }', down("v1", "5m", until)
    summary, _ = run(PAYMENTS, *faults, settings=["consensus.protocol=raft"])
    assert (summary.outcome.tone, summary.outcome.concerns) == ("warning", ("diverged",))
    assert "diverged v1: wrong balance of " in told(summary)


@pytest.mark.parametrize(("amount", "offsets"), [(150, 0), (151, 1)])
def test_payments_were_offset_only_if_they_could_not_have_settled_one_by_one(amount, offsets):
    """After the transfer, a has 150 EUR and b has nothing."""
    there_and_back = queued("2m", "b", "a", amount), queued("3m", "a", "b", amount)
    summary, _ = run(script(pay("1m", "c", "a", "50.00 EUR"), *there_and_back))
    assert summary.highlights.nettings == 1
    assert summary.settlement.queues.liquidity["EUR"].offsets == offsets


@pytest.mark.parametrize("others", [0, 1])
def test_a_payment_that_is_refused_on_arrival_is_counted(others):
    steps = [queued("1m", "c", "b", 5)] * others + [queued("3m", "a", "b", 5, ', deadline = "4m"')]
    summary, _ = run(script(*steps), down("a", "2m", "5m"))
    rows = dict(queue_rows(summary.settlement.queues, ", ", {}))
    assert rows["queued payments"] == f"{others} of {others + 1} settled, 1 refused on arrival"


RUPEES = (
    'genesis.currencies=["EUR", "INR"]',
    'genesis.accounts[3].balance=["9000.00 INR", "100.00 EUR"]',
    "workload[0].per_usd={ EUR = 0.92, INR = 280 }",
)
IN_RUPEES = pay("3m", "c", "b", "5000.00 INR")


def test_the_only_currency_of_business_is_shown_exactly_and_figures_keep_their_unit():
    summary, _ = run(script(IN_RUPEES), down("c", "2m"), settings=RUPEES)
    assert "5,000.00 INR remained open" in told(summary)
    assert "EUR" not in " ".join((told(summary), *wording.impact(summary.money)))
    assert summary.money.shown.curve().points[-1].baseline == 500_000
    assert str(summary.measured["value_held_up"]) == "16.43 EUR"


def test_the_table_of_a_variation_shows_the_only_currency_of_business():
    market = scenario(script(IN_RUPEES), down("c", "2m"), duration="10m", settings=RUPEES)
    (table,) = tables([measure(market, point_of("seed=1"))], 400)
    cells = {column.header: str(*column.cells) for column in table.columns}
    assert cells["value\nheld up"] == "5,000.00 INR (never)"


def test_business_in_two_currencies_is_added_up_in_the_home_currency():
    summary, _ = run(script(IN_RUPEES, pay("4m", "c", "b")), down("c", "2m", "6m"), settings=RUPEES)
    assert re.search(r"\| delayed (?=[^|]*100.00 EUR)[^|]*5,000.00 INR", told(summary))
    assert "held up the equivalent of 116.43 EUR at the worst moment" in told(summary)


def test_the_dashboard_shows_the_only_currency_of_business_from_the_start():
    app = App(live(scenario(script(IN_RUPEES), duration="10m", settings=RUPEES)), 1_000)
    market = app.scene().market
    assert (market.currency, market.parties["c"].cash) == ("INR", 900_000)
    finish(app.run)
    assert app.scene().market.standing["on_time"]["INR"].value == 500_000
