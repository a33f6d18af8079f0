"""The dashboard's panel for a fork: a tree of its branches, and the balances on which they
differ."""

from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, cells, row, span, wrap_lines
from chainsim.support.text.columns import column_widths


def branches_panel(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the branches from their last common block, then the largest differences."""
    description = scene.fork_account(scene.info.name)
    rows = []
    max_lines = max(1, height // len(description.branches))
    # Six cells go to the tree's lines and the spaces around them.
    if max_lines == 1 and max(map(len, description.branches)) + len(description.trunk) + 6 > width:
        description = scene.fork_account(str)  # ids are shorter than names
    # The trunk names the last common block. It stands before the first branch only.
    indent = " " * len(description.trunk)
    for index, branch in enumerate(description.branches):
        is_last = index == len(description.branches) - 1
        joint = f"{indent}  {'└' if is_last else '├'}─" if index else f"{description.trunk} ─┬─"
        for line in wrap_lines(branch, width - len(joint) - 2, max_lines):
            rows.append(row(span(f" {joint} ", "bad"), line))
            joint = f"{indent}  {' ' if is_last else '│'} "
    # The table's first row has the headings.
    table = description.balances[: max(0, height - len(rows))]
    if len(table) > 1:  # headings alone say nothing
        widths = column_widths(table)
        for index, (name, *amounts) in enumerate(table):
            texts = [cells(name, widths[0]), *map(str.rjust, amounts, widths[1:])]
            rows.append(row(span(f" {'   '.join(texts)}", "" if index else "head")))
    elif scene.info.has_assets:  # the last finding is on the money in doubt
        rows += [row(f" {line}") for line in wrap_lines(description.findings[-1], width - 1, 2)]
    return rows
