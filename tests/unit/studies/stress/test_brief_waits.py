"""Waits of seconds: their rank in a stress test, and ``calendar.held_up_after``."""

import pytest

import chainsim
from chainsim.results.figures.harm.held_up import HoldUpRule
from scenarios.schema import Calendar
from tests.unit.cli.stress_market import MARKET, log

pytestmark = pytest.mark.usefixtures("shared_runs")
SECOND_US, DAY_US = 1_000_000, 86_400_000_000
LEADER = "alder"
"""The first leader, which is also the only validator in the north if ``ALONE`` is set."""
ALONE = "validators[1].city=east"
EVERY_WAIT = "calendar.held_up_after=0s"
DAY = log(("10:11:00", "birch", "cedar", 1000), ("13:20:00", "cedar", "birch", 90))


def stress(targets, folder, *settings, **options):
    return chainsim.stress(
        MARKET, settings or DAY, targets=targets, every="6h", out=folder, **options
    )


@pytest.mark.parametrize(
    ("stated_s", "day_us", "after_s"),
    [(None, DAY_US, 2), (1, DAY_US, 2), (60, DAY_US, 60), (60, DAY_US // 10, 6)],
)
def test_a_wait_counts_after_the_scaled_setting_but_never_within_the_tolerance(
    stated_s, day_us, after_s
):
    calendar = Calendar(day=day_us, held_up_after=stated_s and stated_s * SECOND_US)
    assert HoldUpRule(calendar, 2 * SECOND_US).after_us == after_s * SECOND_US


def test_a_wait_adds_to_the_peak_only_once_it_has_lasted_for_the_setting():
    rule = HoldUpRule(Calendar(day=DAY_US, held_up_after=60), 2)
    assert rule.peak([(0, 100, 5), (30, 200, 7), (50, 200, 1), (20, 80, 99)]) == (12, 90)


@pytest.mark.slow
def test_a_change_of_the_leader_keeps_its_figure_but_ranks_below_a_smaller_long_wait(tmp_path):
    [section] = stress([LEADER, "cedar"], tmp_path, *DAY, EVERY_WAIT).findings.sections
    held = [(outage.value, bool(outage.hold_up.is_brief)) for outage in section.targets]
    assert held == [(90_00, False), (1000_00, True)]
    assert (section.hold_up.outage.value, section.hold_up.equals) == (90_00, ())


@pytest.mark.slow
def test_a_test_with_only_brief_waits_has_no_finding_and_does_not_deny_them(tmp_path):
    test = stress([LEADER], tmp_path, *DAY, EVERY_WAIT)
    assert test.findings.sections[0].hold_up is None
    assert test.verdict == (
        "No tested outage holds up any EUR for as long as a minute. "
        "Only the validator alder was tested; for the party, use --targets alder.desk."
    )


@pytest.mark.slow
def test_a_hold_up_is_not_brief_if_a_smaller_amount_waits_long_after_its_peak():
    day = log(("14:11:00", "birch", "cedar", 1000), ("15:00:00", "alder", "birch", 90))
    settings = [*day, ALONE, "faults[0].node=city:north", "expect.beside=undisturbed"]
    [held] = chainsim.run(MARKET, settings).summary.settlements.hold_ups
    assert (held.value_held_up, bool(held.is_brief)) == (1000_00, False)
    assert held.duration_us < 60 * SECOND_US


@pytest.mark.slow
@pytest.mark.parametrize("full", [False, True])
def test_by_default_a_change_of_the_leader_holds_up_nothing(tmp_path, full):
    test = stress([LEADER, "cedar"], tmp_path, full=full)
    assert [outage.value for outage in test.findings.sections[0].targets] == [90_00, 0]
    assert test.findings.scope.held_up_after_us == 60 * SECOND_US
    assert "Value counts as held up once it has waited 60 s." in test.page.read_text("utf-8")


@pytest.mark.slow
def test_an_outage_of_under_a_minute_keeps_its_hold_up(tmp_path):
    test = stress(["cedar"], tmp_path, for_="30s")
    assert [outage.value for outage in test.findings.sections[0].targets] == [90_00]
