"""The panel of a fork's branches."""

from __future__ import annotations

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, cells, row, span, wrapped
from chainsim.support.text.columns import column_widths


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
        widths = column_widths(table)
        for index, (name, *amounts) in enumerate(table):
            texts = [cells(name, widths[0]), *map(str.rjust, amounts, widths[1:])]
            rows.append(row(span(f" {'   '.join(texts)}", "" if index else "head")))
    elif scene.info.has_assets:  # the last finding is on the money in doubt
        rows += [row(f" {line}") for line in wrapped(account.findings[-1], width - 1, 2)]
    return rows
