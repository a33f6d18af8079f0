"""The opening view at 80x24 says what happened, in words that can't be taken for something else."""

import re

import pytest
from msgspec.structs import replace

from chainsim.dashboard.app import App
from chainsim.dashboard.sentences.wording import short_wait, whole_amount
from chainsim.support.text.amounts import Units
from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from tests.unit.dashboard.support import (
    FAST,
    TEXT,
    box,
    cause,
    ended,
    paused,
    screen,
    small,
    tile,
    until,
    validator_rows,
)

pytestmark = pytest.mark.slow


def spans(app: App, width: int, height: int) -> set[tuple[str, str]]:
    return {span for *_, row in app.frame(width, height) for span in row}


def with_fault(fault: str, validators: int = 4) -> Scenario:
    """The small scenario with one fault from 1 s on, in place of its crash."""
    text = TEXT.replace('kind = "crash"\nnode = "v0"', fault).replace('for = "1s"', "")
    return load_text(text, overrides=[f"validators={validators}"])


def test_history_has_a_past_shortfall_and_the_result_explains_its_colour() -> None:
    text = screen(ended(load("vault-shortfall", FAST)), 80, 24)
    assert box(text, "history") == [
        "00:00:10 • WHEAT shortfall, at worst 7.69 %",
        "backed 30 s",
        "00:00:20 • WHEAT halted",
        "00:00:42 • WHEAT resumed",
        "result ! according to the vault's report…",
    ]
    assert "no violation found, but a warning, exit 0" in text


@pytest.mark.usefixtures("without_summary_runs")
def test_fork_and_faults_outrank_stops_and_keep_their_predicates() -> None:
    text = screen(ended(load("coalition-forks", (*FAST, "seed=44"))), 80, 24)
    history = " ".join(box(text, "history"))
    assert "3 validators colluded to sign conflicting proposals and votes to end" in history
    assert "ledger forked at block" in history
    assert " ms" not in history
    assert tile(text, "quorum").endswith(" usable, need 5")
    assert "the ledger forked" not in tile(text, "money")
    assert text.splitlines()[-1].startswith("╰ q quit  ? help ")


def test_spare_votes_of_a_forked_ledger_are_not_green() -> None:
    app = ended(load("besu-restart-forks", FAST))
    assert ("1 SPARE", "dim") in [span for *_, row in app.frame(80, 24) for span in row]


def test_speed_is_resumed_for_as_long_as_its_wait_is_that_of_the_outage() -> None:
    app = paused(load_text(TEXT.replace('stop = "4s"', 'stop = "6s"')), 2_400_000)
    assert tile(screen(app, 80, 24), "speed").startswith("RESUMED")
    until(app.run, 5_000_000)
    assert tile(screen(app, 80, 24), "speed").startswith("FLOWING")


def test_leader_that_takes_no_part_has_no_star() -> None:
    app = paused(small(), 900_000)
    assert "★ v0" in screen(app, 80, 24)
    until(app.run, 1_100_000)
    assert "★" not in screen(app, 80, 24)


def test_software_bug_lasts_and_the_time_says_since_when() -> None:
    text = screen(paused(with_fault('kind = "diverge"\nnode = "v3"'), 3_000_000), 80, 24)
    assert "v3 hit by a software bug to now" in " ".join(box(text, "history"))
    assert tile(text, "network").startswith("DEGRADED; since ")


def test_split_gives_each_side_its_state_and_names_the_quorum() -> None:
    split = with_fault('kind = "partition"\ngroups = [["v4", "v5", "v6"]]', 7)
    text = screen(paused(split, 3_000_000), 80, 24)
    states = [state for state, _ in validator_rows(text).values()]
    assert states == ["without quorum"] * 7
    assert cause(text) == "No quorum: the network is split 4 | 3, and no side has 5."
    assert "1 s • stopped: quorum lost to now" in box(text, "history")


def test_both_sides_of_a_split_are_counted_together() -> None:
    split = with_fault('kind = "partition"\ngroups = [["v0", "v1", "v2", "v3", "v9"]]', 10)
    assert "↓ 3 more without quorum " in screen(paused(split, 3_000_000), 80, 24)


def test_paused_frame_counts_the_rest_in_a_sentence_and_offers_to_play() -> None:
    text = screen(paused(with_fault('kind = "crash"\nnode = "v1"', 10), 900_000), 80, 24)
    assert "↓ 3 more vote " in text
    assert "0.900 of" in text
    assert "space play" in text


@pytest.mark.usefixtures("without_summary_runs")
def test_disputed_balances_keep_their_asset_and_each_column_has_one_meaning() -> None:
    text = screen(ended(load("amnesia-beyond-f")), 80, 24)
    heading, *balances = box(text, "two ledgers")
    assert heading == "on A B - A"
    assert len(balances) == 4
    assert all(re.fullmatch(r"dealer-. PKR [\d.]+m [+-][\d,]+", each) for each in balances)
    assert "result: violation expected by the scenario, exit 0" in text


def test_cause_names_a_shortfall_in_red_and_a_halt_lasts() -> None:
    app = paused(load("vault-shortfall", FAST), 30_000_000)
    text = screen(app, 80, 24)
    assert (
        cause(text)
        == "WHEAT is halted and only 7.69 % backed, although all 4 validators take part."
    )
    assert {(cause(text), "fail.bold"), (" SHORTFALL ", "fail.pill")} <= spans(app, 80, 24)
    assert "00:00:20 • WHEAT halted to now" in box(text, "history")


def test_band_of_an_outage_covers_neither_results_nor_the_time_after_the_run() -> None:
    text = screen(ended(load("colluders-fork", ("seed=64",))), 80, 24)
    assert re.search(r"█\S+ stopped \S+ {8}", text)
    assert re.search(r"\d\.\d{3} s +■ OVER", text)


def test_history_calls_a_pause_frozen_as_its_lane_does() -> None:
    text = screen(paused(with_fault('kind = "pause"\nnode = "v3"'), 2_000_000), 80, 24)
    assert box(text, "history")[0].endswith(" v3 frozen to now")


def test_delayed_money_is_a_total_and_trades_and_blocks_end_cleanly() -> None:
    source = load("programme", FAST)
    crash = load_text(TEXT).faults
    app = paused(
        replace(source, faults=(replace(crash[0], node="ministry", for_=6_000_000),)), 15_000_000
    )
    text = screen(app, 120, 36)
    assert re.search(r"in total = \S+ USD delayed so far; worst deal", text)
    assert re.search(r"proposes trade \S+ +│", text)
    assert all(" at " in line for line in text.splitlines() if " buys " in line)
    assert {(" buys ", "dim"), (" BOND ", "lead")} <= spans(app, 120, 36)


def test_amount_for_a_narrow_tile_drops_its_cents_but_never_becomes_zero() -> None:
    amounts = [whole_amount(minor, "USD", Units()) for minor in (2_160_590, 40)]
    assert amounts == ["21,606 USD", "0.40 USD"]


def test_waits_have_at_most_three_digits_of_milliseconds() -> None:
    assert [short_wait(us) for us in (4_200, 383_100, 2_260_000)] == ["4.2 ms", "383 ms", "2.26 s"]
