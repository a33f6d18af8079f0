"""``chainsim list``: prints the built-in scenarios, grouped by subject.

A ``Heading`` is a scenario's name, title and tags, which can be read without loading it.
"""

from __future__ import annotations

import textwrap
from typing import TYPE_CHECKING, Final

import rich_click as click

from chainsim.cli.common import output
from chainsim.cli.write_and_run.list_captions import CAPTIONS
from chainsim.support.exit_codes import Refused
from scenarios.errors import did_you_mean
from scenarios.support import data_files
from scenarios.support.data_files import Heading

if TYPE_CHECKING:
    from rich.console import Console

_START: Final = "Start here"
_STARTERS: Final = {
    "quick": "A first look: four validators and no faults",
    "sandbox": "A small market to try --validators, --fault and --live",
    "programme": "A state's tokenised debt, gold and wheat; try --live",
    "sovereign-day": "A bond is auctioned and traded while things go wrong",
    "sovereign-week": "A market's week in real days, for a stress test",
    "primary-crash": "The leader crashes, and another validator takes over",
    "explore-protocol": "The base for testing your own consensus protocol",
}
"""The scenarios for a newcomer, each with a purpose that fits beside it in 80 columns."""

_SUBJECTS: Final = (
    ("Markets: issues, coupons and payments", "domain", ()),
    ("Markets: licences and court orders", "domain", ("compliance", "freeze", "licence")),
    ("Markets: dishonest validators and clients", "domain", ("byzantine", "client")),
    ("Consensus: crashes, disks and recovery", "consensus", ()),
    ("Consensus: networks and clocks", "consensus", ("network", "partition", "clock")),
    ("Consensus: Byzantine validators", "consensus", ("byzantine",)),
    ("Consensus: changes of validators and keys", "consensus", ("membership",)),
    ("Attacks on performance", "performance", ()),
    ("Controls: more faults than the protocol tolerates", "control", ()),
    ("Bases for chainsim explore", "explore", ()),
)
"""A heading, the tag that it requires, and further tags of which it requires one.

Later rows are more specific, so a scenario belongs to the last row that it matches.
"""
_OTHER: Final = "Other"

_ONLY_SCENARIOS: Final = """Error: list shows only scenarios, not "{words}". You may want:
  {chainsim} list --tag TAG      the scenarios on one subject
  {chainsim} run --fault help    the kinds of faults
  {chainsim} show @last          the latest run; all runs are folders in runs/"""


def _sort_key(scenario: Heading) -> tuple[int, str]:
    """Sorts introductory scenarios first, and those meant for ``explore`` last."""
    has_tag = [tag in scenario.tags for tag in ("first", "flagship", "domain", "consensus")]
    first = has_tag.index(True) if True in has_tag else len(has_tag)
    return (len(has_tag) if "explore" in scenario.tags else first), scenario.name


def _subject_heading(scenario: Heading) -> str:
    tags = set(scenario.tags)
    for heading, required, alternatives in reversed(_SUBJECTS):
        if required in tags and (not alternatives or tags.intersection(alternatives)):
            return heading
    return _OTHER


def _descriptions_by_heading(scenarios: list[Heading]) -> dict[str, dict[str, str]]:
    """The description of each scenario by heading and name, in the order of display."""
    names = {scenario.name for scenario in scenarios}
    groups = {_START: {name: purpose for name, purpose in _STARTERS.items() if name in names}}
    groups |= {heading: {} for heading, _, _ in _SUBJECTS}
    for scenario in scenarios:
        if scenario.name not in _STARTERS:
            groups.setdefault(_subject_heading(scenario), {})[scenario.name] = scenario.title
    return {heading: rows for heading, rows in groups.items() if rows}


def _print_group(console: Console, heading: str, descriptions: dict[str, str]) -> None:
    """Prints one line for each scenario. Users type the names, so only descriptions are cut."""
    console.print(heading, style="bold")
    name_width = max(map(len, descriptions))
    for name, description in descriptions.items():
        line = f"  {name:{name_width}}  "
        room = console.width - len(line)
        shown = description if len(description) <= room else CAPTIONS.get(name, description)
        if room > 0:
            line += textwrap.shorten(shown, room, placeholder="…")
        console.print(line.rstrip(), soft_wrap=True)
    console.print()


@click.command("list", context_settings={"allow_extra_args": True})
@click.option("--tag", metavar="T", help="List only scenarios with this tag.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON array.")
@click.pass_context
def command(context: click.Context, tag: str | None, as_json: bool) -> None:
    """List the shipped scenarios."""
    if (words := context.args) not in ([], ["scenarios"]):
        raise Refused(_ONLY_SCENARIOS.format(words=" ".join(words), chainsim=output.invocation()))
    scenarios = sorted(data_files.headings(), key=_sort_key)
    tags = {tag for scenario in scenarios for tag in scenario.tags}
    if tag is not None and tag not in tags:
        raise Refused(f'no shipped scenario has the tag "{tag}"{did_you_mean(tag, tags)}')
    chosen = [scenario for scenario in scenarios if tag is None or tag in scenario.tags]
    if as_json:
        rows = [{"name": s.name, "title": s.title, "tags": s.tags} for s in chosen]
        output.write_json(rows)
        return
    console = output.console()
    for heading, descriptions in _descriptions_by_heading(chosen).items():
        _print_group(console, heading, descriptions)
    if tag is None:
        console.print(f"Tags for --tag: {', '.join(sorted(tags))}.\n", style="dim")
    console.print("Run a scenario with `chainsim run NAME`, or read it with `chainsim show NAME`.")
