"""The opening of ``compare``: the money in each run, and whether the change helped."""

import pytest
from msgspec.structs import replace

import chainsim as api
from chainsim.report.comparison_words import in_words
from chainsim.results.money.summary.values import Line, Sum
from tests.unit.cli.stress_market import MARKET

CHANGE = [("name", "a", "b"), ("calendar.extension", "(none)", "60m")]


@pytest.fixture(scope="module")
def run():
    """Makes a summary with these values, in cents."""
    summary = api.run(MARKET).summary

    def with_values(**values):
        line = Line(asset="EUR", **{column: Sum(1, it) for column, it in values.items()})
        return replace(summary, settlements=replace(summary.money, totals=(line,)))

    return with_values


def test_an_unchanged_loss_leads_also_if_the_run_was_renamed(run):
    before = run(failed=4_00)
    result, change, story, after = in_words(
        "ab", [before, replace(before, scenario="b")], CHANGE
    ).splitlines()
    assert "was down" in story
    assert "4.00 EUR failed to settle" in story
    assert change == "Changed: the calendar extension from none to 1 h."
    assert result.startswith("The change did not help: with it too, 4.00 EUR failed to settle")
    assert after[1:] == story[1:]


@pytest.mark.parametrize(
    ("before", "after", "start"),
    [
        ({"failed": 4_00}, {}, "The change helped fully: it saved 4.00 EUR from failing."),
        (
            {"failed": 4_00},
            {"late": 4_00},
            "The change helped in part: it saved 4.00 EUR from failing.",
        ),
        (
            {"late": 4_00},
            {"late": 1_00},
            "The change helped in part: it saved 3.00 EUR from being late.",
        ),
        ({"late": 4_00}, {"failed": 4_00}, "The change made it worse: with it, 4.00 EUR"),
        ({"late": 4_00}, {"failed": 1_00}, "The change reduced one harm and increased another:"),
        ({"failed": 10**14}, {"failed": 10**14 + 1}, "The change made it worse:"),
        ({"failed": 4_00}, {"open": 4_00}, "a: 4.00 EUR failed to settle"),
        (
            {"late": 4_00, "failed": 1_00, "failed_anyway": 1_00},
            {"failed": 1_00, "failed_anyway": 1_00},
            "The change saved 4.00 EUR from being late; the remaining harm also occurs without",
        ),
        ({}, {}, "Nothing failed or was late in either run."),
    ],
)
def test_a_change_helped_only_if_no_harm_rose_and_nothing_is_open(run, before, after, start):
    assert in_words("ab", [run(**before), run(**after)], CHANGE).splitlines()[0].startswith(start)


def test_another_seed_or_an_earlier_end_is_no_remedy(run):
    for after, settings in (
        (replace(run(), seed=9), CHANGE),
        (replace(run(), ended="interrupted"), CHANGE),
        (run(), [("duration", "20h", "11h")]),
    ):
        assert "The change" not in in_words("ab", [run(failed=4_00), after], settings)
