"""Draws the *waterfall* of a block: bars of how long each validator waited for each phase.

A bar has a segment for each *milestone*: the proposal, and the quorum of each vote. It is taken
from a *ballot*, the voting on the block in one view. If a Byzantine leader has proposed several
*versions* of the block, letters beside the bar say which ones the validator has seen.
"""

from typing import Final, NamedTuple

from rich.cells import cell_len

from chainsim.dashboard.model.ballots import ACCEPTED, COMMITTED, PREPARED, Ballot, Bar
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels import vote_table
from chainsim.dashboard.panels.lanes import state_label
from chainsim.dashboard.panels.rows import Row, cells, heading, row, span
from chainsim.support.text.quantities import seconds
from consensus.types import NodeId

GLYPHS: Final = {ACCEPTED: ("─", "other"), PREPARED: ("▃", "lead"), COMMITTED: ("▆", "ok")}
"""The symbol and the style of the wait for each milestone."""
NOTE_CELLS: Final = 18
"""The width of the notes, which is fixed so that the bars keep their place."""
VERSION_STYLES: Final = ("apart", "other", "cheat")
"""The colours of versions A, B and C, which repeat after that. They are names of theme styles."""


class Labels(NamedTuple):
    """The words beside a bar. Validators with equal labels can share a row."""

    state: tuple[str, str]
    """The words and the style of the validator's state, such as "down"."""
    letters: str
    """The versions of the block that the validator has seen, such as "AB"."""
    note: str
    """The reason why the validator lacks the block, such as a missing vote; empty if it has it."""


def waterfall(scene: Scene, ballot: Ballot, width: int, height: int) -> list[Row]:
    """Draws a bar for each validator, or for groups of them if ``height`` requires it. A shared
    row has its slowest validator's bar.

    A bar begins at the proposal. If the dashboard can't read a protocol's votes, as with Raft, the
    bars begin when the first validator executes the block.
    """
    bars = scene.bars(ballot)
    tally, labels = _labels(scene, ballot, bars)
    groups = _group_validators(scene, bars, labels, height - 2)
    # Scale by the finished bars only, or one that waits for ever would squeeze all others.
    finished = [bar for bar in bars.values() if bar.is_done and ballot.block.decided_in is not None]
    axis_us = max(bar.length_us for bar in finished or bars.values())
    names = [vote_table.group_name(scene, group, width // 4) for group in groups]
    name_cells = min(max(map(cell_len, names)), width // 3) + 1
    state_cells = max(len(label.state[0]) for label in labels.values()) + 1
    letter_cells = max(len(label.letters) for label in labels.values()) + 1
    left = 3 + name_cells + state_cells + letter_cells
    bar_cells = max(len(GLYPHS), width - left - NOTE_CELLS)
    title = f"{vote_table.block_title(scene, ballot)}: {tally or 'who waited how long'}"
    versions = {label.letters for label in labels.values() if len(label.letters) == 1}
    rows = [heading(title, width), _legend_row(scene, ballot)]
    for group, name in zip(groups, names, strict=True):
        bar = max((bars[node] for node in group), key=lambda member_bar: member_bar.length_us)
        (state, state_style), letters, note = labels[group[0]]
        up_to = "up to " if len(group) > 1 else ""
        took = f"✓ {up_to}{seconds(bar.length_us)}" if bar.is_done else ""
        # Bars have the colours of GLYPHS. If there are rival versions, a bar has the colour of its
        # validator's version instead, or is dim if that validator has seen several.
        version_style = "dim" if len(letters) > 1 else ""
        if len(letters) == 1 and len(versions) > 1:
            version_style = _version_style(letters)
        rows.append(
            row(
                *vote_table.row_head(scene, group, cells(name, name_cells - 1)),
                span(f" {state:<{state_cells}}", state_style),
                *(span(char, _version_style(char)) for char in letters.ljust(letter_cells)),
                *_bar(bar, axis_us, bar_cells, version_style),
                span(f" {note or took}", "warn" if note else ""),
            )
        )
    return rows


def _version_style(letter: str) -> str:
    return VERSION_STYLES[(ord(letter) - ord("A")) % len(VERSION_STYLES)]


def _labels(
    scene: Scene, ballot: Ballot, bars: dict[NodeId, Bar]
) -> tuple[str, dict[NodeId, Labels]]:
    """Returns the title's tally, such as "2 of 3 commit votes" (empty unless votes are missing),
    and each validator's labels."""
    tally, notes = "", {}
    if ballot is scene.current_ballot:  # the callers are those that ask for a view change
        notes = {node.id: scene.info.say("wants view {}", node.view) for node in scene.callers}
    if lack := scene.model.ballots.lack(ballot):
        tally = f"{lack.votes} of {lack.needed} {lack.step} votes"
        notes |= dict.fromkeys(lack.missing, f"✗ no {lack.step} vote")
    letters = vote_table.letters_by_validator(scene, ballot)
    labels = {}
    for node in scene.probe.nodes:
        bar = bars[node.id]
        waiting = f"waits {seconds(bar.length_us)}" if bar.is_waiting else ""
        note = notes.get(node.id, waiting)
        labels[node.id] = Labels(state_label(scene, node), letters.get(node.id, ""), note)
    return tally, labels


def _group_validators(
    scene: Scene, bars: dict[NodeId, Bar], labels: dict[NodeId, Labels], rows: int
) -> list[list[NodeId]]:
    """The validators of each row. If there are too many, the slowest come first, and neighbours
    with equal labels share a row. The leader and the selected one keep rows of their own."""
    if len(labels) <= rows:
        return [[node] for node in labels]
    alike: dict[object, list[NodeId]] = {}
    for node in sorted(labels, key=lambda node: (bars[node].is_done, -bars[node].length_us)):
        is_apart = node == scene.primary or scene.info.ids.index(node) == scene.selected
        key = node if is_apart else (labels[node], len(bars[node].waits))
        alike.setdefault(key, []).append(node)
    groups: list[list[NodeId]] = []
    # Find the smallest size of a group with which all rows fit.
    for size in range(1, len(labels) + 1):
        groups = [ids[at : at + size] for ids in alike.values() for at in range(0, len(ids), size)]
        if len(groups) <= rows:
            break
    return [sorted(group, key=scene.info.ids.index) for group in groups]


def legend(scene: Scene, ballot: Ballot | None) -> list[tuple[str, str, str]]:
    """The glyph, the style and the meaning of each wait that the protocol reveals."""
    ballots = scene.model.ballots
    words = {COMMITTED: "the block, once any validator has it"}
    votes = ballots.signed_steps[1:]
    if votes and (ballot is None or ballot.steps):  # skipped empty blocks have no votes
        words[ACCEPTED], words[PREPARED] = "proposal", f"{votes[0]} quorum"
        words[COMMITTED] = f"{votes[-1]} quorum"
    return [(*GLYPHS[milestone], words[milestone]) for milestone in ballots.milestones(ballot)]


def _legend_row(scene: Scene, ballot: Ballot) -> Row:
    spans = [span("   waits for", "head")]
    for glyph, style, meaning in legend(scene, ballot):
        spans += [span(f"  {glyph} ", style), span(meaning, "head")]
    return row(*spans, span("   (v: votes)", "head"))


def _bar(bar: Bar, axis_us: int, width: int, version_style: str) -> Row:
    """Draws a bar in ``width`` cells. A part that is long enough contains its duration."""
    spans, column, since_us = [], 0, 0
    for index, (milestone, until_us) in enumerate(bar.waits):
        glyph, style = GLYPHS[milestone]
        end = until_us * width // max(1, axis_us)
        # Give each wait at least one cell, and leave room for the later ones. Only a first wait
        # below 1 % of the axis, such as the leader's for its own proposal, may vanish.
        if index or until_us * 100 > axis_us:
            end = max(end, column + 1)
        end = min(end, width - len(bar.waits[index + 1 :]))
        duration = f" {seconds(until_us - since_us)} "
        text = duration if end - column >= 2 * len(duration) else ""
        spans.append(span(text.center(end - column, glyph), version_style or style))
        column, since_us = end, until_us
    return row(*spans, " " * (width - column))
