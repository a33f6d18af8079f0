"""A block's waterfall as it is drawn, and the key that steps through it."""

import re
from itertools import pairwise

import pytest

from chainsim.dashboard.app import App
from scenarios.loader import load, load_text
from tests.unit.dashboard.support import (
    TEXT,
    baseline,
    finish,
    in_view,
    live,
    note,
    press,
    screen,
    small,
    until,
)

pytestmark = pytest.mark.slow

SPLIT = '[[faults]]\nkind = "partition"\ngroups = [["v1", "v0"]]\nat = "3s"\nfor = "2s"'


def picture(app: App, width: int = 80, height: int = 24) -> list[str]:
    """The title, the legend and the rows of the waterfall."""
    text = screen(in_view(app, "consensus"), width, height)
    block = text[text.index("─ Block ") :].partition("\n─ ")[0]
    return [line for line in block.splitlines() if line and not line.startswith(" q quit")]


def at(text: str, at_us: int) -> App:
    app = App(live(load_text(text)), 1_000)
    until(app.run, at_us)
    return app


def test_parts_of_a_bar_are_as_long_as_their_waits() -> None:
    app = at(TEXT, 300_000)
    title, _, *rows = picture(app)
    assert title.startswith("─ Block 1 in view 0, final: ")
    scene = app.scene()
    assert scene.ballot
    bars = scene.bars(scene.ballot).values()
    longest_us = max(bar.length_us for bar in bars)
    width = max(len(line[line.index("v") + 2 : line.index("✓")].strip()) for line in rows)
    for line, bar in zip(rows, bars, strict=True):
        parts = list(re.finditer(r"([─▃▆])(?:\1| [\d.]+ ms \1)*", line))
        ends = {part[1]: part.end() - parts[0].start() for part in parts}
        for glyph, wait in zip("─▃▆", bar.waits, strict=True):
            assert ends.get(glyph, 0) == pytest.approx(wait.until_us * width / longest_us, abs=1.5)


@pytest.mark.parametrize(("protocol", "tally"), [("pbft", "1 of 2"), ("qbft", "2 of 3")])
def test_stuck_block_shows_whose_votes_are_missing(protocol: str, tally: str) -> None:
    text = (TEXT + SPLIT).replace("[consensus]", f'[consensus]\nprotocol = "{protocol}"')
    title, _, *rows = picture(at(text, 3_400_000))
    assert f"not final: {tally} prepare votes" in title
    assert [line[3:5] for line in rows if line.endswith("✗ no prepare vote")] == ["v2", "v3"]


def test_versions_keep_their_letters_and_differ_in_colour() -> None:
    settings = ["consensus.signatures=fast", "workload[0].arrivals=even"]
    app = App(live(load("equivocating-primary", settings)), 1_000)
    until(app.run, 1_300_000)
    letters = [re.findall(r"\b[AB]\b", line) for line in picture(app)[2:]]
    assert letters == [["A", "B"], ["A"], ["A"], ["B"]]
    styles = {}
    for *_, row in app.frame(80, 24):
        if any(text in ("A", "B") for text, _ in row):
            styles[row[2][0].strip()] = {style for text, style in row if "▃" in text}
    assert styles["v1"] == styles["v2"] != styles["v3"]


def test_many_validators_share_rows_with_the_troubled_ones_first() -> None:
    text = TEXT.replace("validators = 4", "validators = 31").replace('at = "1s"', 'at = "0s"')
    app = at(text.replace('node = "v0"', 'nodes = ["v7", "v20"]'), 300_000)
    rows = picture(app)[2:]
    assert rows[0].split() == ["v7,", "v20", "down"]
    assert any(line.startswith("▸★ v0 ") for line in rows)
    assert "…" not in "".join(rows)


def test_protocol_that_hides_its_votes_shows_no_quorums() -> None:
    app = at(TEXT.replace("[consensus]", '[consensus]\nprotocol = "raft"'), 3_400_000)
    text = "\n".join(picture(app)[1:])
    assert "▆" in text
    assert not re.search("[─▃]|quorum|✗", text)


def test_rewinding_draws_the_same_waterfall_again() -> None:
    app = at(TEXT, 700_000)
    before = picture(app)
    until(app.run, 1_500_000)
    press(app, "g", *"0.7", "enter")
    assert picture(app) == before


def test_each_step_changes_the_picture_and_a_block_takes_few_of_them() -> None:
    app = at(TEXT, 0)
    pictures = []
    screen(in_view(app, "consensus"), 120, 40)
    while app.run.model.height < 3:
        press(app, ".")
        # Without the durations, which change in any case.
        shapes = (re.sub(r" ?[\d.]+ m?s ?", "", line) for line in picture(app, 120, 40))
        pictures.append([re.sub(r"([─▃▆ ])\1+", r"\1", line) for line in shapes])
    assert all(one != other for one, other in pairwise(pictures))
    assert 3 * 6 < len(pictures) <= 3 * 13
    assert finish(app.run).digest == baseline().digest


def test_step_stops_at_a_fault_while_no_block_is_under_way() -> None:
    app = App(live(small(SPLIT.replace('"3s"', '"100ms"'))), 1_000)
    press(app, ".")
    assert app.scene().footer.startswith("stopped at 0.100000 s: partition begins")


def test_takeover_that_had_to_wait_for_a_heal_is_not_placed_in_the_partition() -> None:
    text = TEXT.partition("[[faults]]")[0] + SPLIT
    now = note(at(text, 8_000_000), "NOW", (120, 40))
    assert re.search(r"took over at [5-7]\.\d+ s, after the partition fault ended at 5 s\.", now)


def test_examples_of_prompts_name_the_nodes_of_the_run() -> None:
    app = at(TEXT, 0)
    press(app, "k")
    assert "(committed at v0, " in screen(app, 80, 24)
    press(app, "escape", ":")
    assert "partition v0,v1 v2,v3\n" in screen(app, 80, 24)
    press(app, *"partition v0,v1 v2,v3", "enter")
    assert app.scene().footer.startswith("partition of v0, v1 | v2, v3 from ")


def test_first_page_of_the_help_has_the_keys_and_the_legend() -> None:
    app = at(TEXT, 2_600_000)
    press(app, "?")
    text = screen(app, 80, 24)
    assert text.index("─ Keys") < text.index(". step") < text.index("─ Legend")
    for entry in (
        "/ split or forked",
        "? wants new leader",
        "▃ wait for prepare quorum",
        "page 1 of",
    ):
        assert entry in text


def test_key_for_the_votes_makes_room_for_them_on_the_first_screen() -> None:
    app = at(TEXT, 700_000)
    assert "─ Block " not in screen(app, 80, 24)
    press(app, "v")
    assert "who voted for it" in screen(app, 80, 24)
