"""The event log: its words, its filter in every view, and the message of a single step."""

import re
from functools import cache

import pytest

from chainsim.dashboard.app import App
from scenarios.loader import load
from tests.cases import sized
from tests.unit.dashboard.support import in_view, live, note, press, screen, small, until

pytestmark = pytest.mark.slow

OVER_THE_CAP = "Ministry of Finance, GOLD: 240.00m USD over the cap"


@cache
def programme() -> App:
    app = App(live(load("programme", ["workload[0].arrivals=even"])), 1_000)
    until(app.run, 13_000_000)
    return app


def events(app: App, words: str, size=(80, 24)) -> str:
    """The screen from the title of the events on, with a filter."""
    press(app, "escape", "/", *words, "enter")
    return screen(app, *size).partition("─ Events with")[2]


@pytest.mark.parametrize("size", sized([(80, 24)], [(80, 24), (200, 60)]))
@pytest.mark.parametrize("tab", ["programme", "market", "consensus"])
def test_the_filter_finds_both_refusals_in_every_view(tab, size) -> None:
    shown = events(in_view(programme(), tab), "refused", size)
    assert re.findall("✗ refused (Bank A|Ministry of Finance)", shown) == [
        "Bank A",
        "Ministry of Finance",
    ]


@pytest.mark.parametrize("words", ["over cap", "E_CAP", "00:00:07.293 gold", "✗ ministry"])
def test_a_refusal_is_found_by_its_words_its_time_and_its_code(words) -> None:
    shown = events(in_view(programme(), "programme"), words)
    assert OVER_THE_CAP in shown
    assert "Bank A" not in shown


def test_the_filter_finds_a_deal_in_the_words_of_the_activity() -> None:
    app = in_view(programme(), "programme")
    press(app, "escape")
    buyer, quantity = re.search(r"\d (\w+ \w+) +buys +(\S+)", screen(app, 120, 36)).groups()
    assert re.search(f"settled {buyer} +buys +{quantity}", events(app, f"{buyer} buys {quantity}"))


def test_the_filter_finds_an_important_event_that_the_full_log_has_dropped() -> None:
    app = App(live(), 1_000)
    until(app.run, 3_000_000)
    assert events(app, "crash begins").count("crash begins: v0") == 1
    while app.run.model.log[0].at_us < 2_000_000:
        app.run.model.log.popleft()
    assert events(app, "begins crash").count("crash begins: v0") == 1


@pytest.mark.parametrize("words", ["view change", "change"])
def test_the_filter_finds_a_view_change_and_no_votes_of_exchanges(words) -> None:
    fault = 'faults=[{kind="crash", node="primary", at="1s", for="8s"}]'
    app = App(live(load("sandbox", [fault])), 1_000)
    until(app.run, 8_000_000)
    shown = events(app, words, (200, 60))
    assert "wants view 1" in shown
    assert "entered view 1" in shown
    assert "prepared height" not in shown


def test_each_single_step_names_its_event() -> None:
    app = App(live(), 1_000)
    until(app.run, 200_000)
    footers = []
    for _ in range(80):
        press(app, "escape", ",")
        footers.append(app.scene().footer)
    assert all(footers)
    assert "pre-prepare reaches v2" in footers
    assert any(text.endswith("; v2 prepared height 1, view 0") for text in footers)


def test_an_attack_is_named_by_what_the_validator_did() -> None:
    fault = (
        '[[faults]]\nkind = "byzantine"\nnode = "v3"\nbehaviour = "conflicting-votes"\nat = "3s"'
    )
    app = App(live(small(fault)), 1_000)
    until(app.run, 4_000_000)
    assert note(app, "ATTACK", (100, 30)) == "v3 signed conflicting votes."


@pytest.mark.parametrize(("quit_s", "refused"), [("1", []), ("4", ["E_FREE_BAL"])])
def test_quitting_lists_a_typed_command_as_refused_only_if_it_was_sent(quit_s, refused) -> None:
    app = App(live(load("programme")), 1_000)
    until(app.run, 3_000_000)
    press(app, ":", *"pay 900m USD from=bank-a to=bank-b", "enter")
    until(app.run, 5_000_000)
    press(app, "g", *quit_s, "enter")
    typed = [line for line in app.run.leave().expectations if line.name.startswith("pay 900")]
    assert len(typed) == 1
    assert [line.got.split()[0] for line in typed if line.applicable] == refused
