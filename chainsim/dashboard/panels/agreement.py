"""Consensus panels: votes per slot, recent blocks and view changes."""

from __future__ import annotations

from functools import partial

from chainsim.dashboard.facts import MILESTONES, BlockRow, Slot
from chainsim.dashboard.rows import Row, cells, row, span
from chainsim.dashboard.scene import Scene
from chainsim.dashboard.view_causes import causes
from chainsim.dashboard.wording import bar
from chainsim.results.history import ViewChange
from consensus.types import Committee


def slots(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the votes of the pending and most recently decided sequence numbers."""
    model = scene.model
    if scene.info.protocol.opaque:
        return [row(span("  this protocol shows no votes", "dim"))]
    top = max(model.slots, default=0)
    shown = [s for s in range(max(1, top - height + 2), top + 1) if s in model.slots]
    open_ = [s for s in sorted(model.slots) if s > model.height]
    if len(open_) > height - 1:
        shown = open_[: height - 1]
    committees = [model.history.epochs.at(sequence) for sequence in shown]
    n = max((committee.n for committee in committees), default=scene.committee.n)
    gauge = 5 if width < 100 else 10
    each = n if width >= 60 + 2 * n and n <= 20 else 0
    head = f"{scene.info.say('seq view'):>11} {scene.info.say('pre-prepare'):<11} "
    head += f"{'prepare':<{gauge + 6 + each + bool(each)}} "
    head += f"{'commit':<{gauge + 6 + each + bool(each)}} executed"
    rows = [row(span(head, "head"))]
    for sequence, committee in zip(shown, committees, strict=True):
        rows.append(_slot(scene, sequence, model.slots[sequence], committee, (gauge, each)))
    if not shown:
        rows.append(row(span("  nothing proposed yet", "dim")))
    return rows


def _slot(
    scene: Scene, sequence: int, slot: Slot, committee: Committee, form: tuple[int, int]
) -> Row:
    n, quorum, primary = committee.n, committee.quorum, committee.position(slot.leader)
    among = partial(scene.model.among, committee)
    accepted, prepared, committed = (among(slot.stage[event]) for event in MILESTONES)
    executed = among(slot.executed)
    wanted = quorum - 1 if scene.info.protocol.proposal_votes else quorum
    done = sequence <= scene.model.height
    spans = [
        span(f" {sequence:>5} {slot.view:>4} ", "dim" if done else "strong"),
        span(cells(f"{sum(accepted)}/{n}", 11)),
        *_votes(among(slot.prepares), any(prepared), wanted, (*form, primary)),
        *_votes(among(slot.commits), any(committed), quorum, (*form, -1)),
        span(f" {sum(executed)}/{n}", "ok" if all(executed) else ""),
    ]
    if slot.conflicting:
        spans.append(span(f" {1 + len(slot.conflicting)} DIGESTS: equivocation", "bad"))
    return row(*spans)


def _votes(
    signed: tuple[bool, ...], reached: bool, wanted: int, form: tuple[int, int, int]
) -> list[tuple[str, str]]:
    """Draws a vote gauge, ✓ once a node has a quorum, and a mark per signer.

    ★ marks the primary, whose proposal counts as its PREPARE.
    """
    gauge, each, primary = form
    count = sum(signed)
    style = "ok" if reached else "warn" if count else "dim"
    mark = "✓" if reached else " "
    spans = [
        span(f" {bar(min(count, wanted), wanted, gauge)} {f'{count}/{wanted}':<4}{mark}", style)
    ]
    if each:
        marks = ["●" if one else "·" for one in signed]
        if primary >= 0 and marks[primary] == "·":
            marks[primary] = "★"
        spans.append(span(f" {cells(''.join(marks), each)}", style))
    return spans


def chain(scene: Scene, _width: int, height: int) -> list[Row]:
    """Draws the latest blocks, newest first."""
    model = scene.model
    blocks = list(model.blocks)[-1:-height:-1]
    times = scene.stamps([block.at_us for block in blocks], 1 if scene.info.clock.is_real else 2)
    at = scene.info.say("at view" if scene.info.clock.is_real else "at s view")
    at = at.rjust(max(map(len, times), default=8) + 5)
    rows = [row(span(f" height {at} hash     txs refused executed", "head"))]
    for block, time in zip(blocks, times, strict=True):
        executed = model.among(model.history.epochs.at(block.height), block.executed)
        rows.append(_block(block, time, executed))
    if len(rows) == 1:
        rows.append(row(span("  no block yet", "dim")))
    return rows


def _block(block: BlockRow, time: str, executed: tuple[bool, ...]) -> Row:
    return row(
        span(f" {block.height:>6} ", "strong"),
        f"{time} {block.view:>4} ",
        span(block.hash[:4].hex(), "dim"),
        f" {block.transactions:>3} ",
        span(f"{block.refused or '·':>7} ", "warn" if block.refused else "dim"),
        span(f"{sum(executed)}/{len(executed)}", "ok" if all(executed) else ""),
    )


def views(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws each view change with its cause, newest first."""
    changes = scene.model.view_changes
    if not changes:
        since = "" if scene.info.protocol.opaque else scene.info.say(": view 0 since the start")
        return [row(span(f" none{since}", "dim"))]
    return [one for change in reversed(changes[-height:]) for one in _view(scene, change, width)]


def _view(scene: Scene, change: ViewChange, width: int) -> list[Row]:
    n = change.committee.n
    entered = sum(id_ in change.entered for id_ in change.committee.ids)
    callers = sum(id_ in change.callers for id_ in change.committee.ids)
    where = f"{entered}/{n} entered" if entered else f"{callers}/{n} want it"
    where = "elected" if change.is_election else where
    clock = scene.info.clock
    view = scene.info.say("view {}", change.view)
    head = f" ⟳ {clock.at(change.started_us):>9} to {view} ({change.primary}), {where}"
    why = f"     why: {causes(scene.model.history, change, clock, past=True)}"
    return [row(span(head, "" if entered else "warn")), row(span(cells(why, width), "dim"))]
