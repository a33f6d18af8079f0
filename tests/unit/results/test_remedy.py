"""The rule by which one setting is judged against another."""

import pytest

from chainsim.report.wording.variants.remedy import clauses, losses
from chainsim.results.judging.remedy import average, judge
from chainsim.results.values.money.totals import TotalHarm
from chainsim.support.text.scales import spoken


def harm(unsettled=0, late=0, delay_s=0, asset="EUR", **bounds):
    delay_us = None if delay_s is None else round(delay_s * 1_000_000)
    values = {"value_unsettled": unsettled, "value_settled_late": late, "mean_delay_us": delay_us}
    return (TotalHarm(asset=asset, **values, **bounds),)


@pytest.mark.parametrize(
    ("before", "after", "verdict"),
    [
        (harm(400), harm(), "helps"),
        (harm(0, 400, 18_000), harm(0, 400, 900), "helps"),
        (harm(0, 400, 10), harm(0, 0, 900), "trade-off"),
        (harm(1010), harm(1000), "no-difference"),
        (harm(1011), harm(1000), "helps"),
        (harm(delay_s=1.1), harm(delay_s=0.1), "no-difference"),
        (harm(delay_s=1.2), harm(delay_s=0.1), "helps"),
        (harm(400, 0, 1000), harm(0, 0, 1010), "helps"),
        # Late is better than never, but only for the same value.
        (harm(400), harm(0, 400), "helps"),
        (harm(400), harm(0, 300), "helps"),
        (harm(40_000), harm(0, 40_001), "helps"),
        (harm(100), harm(0, 400), "trade-off"),
        (harm(10**9), harm(10**9, 400), "worse"),
        # Currencies without a rate are not weighed.
        (harm(10**9), harm() + harm(1, asset="JPY"), "trade-off"),
        # An open settlement may yet fail.
        (harm(400), harm(at_least=True), "unknown"),
        (harm(400, at_least=True), harm(), "helps"),
        (harm(400, at_least=True), harm(400), "unknown"),
        (harm(400, at_least=True), harm(0, 900), "unknown"),
        (harm(400), harm() + harm(asset="JPY", at_least=True), "unknown"),
        (harm(400, 0, 90, delay_at_least=True), harm(400, 0, 30, delay_at_least=True), "helps"),
        # Earlier releases recorded no delay.
        (harm(0, 400, None), harm(0, 400, None), "unknown"),
        (harm(0, 400, None), harm(0, 100, None), "helps"),
        ((), harm(), "unknown"),
    ],
)
def test_a_verdict_follows_the_rule_and_is_mirrored_by_the_reverse_change(before, after, verdict):
    mirrored = {"helps": "worse", "worse": "helps"}.get(verdict, verdict)
    assert (judge(before, after).verdict, judge(after, before).verdict) == (verdict, mirrored)


def test_the_average_counts_every_outage_and_keeps_lower_bounds():
    outages = [harm(400, 0, 30, delay_at_least=True), harm(0, 200, 10) + harm(8, 0, 5, "JPY")]
    assert average(outages) == harm(200, 100, 20, delay_at_least=True) + harm(4, 0, 5, "JPY")
    assert average([*outages, ()]) == average([]) == ()


def test_a_trade_off_states_both_sides():
    before = harm(400, 0, 600, delay_at_least=True)
    assert clauses(judge(before, harm(0, 0, 7200)), spoken, "more cash") == [
        "more cash is a trade-off",
        "the unsettled value fell from 4.00 EUR to 0.00 EUR",
        "the mean delay rose from at least 10 min to 2 h",
    ]
    assert losses(before, spoken) == "4.00 EUR unsettled and a mean delay of at least 10 min"
    assert losses(harm(delay_s=0.2), spoken) == ""
