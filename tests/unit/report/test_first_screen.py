"""The first screen of the report gives the cause of an outcome, and each party's share in it."""

from pathlib import Path
from typing import cast

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.pages.money import money_table
from chainsim.report.pages.tables import figures, key_figures
from chainsim.report.replay.observed import Observed, observe
from chainsim.report.wording.names import city_name
from chainsim.report.wording.summary.money_tables import change_tables
from chainsim.report.wording.summary.network_tables import service_table
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.values.changes import Cause, ChangedBalance, Changes, Cost
from chainsim.results.values.money.totals import Line, Settlements, Sum, Usage
from chainsim.results.values.service.periods import ClientDowntime, Period
from chainsim.results.values.summary import Baseline, Pace
from scenarios.loader import load_text
from tests.unit.cli.printed import full, told
from tests.unit.report.conftest import recorded
from tests.unit.report.reader import Reader

pytestmark = pytest.mark.slow

NETWORK = """
schema = 6
name = "kenya"
title = "Power <b>fails</b>"
duration = "20s"
ends_with_work = true
consensus = { signatures = "fast", request_timeout = "500ms", view_change_timeout = "500ms" }
network.latency = { kind = "uniform", low = "2ms", high = "5ms" }
validators = [
  { id = "mof", name = "Treasury", city = "nairobi" },
  { id = "cb", name = "Central Bank", city = "nairobi" },
  { id = "east", name = "East <i>Bank</i>", city = "mombasa" },
  { id = "west", city = "kisumu" },
]
"""
REQUESTS = """
calendar.day = "20s"  # With short days, times are given in seconds.
workload = [{ kind = "requests", rate = "4/s", arrivals = "even", start = "500ms", stop = "3s" }]
"""
CLIENTS = ", ".join(f'{{ id = "c{number}", city = "mombasa" }}' for number in (1, 2, 3))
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
IN_NAIROBI = "2 validators (mof, cb; leader mof)"
SHORT = "no quorum 2 of 4 could vote, 3 needed"
BRIEFLY = 'at = "1s", for = "3s"'


def run(place: Path, text: str, *settings: str) -> Observed:
    scenario = load_text(NETWORK + text, overrides=settings)
    return observe(scenario, recorded(place, scenario))


def cause(observed: Observed) -> str:
    return told(observed.summary, observed.scenario)


@pytest.mark.parametrize(
    ("fault", "lane", "words"),
    [
        (
            'kind = "crash", node = "city:nairobi"',
            f"nairobi {IN_NAIROBI} down",
            f"{SHORT} (mof, cb down) |",
        ),
        (
            'kind = "isolate", node = "city:nairobi"',
            f"nairobi {IN_NAIROBI} cut off",
            f"{SHORT} (mof, cb cut off) |",
        ),
        (
            'kind = "partition", groups = [["city:nairobi"]]',
            f"nairobi site and {IN_NAIROBI} cut off",
            f"{SHORT} (east, west on the other side) |",
        ),
        (
            'kind = "pause", nodes = ["cb", "west"]',
            "cb, west 2 validators paused",
            f"{SHORT} (cb, west paused) |",
        ),
        ('kind = "partition", groups = [["random:2"]]', "cb, east 2 validators cut off", SHORT),
        (
            'kind = "partition", groups = [["primary"]]',
            "mof validator (leader) cut off",
            "took over",
        ),
        (
            'kind = "partition", groups = [["random:2"]], bridge = ["west"]',
            "random:2 nodes cut off",
            "1 s to 4 s",
        ),
        ('kind = "crash", node = "primary"', "mof validator (leader) down", "until a new leader"),
        ('kind = "crash", node = "west"', "west validator down", "The network kept serving."),
        (
            'kind = "byzantine", node = "cb", behaviour = "conflicting-votes"',
            "cb validator signed conflicting votes",
            "faulty 1 of 4 validators (cb); the network tolerates 1 |",
        ),
    ],
)
def test_summary_compares_the_number_of_failed_validators_with_the_quorum(
    tmp_path: Path, fault: str, lane: str, words: str
) -> None:
    faults = f"faults = [{{ {fault}, {BRIEFLY} }}]"
    text = cause(run(tmp_path, REQUESTS + faults, f"genesis.parties=[{CLIENTS}]"))
    assert lane in text
    assert words in text
    assert ("no quorum" in text) == words.startswith(SHORT)


def test_summary_uses_the_quorum_size_of_the_chosen_protocol(tmp_path: Path) -> None:
    fault = f'faults = [{{ kind = "crash", nodes = ["v0", "v1", "v2"], {BRIEFLY} }}]'
    observed = run(tmp_path, REQUESTS + fault, "validators=5", "consensus.protocol=raft")
    assert "no quorum 2 of 5 could vote, 3 needed (v0, v1, v2 down) |" in cause(observed)


def test_summary_names_a_leader_that_failed_before_the_quorum_was_lost(
    tmp_path: Path,
) -> None:
    faults = """faults = [
      { kind = "crash", node = "mof", at = "1s", until = "3s" },
      { kind = "crash", node = "west", at = "1400ms", until = "3s" },
    ]"""
    words = cause(run(tmp_path, REQUESTS + faults))
    assert "mof validator (leader) down, 1 s to 3 s | west validator down, 1.4 s to 3 s |" in words
    assert f"{SHORT} (mof, west down) |" in words


def test_summary_of_a_fork_gives_the_number_of_byzantine_validators(tmp_path: Path) -> None:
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
    words = cause(run(tmp_path, REQUESTS + faults, "duration=4s", "expect.safety=violated"))
    assert "faulty 2 of 4 validators (mof, cb); the network tolerates 1 |" in words
    assert "no quorum" not in words


def test_summary_of_slow_service_names_the_overloaded_resource(tmp_path: Path) -> None:
    slow = ("workload[0].rate=30/s", "validators[0].cpu.execute=80ms", "cpu.execute=60ms")
    words = cause(run(tmp_path, REQUESTS, *slow))
    assert "note the CPU of mof was saturated for" in words
    assert "not voting mof since 5.96 s: it waits in a later view than the others |" in words


def is_calm(observed: Observed) -> bool:
    """Whether the summary has no lane, and only the rows of every run with a steady load."""
    overview = overview_of(observed.summary, observed.scenario)
    labels = [row.label for row in (*overview.figures, *overview.details)]
    is_plain = overview.opening == "No faults were injected." and overview.timeline is None
    return is_plain and labels == ["load", "blocks", "finality"]


def test_a_run_without_faults_gives_no_cause(tmp_path: Path) -> None:
    assert is_calm(run(tmp_path, REQUESTS))


@pytest.fixture(scope="module")
def market(tmp_path_factory: pytest.TempPathFactory) -> Observed:
    return run(tmp_path_factory.mktemp("runs"), MARKET, "duration=8s")


def table_of(observed: Observed, part: str) -> dict[str, dict[str, str]]:
    """The cells of the first screen's totals, payers or payees that are not zero."""
    return {
        row.name: {
            column: f"{it.number}: {it.value} {it.remark}".strip()
            for column, it in row.cells.items()
            if it.number
        }
        for row in getattr(money_table(observed.summary, observed.names), part)
    }


def test_totals_and_parties_count_coupons_and_transfers_together(market: Observed) -> None:
    assert table_of(market, "totals") == {
        "Total in KES": {"due": "5: 458.00 KES", "on_time": "1: 1.00 KES", "late": "4: 457.00 KES"}
    }
    assert list(table_of(market, "payers")) == ["Treasury", "East <i>Bank</i>"]
    assert table_of(market, "payees") == {
        "East <i>Bank</i>": {"due": "2: 400.00 KES", "late": "2: 400.00 KES"},
        "west": {"due": "3: 58.00 KES", "on_time": "1: 1.00 KES", "late": "2: 57.00 KES"},
    }


def test_without_a_comparison_no_money_is_attributed_to_a_fault(market: Observed) -> None:
    assert "expect.beside=undisturbed shows what the faults added" in told(market.summary)


def test_a_payment_that_fails_in_both_runs_is_not_put_under_the_outage(tmp_path: Path) -> None:
    text = MARKET.replace('"7.00 KES"', '"7000.00 KES"').replace('until = "6s"', 'for = "200ms"')
    observed = run(tmp_path, text, "duration=8s", "expect.beside=undisturbed")
    failed = table_of(observed, "totals")["Total in KES"]["failed"]
    assert failed == "1: 7,000.00 KES also without the faults"
    assert "With or without the faults, 7,000.00 KES failed to settle (a transfer)" in cause(
        observed
    )
    assert "(a transfer), because" not in cause(observed)


def test_the_worst_hit_parties_of_any_currency_come_first(market: Observed) -> None:
    one = Sum(1, 100)
    lines = [Line(asset="EUR", party=it, due=one, on_time=one) for it in ("a", "b", "c", "")]
    lines.append(Line(asset="USD", party="d", due=one, failed=one))
    lines.append(Line(asset="USD", party="e", due=one + one, late=one, on_time=one, delayed=one))
    summary = replace(market.summary, settlements=Settlements(payers=tuple(lines)))
    rows = money_table(summary, market.names).payers
    assert [it.name for it in rows[:3]] == ["d", "e", "a"]
    assert rows[-1].name == "all others"


def test_uptime_is_that_of_the_opening_hours_of_each_day_with_an_outage(market: Observed) -> None:
    # The market is open from 3 s to 5 s of each day of 8 s; the first day has no outage.
    periods = (
        Period("serving", 0, 12_500_000),
        Period("no-quorum", 12_500_000, 19_500_000),
        Period("serving", 19_500_000, 20_000_000),
    )
    service = replace(market.summary.service, periods=periods, probe=UNSET, combined=UNSET)
    service = replace(service, probe=service, combined=service)
    second, third, *_ = key_figures(replace(market.summary, service=service))
    assert (second.text, third.text) == ("75.00 %", "50.00 %")
    assert second.label == "was the uptime on 2027-03-31, within the opening hours (09:00-15:00)"
    assert third.label.endswith("up to the run's end at 20 s")


def test_the_election_at_start_up_is_not_given_as_a_cause(tmp_path: Path) -> None:
    observed = run(tmp_path, REQUESTS.replace("500ms", "0s"), "consensus.protocol=raft")
    assert observed.summary.figures["longest_wait"] > 100_000  # for the election
    assert is_calm(observed)


def test_figures_do_not_give_the_words_of_settlements_another_meaning(market: Observed) -> None:
    labels = " ".join(it.label for it in figures(market.summary))
    assert [it for it in ("refused", "failed", "delay", "close") if it in labels] == ["refused"]


@pytest.mark.parametrize(
    ("reason", "shown"),
    [
        ("cancelled by cb", "an order of an authority cancelled this"),
        ("E_DEADLINE", "the deadline had passed"),
        ("E_NEW", "a rule of the ledger forbade it (E_NEW)"),
    ],
)
def test_summary_gives_the_recorded_reason_of_a_failed_settlement(
    market: Observed, reason: str, shown: str
) -> None:
    money = market.summary.money
    failed = replace(money.details.worst[0], outcome="failed", reason=reason)
    ground, code = ("refused", reason) if reason.startswith("E_") else ("overruled", "cb")
    setback = replace(money.setbacks[0], result="failed", ground=ground, code=code, window_us=UNSET)
    money = replace(money, setbacks=(setback,), details=replace(money.details, worst=(failed,)))
    summary = replace(market.summary, settlements=money)
    assert f"{shown} |" in told(summary)
    assert f"failed ({reason})" in full(summary, width=200)


def test_an_outage_of_a_party_has_its_times_and_all_requests_that_waited(tmp_path: Path) -> None:
    text = MARKET.replace('["mof", "west"], at = "3200ms"', '["fund"], at = "1500ms"')
    text = text.replace('"east"', '"fund"').replace(
        '"west", role = "bank"', '"court", role = "licensor"'
    )
    observed = run(tmp_path, text.replace('"west"', '"court"'), "duration=8s")
    assert "fund client down, 1.5 s to 6 s |" in cause(observed)
    assert "(2 transfers, due from fund)" in cause(observed)
    assert "fund down 4.5 s" in full(observed.summary)
    assert "4.03 s" in [figure.text for figure in key_figures(observed.summary)]
    assert "the regulator" in table_of(observed, "payees"), "though it is no validator"


def test_first_screen_gives_what_the_run_without_faults_shows(market: Observed) -> None:
    one, two = Sum(1, 100), Sum(2, 300)
    line = Line(asset="KES", party="a", late=one, on_time=two, delayed=two, extra=one)
    lines = (replace(line, delayed_anyway=one, longest_delay_us=2_000_000),)
    need = Usage(date=None, party="cb", currency="KES", used=900, baseline_used=200)
    needs = need, replace(need, party="mof", used=300)
    money = Settlements(
        totals=lines, payees=lines, liquidity=needs, missed_bids=1, is_compared=True
    )
    observed = replace(market, summary=replace(market.summary, settlements=money))
    assert table_of(observed, "payees")["a"]["on_time"] == (
        "2: 3.00 KES delayed by up to 2 s, 1.00 KES of it also without the faults"
    )
    assert "1 bid that would have won missed the auction." in told(observed.summary)
    assert "extra 1.00 KES settled only because of the faults |" in told(observed.summary)


def test_summary_gives_the_money_that_remained_open(tmp_path: Path) -> None:
    text = MARKET.replace(', until = "6s"', "")
    observed = run(tmp_path, text, "duration=4500ms", "expect.liveness=ignore")
    assert "open 457.00 KES (4 settlements) |" in told(observed.summary)


@pytest.mark.usefixtures("no_figures")
def test_a_validator_that_was_stopped_cleanly_is_not_called_down(market: Observed) -> None:
    from chainsim.report.pages.page import page

    nodes = tuple(replace(it, up=False, standing="stopped") for it in market.summary.nodes)
    html = page(replace(market, summary=replace(market.summary, nodes=nodes)))
    assert "○ stopped" in html
    assert "✗ down" not in html


def test_a_coupon_that_no_step_pays_is_not_blamed_on_the_outage(
    tmp_path: Path, market: Observed
) -> None:
    before, _, rest = MARKET.partition('kind = "coupons"')
    unpaid = run(tmp_path, before + rest[rest.index('kind = "script"') :], "duration=8s")
    assert "coupon of B, due from Treasury): the scenario has no step that pays" in cause(unpaid)
    assert "no step" not in cause(market)


@pytest.mark.usefixtures("no_figures")
def test_first_screen_shows_the_title_the_money_and_html_escaped_names(market: Observed) -> None:
    from chainsim.report.pages.page import page

    html = page(market)
    opening = Reader(html).ids["answer"]
    assert opening.strip().startswith("Power <b>fails</b>")
    assert "East <i>Bank</i>" in opening
    assert "kenya: 4 validators under PBFT" in opening
    validators = Reader(html).ids["verdict"].lower()
    assert [city for city in ("nairobi", "mombasa", "kisumu") if city not in validators] == []
    assert "457.00 KES missed the close and settled up to " in opening
    assert "(a coupon of B and a transfer)" in opening
    assert "in KES 458.00 (5) 1.00 (1) 457.00 (4) none" in " ".join(opening.split())


@pytest.mark.usefixtures("no_figures")
def test_changes_caused_by_faults_are_listed_and_totalled_for_each_party(tmp_path: Path) -> None:
    from chainsim.report.pages.page import page

    settings = ("duration=8s", "expect.beside=undisturbed", "expect.liveness=ignore")
    observed = run(tmp_path, MARKET.replace(', until = "6s"', ""), *settings)
    text = Reader(page(observed)).ids
    # East misses a coupon of 400 KES and keeps the 7 KES that it could not send to West.
    assert ", because the network was out" in text["answer"]
    assert "East <i>Bank</i>" in text["answer"]
    assert "East <i>Bank</i>ends with 393.00 KES less" in text["changes"]
    assert "Treasuryends with 450.00 KES more" in text["changes"]
    assert "Treasuryissuer9,000.00 KES8,550.00 KES" in text["changes"]
    assert "Treasury2027-03-30none450.00 KESnone" in text["liquidity"]


def test_the_chart_of_a_market_with_opening_hours_can_be_serialised(market: Observed) -> None:
    pages = pytest.importorskip("chainsim.report.pages.page", reason="Bokeh draws the report")
    numpy = pytest.importorskip("numpy")
    document, _ = pages._serialise_figures({"waits": pages.charts.waits(market)})
    assert "market closed" in pages.script_safe_json(document)
    assert pages.script_safe_json([numpy.float64(0.5)]) == "[0.5]"


def test_a_changed_balance_leads_the_page_and_is_explained(market: Observed) -> None:
    absence = (Cause("absent", "cb"),)
    balance = ChangedBalance(
        party="mof",
        account="issuer",
        asset="KES",
        partition="free",
        undisturbed=500,
        disturbed=0,
        causes=absence,
    )
    cost = Cost(party="mof", asset="KES", difference=-500)
    changes = Changes(balance_count=2, balances=(balance,), costs=(cost,))
    pace = cast("Pace", None)  # no cause depends on it
    summary = replace(
        market.summary,
        beside=Baseline(disturbed=pace, undisturbed=pace, digest="", changes=changes),
        settlements=Settlements(is_compared=True, causes=absence),
    )
    assert told(summary).startswith("The faults changed 2 balances.")
    _, _, effects, balances, _ = change_tables(summary, market.names, 10)
    assert effects.rows == [("Treasury", "ends with 5.00 KES less")]
    (row,) = balances.rows
    assert row[:4] == ["Treasury", "issuer", "0.00 KES", "5.00 KES"]
    assert "Central Bank was" in row[4]


def test_an_older_run_gives_what_it_recorded_and_says_what_is_missing(market: Observed) -> None:
    older = replace(market, summary=replace(market.summary, settlements=None))
    assert table_of(older, "totals")["Total in KES"]["late"] == "3: 450.00 KES"
    assert "counted only obligations" in money_table(older.summary, older.names).note
    assert "1 of 2 payments (7.00 KES) missed the close" in told(older.summary)


def test_the_summary_names_each_client_that_was_down(market: Observed) -> None:
    clients = tuple(ClientDowntime(f"bank-{n}", 1_000_000, 0) for n in range(5))
    service = replace(market.summary.service, clients=clients)
    table = service_table(replace(market.summary, service=service), limit=5)
    assert "bank-4 down 1 s" in table.rows[-1][1]


def test_the_chart_skips_the_night_unless_a_fault_begins_in_it(market: Observed) -> None:
    charts = pytest.importorskip("chainsim.report.pages.charts", reason="Bokeh draws the report")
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
