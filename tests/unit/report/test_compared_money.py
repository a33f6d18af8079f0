"""The opening of ``compare``: the money in each run, and whether the change helped."""

import pytest
from msgspec import UNSET
from msgspec.structs import replace

import chainsim as api
from chainsim.report.comparison.compared_halts import changed_halts, halt_sentences
from chainsim.report.comparison.comparison_words import comparison_text, effect_of_change
from chainsim.results.values.money.totals import Line, Sum
from chainsim.results.values.service.periods import Outage, Period
from chainsim.support.text.moments import Clock
from tests.unit.cli.stress_market import MARKET

CHANGE = [("name", "a", "b"), ("calendar.extension", "(none)", "60m")]


@pytest.fixture(scope="module")
def run():
    """Makes a summary with these values in cents, without the figures that 0.8.0 added."""
    summary = api.run(MARKET).summary

    def with_values(**values):
        line = Line(asset="EUR", **{column: Sum(1, it) for column, it in values.items()})
        money = replace(
            summary.money, totals=(line,), total_harm=(), baseline_harm=(), setbacks=UNSET
        )
        return replace(summary, settlements=money)

    return with_values


def told(before, after, settings=CHANGE):
    runs = [before, after]
    return comparison_text("ab", runs, settings, effect=effect_of_change(runs, settings))


@pytest.mark.slow
def test_equal_values_without_a_recorded_delay_give_no_verdict_also_if_the_run_was_renamed(run):
    before = run(failed=4_00)
    result, change, baseline, story, after = told(
        before, replace(before, scenario="b")
    ).splitlines()
    assert story.startswith("a: For a time, alder had no service")
    assert story.endswith("Faults: alder: client down, 14:00 to 16:00.")
    assert change == "Changed: the calendar extension from none to 1 h."
    assert result.startswith("It is unknown whether the change helped. The mean delay was not rec")
    assert "In both runs, 4.00 EUR failed to settle" in result
    assert baseline.startswith("To see the harm without faults, run both again")
    assert after[1:] == story[1:]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "after", "start"),
    [
        ({"failed": 4_00}, {}, "The change helped. The unsettled value fell from 4.00 EUR to 0.00"),
        ({"failed": 4_00}, {"late": 4_00}, "The change helped."),
        ({"late": 4_00}, {"late": 1_00}, "The change helped. The late value fell from 4.00 EUR to"),
        ({"late": 4_00}, {"failed": 4_00}, "The change made it worse. The unsettled value rose"),
        ({"late": 4_00}, {"failed": 1_00}, "The change is a trade-off."),
        ({"failed": 4_00}, {"open": 4_00}, "It is unknown whether the change helped. Some settle"),
        ({}, {}, "Nothing failed or was late in either run."),
    ],
)
def test_a_change_helped_only_if_no_harm_rose_and_nothing_is_open(run, before, after, start):
    assert told(run(**before), run(**after)).startswith(start)


@pytest.mark.slow
def test_another_seed_rate_or_end_is_no_remedy(run):
    for after, settings in (
        (replace(run(), seed=9), CHANGE),
        (replace(run(), ended="interrupted"), CHANGE),
        (run(), [("duration", "20h", "11h")]),
        (run(), [("workload[0].per_usd.EUR", "0.9", "0.5")]),
    ):
        assert "The change" not in told(run(failed=4_00), after, settings)


def test_less_business_is_mentioned_beside_the_verdict(run):
    words = told(run(due=9_00, failed=4_00), run(due=5_00))
    assert "The value due also changed, from 9.00 EUR to 5.00 EUR." in words


def outages(spans):
    """Outages from (start, end) in seconds; the run ends at 99 s."""
    periods = (Period("no-quorum", start * 10**6, end * 10**6) for start, end in spans)
    return [Outage((own,), own.until_us, own.until_us < 99 * 10**6) for own in periods]


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ([(5, 25), (40, 50)], [(40, 51)], ["removed the halt of 20 s at 5 s"]),
        ([(5, 99)], [(5, 8), (20, 22)], ["shortened the halt at 5 s from at least 94 s to 5 s"]),
        ([(5, 9)], [(20, 24)], ["removed the halt of 4 s at 5 s", "added a halt of 4 s at 20 s"]),
        ([(5, 90)], [(80, 99)], []),
    ],
)
def test_halts_are_matched_by_their_overlap(before, after, expected):
    halts = changed_halts(outages(before), outages(after))
    assert [*halt_sentences(halts, Clock())] == [f"The change {words}" for words in expected]
