"""``chainsim list``: the shipped scenarios."""

from __future__ import annotations

from typing import TYPE_CHECKING

import rich_click as click

from chainsim.cli import output
from chainsim.exit_codes import Refused
from scenarios.errors import did_you_mean

if TYPE_CHECKING:
    from scenarios.schema import Scenario


def _sort_key(scenario: Scenario) -> tuple[int, str]:
    """Sorts introductory scenarios first, and those meant for ``explore`` last."""
    rank = [tag in scenario.tags for tag in ("first", "flagship", "domain", "consensus")]
    first = rank.index(True) if True in rank else len(rank)
    return (len(rank) if "explore" in scenario.tags else first), scenario.name


@click.command("list")
@click.option("--tag", metavar="T", help="List only scenarios with this tag.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON array.")
def command(tag: str | None, as_json: bool) -> None:
    """List the shipped scenarios."""

    from scenarios import loader

    scenarios = sorted(map(loader.load, loader.shipped()), key=_sort_key)
    tags = {tag for scenario in scenarios for tag in scenario.tags}
    if tag is not None and tag not in tags:
        raise Refused(f'no shipped scenario has the tag "{tag}"{did_you_mean(tag, tags)}')
    chosen = [scenario for scenario in scenarios if tag is None or tag in scenario.tags]
    if as_json:
        rows = [{"name": s.name, "title": s.title, "tags": s.tags} for s in chosen]
        output.write_json(rows)
        return
    from chainsim.terminal.layout import grid

    table = grid("name", "title", "tags")
    table.columns[0].style = "bold"
    for scenario in chosen:
        table.add_row(scenario.name, scenario.title, ", ".join(scenario.tags))
    output.console().print(table)
