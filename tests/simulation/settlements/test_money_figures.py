"""The value held up, the mean delay and the unsettled value, against amounts worked out by hand."""

import pytest

import chainsim
from chainsim.results.values.money.figures import money_figure
from chainsim.results.values.money.totals import Impact, Settlements
from chainsim.support.exit_codes import Refused
from scenarios.tables.metrics import MONEY_FIGURES
from tests.points import WITH_BASELINE
from tests.unit.cli.stress_market import MARKET, RATE

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

MINUTE_US = 60_000_000
HALT = "faults[0].node=city:north"
UNFUNDED = "workload[1].steps[4].body.amount=9000.00 EUR"


def money(*settings):
    return chainsim.run(MARKET, [WITH_BASELINE, *settings]).summary.money


def minutes(us):
    return round(us / MINUTE_US)


def bound(name, value):
    return f'expect.metric=[{{name="{name}", op="<=", value={value!r}}}]'


@pytest.mark.parametrize(("start", "late", "length"), [("14:00", 6500_00, 60), ("13:59", 0, 59)])
def test_the_value_held_up_is_the_same_whether_or_not_an_outage_touches_the_close(
    start, late, length
):
    summary = money(f"faults[0].at=2027-03-11T{start}:00")
    hold_up = summary.hold_up()
    assert (hold_up.value_held_up, hold_up.never_settled, hold_up.day_value) == (
        6500_00,
        0,
        7000_00,
    )
    assert (minutes(hold_up.peak_us), minutes(hold_up.duration_us)) == (15 * 60 + 30, length)
    assert summary.harm().value_settled_late == late
    assert minutes(summary.harm().mean_delay_us) == round(
        (3000 * length + 3500 * (length - 30)) / 7000
    )
    assert minutes(summary.harm(without_faults=True).mean_delay_us) == 0


def test_hold_ups_at_different_times_are_not_added():
    outages = (f'{{kind="crash",node="alder.desk",at="{at}",for="20m"}}' for at in ("10h", "890m"))
    assert money(f"faults=[{','.join(outages)}]").hold_up().value_held_up == 3000_00


def test_a_payment_that_misses_the_close_by_less_than_the_threshold_is_late_but_not_held_up():
    slow = 'faults=[{kind="link", from=["v1", "v2"], latency="400ms", at="959m"}]'
    summary = money(slow, "workload[1].steps[4].at=57599700ms")
    assert (summary.impacts[0].value_late, summary.hold_up().value_held_up) == (3500_00, 0)


def test_what_never_settles_stays_held_up_and_waits_until_the_end():
    summary = money("faults[0].for=30h")
    hold_up, harm = summary.hold_up(), summary.harm()
    assert (hold_up.value_held_up, hold_up.never_settled, hold_up.duration_us) == (
        6500_00,
        6500_00,
        0,
    )
    assert (harm.value_unsettled, harm.at_least, harm.delay_at_least) == (6500_00, False, True)
    assert minutes(harm.mean_delay_us) == round((3000 * 300 + 3500 * 270) / 7000)


def test_a_payment_that_fails_anyway_is_unsettled_but_not_held_up():
    assert money(UNFUNDED).hold_up().value_held_up == 3000_00
    alone = chainsim.run(MARKET, [UNFUNDED, "faults=[]"]).summary
    assert alone.figures["value_unsettled"] == 9000_00
    assert minutes(alone.figures["mean_delay"]) == round(9000 * 270 / 12_500)
    assert "value_held_up" not in alone.figures


def test_the_unsettled_value_is_a_lower_bound_while_payments_wait_before_the_close():
    assert str(money_figure("value_unsettled", money("duration=945m"))) == "at least 0.00 EUR"


def test_currencies_are_added_only_at_a_stated_rate():
    def held_up(*settings):
        return {own.asset: own.value_held_up for own in money(HALT, *settings).hold_ups}

    assert held_up() == {"EUR": 6500_00, "USD": 8000_00}
    assert held_up(RATE) == {"EUR": 13_700_00}


def test_figures_that_an_earlier_release_did_not_record_are_unknown():
    stored = Settlements(impacts=(Impact(asset="EUR"),))
    known = [name for name in MONEY_FIGURES if money_figure(name, stored)]
    assert known == ["value_failed_or_late", "value_on_others", "extra_liquidity"]


def test_a_bound_applies_to_the_currency_that_it_names_and_says_what_it_leaves_out():
    run = chainsim.run(MARKET, [WITH_BASELINE, HALT, bound("value_held_up", "7000.00 USD")])
    [line] = [line for line in run.summary.expectations if not line.ok]
    assert line.shown.got == "8,000.00 USD, which is 1,000.00 USD too much"
    assert line.covered == "8,000.00 USD that was due, but not the settlements in EUR"


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ([bound("value_unsettled", 0)], "expected an amount"),
        ([bound("value_unsettled", "0.00 KES")], 'currency "KES"'),
        ([bound("value_unsettled", "0.00 USD"), RATE], "give the bound in EUR"),
        ([bound("value_unsettled", "0.00 USD"), "workload[0].per_usd={EUR=0.000001}"], "per_usd"),
    ],
)
def test_a_bound_that_could_not_be_judged_is_refused(settings, message):
    with pytest.raises(Refused, match=message):
        chainsim.run(MARKET, settings)


@pytest.mark.parametrize("screen", [False, True])
def test_equal_hold_ups_are_ranked_by_their_delay(screen):
    lengths = {"faults[0].for": ["95m", "115m", "100m", "110m"]}
    rows = chainsim.vary(MARKET, lengths, rank="value_held_up", screen=screen).rows
    assert {row.figure("value_held_up").value for row in rows} == {6500_00}
    assert [row.money.settled_within("EUR") for row in rows] == [
        "55 min",
        "50 min",
        "40 min",
        "35 min",
    ]


def test_the_value_held_up_breaks_ties_among_outages_that_make_nothing_late():
    starts = {"faults[0].at": ["11h", "10h", "825m"]}
    rows = chainsim.vary(MARKET, starts, rank="value_failed_or_late").rows
    assert [row.figure("value_held_up").value for row in rows] == [6500_00, 300_00, 0]


def test_a_wait_adds_to_the_peak_only_once_it_exceeds_the_threshold():
    # Alder's 3,000 EUR wait until 15:20. Birch's 100 EUR begin to wait a second before that.
    outages = (("alder.desk", "14h", "80m"), ("birch", "15h", "30m"))
    faults = ",".join(f'{{kind="crash",node="{n}",at="{at}",for="{t}"}}' for n, at, t in outages)
    payment = "workload[1].steps[4].at=15h19m59s", "workload[1].steps[4].body.amount=100.00 EUR"
    assert money(f"faults=[{faults}]", *payment).hold_up().value_held_up == 3000_00


def test_the_mean_wait_is_weighted_by_value_and_the_day_includes_what_fails_anyway():
    assert minutes(money().hold_up().mean_wait_us) == round((3000 * 60 + 3500 * 30) / 6500)
    summary = money(UNFUNDED)
    assert summary.hold_up().day_value == summary.harm(without_faults=True).value_due
