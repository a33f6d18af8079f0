"""The story of a run: its rows, its table of parties and the recovery objectives."""

import pytest
from msgspec import UNSET
from msgspec.structs import replace

import chainsim
from chainsim.report.pages.money import money_table
from chainsim.report.wording.names import Names
from chainsim.report.wording.outcome.recovery import Recovery
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.parties import party_tables
from chainsim.report.wording.summary.money_tables import objective_table
from chainsim.report.wording.summary.overview import overview_of
from chainsim.results.figures.money.totals import MAX_PARTIES
from chainsim.results.values.highlights import OperatorAbsence
from chainsim.results.values.money.totals import Line, Settlements, Sum, Usage
from chainsim.results.values.service.periods import Period
from tests.points import WITH_BASELINE
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import brief, full, told
from tests.unit.cli.stress_market import MARKET
from tests.unit.report.summaries import FORKED, QUIET
from tests.unit.results.auction_market import AUCTION

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

HOUR_US = 3_600_000_000
PAST_THE_CLOSE = 'faults=[{kind="crash",nodes=["v0","v1"],at=2027-05-04T09:40:00,for="8h"}]'


def run(*settings, text=MARKET):
    return chainsim.run(text, [WITH_BASELINE, *settings]).summary


def recovery(summary):
    return overview_of(summary).story.recovery


def cells(summary):
    tables = party_tables(summary.money, Names(summary))
    return {(row.name, it.scale.label): it.cells(row) for it in tables for row in it.rows}


@pytest.fixture(scope="module")
def delayed():
    return run("faults[0].at=2027-03-11T10:00:00")


def test_an_unsold_issue_names_both_absent_bidders_and_the_issuer():
    summary = run(text=AUCTION)
    assert told(summary).startswith(
        "4.00 trillion IDR of face value stayed unsold (an auction of FR), because b and c "
        "missed the auction. The network kept serving. "
    )
    for row in (
        "b, c 2 clients down, 3 May 09:30 to 11:30",
        "no service b, c: 2 h",
        "waited b and c: their business waited up to 1 h 25 min",
        "for 3.99 trillion IDR",
    ):
        assert f"{row} |" in told(summary)
    late = [f"refused bid | by {bank}: the request came after the close" for bank in "bc"]
    assert sorted(events(summary)) == late
    assert cells(summary) == {("treasury", "trillion IDR"): ("4.00", "none", "none")}
    assert [row.name for row in money_table(summary, Names(summary)).payers] == ["unsold", "a"]
    text = " ".join(brief(summary).split())
    assert text.index("because b and c") < text.index("no violation") < text.index("digest")
    assert [word for word in ("000,000", "on others", "up 100") if word in text] == []


@pytest.fixture(scope="module")
def late_auction():
    """The auction and two small transfers settle at 17:40, which is 40 minutes after the close."""
    transfers = """
    [[workload]]
    kind = "transfers"
    start = 2027-05-04T11:00:00
    rate = "1/h"
    stop = 2027-05-04T12:30:00
    largest = "100.00 IDR"
    """
    return run(PAST_THE_CLOSE, "duration=2027-05-04T20:00:00", text=AUCTION + transfers)


def test_late_money_is_described_with_its_delay_and_the_sale_among_it(late_auction):
    older = replace(late_auction, settlements=replace(late_auction.money, setbacks=UNSET))
    # Older summaries don't say whether a sale was an auction.
    for summary, noun in ((late_auction, "an auction"), (older, "a sale")):
        assert (
            "7.98 trillion IDR missed the close and settled up to 40 min late "
            f"({noun} of FR and 2 transfers"
        ) in told(summary)


def test_the_sale_is_named_even_if_plain_payments_outweigh_it(late_auction):
    money = late_auction.money
    sale, transfers = money.details.totals
    totals = (replace(transfers, amount=2 * sale.amount), sale)
    money = replace(money, setbacks=UNSET, details=replace(money.details, totals=totals))
    assert "2 transfers and a sale of FR" in told(replace(late_auction, settlements=money))


def test_a_payment_that_is_never_funded_does_not_hide_the_extension_that_an_outage_needs():
    unfunded = """
    [[workload]]
    kind = "transfers"
    start = 2027-05-05T11:00:00
    stop = 2027-05-05T11:30:00
    rate = "1/h"
    queue = true
    smallest = "90000000000000.00 IDR"
    largest = "90000000000000.00 IDR"
    """
    text, settings = AUCTION + unfunded, [PAST_THE_CLOSE, "duration=2027-05-06T01:00:00"]
    compared, alone = run(*settings, text=text), chainsim.run(text, settings).summary
    assert compared.money.count("failed") == 1
    assert wording.extension(compared.money) == "an extension of 41 min would have been needed"
    assert "would have saved 2 settlements, but none saves the rest" in told(alone)


def test_no_delay_is_stated_from_a_part_of_an_older_summarys_totals(late_auction):
    details = late_auction.money.details
    details = replace(details, totals=details.totals[:1])
    money = replace(late_auction.money, setbacks=UNSET, details=details)
    assert "and settled late (4 settlements)" in told(replace(late_auction, settlements=money))


def test_a_delay_in_compressed_days_states_their_scale(late_auction):
    money = replace(late_auction.money, details=replace(late_auction.money.details, day_us=HOUR_US))
    story = told(replace(late_auction, settlements=money))
    assert "16 h late, with 1 h counting as a day" in story


def test_an_extension_is_not_offered_as_the_cure_for_failed_payments():
    summary = run("faults[0].node=city:north", "faults[0].for=150m")
    totals = tuple(replace(line, failed=line.late) for line in summary.money.totals)
    text = told(replace(summary, settlements=replace(summary.money, totals=totals)))
    assert "extension of 31 min would have saved only late settlements, not failed ones" in text


def test_late_receipts_miss_the_objectives_and_are_listed_by_party():
    summary = run("faults[0].node=city:north", "faults[0].for=150m")
    table = objective_table(summary, recovery(summary))
    assert [(name, answer.text) for name, answer, _ in table.rows] == [
        ("Operations resumed within two hours", "✗ no"),
        ("The day's settlement was completed", "✗ no"),
    ]
    assert "extension an extension of 31 min would have been needed |" in told(summary)
    assert cells(summary)["birch", "USD"] == ("none", "8,000.00", "none")


def test_a_delay_within_the_day_costs_liquidity_and_has_no_objectives_without_an_outage(delayed):
    assert cells(delayed) == {("cedar", "EUR"): ("none", "none", "200.00")}
    assert recovery(delayed).objectives == ()


@pytest.mark.parametrize(
    ("state", "length_us", "is_over", "is_met"),
    [
        ("no-quorum", 2 * HOUR_US + 29_999_999, True, True),
        ("no-quorum", 2 * HOUR_US + 30_000_000, True, False),
        ("no-quorum", HOUR_US, False, None),
        ("no-quorum", 3 * HOUR_US, False, False),
        ("unknown", HOUR_US, True, None),
    ],
)
def test_operations_resume_in_time_only_if_every_outage_is_seen_to_end_within_two_hours(
    delayed, state, length_us, is_over, is_met
):
    periods = (Period(state, 0, length_us), *[Period("serving", length_us, 9 * HOUR_US)] * is_over)
    service = replace(
        delayed.service, periods=periods, resumed_us=None, probe=UNSET, combined=UNSET
    )
    assert recovery(replace(delayed, service=service)).resumed_in_time is is_met


@pytest.mark.parametrize(
    "change", [{"ended": "interrupted"}, {"checks": FORKED.checks}, {"clock": QUIET.clock}]
)
def test_no_objective_is_met_after_an_interruption_or_a_fork_or_without_real_days(change):
    summary = run("faults[0].node=city:north", "faults[0].at=2027-03-11T11:00:00")
    assert [objective.is_met for objective in recovery(summary).objectives] == [True, True]
    changed = recovery(replace(summary, **change))
    assert (changed.resumed_in_time, changed.completed) == (None, None)


def test_the_completion_of_a_day_is_unknown_while_payments_are_held_up():
    summary = run("faults[0].node=city:north", "duration=2027-03-11T15:45:00")
    assert recovery(summary).completed is None


def test_a_party_bears_only_what_the_faults_added_and_unrecorded_liquidity_is_unknown():
    line = Line(asset="EUR", party="a", failed=Sum(2, 900), failed_anyway=Sum(1, 200))
    need = Usage(date=None, party="b", currency="EUR", used=300, baseline_used=0)
    needs = (need, *[replace(need, used=100)] * (MAX_PARTIES - 1))
    money = Settlements(is_compared=True, totals=(line,), payees=(line,), liquidity=needs)
    assert cells(replace(QUIET, settlements=money)) == {
        ("a", "EUR"): ("7.00", "none", "unknown"),
        ("b", "EUR"): ("none", "none", "3.00"),
    }


def test_a_failed_bound_gives_the_margin_that_rounding_hides():
    bound = 'expect.metric=[{name="longest_recovery", op="<=", value="7199900ms"}]'
    summary = run("faults[0].node=city:north", bound, "expect.min_height=10")
    assert [it.shown.got for it in summary.expectations if not it.ok] == [
        "6, which is 4 too few",
        "2 h, which is 2.13 s too long",
    ]


@pytest.mark.parametrize(
    ("at", "length", "end", "is_met"),
    [
        ("11:00", "3h", "20:00", False),  # Its payment is due at 12:00.
        ("00:00", "4h", "20:00", False),  # The day opens late.
        ("11:00", "9h", "13:30", False),
        ("11:00", "2h", "20:00", None),  # Service never stopped, so there is no objective.
        ("12:30", "3h", "20:00", None),  # Nothing waits.
    ],
)
def test_a_long_absence_of_the_central_bank_misses_the_objective_if_business_waits_for_it(
    at, length, end, is_met
):
    summary = run(
        "faults[0].node=cb",
        f"faults[0].at=2027-03-11T{at}:00",
        f"faults[0].for={length}",
        f"duration=2027-03-11T{end}:00",
        'workload[1].steps=[{at=2027-03-11T12:00:00, from="cb", tx="CASH_MINT", '
        'body={account="alder/a", amount="5.00 EUR"}}]',
    )
    objectives = recovery(summary).objectives
    assert [objective.is_met for objective in objectives[:1]] == ([] if is_met is None else [False])


def test_a_count_of_delays_is_a_lower_bound_while_a_settlement_still_waits():
    faults = 'faults=["crash cedar at=10:00:00 for=1h", "crash alder.desk at=14:00:00 for=2h"]'
    faults = faults.replace("at=", "at=2027-03-11T")
    summary = run(faults, "duration=2027-03-11T15:45:00")
    assert summary.money.has_waiting_rows
    assert "at least 1 of " in told(summary)


def test_an_absence_that_business_waited_for_is_shown_although_the_stop_was_brief():
    absence = OperatorAbsence("cb", 0, HOUR_US, is_over=True)
    met = Recovery(outages=1, longest_us=4_000_000, resumed_in_time=True, completed=True)
    assert met.is_routine
    assert not replace(met, absence=absence).is_routine


def test_the_close_of_a_day_that_was_never_opened_is_no_resumption():
    fault = {"kind": "crash", "node": "cb", "at": "2027-05-03T16:00:00", "for": "100h"}
    run = chainsim.run(AUCTION, {"faults": [fault], "duration": "2027-05-04T20:00:00"})
    facts = recovery(run.summary)
    assert (facts.unopened_days, facts.resumed_in_time) == (1, False)
    assert facts.objectives[0].remark == (
        "the central bank was absent for at least 28 h, and business waited for it; "
        "the stop lasted at least 10 h 30 min"
    )
    assert "stalled the business day 2027-05-04 was not opened on time |" in told(run.summary)


@pytest.mark.parametrize(
    ("first_stop", "is_longest_over"), [("20s", True), ("2s", False)], ids=["first", "last"]
)
def test_two_stops_tell_the_longest_apart_from_the_one_that_never_ends(first_stop, is_longest_over):
    crash = {"kind": "crash", "nodes": ["v2", "v3"]}
    tables = {
        "schema": 6,
        "name": "two-stops",
        "duration": "40s",
        "calendar": {"day": "20s"},  # With short days, times are given in seconds.
        "validators": 4,
        "consensus": {"signatures": "fast"},
        "workload": [{"kind": "transfers", "rate": "1/s", "stop": "35s", "arrivals": "even"}],
        "faults": [crash | {"at": "1s", "for": first_stop}, crash | {"at": "30s"}],
        "expect": {"liveness": "ignore"},
    }
    text = told(chainsim.run(tables).summary)
    longest = "23.02 s, from 1 s" if is_longest_over else "at least 10 s, from 30 s"
    assert f"; longest stop {longest} |" in text
    assert "down for at least" in text
    assert "without a quorum, which has been missing since 30 s" in text
    shortage = "no quorum in the longest stop, 2 of 4 could vote, 3 needed (v2, v3 down) |"
    assert (shortage in text) == is_longest_over


def test_payment_whose_deadline_follows_the_last_block_is_told_with_that_deadline():
    row = {"time": "09:30", "from": "bank-a", "to": "bank-b", "deadline": "11:00"}
    row["amount"] = "9000000000000.00 PKR"
    tables = {
        "schema": 6,
        "name": "unfunded",
        "duration": "24h",
        "validators": 4,
        "calendar": {"start": "2027-03-10", "day": "24h"},
        "genesis": {"include": "market"},
        "workload": [{"kind": "log", "queue": True, "rows": [row]}],
    }
    summary = chainsim.run(tables).summary
    assert "missed its deadline and stayed unpaid" in told(summary)
    assert "due 2027-03-10 11:00" in full(summary, width=120)
