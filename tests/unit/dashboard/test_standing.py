"""Both views and the summary give a settlement the same state."""

import re

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.playback.auto_pace import CLOSED, AutoPace
from scenarios.loader import load_text
from tests.unit.dashboard.support import (
    EVENING,
    HOUR_US,
    PAYMENT,
    box,
    finish,
    in_view,
    live,
    screen,
    tile,
    until,
)

pytestmark = pytest.mark.slow

EXTENDED = EVENING + PAYMENT.format("16:30", 100)
TOO_SHORT = EXTENDED.replace('"3h"', '"30m"')


def at(text: str, hour: float) -> App:
    app = in_view(App(live(load_text(text)), 1_000), "market")
    until(app.run, int(hour * HOUR_US))
    return app


@pytest.mark.parametrize(
    ("hour", "state", "column"),
    [
        (16.75, "waiting", "open"),
        (17.25, "waiting", "open"),
        (17.75, "overdue", "failed"),
        (18.5, "late", "late"),
    ],
)
def test_both_views_and_the_summary_on_quitting_agree(hour, state, column) -> None:
    app = at(TOO_SHORT + PAYMENT.format("23:00", 1), hour)
    shown = screen(in_view(app, "market"), 200, 60)
    assert re.search(f"─ 100.00 EUR [^─]*{state}", shown)
    assert "queued" not in shown or state == "late"
    for view in ("market", "consensus"):
        shown = screen(in_view(app, view), 200, 60)
        assert f"1 {state} (100.00 EUR)" in shown
        assert "failed" not in shown
        assert (" extended" in shown) == (hour == 17.25)
    opening = screen(in_view(app, "overview"), 80, 24)
    if state == "late":
        assert "in total = 100 EUR settled late so far" in box(opening, "history")
    else:
        word = "OVERDUE" if state == "overdue" else "SAFE"
        assert tile(opening, "money") == f"{word}; 100 EUR {state}"
    (line,) = app.run.leave().money.totals
    assert line.part(column).value == line.due.value == 100_00


def test_payment_is_due_at_the_end_of_the_extension_while_the_day_is_extended() -> None:
    app = at(EXTENDED, 17.5)
    shown = screen(app, 80, 24)
    assert "the day is extended, at most until 20:00" in shown
    assert " due 20:00, waits for Primary Dealer One (down)" in shown
    pace = AutoPace(app.run)
    pace.forget()
    assert pace.stretch(0).speed != CLOSED
    finish(app.run)
    shown = screen(app, 80, 24)
    assert "settled in the extended day" in shown
    assert "is extended" not in shown


@pytest.mark.parametrize(("end", "state"), [("16:45", "open"), ("17:45", "failed")])
def test_finished_run_shows_the_states_of_its_summary(end, state) -> None:
    app = at(EXTENDED.replace("23:59", end).replace(', for = "2h"', ""), 16.6)
    screen(app, 80, 24)
    assert finish(app.run).money.count(state) == 1
    shown = screen(app, 200, 60)
    assert box(shown, "due")[0].startswith(f"{state.upper()} 100 EUR ")
    assert re.search(f"due ─+ 100.00 EUR .*{state}", shown)


@pytest.mark.parametrize("count", [2, 12])
def test_small_screen_lists_overdue_payments_before_larger_waiting_ones(count: int) -> None:
    steps = PAYMENT.format("16:31", 1) * (count - 1) + PAYMENT.format("17:10", 150) * 5
    app = at(TOO_SHORT + steps, 17.75)
    shown = screen(app, 80, 24)
    assert f" {count + 99}.00 EUR overdue; 750.00 EUR waiting " in shown
    due = " ".join(box(shown, "due"))
    assert f"↓ {count + 5 - len(re.findall('OVERDUE|WAITING +1', due))} more" in shown
    states = re.findall("(OVERDUE|WAITING) +1", screen(app, 200, 60))
    assert states == ["OVERDUE"] * count + ["WAITING"] * 5
