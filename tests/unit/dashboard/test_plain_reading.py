"""The dashboard's figures add up, and its sentences agree with the tiles and with the summary."""

import re

import pytest

from chainsim.dashboard.model.vitals import Flow, Health, network_of, speed_health
from scenarios.loader import load, load_text
from tests.unit.dashboard.support import (
    FAST,
    TEXT,
    box,
    cause,
    ended,
    finish,
    in_view,
    paused,
    screen,
    tile,
    until,
)

pytestmark = pytest.mark.slow

SECOND = 1_000_000


def totals(text: str) -> list[str]:
    return re.findall(r"│ +(?:requests offered|requests served|backlog) +(\S+(?: \S+)*)", text)


@pytest.mark.usefixtures("without_summary_runs")
def test_steps_that_a_refusal_made_needless_do_not_count_as_offered() -> None:
    app = ended(load("programme", [*FAST, "workload[0].stop=9s"]))
    counts = app.run.result.transactions
    assert app.run.lanes.requests.load.withdrawn_us
    expected = [f"{counts.offered} in all", f"{counts.final} in all", "0 requests"]
    assert totals(screen(app, 120, 40)) == expected


@pytest.mark.usefixtures("without_summary_runs")
def test_requests_that_were_given_up_are_named_beside_the_backlog() -> None:
    faults = "faults=['crash node=v0 at=1s', 'crash node=dealer-a mode=amnesia at=1200ms for=1s']"
    app = ended(load_text(TEXT, overrides=[faults]))
    counts = app.run.result.transactions
    assert totals(screen(app, 80, 24)) == [
        f"{counts.offered} in all",
        f"{counts.final} in all",
        f"0 + {counts.offered - counts.final} given up",
    ]


def test_every_view_says_whose_money_failed_and_the_cause_once_it_is_measured() -> None:
    app = paused(load("repo-default", FAST), 30 * SECOND)
    assert cause(screen(app, 200, 60)).endswith("9.50m USD from bank-a to bank-b failed to settle.")
    finish(app.run)
    expected = "9.50m USD from bank-a to bank-b failed to settle, because bank-a was absent."
    for tab in app.run.model.info.tabs:
        text = screen(in_view(app, tab), 80, 24)
        assert cause(text) == expected


def test_a_backlog_that_shrinks_is_easing_but_the_network_stays_degraded() -> None:
    app = paused(load("spike", FAST), 11 * SECOND)
    assert speed_health(app.scene()).flow is Flow.OVERLOADED
    until(app.run, 14 * SECOND)
    scene, text = app.scene(), screen(app, 140, 40)
    assert (network_of(scene).health, speed_health(scene).flow) == (Health.DEGRADED, Flow.EASING)
    assert cause(text).startswith("An overload's backlog is shrinking: ")
    assert "keep up" not in text


@pytest.mark.parametrize("first", ["1s", "1500ms"])
@pytest.mark.parametrize("at_us", [2_500_000, 2_501_000])
def test_the_history_ends_a_lost_quorum_when_the_tile_does(first: str, at_us: int) -> None:
    faults = f"faults=['crash node=v0 at={first}', 'crash node=v1 at=1500ms for=1s']"
    text = screen(paused(load_text(TEXT, overrides=[faults]), at_us), 160, 48)
    assert tile(text, "quorum").startswith("NO SPARE")
    assert "1.5 s • quorum lost 1 s" in box(text, "history")


def test_every_view_recalls_the_longest_outage_once_the_network_has_recovered() -> None:
    faults = "faults=['crash node=v0,v1 at=500ms for=1s']"
    app = paused(load_text(TEXT, overrides=[faults]), 4 * SECOND)
    (outage,) = app.scene().outages
    expected = f"Recovered from an outage of {outage.length} at 500 ms: v0, v1 were down."
    for tab in app.run.model.info.tabs:
        assert cause(screen(in_view(app, tab), 80, 24)) == expected


def test_a_recovered_network_without_an_outage_recalls_an_absent_party() -> None:
    faults = "faults=['crash node=dealer-a at=500ms for=1s']"
    app = paused(load_text(TEXT, overrides=[faults]), 3 * SECOND)
    assert cause(screen(app, 80, 24)).startswith("Earlier, Dealer A was down for 1 s from 500 ms.")


def test_a_refusal_is_the_reason_for_failed_money_even_on_a_narrow_screen() -> None:
    text = screen(ended(load("cap-race", FAST)), 80, 24)
    assert cause(text).endswith("failed: refused because the available balance was too low.")


@pytest.mark.usefixtures("without_summary_runs")
def test_queued_payments_are_shown_and_the_header_drops_its_limit_at_the_end() -> None:
    app = paused(load("gridlock", FAST), 3 * SECOND)
    text = screen(app, 200, 60)
    assert tile(text, "money").startswith("SAFE; 150 PKR queued")
    assert " until " in text.splitlines()[0]
    finish(app.run)
    text = screen(app, 200, 60)
    assert "queued" not in tile(text, "money")
    assert " until " not in text.splitlines()[0]
