"""Formats the result of ``chainsim explore`` for the terminal: verdict, failures and gaps.

A *sweep* runs one scenario under many seeds; ``--vary`` makes one sweep for each combination of
settings. A sweep's failures come in *groups*, one for each bug, whose scenario may have been
*shrunk* to a minimal one. The *specification* is a second implementation of PBFT, with which runs
are compared. To save time, some runs use the protocol or the ledger *alone*, without the rest.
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
    """Render each sweep's verdict, failures and coverage gaps for the terminal.

    The output suggests commands, which begin with ``program``. ``flags`` has, for each sweep, the
    options to append to them. ``arguments`` is the command line that repeats the sweeps.
    """
    parts: list[RenderableType] = []
    if len(reports) > 1:
        parts.append(_worst_table(reports) if reports[0].worst else _table(reports))
        parts += (Text(remark, "yellow") for remark in _like_the_first(reports))
    for number, sweep in enumerate(reports):
        # Among several sweeps, one with nothing to report gets only its title and scope.
        remarks = (sweep.late, sweep.not_judged, sweep.undecided_seeds, sweep.excluded_features)
        is_cut = sweep.lost or sweep.interrupted_seeds or sweep.seeds_left
        has_findings = sweep.groups or sweep.worst or sweep.nothing_decided
        if len(reports) == 1 or has_findings or is_cut or any(remarks):
            parts.append(_sweep(sweep, program, flags[number] if flags else "", arguments))
        else:
            parts.append(Text(sweep.title))
            parts += _scope(sweep)
    parts += (Text(f"  {remark}", "dim") for remark in _without_specification(reports))
    return Lines(*parts)


def _like_the_first(reports: Sequence[SweepReport]) -> Iterator[str]:
    """One line for each row of ``--vary`` whose values changed no run."""
    first, *others = reports
    for sweep in others:
        if sweep.ran_like(first):
            yield f"{sweep.title} ran exactly like the first row: no run shows the difference"


def _without_specification(reports: Sequence[SweepReport]) -> Iterator[str]:
    """One line for each reason why the specification didn't judge some of the sweeps."""
    for reason, wording in UNSPECIFIED.items():
        titles = [
            sweep.title for sweep in reports if sweep.unspecified == reason and not sweep.opaque
        ]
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
    for sweep in reports:
        stalls = sweep.failures_by_kind.get("liveness", 0)
        table.add_row(
            *(sweep.varied[path] for path in paths),
            f"{sweep.runs:,}",
            f"{sweep.failures:,}",
            f"{sweep.coverage.get('view-change', 0):,}",
            f"{stalls:,}",
            f"{sweep.seeds_per_s:,}",
        )
    return table


def _worst_table(reports: Sequence[SweepReport]) -> Table:
    """For a search for the worst attack: a table of the measured figure, without an attack and
    under the worst one found, for each combination of ``--vary``."""
    table = _varied_grid(
        tuple(reports[0].varied), ">seeds", ">failures", ">no attack", ">worst found"
    )
    for sweep in reports:
        assert sweep.worst is not None
        worst = sweep.worst.attacks[0].effect.text if sweep.worst.attacks else "-"
        counts = f"{sweep.runs:,}", f"{sweep.failures:,}"
        table.add_row(*sweep.varied.values(), *counts, sweep.worst.baseline.text, worst)
    return table


def _sweep(sweep: SweepReport, program: str, flag: str, arguments: str) -> RenderableType:
    """Render one sweep in full: its verdict, its failures with commands to run, and its speed."""
    lines: list[RenderableType] = [_verdict(sweep)]
    if sweep.lost:
        kept = "Finished seeds are kept: repeat the command with --resume."
        lines.append(Text(f"  Aborted: {sweep.lost}. {kept}", style="bold red"))
    for group in sweep.groups[:GROUPS_SHOWN]:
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
    if more := sweep.groups[GROUPS_SHOWN:]:
        lines.append(Text(f"\nand {plural(len(more), 'more group')} (see --json)"))
    if sweep.groups:
        lines.append(Text())
    if sweep.worst and (sweep.runs or sweep.worst.baseline != Effect()):
        lines += worst_lines(sweep.worst, program, flag)
    if sweep.runs:
        lines.append(Text(f"  {_speed(sweep)}", style="dim"))
    return Lines(*lines, *_scope(sweep))


def _scope(sweep: SweepReport) -> Iterator[Text]:
    """The lines that say what a sweep tried, and what it left out."""
    if sweep.strategies and STRATEGIES[sweep.strategy].mixes:
        counts = ", ".join(f"{name} {seeds:,}" for name, seeds in sweep.strategies.items())
        yield Text(f"  seeds by strategy (a seed may use several): {counts}", style="dim")
    if not sweep.failures:
        reach = sweep.reach or Reach()
        lines = reach_lines(reach, sweep.schedules, sweep.runs, is_node=not sweep.is_piped)
        yield from (Text(f"  {line}") for line in lines)
    yield from (Text(f"  {caveat}", style="yellow") for caveat in caveats(sweep))


def _unbroken(text: str, style: str = "") -> Text:
    """A line with a path or a command, which is not wrapped here, so that it can be copied."""
    return Text(text, style, no_wrap=True, overflow="ignore")


def caveats(sweep: SweepReport) -> Iterator[str]:
    """One line for each thing that the sweep didn't judge or test."""
    for group in sweep.groups:
        if group.recorded_by:
            yield (
                f"not repeated: the failure of seed {group.seed} stands as version "
                f"{group.recorded_by} recorded it"
            )
    if sweep.interrupted_seeds:
        advice = "" if sweep.seeds_left else "; continue with --resume"
        yield f"interrupted and not judged: {_seeds(sweep.interrupted_seeds)}{advice}"
    if sweep.seeds_left:
        done = f"{sweep.runs:,} of {sweep.runs + sweep.seeds_left:,} seeds"
        yield f"the time limit ended the sweep after {done}; {_how_to_continue(sweep)}"
    if sweep.late:
        seeds = ", ".join(map(str, sweep.late_seeds))
        more = " …" if sweep.late > len(sweep.late_seeds) else ""
        yield (
            f"late: {sweep.late:,} of {sweep.runs:,} seeds miss expect.within under the added "
            f"faults (seeds {seeds}{more}); a failure only with --fail-late"
        )
    for name in sweep.not_judged:
        yield f"not judged: {name}, because the scenario's expect.{name} allows a violation"
    if idle := [kind for kind, runs in sweep.unjudged_by_kind.items() if runs == sweep.runs]:
        yield f"not judged in any run: {', '.join(idle)}"
    if sweep.own_checks:
        yield from _gaps_of_own_checks(sweep)
    if sweep.worst and sweep.worst.over_budget:
        yield (
            f"not finished: {plural(sweep.worst.over_budget, 'seed')} exceeded the budget of "
            f"{sweep.worst.max_events:,} events for a run; the worst {sweep.worst.metric}, or a "
            "violation, may be among them"
        )
    if sweep.worst and sweep.worst.unknown:
        runs = plural(sweep.worst.unknown, "seed")
        yield f"not ranked: {runs} whose {sweep.worst.metric} is unknown, and may be worse"
    if sweep.strategies_not_tried and sweep.runs:
        yield f"strategies not tried: {', '.join(sweep.strategies_not_tried)}"
    for what, reason in (sweep.attacks_not_made | sweep.not_drawn).items() if sweep.runs else ():
        yield f"not tested: {what}, because {reason}"
    if sweep.determinism_not_tested and sweep.runs:
        yield f"determinism was not tested in a new process, because {sweep.determinism_not_tested}"
    if sweep.reach and sweep.reach.uncopyable:
        yield (
            "the node can't be copied, because pickle fails on "
            f"{first_listed(sweep.reach.uncopyable, UNSEEN_SHOWN)}. "
            "Without trials on copies, the search finds fewer bugs. Use module-level functions "
            "and classes, or define __getstate__ and __setstate__"
        )
    if sweep.reach:
        for why, count in sweep.reach.undirected.items():
            yield f"no directed runs in {plural(count, 'seed')}, because {UNDIRECTED[why]}"
    if sweep.reach and sweep.reach.runs and not sweep.reach.runs_by_round and not sweep.failures:
        yield NO_ROUNDS
    if len(sweep.never_claimed) == len(RULES) and not sweep.failures:
        yield NO_PIPE_CLAIMS if sweep.is_piped else NO_CLAIMS
    if sweep.never_seen and sweep.runs:
        unseen = first_listed(sweep.never_seen, UNSEEN_SHOWN)
        yield f"never seen: {unseen}: not tested by this sweep"
    if sweep.excluded_features:
        yield f"market features that this genesis excludes: {', '.join(sweep.excluded_features)}"
    if undecided := sweep.undecided_seeds:
        saved = f"; saved: {', '.join(sweep.undecided_runs)}" if sweep.undecided_runs else ""
        yield (
            f"liveness is not judged in {len(undecided):,} of {sweep.runs:,} seeds, whose runs "
            f"ended with open requests, at the cap on messages or where no bound applies "
            f"({_seeds(undecided)}){saved}"
        )


def _gaps_of_own_checks(sweep: SweepReport) -> Iterator[str]:
    """Yield lines on the runs that the user's own checks (``expect.checks``) didn't judge."""
    for name, seeds in sweep.own_checks.items():
        if seeds < sweep.runs:
            yield f"not judged in {sweep.runs - seeds:,} of {plural(sweep.runs, 'seed')}: {name}"
    if sweep.schedules:
        yield "expect.checks did not judge the runs of the protocol alone, which have no ledger"
    has_plain_runs = sweep.aimed_runs or sweep.stage_runs
    if has_plain_runs and "money" in sweep.property_kinds and not STRATEGIES[sweep.strategy].mixes:
        yield "expect.checks saw only the opening balances: this strategy replaces the workload"


def _how_to_continue(sweep: SweepReport) -> str:
    """Advice after a time limit. If no seed finished, ``--resume`` alone would get no further."""
    if sweep.runs > sweep.resumed:
        return "continue with --resume"
    return (
        f"one seed needs more than the {sweep.wall_s:.1f} s that it had, so use --resume with a "
        "longer --time; `chainsim run` of the scenario says how long a run takes, and why"
    )


def _seeds(seeds: Sequence[int]) -> str:
    return "seeds " + listed(seeds, LATE_LISTED, " …")


def headline(sweep: SweepReport) -> str:
    """The sweep's result in one line."""
    return _verdict(sweep).plain


def _verdict(sweep: SweepReport) -> Text:
    # ``runs`` doesn't count interrupted seeds, so each one within the range extends it by one.
    last = sweep.first_seed + sweep.runs - 1
    for seed in sweep.interrupted_seeds:
        last += seed <= last
    seeds = f"seeds {sweep.first_seed} to {last}" if sweep.runs else "no seeds"
    head = f"{sweep.title}, {sweep.strategy}, {seeds}: "
    if sweep.failures:
        return Text(head + f"{sweep.failures:,} of {sweep.runs:,} seeds fail", style="bold red")
    nothing = "no violation" if sweep.worst else "nothing found"
    if sweep.interrupted:
        return Text(f"{head}interrupted; {nothing} so far", style="yellow")
    if not sweep.runs:
        return Text(f"{head}the time was up before a seed finished", style="bold yellow")
    if sweep.nothing_decided:
        idle = f"no honest validator decided anything in {plural(sweep.runs, 'seed')}"
        return Text(f"{head}{idle}, so safety is not tested", style="bold yellow")
    head += f"{nothing} in {plural(sweep.runs, 'seed')}"
    if undecided := len(sweep.undecided_seeds):
        return Text(
            f"{head}, but {undecided:,} ended with open requests and no verdict", "bold yellow"
        )
    if sweep.worst and sweep.worst.over_budget:
        return Text(f"{head}, but {sweep.worst.over_budget:,} did not finish", "bold yellow")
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


def _speed(sweep: SweepReport) -> str:
    rate = (
        f"{sweep.seeds_per_s:,} seeds/s," if sweep.runs > sweep.resumed else "no new seeds; earlier"
    )
    text = f"{rate} {sweep.seeds_per_core_s:,} per core and second"
    if STRATEGIES[sweep.strategy].has_network:
        median = f"{sweep.median_deliveries:,}" if sweep.median_deliveries else f"under {BUCKET}"
        text += f"; median {median} deliveries a seed"
        text += f", {sweep.deliveries_per_s:,} a second"
    if sweep.ledger_runs:
        text += f"; {sweep.ledger_transactions:,} transactions"
        text += f" in {plural(sweep.ledger_runs, 'run')} on a ledger alone"
    if sweep.schedules:
        text += f"; {sweep.schedule_events:,} events in {plural(sweep.schedules, 'run')}"
        text += " of the protocol alone"
    if sweep.aimed_runs:
        text += f"; {plural(sweep.aimed_runs, 'run')} with aimed faults"
    if sweep.stage_runs:
        text += f"; {plural(sweep.stage_runs, 'run')} in stages"
    if sweep.states:
        text += f"; {sweep.states:,} protocol states"
    if sweep.resumed:
        text += f"; {plural(sweep.resumed, 'seed')} taken from the journal"
    return f"{text}; digest {sweep.digest[:16]}"
