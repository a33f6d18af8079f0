"""The table of votes, the sentences above it, and the branches of a fork."""

import pytest
from msgspec.structs import replace

from chainsim.dashboard.app import App
from chainsim.trace.records import Sent, Signed
from consensus.messages import Commit
from scenarios.loader import load, load_text
from tests.unit.dashboard.frame_audit import Audit
from tests.unit.dashboard.support import (
    TEXT,
    box,
    finish,
    first_line,
    in_view,
    label,
    live,
    note,
    screen,
    table_row,
    tile,
    until,
)

pytestmark = pytest.mark.slow

FAST = "consensus.signatures=fast"
EVEN = "workload[0].arrivals=even"


def paused(name: str, at_us: int, *settings: str) -> App:
    app = in_view(App(live(load(name, [FAST, *settings])), 1_000), "consensus")
    until(app.run, at_us)
    app.press("v")
    return app


@pytest.mark.parametrize(
    ("name", "protocol"),
    [("coalition-forks", "pbft"), ("equivocating-primary", "pbft"), ("primary-crash", "qbft")],
)
@pytest.mark.usefixtures("without_summary_runs")
def test_frames_at_turning_points_are_whole_and_match_the_votes(name: str, protocol: str) -> None:
    audit = Audit(load(name, [FAST, f"consensus.protocol={protocol}"]))
    assert audit.problems == []
    assert min(audit.counts[it] for it in ("cells", "decisions", "final blocks")) > 0


def test_table_shows_who_signed_which_version_of_an_equivocating_leader() -> None:
    text = screen(paused("equivocating-primary", 2_900_000, EVEN), 80, 24)
    assert label(text, "NOW") == (
        "v0 leads view 0, and has proposed two versions of block 2. "
        "Block 2 has waited 1.77 s for v1 to catch up and execute it."
    )
    assert label(text, "ATTACK") == "v0 sent conflicting proposals to different validators."
    assert "v0 is Byzantine" in first_line(text)
    assert table_row(text, "v0") == ["Byzantine", "sent A B", "A B", "A B", "view 1", "0"]
    assert table_row(text, "v3") == ["got B", "B", "-", "-", "1"]
    # The leader's own prepare doesn't count.
    assert [table_row(text, it) for it in ("for A", "for B")] == [["2 ✓", "3 ✓"], ["1", "1"]]


def test_validator_that_has_not_attacked_is_marked_as_such() -> None:
    text = screen(paused("equivocating-primary", 500_000), 80, 24)
    assert label(text, "ATTACK") == "v0 made no attack so far."
    assert table_row(text, "v0")[0] == "Byzantine, no attack yet"


def test_forged_vote_and_far_view_of_a_byzantine_validator_change_no_table() -> None:
    app = paused("equivocating-primary", 1_300_000, EVEN)
    before, model = screen(app, 80, 24), app.run.model
    forged = Commit(app.run.simulation.context.chain, 0, "v3", 0, 2, b"x" * 32)
    model.ballots.on_sent(Sent(1_300_000, "v0", ("v1",), replace(forged, signature=b"0" * 64)))
    model.ballots.on_signed(Signed(1_300_000, "v0", "commit", 0, 9, 2, b"y" * 32))
    assert table_row(screen(app, 80, 24), "v3") == table_row(before, "v3")
    assert "Block 2 in view 0, not final" in screen(app, 80, 24)


@pytest.mark.parametrize(("protocol", "view"), [("pbft", "view"), ("qbft", "round")])
def test_view_change_shows_who_wants_which_view_and_who_would_lead(
    protocol: str, view: str
) -> None:
    text = TEXT.replace("[consensus]", f'[consensus]\nprotocol = "{protocol}"')
    app = in_view(
        App(live(load_text(text.replace('for = "1s"', 'for = "9s"'))), 1_000), "consensus"
    )
    app.press("v")
    until(app.run, 1_000_000)
    while not app.run.over and len(app.scene().callers) < 2:
        app.run.step()
    text = screen(app, 80, 24)
    assert label(text, "NOW").startswith(
        f"A {view} change is under way: 2 validators want {view} 1, and 3 are needed. "
        "v1 would take over from v0."
    )
    (change,) = app.run.model.view_changes
    assert {
        it for it in change.committee.ids if f"{view} 1" in table_row(text, it)
    } == change.callers
    assert table_row(text, f"for {view} 1, led by v1") == ["2"]
    assert label(text, "NOW").endswith(" waits for a new leader.")
    height = app.run.model.height
    while app.run.model.height == height:
        app.run.step()
    assert "waits for a new leader" not in note(app, "NOW")


def test_keys_select_blocks_and_escape_follows_the_run_again() -> None:
    app = paused("equivocating-primary", 2_900_000, EVEN)
    for keys, title in (
        (["]"], "Block 3 in view 0 (selected), not final"),
        (["["] * 5, "Block 1 in view 0 (selected), final"),
        (["escape"], "Block 2 in view 0, not final"),
    ):
        for key in keys:
            app.press(key)
        assert f"─ {title}: " in screen(app, 80, 24)


def test_joined_rows_keep_the_leader_and_each_state() -> None:
    text = TEXT.replace("validators = 4", "validators = 25").replace('at = "1s"', 'at = "0s"')
    app = in_view(
        App(live(load_text(text.replace('node = "v0"', 'nodes = ["v7", "v20"]'))), 1_000),
        "consensus",
    )
    until(app.run, 320_000)
    app.press("v")
    app.press("up")
    shown = screen(app, 80, 24)
    assert table_row(shown, "v7, v20")[0] == "down"
    assert "\n ★ v0  " in shown
    assert "\n▸  v24  " in shown
    assert table_row(shown, "needed") == ["16", "17"]


def test_fork_shows_its_branches_and_disputed_balances_at_80_columns() -> None:
    app = in_view(paused("fork-bond", 0), "consensus")
    fork = finish(app.run).fork
    text = screen(app, 80, 24)
    assert fork
    assert fork.differences
    assert tile(text, "network") == f"FORKED; at block {fork.height}"
    for branch in fork.branches:
        (holder,) = branch.validators
        assert f"─ branch {branch.name}, up to block {branch.height}: held by {holder}\n" in text
        assert table_row(text, holder)[:4] == [
            f"on branch {branch.name}",
            f"got {branch.name}",
            *branch.name * 2,
        ]
    assert f"\n {fork.differences.balances[0].account} " in text
    opening = screen(in_view(app, "programme"), 80, 24)
    assert tile(opening, "money") == "NOT SAFE; 4 balances differ"
    assert box(opening, "two ledgers")[1:3] == ["elm BILL 1.00m 0", "oak BILL 0 1.00m"]
    assert "settled" not in note(app, "RESULT", (120, 40))


def test_a_block_that_a_dead_leader_has_proposed_waits_for_votes_and_not_for_a_leader() -> None:
    text = """
    schema = 6
    name = "one-block"
    duration = "12s"
    calendar.day = "20s"
    validators = 4
    genesis.include = "cash"
    network.latency = { kind = "constant", value = "100ms" }
    workload = [{ kind = "transfers", rate = "30/m", arrivals = "even", start = "2s", stop = "3s" }]
    faults = [{ kind = "crash", node = "v0", at = "2150ms" }]
    """
    app = App(live(load_text(text)), 1_000)
    until(app.run, 2_300_000)
    now = note(app, "NOW")
    assert "more commit votes" in now
    assert "new leader" not in now
