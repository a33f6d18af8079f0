"""The opening view's lanes and history: bands, zoom, folds and short rows."""

import re
from pathlib import Path

import pytest

import chainsim
from chainsim.dashboard.app import App
from chainsim.dashboard.panels.lanes import LEGEND
from chainsim.dashboard.panels.rows import PLAIN
from chainsim.report.wording.names import Names
from chainsim.report.wording.network.faults import by_deed
from scenarios.loader import load, load_text
from tests.unit.dashboard.support import (
    EVENING,
    HOUR_US,
    PAYMENT,
    TEXT,
    box,
    cause,
    finish,
    first_line,
    live,
    press,
    screen,
    small,
    tile,
    until,
    validator_rows,
)

DOWN = "×"  # noqa: RUF001


def at(text: str, at_us: int) -> App:
    app = App(live(load_text(text)), 1_000)
    until(app.run, at_us)
    return app


def with_faults(at_us: int, *faults: str, validators: int = 4, protocol: str = "pbft") -> App:
    text = TEXT.replace("validators = 4", f"validators = {validators}").replace("10/s", "4/s")
    settings = [f"faults={list(faults)}", f"consensus.protocol={protocol}", "expect.safety=ignore"]
    app = App(live(load_text(text, overrides=settings)), 1_000)
    until(app.run, at_us)
    return app


def picture(app: App) -> str:
    return screen(app, 80, 24).partition(" validators ─")[2].partition("├ history")[0]


def test_each_state_has_its_own_glyph_also_in_ascii() -> None:
    glyphs = [glyph.translate(PLAIN) for glyph, _, _ in LEGEND]
    assert len(set(glyphs)) == len(glyphs)
    assert "".join(glyphs).isascii()


def test_a_fault_is_planned_ahead_and_stays_in_sight_until_the_user_zooms_in() -> None:
    app = at(TEXT, 500_000)
    assert box(screen(app, 80, 24), "history") == [f"1 s {DOWN} planned: v0 down"]
    until(app.run, 3_500_000)
    whole, history = picture(app), box(screen(app, 80, 24), "history")
    assert history[0] == f"1 s {DOWN} v0 down 1 s"
    assert re.match(r"1[.\d]* s • service stopped 1", history[1])
    assert re.fullmatch(r"2[.\d]* s ■ v1 took over", history[2])
    assert re.findall(rf"(v\d) .*{DOWN}", whole) == ["v0"]
    press(app, *"zzzzz")
    assert DOWN not in picture(app)
    press(app, *"xxxxx")
    assert " down " in picture(app)
    press(app, "escape")
    assert picture(app) == whole


def test_a_rewind_gives_the_picture_of_that_time() -> None:
    app = App(live(small()), 1_000)
    until(app.run, 1_500_000)
    before = picture(app)
    until(app.run, 2_500_000)
    press(app, "g", *"1.5", "enter", "escape")
    assert picture(app) == before


def test_idle_hours_fold_into_one_cell_but_a_waiting_request_does_not() -> None:
    text = EVENING.replace('for = "2h"', 'for = "7h"') + PAYMENT.format("16:30", 100)
    app = at(text, 22 * HOUR_US)
    assert validator_rows(screen(app, 80, 24))["v1"][1].count("┆") == 1
    assert all(
        until_us <= 16.5 * HOUR_US for _, until_us in app.run.lanes.requests.idle(app.run.now_us)
    )


@pytest.mark.slow
def test_short_rows_go_to_the_leader_and_the_unwell_and_the_others_are_counted_and_scroll() -> None:
    app = with_faults(1_200_000, "crash node=v7,v12 at=1s", "pause node=v14 at=1s", validators=16)
    text = screen(app, 80, 24)
    states = {name: state for name, (state, _) in validator_rows(text).items()}
    assert list(states) == ["v0", "v1", "v2", "v3", "v7", "v12", "v14"]
    assert [states[name] for name in ("v0", "v1", "v7", "v14")] == [
        "leads",
        "votes",
        "down",
        "frozen",
    ]
    assert "↓ 9 more vote " in text
    press(app, "up")
    assert "│▸  v15 " in screen(app, 80, 24)


@pytest.mark.slow
def test_unwell_validators_without_a_row_are_counted_by_state() -> None:
    faults = "crash node=v1,v2,v3,v4,v5,v6,v7 at=1s", "pause node=v8,v9 at=1s"
    text = screen(with_faults(1_200_000, *faults, validators=16), 80, 24)
    assert "↓ 9 more: 1 down, 2 frozen, 6 vote" in text.replace(
        "2 frozen, 1 down", "1 down, 2 frozen"
    )


@pytest.mark.parametrize("size", [(80, 24), (200, 60)])
def test_a_band_begins_at_its_own_fault_and_ends_at_the_right_edge(size: tuple[int, int]) -> None:
    app = with_faults(15_000_000, "crash node=v1,v2 at=1s", "crash node=v3 at=8s")
    rows = validator_rows(screen(app, *size))
    early, late = (rows[name][1] for name in ("v1", "v3"))
    assert early[-1] == late[-1] == DOWN
    assert early.index(DOWN) == pytest.approx(len(early) / 15, abs=1.5)
    assert late.index(DOWN) == pytest.approx(len(late) * 8 / 15, abs=1.5)


@pytest.mark.parametrize(
    ("fault", "name", "sentence"),
    [
        ("skew node=v2 by=10m", "clock 10 min ahead", "The clock of v2 is 10 min ahead."),
        (
            "link node=v2 loss=2%",
            "2 % of messages lost",
            "2 % of messages to and from v2 are lost.",
        ),
        ("link node=all loss=1%", "1 % of messages lost", "1 % of messages are lost."),
        (
            "slow-fsync nodes=v1,v2 factor=3",
            "disk 3 times slower",
            "The disks of v1 and v2 are 3 times slower.",
        ),
    ],
)
def test_an_impairment_has_one_name_in_row_band_cause_and_history(fault, name, sentence) -> None:
    text = screen(with_faults(3_900_000, f"{fault} at=100ms"), 200, 60)
    state, lane = validator_rows(text)["v2"]
    assert state == name
    assert name in lane
    assert cause(text) == sentence
    assert box(text, "history")[0].endswith(f": {name} to now")


def test_a_fault_of_one_link_is_not_said_to_take_all_messages_of_its_ends() -> None:
    text = screen(with_faults(900_000, "link from=v1 to=v2 loss=100% at=100ms"), 80, 24)
    assert cause(text) == "All messages from v1 to v2 are lost."


def test_a_degraded_network_has_the_time_of_a_present_cause_and_each_cause_its_own() -> None:
    faults = "isolate node=v1 at=500ms for=1s", "crash node=v2 at=1s", "slow node=v3 factor=2 at=3s"
    assert first_line(
        screen(with_faults(3_500_000, *faults, validators=7, protocol="raft"), 100, 30)
    ) == ("DEGRADED since 1 s: v2 is down since 1 s; the CPU of v3 is 2 times slower since 3 s.")


def test_a_stall_that_is_no_outage_yet_says_for_how_long_nothing_was_final() -> None:
    text = screen(with_faults(2_200_000, "link node=all latency=2s at=1s"), 100, 30)
    assert tile(text, "speed").startswith("STALLED; wait 1")
    assert re.match(r"Nothing final for 1[.\d]* s: all messages are delayed by 2 s", cause(text))


def test_a_sole_leader_that_hears_nothing_is_no_voter_and_no_leader() -> None:
    settings = ["consensus.leaders=['v0']", "faults=['link to=v0 loss=100% at=1s']"]
    app = App(live(load_text(TEXT, overrides=settings)), 1_000)
    until(app.run, 3_500_000)
    text = screen(app, 80, 24)
    assert tile(text, "quorum") == "NO LEADER; 3 vote, need 3"
    assert validator_rows(text)["v0"][0] == "cut off"


def test_the_last_screen_has_the_uptime_of_the_probe() -> None:
    settings = ["faults=['crash node=v0 at=6s for=3s']", "stop_early=false"]
    app = App(live(load_text(TEXT, overrides=settings)), 1_000)
    assert finish(app.run).metrics["time_down"] > 1_000_000
    assert app.run.service().down_us == 0, "no request met the fault"
    assert "uptime 94.28 %" in tile(screen(app, 120, 36), "network")


def test_a_protocol_without_a_leader_shows_none() -> None:
    app = App(live(load("quick", ["consensus.protocol=chainsim.examples.paxos:Paxos"])), 1_000)
    until(app.run, 1_000_000)
    text = screen(app, 80, 24)
    assert {state for state, _ in validator_rows(text).values()} == {"votes"}
    assert cause(text) == "All 4 validators take part."
    assert "★" not in text


def test_history_keeps_active_faults_in_sight_and_pages_through_the_rest() -> None:
    brief = [f"pause node=v1 at={number}00ms for=10ms" for number in range(2, 10)]
    app = with_faults(1_500_000, "crash node=v3 at=100ms", *brief, validators=7)
    first = screen(app, 80, 24)
    assert box(first, "history")[0] == f"100 ms {DOWN} v3 down to now"
    assert " 4 more PgUp " in first
    press(app, "page-up")
    assert len({*box(first, "history"), *box(screen(app, 80, 24), "history")}) == 9
    press(app, "page-down")
    assert screen(app, 80, 24) == first


@pytest.mark.parametrize(
    "fault",
    [
        'kind = "byzantine"\nbehaviour = "silent"\nnode = "v2"',
        'kind = "link"\nfrom = "v2"\nloss = "30%"',
        'kind = "diverge"\nnode = "v2"',
    ],
)
def test_entry_of_a_fault_has_the_phrase_of_the_summary(fault: str, tmp_path: Path) -> None:
    path = tmp_path / "small.toml"
    path.write_text(f'{TEXT}\n[[faults]]\n{fault}\nat = "2.5s"\n')
    summary, scenario = chainsim.run(path).summary, load_text(path.read_text())
    _, (_, phrase) = by_deed(summary, Names(summary), scenario)
    text = screen(at(path.read_text(), 3_900_000), 200, 60)
    assert any(phrase.replace(" was ", " ") in line for line in box(text, "history"))


def test_ordinary_waits_are_drawn_low() -> None:
    bars = re.search(r"│ +wait for finality +peak [\d.]+ m?s(.*)│", picture(at(TEXT, 900_000)))
    assert bars is not None
    assert set(bars[1]) == {" ", "▁"}


def test_entry_of_a_proposed_change_does_not_deny_its_effect_during_the_run() -> None:
    app = App(live(load("key-rotation")), 1_000)
    until(app.run, 2_100_000)
    assert "00:00:02 ~ a new key for v0 was proposed" in box(screen(app, 200, 60), "history")
