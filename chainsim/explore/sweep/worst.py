"""The result of ``explore --worst``: plain values for JSON, and lines for the terminal.

That search looks for the attacks by Byzantine validators that make one figure of a run worst, such
as its latency. Each attack is then *shrunk* to its essential faults. Value *escapes* if it settles
although an authority's order, such as a freeze, would have stopped it without the attack.
"""

from collections.abc import Iterator
from typing import Final

import msgspec
from rich.console import RenderableType
from rich.padding import Padding
from rich.text import Text

from chainsim.explore.sweep.effect import Effect
from chainsim.support.text.quantities import plural
from scenarios.support import shell
from scenarios.tables.metrics import METRICS

SHOWN: Final = 3
"""Maximum number of attacks that are reported."""
SHORT_LOAD: Final = (
    "These figures hold for this scenario's load. An attack with a view change may end with it, so "
    "under a longer load it can do less harm, and a lasting attack more. Search with one too."
)
"""A warning for attacks that caused view changes, whose harm depends on the length of the load."""


class WorstAttack(msgspec.Struct, frozen=True, kw_only=True):
    """One of the worst attacks that a search found."""

    attackers: tuple[str, ...]
    """The ids of the attacking validators."""
    effect: Effect
    """The attack's effect on the figure by which attacks are ranked."""
    evidence: bool
    """Whether the run has evidence against an attacker."""
    description: tuple[str, ...]
    """A sentence for each fault."""
    faults: tuple[str, ...]
    """The kind and the fields of each fault."""
    shrunk: bool
    """False if shrinking was turned off or cut short."""
    file: str
    """The scenario with the attack, for ``chainsim run``."""


class Worst(msgspec.Struct, frozen=True, kw_only=True):
    """The most harmful distinct attacks on one metric, worst first."""

    metric: str
    """The name of the attacked figure."""
    lowest: bool
    """Whether the worst value is the lowest."""
    attackers: int
    """The number of attackers."""
    no_evidence: bool
    """Whether the search kept to attacks that leave no proof."""
    baseline: Effect
    """The run without an attack."""
    own_faults: int
    """The number of the scenario's own faults, which every run has, the baseline too."""
    attacks: tuple[WorstAttack, ...]
    """The attacks, the worst first."""
    unknown: int
    """The number of seeds that aren't ranked, because their figure is unknown."""
    named: tuple[str, ...] = ()
    """The ids of the attackers, if the user chose them."""
    escape: WorstAttack | None = None
    """The attack that lets the most value escape an order, unless one of ``attacks`` does."""
    max_events: int | None = None
    """The budget of events of each run; None in a short scenario, which has none."""
    over_budget: int = 0
    """The number of seeds that exceeded the budget. The worst attack may be among them."""
    over_budget_files: tuple[str, ...] = ()
    """The scenarios with their attacks, which ``chainsim run`` runs without a budget."""
    tried_cheating: bool = True
    """False if the protocol's fault model or the chosen kinds exclude Byzantine behaviours."""


def worst_lines(worst: Worst, program: str, flag: str) -> Iterator[RenderableType]:
    """Format the worst attacks next to the baseline, each with the command that repeats it. That
    command begins with ``program`` and ends with ``flag``."""
    baseline = worst.baseline
    name, _, asset = worst.metric.partition(":")
    figure = METRICS[name].label + (f" in {asset}" if asset else "")
    title = f"{'Lowest' if worst.lowest else 'Highest'} {figure} found for "
    title += plural(worst.attackers, "attacking validator")
    title += f" ({', '.join(worst.named)})" if worst.named else ""
    yield Text(f"\n{title}{', leaving no evidence' * worst.no_evidence}", "bold")
    without = "with only the scenario's own faults" if worst.own_faults else "without faults"
    yield Text(f"  {baseline.text} {without}; {_view_changes(baseline)}")
    if not worst.tried_cheating:
        yield Text("  No Byzantine behaviour was tried, and a cheating validator may do worse.")
    if baseline.escaped:
        yield Text(f"  Even then, {baseline.escaped_text}.")
    for place, attack in enumerate(worst.attacks, 1):
        guilty = ", ".join(id_ for id_ in attack.attackers if id_ in attack.effect.culprits)
        notes = f"evidence against {guilty}" if guilty else "no evidence"
        notes += f", {_view_changes(attack.effect)}{'' if attack.shrunk else '; not fully shrunk'}"
        notes += "; cut short while a request waited" if attack.effect.over_budget else ""
        yield Text.assemble(f"\n  {place}. ", (attack.effect.text, "bold"), f": {notes}")
        yield from _attack_lines(attack, program, flag)
    if not worst.attacks:
        known = baseline.value is not None
        yield Text("  No ranked attack made it worse." if known else "  No attack could be ranked.")
    elif any(attack.effect.view_changes > baseline.view_changes for attack in worst.attacks):
        yield Text(f"\n{SHORT_LOAD}", "yellow")
    if worst.escape:
        yield Text("\nHighest value_escaped found", "bold")
        yield from _attack_lines(worst.escape, program, flag)
    if worst.over_budget_files:
        yield Text("\nTo finish the first attacks that exceeded the budget, which may take long:")
        yield from (_command_line(file, program, flag) for file in worst.over_budget_files[:SHOWN])
    yield Text()


def _attack_lines(attack: WorstAttack, program: str, flag: str) -> Iterator[RenderableType]:
    if attack.effect.escaped:
        yield Padding(Text(f"{attack.effect.escaped_text}.", "yellow"), (0, 0, 0, 5), expand=False)
    for sentence, fault in zip(attack.description, attack.faults, strict=True):
        yield Padding(Text(sentence), (0, 0, 0, 5), expand=False)
        yield Padding(Text(fault, "dim"), (0, 0, 0, 7), expand=False)
    yield _command_line(attack.file, program, flag)


def _command_line(file: str, program: str, flag: str) -> Text:
    return Text(f"     {program} run {shell.quote(file)}{flag}", no_wrap=True, overflow="ignore")


def _view_changes(effect: Effect) -> str:
    return plural(effect.view_changes, "view change") if effect.view_changes else "no view change"
