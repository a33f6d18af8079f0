"""Routine business is a table of events with their times, and no prose."""

import html
import io
from datetime import date

import pytest
from msgspec import UNSET
from msgspec.structs import replace
from rich.console import Console

import chainsim
from chainsim.report.terminal.summary import print_summary
from chainsim.report.wording.summary.events import MAX_ROWS
from chainsim.results.figures.highlights.acts import MAX_ALIKE
from tests.simulation.stories.event_table import events, rows
from tests.unit.chain.browse.market import market
from tests.unit.cli.printed import brief, invoke, told

pytestmark = pytest.mark.slow

NAME = "<b>Elm</b> [red]&"
REAL_DAYS = {"start": date(2027, 3, 1)}
REFUSED = {"pay": "1 USD", "from": "ivy", "to": "ash", "expect_code": "E_FROZEN"}


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    scenario = market(
        {"at": "2s", "freeze": "ivy"},
        {"at": "4s"} | REFUSED,
        {"at": "6s", "unfreeze": "ivy"},
        {"at": "8s", "suspend": "fir"},
        {"at": "10s", "move": "ivy", "to": "elm"},
        calendar=REAL_DAYS,
    )
    next(party for party in scenario["genesis"]["parties"] if party["id"] == "elm")["name"] = NAME
    return chainsim.run(scenario, out=tmp_path_factory.mktemp("events"))


def test_each_event_has_a_row_in_the_order_of_time(run):
    assert list(map(tuple, rows(run.summary, run.scenario))) == [
        ("00:00:02", "freeze", "ivy, by the central bank"),
        ("00:00:04", "refused payment", "by ivy: the holdings were frozen"),
        ("00:00:06", "lifted freeze", "ivy, by the central bank"),
        ("00:00:08", "licence", "the regulator suspended the licence of fir"),
        ("00:00:10", "move", f"ivy to {NAME}: 5.00 USD"),
        ("by the end", "custody", "nothing stranded at fir"),
    ]


def test_only_the_table_tells_routine_business(run):
    for text in (told(run.summary, run.scenario), brief(run.summary, run.scenario)):
        routine = ("suspended", "ledger refused", "recorded", "brought", "stranded")
        assert [words for words in routine if words in text] == []


def test_full_summary_and_report_show_a_name_as_text(run, tmp_path):
    console = Console(file=io.StringIO(), width=80)
    print_summary(console, run.summary, scenario=run.scenario)
    assert f"ivy to {NAME}: 5.00 USD" in console.file.getvalue()
    page = tmp_path / "report.html"
    assert invoke("report", str(run.folder), "-o", str(page))[0] == 0
    assert f">ivy to {html.escape(NAME)}: 5.00 USD</td>" in page.read_text(encoding="utf-8")


def test_many_alike_refusals_share_a_row_with_their_first_and_last_time():
    refusals = [{"at": f"{10 + second}s"} | REFUSED for second in range(MAX_ALIKE + 1)]
    summary = chainsim.run(
        market({"freeze": "ivy"}, *refusals, calendar=REAL_DAYS, duration="30s")
    ).summary
    assert rows(summary)[-1] == (
        "00:00:10 to\n00:00:18",
        "refused payment",
        "by ivy: the holdings were frozen (9 transactions)",
    )


def test_events_beyond_the_last_row_are_counted(run):
    highlights = run.summary.highlights
    changes = tuple(highlights.licence_changes) * MAX_ROWS
    summary = replace(run.summary, highlights=replace(highlights, licence_changes=changes))
    assert rows(summary)[MAX_ROWS:] == [("later", "5 more events", "")]


def test_an_older_run_lists_what_its_totals_tell_without_times(run):
    highlights = replace(run.summary.highlights, acts=UNSET, licence_changes=UNSET)
    older = replace(run.summary, highlights=highlights)
    assert {row.when for row in rows(older)} == {"unknown", "by the end"}
    assert events(older, run.scenario) == [
        "licence | the regulator suspended the licence of fir",
        "freeze | ",
        "refused transfer | the holdings were frozen",
        "lifted freeze | ",
        f"move | to {NAME}: 5.00 USD",
        "custody | nothing stranded at fir",
    ]
