"""Consensus panels: the recent blocks, and a fork's branches."""

from __future__ import annotations

from chainsim.dashboard.facts import BlockRow
from chainsim.dashboard.rows import Row, cells, row, span, wrapped
from chainsim.dashboard.scene import Scene


def chain(scene: Scene, _width: int, height: int) -> list[Row]:
    """Draws the latest blocks, newest first."""
    model = scene.model
    blocks = list(model.blocks)[-1:-height:-1]
    times = scene.stamps([block.at_us for block in blocks], 1 if scene.info.clock.is_real else 2)
    at = scene.info.say("at view" if scene.info.clock.is_real else "at s view")
    at = at.rjust(max(map(len, times), default=8) + 5)
    rows = [row(span(f" height {at} hash     txs refused executed", "head"))]
    for block, time in zip(blocks, times, strict=True):
        ballot = model.ballots.of_block(block.height)
        members = model.ballots.committee(block.height).ids
        executed = [ballot is not None and id_ in ballot.block.executed for id_ in members]
        rows.append(_block(block, time, executed))
    if len(rows) == 1:
        rows.append(row(span("  no block yet", "dim")))
    return rows


def _block(block: BlockRow, time: str, executed: list[bool]) -> Row:
    return row(
        span(f" {block.height:>6} ", "strong"),
        f"{time} {block.view:>4} ",
        span(block.hash[:4].hex(), "dim"),
        f" {block.transactions:>3} ",
        span(f"{block.refused or '·':>7} ", "warn" if block.refused else "dim"),
        span(f"{sum(executed)}/{len(executed)}", "ok" if all(executed) else ""),
    )


def branches(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the branches from their last common block, then the largest differences."""
    account = scene.fork_account(scene.info.name)
    rows = []
    max_lines = max(1, height // len(account.branches))
    if max_lines == 1 and max(map(len, account.branches)) + len(account.trunk) + 6 > width:
        account = scene.fork_account(str)  # ids are shorter than names
    indent = " " * len(account.trunk)
    for index, branch in enumerate(account.branches):
        is_last = index == len(account.branches) - 1
        joint = f"{indent}  {'└' if is_last else '├'}─" if index else f"{account.trunk} ─┬─"
        for line in wrapped(branch, width - len(joint) - 2, max_lines):
            rows.append(row(span(f" {joint} ", "bad"), line))
            joint = f"{indent}  {' ' if is_last else '│'} "
    table = account.balances[: max(0, height - len(rows))]
    if len(table) > 1:  # headings alone say nothing
        widths = [max(map(len, column)) for column in zip(*table, strict=True)]
        for index, (name, *amounts) in enumerate(table):
            texts = [cells(name, widths[0]), *map(str.rjust, amounts, widths[1:])]
            rows.append(row(span(f" {'   '.join(texts)}", "" if index else "head")))
    elif scene.info.has_assets:  # the last finding is on the money in doubt
        rows += [row(f" {line}") for line in wrapped(account.findings[-1], width - 1, 2)]
    return rows
