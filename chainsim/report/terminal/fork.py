"""Lays out for the terminal what happened in a fork, where validators hold conflicting chains.

``ForkAccount`` has the finished texts. This module draws the common *trunk* and the conflicting
*branches* as a tree, followed by the findings and by the balances that differ between branches.
"""

from collections.abc import Iterator
from io import StringIO

from rich.console import Console, Group, RenderableType
from rich.padding import Padding
from rich.text import Text

from chainsim.report.terminal.layout import borderless_table
from chainsim.report.wording.network.fork import ForkAccount


def branches_view(account: ForkAccount, console: Console) -> RenderableType:
    """Renders the tree, the findings and the balances. Long lines wrap, and nothing is cut off."""
    drawing = Padding(Group(*_tree_lines(account, console)), (0, 0, 1, 2), expand=False)
    parts: list[RenderableType] = [drawing]
    parts += map(Text, account.findings)
    if account.balances:
        (first, *branches), *rows = account.balances
        table = borderless_table(first, *(f">{heading}" for heading in branches))
        for column in table.columns:
            column.overflow = "fold"
        for row in rows:
            table.add_row(*map(Text, row))
        parts.append(Padding(table, (0, 0, 0, 2), expand=False))
    return Group(*parts)


def fork_text(account: ForkAccount) -> str:
    """Returns the whole description as plain text of 80 columns, for exceptions and ``repr``."""
    file = StringIO()
    console = Console(
        file=file, width=80, color_system=None, force_jupyter=False, legacy_windows=False
    )
    branches = branches_view(account, console)
    console.print(Group(Text(account.heading), Text(), branches, Text(account.remarks)))
    return "\n".join(line.rstrip() for line in file.getvalue().splitlines())


def _tree_lines(account: ForkAccount, console: Console) -> Iterator[Text]:
    """Yields the lines of the tree: the trunk on the left, and the branches below one another."""
    joints, stem = ("─┬─", " ├─", " └─"), " │ "
    if console.options.ascii_only:
        joints, stem = ("-+-", " +-", " `-"), " | "
    indent = " " * len(account.trunk)
    for index, branch in enumerate(account.branches):
        is_last = index == len(account.branches) - 1
        if index == 0:
            margin = f"{account.trunk} {joints[0]} "
        else:
            margin = f"{indent} {joints[2 if is_last else 1]} "
        for line in Text(branch).wrap(console, max(console.width - len(margin) - 2, 1)):
            yield Text(margin) + line
            margin = " " * len(margin) if is_last else f"{indent} {stem} "
