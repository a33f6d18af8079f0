"""The first screen of the report gives the cause of an outcome, and each party's share in it."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path
from shutil import copytree
from typing import cast

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.cause import cause
from chainsim.report.impact import Effect, Impact
from chainsim.report.names import city_name
from chainsim.report.narrative import narrative
from chainsim.report.observed import Observed, observe
from chainsim.results.changes.values import Cause, ChangedReceipt, Changes
from chainsim.results.service.periods import ClientDowntime
from chainsim.results.summary import Baseline, Pace
from chainsim.terminal.service import service_table
from chainsim.text.moments import Clock
from scenarios.loader import load_text
from tests.unit.report.conftest import recorded
from tests.unit.report.test_page import Reader

NETWORK = """
schema = 2
name = "kenya"
title = "Power <b>fails</b>"
duration = "20s"
consensus = { signatures = "fast", request_timeout = "500ms", view_change_timeout = "500ms" }
network.latency = { kind = "uniform", low = "2ms", high = "5ms" }
validators = [
  { id = "mof", name = "Treasury", city = "nairobi" },
  { id = "cb", name = "Central Bank", city = "nairobi" },
  { id = "east", name = "East <i>Bank</i>", city = "mombasa" },
  { id = "west", city = "kisumu" },
]
"""
REQUESTS = 'workload = [{ kind = "requests", rate = "4/s", start = "500ms", stop = "3s" }]\n'
MARKET = """
calendar = { start = 2027-03-30, day = "8s", hours = "09:00-15:00" }
faults = [{ kind = "crash", nodes = ["mof", "west"], at = "3200ms", until = "6s" }]

[genesis]
include = "none"
currencies = ["KES"]
parties = [
  { id = "mof", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "east", role = "bank" },
  { id = "west", role = "bank" },
]
accounts = [
  { id = "issuer", owner = "mof", balance = ["9000.00 KES"] },
  { id = "a", owner = "east", balance = ["100.00 KES", "1000.00 KES B"] },
  { id = "b", owner = "east", balance = ["3000.00 KES B"] },
  { id = "c", owner = "west", balance = ["500.00 KES B"] },
]

[[genesis.series]]
id = "B"
instrument = "bond"
issue_date = 2026-03-30
maturity_date = 2031-03-30
denomination = "100.00 KES"
issuer_account = "issuer"
coupon = 10
terms = { frequency = 1 }

[[workload]]
kind = "days"
start = "0s"

[[workload]]
kind = "coupons"
start = "0s"
declare_after = "1s"
pay_after = "3500ms"
redeem_after = "4s"

[[workload]]
kind = "script"
steps = [
  { at = "2s", from = "east", tx = "TRANSFER", body = { source = "a", target = "c", amount = "1.00 KES" } },
  { at = "4s", from = "east", tx = "TRANSFER", body = { source = "a", target = "c", amount = "7.00 KES" } },
]
"""  # noqa: E501
IN_NAIROBI = (
    "Two of four validators are in Nairobi, and three are needed. "
    "Those in Nairobi were {} (Treasury and Central Bank)."
)
BRIEFLY = 'at = "1s", for = "3s"'


def run(place: Path, text: str, *settings: str) -> Observed:
    scenario = load_text(NETWORK + text, overrides=settings)
    return observe(scenario, recorded(place, scenario))


@pytest.mark.parametrize(
    ("fault", "words"),
    [
        ('kind = "crash", node = "city:nairobi"', IN_NAIROBI.format("down")),
        ('kind = "isolate", node = "city:nairobi"', IN_NAIROBI.format("cut off")),
        ('kind = "partition", groups = [["city:nairobi"]]', IN_NAIROBI.format("cut off")),
        (
            'kind = "pause", nodes = ["cb", "west"]',
            "Two of four validators were paused (Central Bank and west), and three are needed.",
        ),
        ('kind = "partition", groups = [["random:2"]]', "Too few validators could work together"),
        ('kind = "crash", node = "primary"', "The leading validator (Treasury) was down"),
        (
            'kind = "crash", node = "west"',
            "kept serving despite the faults: one of four validators was down (west), and three",
        ),
        (
            'kind = "byzantine", node = "cb", behaviour = "conflicting-votes"',
            "One of four validators cheated (Central Bank), and such a network tolerates one.",
        ),
    ],
)
def test_explanation_compares_the_number_of_failed_validators_with_the_quorum(
    tmp_path: Path, fault: str, words: str
) -> None:
    assert words in cause(run(tmp_path, f"{REQUESTS}faults = [{{ {fault}, {BRIEFLY} }}]"))


@pytest.mark.slow
def test_explanation_uses_the_quorum_size_of_the_chosen_protocol(tmp_path: Path) -> None:
    fault = f'faults = [{{ kind = "crash", nodes = ["v0", "v1", "v2"], {BRIEFLY} }}]'
    observed = run(tmp_path, REQUESTS + fault, "validators=5", "consensus.protocol=raft")
    assert "Three of five validators were down (v0, v1 and v2), and three are" in cause(observed)


def test_explanation_names_a_leader_that_failed_before_the_quorum_was_lost(
    tmp_path: Path,
) -> None:
    faults = """faults = [
      { kind = "crash", node = "mof", at = "1s", until = "3s" },
      { kind = "crash", node = "west", at = "1400ms", until = "3s" },
    ]"""
    words = cause(run(tmp_path, REQUESTS + faults))
    assert "At first, the leading validator (Treasury) was down" in words
    assert "Two of four validators were down (Treasury and west)" in words


@pytest.mark.slow
def test_explanation_of_a_fork_gives_the_number_of_byzantine_validators(tmp_path: Path) -> None:
    faults = """
    [[faults]]
    kind = "byzantine"
    node = "mof"
    behaviour = "equivocate"
    groups = [["cb", "east"], ["cb", "west"]]
    [[faults]]
    kind = "byzantine"
    node = "cb"
    behaviour = "accomplice"
    """
    assert cause(run(tmp_path, REQUESTS + faults, "duration=4s", "expect.safety=violated")) == (
        "Two of four validators cheated (Treasury and Central Bank), and such a network tolerates "
        "one."
    )


@pytest.mark.slow
def test_explanation_of_slow_service_names_the_overloaded_resource(tmp_path: Path) -> None:
    slow = ("workload[0].rate=30/s", "validators[0].cpu.execute=80ms", "cpu.execute=60ms")
    assert "could handle: the CPU of Treasury was" in cause(run(tmp_path, REQUESTS, *slow))


@pytest.mark.slow
def test_a_run_without_faults_says_that_nothing_went_wrong(tmp_path: Path) -> None:
    observed = run(tmp_path, REQUESTS)
    assert cause(observed) == "Nothing went wrong."
    assert not Impact(observed).parties


@pytest.fixture(scope="module")
def market(tmp_path_factory: pytest.TempPathFactory) -> Observed:
    return run(tmp_path_factory.mktemp("runs"), MARKET, "duration=8s")


@pytest.mark.slow
def test_each_party_gets_the_sum_over_its_accounts_and_its_own_late_payments(
    market: Observed,
) -> None:
    impact = Impact(market)
    assert impact.effects == [Effect.LATE, Effect.MISSED, Effect.WAITED]
    amounts = {
        name: [cell and cell[0] for cell in cells] for name, cells in impact.rows(3, impact.effects)
    }
    assert list(amounts.items()) == [
        ("East <i>Bank</i>", [["400.00 KES"], ["7.00 KES"], ["7.00 KES"]]),
        ("west", [["50.00 KES"], None, None]),
        ("Central Bank", [None, None, []]),
    ]


def test_explanation_gives_the_recorded_reason_of_a_failed_obligation(market: Observed) -> None:
    owed = market.summary.obligations
    failed = replace(owed.worst[0], outcome="failed", reason="cancelled by cb")
    settlement = replace(market.summary.settlement, obligations=replace(owed, worst=(failed,)))
    words = cause(replace(market, summary=replace(market.summary, settlement=settlement)))
    assert words.endswith("Why obligations failed: cancelled by Central Bank.")


def test_a_coupon_that_no_step_pays_is_not_blamed_on_the_outage(
    tmp_path: Path, market: Observed
) -> None:
    before, _, rest = MARKET.partition('kind = "coupons"')
    unpaid = run(tmp_path, before + rest[rest.index('kind = "script"') :], "duration=8s")
    assert cause(unpaid).endswith("The scenario has no step that pays a coupon.")
    assert "no step" not in cause(market)


def test_parties_beyond_the_row_limit_are_combined_into_one_row(market: Observed) -> None:
    _, (name, (late, waited)) = Impact(market).rows(1, [Effect.LATE, Effect.WAITED])
    assert late
    assert waited
    assert (name, late[0], waited[1][:9]) == ("2 others", ["50.00 KES"], "1 request")


@pytest.mark.slow
@pytest.mark.usefixtures("no_figures")
def test_first_screen_shows_the_title_five_figures_and_html_escaped_names(market: Observed) -> None:
    from chainsim.report.page import page

    html = page(market)
    opening = Reader(html).ids["answer"]
    assert opening.strip().startswith("Power <b>fails</b>")
    assert "East <i>Bank</i>" in opening
    assert "4 validators in Nairobi, Mombasa and Kisumu" in opening
    assert "1 of 2 payments (7.00 KES) missed the close" in opening
    assert "of the opening hours, the network was in service" in opening
    assert html[html.index("<header") : html.index("</header>")].count("<data") == 5


@pytest.mark.slow
@pytest.mark.usefixtures("no_figures")
def test_changes_caused_by_faults_are_listed_and_totalled_for_each_party(tmp_path: Path) -> None:
    from chainsim.report.page import page

    settings = ("duration=8s", "expect.beside=undisturbed", "expect.liveness=ignore")
    observed = run(tmp_path, MARKET.replace(', until = "6s"', ""), *settings)
    impact = Impact(observed)
    rows = dict(impact.rows(3, [Effect.CHANGED, Effect.UNANSWERED]))
    # East misses a coupon of 400 KES and keeps the 7 KES that it could not send to West.
    changed, unanswered = rows["East <i>Bank</i>"]
    assert changed == (["-393.00 KES"], "an unfinished step")
    assert unanswered
    assert unanswered[0] == ["7.00 KES"], "from the plan, as it is in no block"
    assert rows["Treasury"][0] == (["+450.00 KES"], "an unfinished step")
    ((_, (everybody,)),) = impact.rows(0, [Effect.CHANGED])
    assert everybody
    assert everybody[0] == ["+450.00 KES", "-450.00 KES"], "gains don't offset losses"
    listed = Reader(page(observed)).ids["changes"]
    assert (
        "Treasuryissuer9,000.00 KES8,550.00 KESCOUPON_PAY of Central Bank is unfinished" in listed
    )
    assert "TRANSFER of East <i>Bank</i> is unfinished" in listed


def test_the_chart_of_a_market_with_opening_hours_can_be_serialised(market: Observed) -> None:
    pages = pytest.importorskip("chainsim.report.page", reason="Bokeh draws the report")
    numpy = pytest.importorskip("numpy")
    document, _ = pages._document({"waits": pages.charts.waits(market)})
    assert "market closed" in pages.embedded(document)
    assert pages.embedded([numpy.float64(0.5)]) == "[0.5]"


def test_a_holder_is_shown_what_it_received_after_tax(tmp_path: Path, market: Observed) -> None:
    copytree(market.folder, folder := tmp_path / "run")
    with closing(sqlite3.connect(folder / "chain.sqlite")) as chain, chain:
        chain.execute("UPDATE obligations SET tax = amount / 10")
    rows = dict(Impact(replace(market, folder=folder)).rows(3, [Effect.LATE]))
    assert rows["west"][0]
    amounts, note = rows["west"][0]
    assert amounts == ["45.00 KES"]
    assert note.startswith("1 coupon, after tax, ")
    assert "up to" not in note


def test_an_expiry_is_explained_by_the_comparison_with_the_run_without_faults(
    market: Observed,
) -> None:
    owed = market.summary.obligations
    failed = replace(owed.worst[0], kind="payment", outcome="failed", reason="expired")
    settlement = replace(market.summary.settlement, obligations=replace(owed, worst=(failed,)))
    summary = replace(market.summary, settlement=settlement)
    assert cause(replace(market, summary=summary)).endswith("Why obligations failed: expired.")
    queued = ChangedReceipt(
        party="east",
        type="PAYMENT_QUEUE",
        source="",
        planned_us=0,
        undisturbed="settled",
        disturbed="expired",
        cause=Cause("absent", "cb", "TRANSFER"),
    )
    refused = replace(queued, disturbed="E_FUNDS", cause=Cause("race"))
    changes = Changes(receipts=(queued, refused, replace(queued, cause=Cause("deadline"))))
    pace = cast("Pace", None)  # no cause depends on it
    beside = Baseline(disturbed=pace, undisturbed=pace, digest="", changes=changes)
    words = cause(replace(market, summary=replace(summary, beside=beside)))
    assert words.endswith("Trades or payments expired because of the absence of Central Bank.")


def test_the_headline_counts_late_obligations_once_and_names_expired_proposals(
    market: Observed,
) -> None:
    clock = replace(market.summary.clock, day_us=86_400_000_000)
    found = replace(market.summary.settlement.value_date, missed_close=UNSET)
    settlement = replace(market.summary.settlement, value_date=found, dvp={"expired": 1})
    assert narrative(replace(market.summary, settlement=settlement, clock=clock)).happened == (
        "3 obligations paid late. 1 other payment settled on a later business day. "
        "1 proposed trade expired before both sides had agreed."
    )


def test_the_summary_names_each_client_that_was_down(market: Observed) -> None:
    clients = tuple(ClientDowntime(f"bank-{n}", 1_000_000, 0) for n in range(5))
    table = service_table(replace(market.summary.service, clients=clients), Clock(), "·")
    assert "bank-4 down 1 s" in str([*table.columns[1].cells][-1])


def test_the_chart_skips_the_night_unless_a_fault_begins_in_it(market: Observed) -> None:
    charts = pytest.importorskip("chainsim.report.charts", reason="Bokeh draws the report")
    assert 2.5 < charts.waits(market).x_range.start < 3, "the market opens at 3 s"
    early = replace(market.summary.faults[0], from_us=1_000_000)
    night = replace(market, summary=replace(market.summary, faults=(early,)))
    assert charts.waits(night).x_range.start < 1


@pytest.mark.parametrize(
    ("written", "shown"),
    [("abu-dhabi", "Abu Dhabi"), ("eu-west-1", "eu-west-1"), ("Dar es Salaam", "Dar es Salaam")],
)
def test_only_a_city_that_is_written_as_an_id_is_capitalised(written: str, shown: str) -> None:
    assert city_name(written) == shown
