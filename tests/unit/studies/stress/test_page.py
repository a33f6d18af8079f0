"""The page of a stress test, and the tables, notes and maps that it shares with other outputs."""

import re
from html import unescape

import pytest
from msgspec import UNSET
from msgspec.structs import replace

import chainsim as api
from chainsim.report.wording.summary.overview import overview_of
from chainsim.report.wording.variants.settings import Settings
from chainsim.results.values.money.totals import Impact
from chainsim.studies.planning.stored_story import stored_story
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.findings.notes import notes
from chainsim.studies.stress.findings.tables import StressTables
from chainsim.studies.stress.page import method
from chainsim.studies.stress.page.heat_map import figure_of, maps_of
from chainsim.studies.stress.page.sheets import stress_page
from chainsim.studies.stress.ranking import BY_MONEY, Ranking
from scenarios.loader import load_text
from tests.points import point_of
from tests.unit.cli.stress_market import MARKET, RATE
from tests.unit.results.auction_market import AUCTION

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

LENGTH = "faults[0].for=3h"
VARIED = {"faults[0].node": ["city:north", "birch"], "validators[1].city": ["north", "west"]}


@pytest.fixture(scope="module")
def rows():
    """Four runs, the worst first. North halts the network only while it hosts two validators."""
    return api.vary(MARKET, VARIED, [RATE, LENGTH], rank=BY_MONEY).rows


def costing(row, failed=0, late=0, **fields):
    amounts = {"value_failed": failed, "value_late": late, BY_MONEY: failed + late}
    impact = Impact(asset="EUR", **amounts, **fields)
    return replace(row, money=replace(row.money, impacts=(impact,)))


def screened(row):
    return replace(row, verdict="screened", metrics={}, money=replace(row.money, story=UNSET))


def ranked(rows, **options):
    settings = Settings({"validators": [{"id": "alder"}, {"id": "v1", "name": "<b>v1"}]})
    return Ranking(BY_MONEY, rows, settings=settings, **options)


def text_of(ranking):
    scenarios = {
        it.settings: load_text(MARKET, "market", [LENGTH, *it.point]) for it in ranking.rows
    }
    body = stress_page(Analysis(ranking, scenarios), lambda row: row.title).partition("<body>")[2]
    return " ".join(unescape(re.sub("<[^>]*>", " ", body)).split())


def test_the_section_of_an_outage_repeats_its_headline_figures(rows):
    first_sheet, _, details = text_of(ranked(rows)).partition("Details before the change")
    for heading in ("Largest hold-up", "Worst by failed and late value"):
        assert f"{heading} 13,700.00 EUR" in first_sheet
        assert details.count(f"{heading}: 13,700.00 EUR") == 1


def test_page_has_the_remedy_the_findings_the_details_and_the_method_in_this_order(rows):
    text = text_of(ranked(rows))
    for part in (
        "Moving <b>v1's server from North to West helped: money waits 44 % less on average.",
        "North no longer stops the ledger",
        "Before: North 8,600.00 EUR late",
        "13,700.00 EUR (North, 14:00; average wait: 1 h 47 min)",
        # 3,000 EUR wait for two hours, and 7,200 EUR a few seconds for the new leader.
        "After: West 5,000.00 EUR late",
        "10,200.00 EUR (North, 14:00; average wait: 35 min)",
        "Failed and late value is highest in an outage of North that lasts 3 h: 13,700.00 EUR",
        "Each of 1 city and 1 institution was taken down for 3 h",
        "10:00-16:00",
        "it needs 3 of its 4 servers, and 2 are in North",
        "not financial losses",
        "Time of recovery: The stop lasted 3 h. Once the fault had ended, recovery took 2.03 s",
        "not by the end of the day or a deadline, although all settled in the end",
        "birch none 8,000.00",
        "Principle 17",
        "was completed” was missed in 1 of 1.",
        "1.1111111 USD per EUR",
    ):
        assert part in text
        text = text.partition(part)[2]
    whole = text_of(ranked(rows)).lower()
    assert [word for word in ("screened", "on others", "resumed within") if word in whole] == []


def test_the_page_shows_and_explains_the_figure_that_ranks_the_runs(rows):
    text = text_of(Ranking("value_on_others", rows))
    assert "Value on others, in EUR, by start" in text
    assert "that is not explained by the payer" in text
    assert "Worst by longest wait" in text_of(Ranking("longest_wait", rows))


def test_the_assumptions_give_the_timetable_of_an_auction(rows):
    scenarios = {row.settings: load_text(AUCTION) for row in rows}
    text = " ".join(method.assumptions(ranked(rows), scenarios))
    assert "FR takes bids from 2027-05-03 10:00 to 11:00, and settles at 2027-05-04 10:00." in text


def test_the_page_also_tells_of_the_largest_failure_if_a_delay_ranks_above_it(rows):
    bank = next(row for row in rows if row.point == ("faults[0].node=birch", rows[0].point[1]))
    text = text_of(ranked([costing(rows[0], late=9), costing(bank, failed=5)]))
    assert "Largest failure 0.05 EUR birch, from 14:00" in text


def test_failed_and_late_value_have_a_column_and_a_map_each_and_failure_ranks_first(rows):
    ranking = ranked([costing(rows[0], late=4 * 10**14), costing(rows[1], failed=4 * 10**14)])
    grid = StressTables(ranking, "EUR").worst()
    assert grid.title.endswith("in trillion EUR")
    assert grid.figures[:2] == [("failed value", "4.00", "0"), ("late value", "0", "4.00")]
    failed, late, *_ = figure_of(maps_of(ranking, "EUR")).axes
    assert failed.collections[1].get_array().tolist() == [[4e14], [None]]
    assert late.collections[1].get_array().tolist() == [[None], [4e14]]


def test_a_setting_without_harm_has_no_worst_case(rows):
    grid = StressTables(ranked([costing(rows[0], late=9), costing(rows[1])]), "EUR").alternatives()
    assert grid.labels == [("city of <b>v1's validator", "North", "West"), ("target", "North", "-")]


def test_screened_rows_are_marked_and_an_error_below_the_rounding_is_shown(rows):
    full = costing(rows[0], late=10**14)
    estimate = costing(rows[0], late=10**14 - 1).money
    ranking = ranked([replace(full, estimate=estimate), screened(rows[1])])
    assert StressTables(ranking, "EUR").worst().figures[-1] == ("run", "full", "screened")
    assert [it.get_xy() for it in figure_of(maps_of(ranking, "EUR")).axes[0].patches] == [(0, 0)]
    head, _, assumptions = text_of(ranking).partition("Details")
    assert "Full runs corrected 1 of the 1 estimate" in head
    assert "0.01 EUR too low (late value)" in assumptions
    assert "Only screened: 1 of 2 runs" in assumptions
    assert {it.tone for it in notes(ranked([replace(full, estimate=full.money)]))} == {"good"}
    same_rank = ranked([replace(full, estimate=costing(rows[0], failed=10**14).money)])
    assert "too low (late value)" in text_of(same_rank).partition("Details")[2]


def test_page_of_an_interrupted_screening_claims_no_recovery(rows):
    text = text_of(ranked(list(map(screened, rows)), is_complete=False))
    assert "was interrupted" in text
    assert "no full run has confirmed it" in text
    assert "two hours" not in text


def test_map_of_many_targets_keeps_a_small_failure_among_large_delays(rows):
    many = [replace(rows[0], settings=point_of(f"faults[0].node=b{n}")) for n in range(35)]
    ranking = ranked([costing(many[0], failed=1), *(costing(it, late=9) for it in many[1:])])
    failed, late = maps_of(ranking, "EUR")
    assert (list(failed.targets), len(late.targets)) == (["b0"], 30)


def test_a_violation_leads_the_page_and_an_unmet_expectation_is_only_a_note(rows):
    money = replace(rows[0].money, story=replace(rows[0].money.story, alarms=("An alarm.",)))
    unmet, unsafe = (
        text_of(ranked([replace(rows[0], verdict=it, money=money)])) for it in ("unmet", "UNSAFE")
    )
    assert "expectations, which 1 run missed" in unmet
    assert re.search("safety is violated in 1 run.*An alarm", unsafe)


def test_a_rows_story_leaves_out_a_limit_that_was_written_for_the_scenarios_own_fault():
    run = api.run(MARKET, ["faults=[]", "expect.min_height=1000"])
    assert "min_height" in overview_of(run.summary).opening
    assert "min_height" not in str(stored_story(run.summary, run.scenario))


def test_a_title_that_finds_nothing_late_still_tells_of_the_hold_up(rows):
    text = text_of(ranked([costing(rows[0])]))
    assert "causes any failed and late value. An outage of North that lasts 3 h holds up" in text
