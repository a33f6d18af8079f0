"""A stress test judges settings by their total harm, averaged over the same outages."""

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.results.values.money.totals import Line, TotalHarm
from chainsim.studies.planning.money import Money
from chainsim.studies.planning.variation import screened_row
from chainsim.studies.stress.findings.preamble import best_remedy
from chainsim.studies.stress.findings.remedies import compare_settings
from chainsim.studies.stress.findings.verdicts import baseline_loss_sentences, verdict_on
from chainsim.studies.stress.ranking import Ranking
from tests.points import point_of
from tests.unit.cli.stress_market import MARKET, RATE

pytestmark = pytest.mark.usefixtures("shared_runs")

HOUR_US = 3_600_000_000


def outage(setting, city, *, failed=0, late=0, delay_us=0, halt_us=0, start="10h", debt=0, **more):
    harm = TotalHarm(
        asset="EUR",
        value_unsettled=failed,
        value_settled_late=late,
        mean_delay_us=delay_us,
        overnight_credit=debt,
        **more,
    )
    money = Money(
        totals=(Line(asset="EUR"),),
        total_harm=(harm,),
        baseline_harm=(TotalHarm(asset="EUR", mean_delay_us=0),),
    )
    point = point_of(
        f"faults[0].node=city:{city}", f"faults[0].at={start}", f"validators={setting}"
    )
    return screened_row(point, 1, money, halt_us)


def judged(*rows, **options):
    first, second = compare_settings(Ranking("mean_delay", rows, **options))
    return second.judgement.verdict, verdict_on(second, first, rows[0].money)[1]


@pytest.mark.slow
def test_less_cash_is_worse_although_the_outages_then_add_less_harm():
    cash = {"genesis.accounts[0].balance[0]": ["5000.00 EUR", "500.00 EUR"]}
    varied = {"faults[0].node": ["alder.desk"], **cash}
    rows = chainsim.vary(MARKET, varied, [RATE], rank="value_failed_or_late").rows
    assert [row.money.amount("EUR", "value_failed_or_late") for row in rows] == [6500_00, 0]
    settings = compare_settings(Ranking("value_failed_or_late", rows))
    assert settings[1].judgement.verdict == "worse"
    plenty, scarce = baseline_loss_sentences(settings, rows[0].money)
    assert "nothing unsettled" in plenty
    assert "6,500.00 EUR unsettled" in scarce


def test_a_halt_that_moves_to_a_new_city_is_no_improvement():
    halt = {"late": 900, "halt_us": HOUR_US}
    rows = outage(4, "north", **halt), outage(5, "north"), outage(5, "hill", **halt)
    verdict, reasons = judged(*rows)
    assert verdict == "no-difference"
    assert "North no longer stops the ledger. An outage of Hill now stops" in reasons


def test_a_start_that_only_one_setting_has_does_not_count():
    rows = outage(4, "north", late=900), outage(5, "north", late=900)
    assert judged(*rows, outage(5, "north", start="12h"))[0] == "no-difference"


def test_less_late_value_with_a_longer_delay_is_a_trade_off():
    rows = outage(4, "north", late=900), outage(5, "north", delay_us=HOUR_US)
    assert judged(*rows)[0] == "trade-off"


def test_the_error_of_an_estimate_is_not_taken_for_the_effect_of_a_setting():
    estimate = outage(4, "north", late=900).money
    confirmed = replace(outage(4, "north", late=990), verdict="holds", estimate=estimate)
    assert judged(confirmed, outage(5, "north", late=900))[0] == "no-difference"


def test_an_interrupted_test_or_a_fork_gives_no_verdict():
    before, after = outage(4, "north", late=900), outage(5, "north")
    assert judged(before, after)[0] == "helps"
    assert judged(before, after, is_complete=False) == (
        "unknown",
        "The test was interrupted, and a verdict needs all its runs.",
    )
    three = Ranking("mean_delay", [before, after, outage(6, "north")], is_complete=False)
    assert best_remedy(compare_settings(three), before.money).startswith("It is unknown")
    assert judged(before, replace(after, verdict="UNSAFE"))[0] == "unknown"


def test_the_logs_of_two_days_are_no_remedies():
    row = outage(4, "north")
    days = [
        replace(row, settings=point_of(f"workload[1].rows={day}.csv"))
        for day in ("monday", "tuesday")
    ]
    assert compare_settings(Ranking("mean_delay", days)) == []


def test_a_remedy_that_helps_on_average_names_what_improved_and_what_got_worse():
    rows = [outage(4, "north", failed=900), outage(4, "hill")]
    rows += [outage(5, "north"), outage(5, "hill", failed=200)]
    first, second = compare_settings(Ranking("mean_delay", rows))
    verdict, reasons = verdict_on(second, first, rows[0].money)
    assert (
        verdict == "Changing the validators from 4 to 5 helped: 78 % less money fails on average."
    )
    assert "An outage of Hill from 10h now leaves 2.00 EUR more unsettled." in reasons


def test_credit_that_turns_failures_into_debts_is_no_plain_cure():
    rows = outage(4, "north", failed=900), outage(5, "north", debt=900)
    first, second = compare_settings(Ranking("mean_delay", rows))
    assert verdict_on(second, first, rows[0].money)[0].endswith(
        "is a trade-off: no money fails, but banks owe the central bank overnight."
    )


def test_a_gain_at_the_cost_of_urgent_payments_is_a_trade_off():
    urgent = TotalHarm(asset="EUR", value_due=100, value_settled_late=50)
    harmed = replace(urgent, value_settled_late=90)
    before = outage(4, "north", late=900, urgent=urgent)
    after = outage(5, "north", late=450, urgent=harmed, has_credit=True)
    first, second = compare_settings(Ranking("mean_delay", [before, after]))
    verdict, reasons = verdict_on(second, first, before.money)
    assert "from 4 (no credit) to 5 is a trade-off: 50 % less money settles late" in verdict
    assert "but more urgent money settles late" in verdict
    assert "urgent payments rose from 0.50 EUR to 0.90 EUR. No credit stays overnight." in reasons
    relabelled = outage(5, "north", late=450, urgent=replace(harmed, value_due=200))
    assert judged(before, relabelled)[0] == "helps"


def test_the_title_sizes_the_best_gain_whether_or_not_a_deadline_is_just_missed():
    for late in (0, 900):
        rows = [
            outage(4, "north", late=late, delay_us=100 * HOUR_US),
            outage(5, "north", delay_us=98 * HOUR_US),
            outage(6, "north", delay_us=78 * HOUR_US),
        ]
        assert best_remedy(compare_settings(Ranking("mean_delay", rows)), rows[0].money) == (
            "Changing the validators from 4 to 6 helped: money waits 22 % less on average. "
            "The gain is smaller with 5."
        )


def test_a_gain_that_a_normal_day_has_too_is_no_gain_against_outages():
    def with_baseline(row, delay_us):
        baseline = TotalHarm(asset="EUR", mean_delay_us=delay_us)
        return replace(row, money=replace(row.money, baseline_harm=(baseline,)))

    before = with_baseline(outage(4, "north", delay_us=4 * HOUR_US), 3 * HOUR_US)
    for delay_us, title, reason in (
        (HOUR_US, "helped on a normal day, but not against outages", "adds the same harm"),
        (HOUR_US // 2, "helped: money waits", "the mean delay fell from 1 h to 30 min"),
    ):
        after = outage(5, "north", delay_us=delay_us)
        first, second = compare_settings(Ranking("mean_delay", [before, after]))
        verdict, reasons = verdict_on(second, first, before.money)
        assert title in verdict
        assert reasons.startswith("On a day without an outage, the mean delay fell from 3 h to")
        assert reason in reasons


@pytest.mark.slow
def test_a_protocol_that_tolerates_no_dishonest_validator_has_that_price_in_its_verdict(tmp_path):
    vary = {"consensus.protocol": ["pbft", "raft"]}
    test = chainsim.stress(MARKET, [RATE], targets=["cb"], every="6h", vary=vary, out=tmp_path)
    assert "But the ledger then tolerates no dishonest validator instead of 1" in test.verdict


def test_a_shorter_halt_and_a_list_of_validators_are_told_briefly():
    tables = [f"{{id='{name}',city='x'}}" for name in "abcde"]
    four, five = (f"[{','.join(tables[:count])}]" for count in (4, 5))
    rows = [outage(four, "north", halt_us=2 * HOUR_US), outage(five, "north", halt_us=HOUR_US // 3)]
    first, second = compare_settings(Ranking("mean_delay", rows))
    verdict, reasons = verdict_on(second, first, rows[0].money)
    assert "from 4 validators to 5 validators (e in X) made no" in verdict
    assert "still stops the ledger, for up to 20 min instead of 2 h" in reasons
