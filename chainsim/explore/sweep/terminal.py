"""Formats the result of ``chainsim explore`` for the terminal: verdict, failures and gaps.

A *sweep* runs one scenario under many seeds; ``--vary`` makes one sweep for each combination of
settings. In this file, ``one`` is always the report of a single sweep. Its failures come in
*groups*, one for each bug, whose scenario may have been *shrunk* to a minimal one. The
*specification* is a second implementation of PBFT, with which runs are compared.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from rich.console import Group as Lines
from rich.console import RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.sweep import determinism
from chainsim.explore.sweep.chunks import BUCKET
from chainsim.explore.sweep.effect import Effect
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.outcome import ALONE, Unspecified
from chainsim.explore.sweep.reach import Reach
from chainsim.explore.sweep.reach_wording import (
    NO_CLAIMS,
    NO_PIPE_CLAIMS,
    NO_ROUNDS,
    UNDIRECTED,
    first_listed,
    reach_lines,
)
from chainsim.explore.sweep.report import SweepReport
from chainsim.explore.sweep.runner import LATE_LISTED
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.explore.sweep.worst import worst_lines
from chainsim.report.terminal.layout import grid
from chainsim.report.terminal.stall import observations
from chainsim.support.text.quantities import plural
from chainsim.users_protocols.external.session import SEEMS_DISKLESS
from consensus.claims import RULES
from scenarios.support import shell
from scenarios.support.short_lists import listed

GROUPS_SHOWN = 12
UNSEEN_SHOWN = 24
"""The maximum number of names in a list of things that the sweep didn't test."""
UNSPECIFIED: Final[dict[Unspecified, str]] = {
    "protocol": "chainsim has one only for PBFT",
    "subclass": "a subclass of PBFT's replica gets it only with DECLARATION = Replica.DECLARATION",
    "quorum": "it has PBFT's own quorum, and the scenario sets consensus.quorum",
    "disabled": "it is turned off, and --spec turns it on",
}
"""The wording of each reason why no specification judged a sweep."""


def render(
    reports: Sequence[SweepReport], program: str, flags: Sequence[str] = (), arguments: str = ""
) -> RenderableType:
    """Render each sweep's verdict, failures and coverage gaps for the terminal. ``flags`` has the
    options that each sweep's printed commands end with; ``arguments`` repeat the sweeps."""
    parts: list[RenderableType] = []
    if len(reports) > 1:
        parts.append(_worst_table(reports) if reports[0].worst else _table(reports))
        parts += (Text(remark, "yellow") for remark in _like_the_first(reports))
    for number, one in enumerate(reports):
        # Among several sweeps, one with nothing to report gets only its title and scope.
        remarks = (one.late, one.not_judged, one.undecided_seeds, one.excluded_features)
        is_cut = one.lost or one.interrupted_seeds or one.seeds_left
        has_findings = one.groups or one.worst or one.nothing_decided
        if len(reports) == 1 or has_findings or is_cut or any(remarks):
            parts.append(_sweep(one, program, flags[number] if flags else "", arguments))
        else:
            parts.append(Text(one.title))
            parts += _scope(one)
    parts += (Text(f"  {remark}", "dim") for remark in _without_specification(reports))
    return Lines(*parts)


def _like_the_first(reports: Sequence[SweepReport]) -> Iterator[str]:
    """One line for each row of ``--vary`` whose values changed no run."""
    first, *others = reports
    for one in others:
        if one.ran_like(first):
            yield f"{one.title} ran exactly like the first row: no run shows the difference"


def _without_specification(reports: Sequence[SweepReport]) -> Iterator[str]:
    """One line for each reason why the specification didn't judge some of the sweeps."""
    for reason, wording in UNSPECIFIED.items():
        titles = [one.title for one in reports if one.unspecified == reason and not one.opaque]
        if titles:
            which = f" of {'; '.join(titles)}" if len(reports) > 1 else ""
            yield f"No specification judged the runs{which}; {wording}."


def _varied_grid(paths: Sequence[str], *figures: str) -> Table:
    """A table whose first columns wrap the varied values, which may differ only at their ends."""
    table = grid(*paths, *figures)
    for column in table.columns:
        column.overflow = "fold"
    return table


def _table(reports: Sequence[SweepReport]) -> Table:
    """One row for each combination of ``--vary``. Its counts are numbers of seeds."""
    paths = tuple(reports[0].varied)
    table = _varied_grid(paths, ">seeds", ">failures", ">view changed", ">stalls", ">seeds/s")
    for one in reports:
        stalls = one.failures_by_kind.get("liveness", 0)
        table.add_row(
            *(one.varied[path] for path in paths),
            f"{one.runs:,}",
            f"{one.failures:,}",
            f"{one.coverage.get('view-change', 0):,}",
            f"{stalls:,}",
            f"{one.seeds_per_s:,}",
        )
    return table


def _worst_table(reports: Sequence[SweepReport]) -> Table:
    """The figure without an attack and under the worst one, for each combination of ``--vary``."""
    table = _varied_grid(
        tuple(reports[0].varied), ">seeds", ">failures", ">no attack", ">worst found"
    )
    for one in reports:
        assert one.worst is not None
        found = one.worst.attacks[0].effect.text if one.worst.attacks else "-"
        counts = f"{one.runs:,}", f"{one.failures:,}"
        table.add_row(*one.varied.values(), *counts, one.worst.baseline.text, found)
    return table


def _sweep(one: SweepReport, program: str, flag: str, arguments: str) -> RenderableType:
    """Render one sweep in full: its verdict, its failures with commands to run, and its speed."""
    lines: list[RenderableType] = [_verdict(one)]
    if one.lost:
        kept = "Finished seeds are kept: repeat the command with --resume."
        lines.append(Text(f"  Aborted: {one.lost}. {kept}", style="bold red"))
    for group in one.groups[:GROUPS_SHOWN]:
        lines += _failure(group)
        if group.is_mismatch:
            lines.append(Text(f"  {determinism.ADVICE}", style="dim"))
            continue
        # First the command or file that reproduces the failure.
        folder = shell.quote(group.run_dir)
        if group.needs_hash_seed and arguments:
            prefix = shell.assignment("PYTHONHASHSEED", "0")
            lines.append(_unbroken(f"  {prefix}{program} {arguments}"))
        elif group.repeat:
            where = " on the ledger alone" if group.ledger_only else ""
            lines.append(_unbroken(f"  repeat it{where}: {group.repeat}"))
        elif group.shrunk:
            how = " (run it with --spec)" if group.check == SPECIFICATION else ""
            how = f" (run it with{flag})" if flag else how
            lines.append(_unbroken(f"  smallest: {group.shrunk}{how}"))
        elif group.run_dir:
            lines.append(_unbroken(f"  {program} shrink {folder}{flag}", "dim"))
        # Then the command that shows it step by step.
        if group.shrunk and ALONE in group.faults:
            lines.append(_unbroken(f"  {program} run {shell.quote(group.shrunk)}{flag}", "dim"))
        elif group.run_dir and (flag or group.kind in ("safety", "liveness")):
            which = shell.comment("the run before shrinking") if group.shrunk else ""
            lines.append(_unbroken(f"  {program} replay {folder} --timeline{which}", "dim"))
    if more := one.groups[GROUPS_SHOWN:]:
        lines.append(Text(f"\nand {plural(len(more), 'more group')} (see --json)"))
    if one.groups:
        lines.append(Text())
    if one.worst and (one.runs or one.worst.baseline != Effect()):
        lines += worst_lines(one.worst, program, flag)
    if one.runs:
        lines.append(Text(f"  {_speed(one)}", style="dim"))
    return Lines(*lines, *_scope(one))


def _scope(one: SweepReport) -> Iterator[Text]:
    """The lines that say what a sweep tried, and what it left out."""
    if one.strategies and STRATEGIES[one.strategy].mixes:
        counts = ", ".join(f"{name} {seeds:,}" for name, seeds in one.strategies.items())
        yield Text(f"  seeds by strategy (a seed may use several): {counts}", style="dim")
    if not one.failures:
        lines = reach_lines(one.reach or Reach(), one.schedules, one.runs, is_node=not one.is_piped)
        yield from (Text(f"  {line}") for line in lines)
    yield from (Text(f"  {caveat}", style="yellow") for caveat in caveats(one))


def _unbroken(text: str, style: str = "") -> Text:
    """A line with a path or a command, which is not wrapped here, so that it can be copied."""
    return Text(text, style, no_wrap=True, overflow="ignore")


def caveats(one: SweepReport) -> Iterator[str]:
    """One line for each thing that the sweep didn't judge or test."""
    for group in one.groups:
        if group.recorded_by:
            yield (
                f"not repeated: the failure of seed {group.seed} stands as version "
                f"{group.recorded_by} recorded it"
            )
    if one.interrupted_seeds:
        advice = "" if one.seeds_left else "; continue with --resume"
        yield f"interrupted and not judged: {_seeds(one.interrupted_seeds)}{advice}"
    if one.seeds_left:
        done = f"{one.runs:,} of {one.runs + one.seeds_left:,} seeds"
        yield f"the time limit ended the sweep after {done}; {_how_to_continue(one)}"
    if one.late:
        seeds = ", ".join(map(str, one.late_seeds)) + (" …" * (one.late > len(one.late_seeds)))
        yield (
            f"late: {one.late:,} of {one.runs:,} seeds miss expect.within under the added faults "
            f"(seeds {seeds}); a failure only with --fail-late"
        )
    for name in one.not_judged:
        yield f"not judged: {name}, because the scenario's expect.{name} allows a violation"
    if idle := [kind for kind, runs in one.unjudged_by_kind.items() if runs == one.runs]:
        yield f"not judged in any run: {', '.join(idle)}"
    if one.own_checks:
        yield from _gaps_of_own_checks(one)
    if one.worst and one.worst.over_budget:
        yield (
            f"not finished: {plural(one.worst.over_budget, 'seed')} exceeded the budget of "
            f"{one.worst.max_events:,} events for a run; the worst {one.worst.metric}, or a "
            "violation, may be among them"
        )
    if one.worst and one.worst.unknown:
        runs = plural(one.worst.unknown, "seed")
        yield f"not ranked: {runs} whose {one.worst.metric} is unknown, and may be worse"
    if one.strategies_not_tried and one.runs:
        yield f"strategies not tried: {', '.join(one.strategies_not_tried)}"
    for what, reason in (one.attacks_not_made | one.not_drawn).items() if one.runs else ():
        yield f"not tested: {what}, because {reason}"
    if one.determinism_not_tested and one.runs:
        yield f"determinism was not tested in a new process, because {one.determinism_not_tested}"
    if one.reach and one.reach.uncopyable:
        yield (
            "the node can't be copied, because pickle fails on "
            f"{first_listed(one.reach.uncopyable, UNSEEN_SHOWN)}. "
            "Without trials on copies, the search finds fewer bugs. Use module-level functions "
            "and classes, or define __getstate__ and __setstate__"
        )
    if one.reach:
        for why, count in one.reach.undirected.items():
            yield f"no directed runs in {plural(count, 'seed')}, because {UNDIRECTED[why]}"
    if one.reach and one.reach.runs and not one.reach.runs_by_round and not one.failures:
        yield NO_ROUNDS
    if len(one.never_claimed) == len(RULES) and not one.failures:
        yield NO_PIPE_CLAIMS if one.is_piped else NO_CLAIMS
    if one.never_seen and one.runs:
        yield f"never seen: {first_listed(one.never_seen, UNSEEN_SHOWN)}: not tested by this sweep"
    if one.excluded_features:
        yield f"market features that this genesis excludes: {', '.join(one.excluded_features)}"
    if undecided := one.undecided_seeds:
        saved = f"; saved: {', '.join(one.undecided_runs)}" if one.undecided_runs else ""
        yield (
            f"liveness is not judged in {len(undecided):,} of {one.runs:,} seeds, whose runs "
            f"ended with open requests, at the cap on messages or where no bound applies "
            f"({_seeds(undecided)}){saved}"
        )


def _gaps_of_own_checks(one: SweepReport) -> Iterator[str]:
    """Yield lines on the runs that the user's own checks (``expect.checks``) didn't judge."""
    for name, seeds in one.own_checks.items():
        if seeds < one.runs:
            yield f"not judged in {one.runs - seeds:,} of {plural(one.runs, 'seed')}: {name}"
    if one.schedules:
        yield "expect.checks did not judge the runs of the protocol alone, which have no ledger"
    has_plain_runs = one.aimed_runs or one.stage_runs
    if has_plain_runs and "money" in one.property_kinds and not STRATEGIES[one.strategy].mixes:
        yield "expect.checks saw only the opening balances: this strategy replaces the workload"


def _how_to_continue(one: SweepReport) -> str:
    """Advice after a time limit. If no seed finished, ``--resume`` alone would get no further."""
    if one.runs > one.resumed:
        return "continue with --resume"
    return (
        f"one seed needs more than the {one.wall_s:.1f} s that it had, so use --resume with a "
        "longer --time; `chainsim run` of the scenario says how long a run takes, and why"
    )


def _seeds(seeds: Sequence[int]) -> str:
    return "seeds " + listed(seeds, LATE_LISTED, " …")


def headline(one: SweepReport) -> str:
    """The sweep's result in one line."""
    return _verdict(one).plain


def _verdict(one: SweepReport) -> Text:
    # The range of seeds also spans the interrupted ones, which ``runs`` doesn't count.
    last = one.first_seed + one.runs - 1
    for seed in one.interrupted_seeds:  # with several jobs, later seeds may have finished
        last += seed <= last
    seeds = f"seeds {one.first_seed} to {last}" if one.runs else "no seeds"
    head = f"{one.title}, {one.strategy}, {seeds}: "
    if one.failures:
        return Text(head + f"{one.failures:,} of {one.runs:,} seeds fail", style="bold red")
    nothing = "no violation" if one.worst else "nothing found"
    if one.interrupted:
        return Text(f"{head}interrupted; {nothing} so far", style="yellow")
    if not one.runs:
        return Text(f"{head}the time was up before a seed finished", style="bold yellow")
    if one.nothing_decided:
        idle = f"no honest validator decided anything in {plural(one.runs, 'seed')}"
        return Text(f"{head}{idle}, so safety is not tested", style="bold yellow")
    head += f"{nothing} in {plural(one.runs, 'seed')}"
    if undecided := len(one.undecided_seeds):
        return Text(
            f"{head}, but {undecided:,} ended with open requests and no verdict", "bold yellow"
        )
    if one.worst and one.worst.over_budget:
        return Text(f"{head}, but {one.worst.over_budget:,} did not finish", "bold yellow")
    return Text(head, style="bold green")


def _failure(group: Group) -> Iterator[RenderableType]:
    """A group's heading, then the message and facts of its shrunk run, or else of its first."""
    runs = f" in {plural(group.count, 'seed')}, first with seed {group.seed} ({group.conditions})"
    yield Text.assemble("\n", (group.title, "red"), runs)
    shown = group.shrunk_failure or group
    label = "After shrinking: " if group.shrunk_failure else ""
    yield Padding(Text(label + shown.detail), (0, 0, 0, 2))
    if group.also:
        yield Padding(Text(f"Seed {group.seed} also fails {', '.join(group.also)}."), (0, 0, 0, 2))
    if shown.seems_diskless:
        yield Padding(Text(f"note: {SEEMS_DISKLESS}", "yellow"), (0, 0, 0, 2))
    if shown.stall:
        yield observations(shown.stall.observations)


def _speed(one: SweepReport) -> str:
    rate = f"{one.seeds_per_s:,} seeds/s," if one.runs > one.resumed else "no new seeds; earlier"
    text = f"{rate} {one.seeds_per_core_s:,} per core and second"
    if STRATEGIES[one.strategy].has_network:
        median = f"{one.median_deliveries:,}" if one.median_deliveries else f"under {BUCKET}"
        text += f"; median {median} deliveries a seed"
        text += f", {one.deliveries_per_s:,} a second"
    if one.ledger_runs:
        text += f"; {one.ledger_transactions:,} transactions in {plural(one.ledger_runs, 'run')}"
        text += " on a ledger alone"
    if one.schedules:
        text += f"; {one.schedule_events:,} events in {plural(one.schedules, 'run')}"
        text += " of the protocol alone"
    if one.aimed_runs:
        text += f"; {plural(one.aimed_runs, 'run')} with aimed faults"
    if one.stage_runs:
        text += f"; {plural(one.stage_runs, 'run')} in stages"
    if one.states:
        text += f"; {one.states:,} protocol states"
    if one.resumed:
        text += f"; {plural(one.resumed, 'seed')} taken from the journal"
    return f"{text}; digest {one.digest[:16]}"
