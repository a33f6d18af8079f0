"""Formats the result of ``chainsim explore`` for the terminal.

That command looks for bugs. It runs one scenario under many seeds, each with other random faults;
this is a *sweep*. The option ``--vary`` makes one sweep for each combination of settings.

A sweep's output starts with a verdict, such as "demo, swarm, seeds 0 to 99: 3 of 100 seeds fail".
The failures follow, in one *group* for each apparent bug, with commands that reproduce them. The
output ends with what the sweep did not test, so that "nothing found" isn't trusted too far.
"""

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
from chainsim.explore.sweep.outcome import ALONE, BROKEN, NONDETERMINISM, Unspecified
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
from chainsim.report.terminal.layout import borderless_table
from chainsim.report.terminal.stall import render_observations
from chainsim.support.text.quantities import plural
from chainsim.users_protocols.external.session import SEEMS_DISKLESS
from consensus.claims import RULES
from scenarios.support import shell
from scenarios.support.short_lists import join_capped

GROUPS_SHOWN = 12
UNSEEN_SHOWN = 24
"""The maximum number of names in a list of things that the sweep didn't test."""
UNSPECIFIED: Final[dict[Unspecified, str]] = {
    "protocol": "chainsim has one only for PBFT",
    "subclass": "a subclass of PBFT's replica gets it only with DECLARATION = Replica.DECLARATION",
    "quorum": "it has PBFT's own quorum, and the scenario sets consensus.quorum",
    "disabled": "it is turned off, and --spec turns it on",
}
"""Runs are normally compared with a *specification*, a second implementation of PBFT. These are the
reasons why a sweep may go without it. Each text follows "No specification judged the runs; "."""


def render(
    reports: Sequence[SweepReport], program: str, flags: Sequence[str] = (), arguments: str = ""
) -> RenderableType:
    """Render the whole output: a table if there are several sweeps, then each sweep's details.

    The output suggests commands to run next, which begin with ``program``, such as "chainsim".
    ``flags`` has a suffix for each sweep's commands: " --exec COMMAND" if the protocol under test
    is an external program, or else "". ``arguments`` is the rest of the user's own command line.
    """
    parts: list[RenderableType] = []
    if len(reports) > 1:
        # ``worst`` is set if the user searched for the most harmful attack, with ``--worst``.
        parts.append(_worst_table(reports) if reports[0].worst else _table(reports))
        parts += (Text(remark, "yellow") for remark in _identical_sweep_lines(reports))
    for number, sweep in enumerate(reports):
        # A sweep is shown in full if it is the only one, found something, was cut short or needs a
        # remark. Any other sweep gets only its title, and the lines on what it covered.
        remarks = (sweep.not_judged, sweep.undecided_seeds, sweep.excluded_features)
        is_cut_short = sweep.lost or sweep.interrupted_seeds or sweep.seeds_left
        has_findings = sweep.groups or sweep.worst or sweep.nothing_decided
        if len(reports) == 1 or has_findings or is_cut_short or any(remarks):
            parts.append(_render_sweep(sweep, program, flags[number] if flags else "", arguments))
        else:
            parts.append(Text(sweep.title))
            parts += _coverage_lines(sweep)
    parts += (Text(f"  {remark}", "dim") for remark in _no_specification_lines(reports))
    return Lines(*parts)


def _identical_sweep_lines(reports: Sequence[SweepReport]) -> Iterator[str]:
    """Yield a line for each sweep whose varied settings made no difference: its runs were exactly
    those of the first sweep."""
    first, *others = reports
    for sweep in others:
        if sweep.ran_like(first):
            yield f"{sweep.title} ran exactly like the first row: no run shows the difference"


def _no_specification_lines(reports: Sequence[SweepReport]) -> Iterator[str]:
    """Yield a line for each reason why sweeps were not compared with PBFT's specification."""
    # An ``opaque`` protocol hides its messages. No specification could apply, so it gets no line.
    for reason, wording in UNSPECIFIED.items():
        titles = [
            sweep.title for sweep in reports if sweep.unspecified == reason and not sweep.opaque
        ]
        if titles:
            which = f" of {'; '.join(titles)}" if len(reports) > 1 else ""
            yield f"No specification judged the runs{which}; {wording}."


def _varied_grid(paths: Sequence[str], *figures: str) -> Table:
    """Return an empty table with a column for each varied setting, and then one for each figure.

    A heading that starts with ">" is aligned to the right. Long values are wrapped and never cut
    off, because two values may differ only at their ends.
    """
    table = borderless_table(*paths, *figures)
    for column in table.columns:
        column.overflow = "fold"
    return table


def _table(reports: Sequence[SweepReport]) -> Table:
    """Return a table with a row for each sweep. It counts the seeds that ran, that failed, that had
    a view change, and that stalled."""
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
    """Return the table for ``--worst``, the search for the attack that does most harm to a figure.

    Each sweep's row shows that figure without an attack, and under the worst attack found.
    """
    table = _varied_grid(
        tuple(reports[0].varied), ">seeds", ">failures", ">no attack", ">worst found"
    )
    for sweep in reports:
        assert sweep.worst is not None
        worst = sweep.worst.attacks[0].effect.text if sweep.worst.attacks else "-"
        counts = f"{sweep.runs:,}", f"{sweep.failures:,}"
        table.add_row(*sweep.varied.values(), *counts, sweep.worst.baseline.text, worst)
    return table


def _render_sweep(sweep: SweepReport, program: str, flag: str, arguments: str) -> RenderableType:
    """Render one sweep in full: its verdict, its failures, its speed and what it covered.

    The other arguments are those of ``render``; ``flag`` is this sweep's item of ``flags``.
    """
    lines: list[RenderableType] = [_verdict_line(sweep)]
    if sweep.lost:  # the reason why the workers that run the seeds stopped; normally ""
        kept = "Finished seeds are kept: repeat the command with --resume."
        lines.append(Text(f"  Aborted: {sweep.lost}. {kept}", style="bold red"))
    for group in sweep.groups[:GROUPS_SHOWN]:
        lines += _failure_lines(group)
        lines += _hints(group, program, flag, arguments)
    if more := sweep.groups[GROUPS_SHOWN:]:
        lines.append(Text(f"\nand {plural(len(more), 'more group')} (see --json)"))
    if sweep.groups:
        lines.append(Text())
    # The result of ``--worst``. An empty ``Effect()`` means that even the run without an attack has
    # no result. If no seed finished either, there is nothing to show.
    if sweep.worst and (sweep.runs or sweep.worst.baseline != Effect()):
        lines += worst_lines(sweep.worst, program, flag)
    if sweep.runs:
        lines.append(Text(f"  {_statistics_line(sweep)}", style="dim"))
    return Lines(*lines, *_coverage_lines(sweep))


def _hints(group: Group, program: str, flag: str, arguments: str) -> Iterator[Text]:
    """Yields up to two hints for a group of failures.

    The first says how to reproduce the failure, as in "chainsim shrink FOLDER". The second shows it
    step by step, as in "chainsim replay FOLDER --timeline". To *shrink* is to reduce a scenario to
    the smallest that still fails.
    """
    # Two executions of one seed differed. No single run shows that, so give general advice.
    if group.is_mismatch:
        yield Text(f"  {determinism.ADVICE}", style="dim")
        return
    # The first hint. ``run_dir`` is the folder of the failing run; "" if none was saved.
    folder = shell.quote(group.run_dir)
    if group.needs_hash_seed and arguments:
        # The failure depends on Python's random hashing. Suggest the same sweep without that.
        prefix = shell.assignment("PYTHONHASHSEED", "0")
        yield _copyable_line(f"  {prefix}{program} {arguments}")
    elif group.repeat:
        # No saved run shows the failure, so the group brings its own command. "The ledger
        # alone" is a run that feeds transactions to a ledger, without network or consensus.
        where = " on the ledger alone" if group.ledger_only else ""
        yield _copyable_line(f"  repeat it{where}: {group.repeat}")
    elif group.shrunk:
        # The scenario was shrunk already, and ``shrunk`` is the path of the result.
        how = " (run it with --spec)" if group.check == SPECIFICATION else ""
        how = f" (run it with{flag})" if flag else how
        yield _copyable_line(f"  smallest: {group.shrunk}{how}")
    elif group.run_dir:
        # Shrinking doesn't execute a contract's calls in another process, but a replay does.
        is_of_contract = (group.check, group.category) == (BROKEN, NONDETERMINISM)
        command = "replay" if is_of_contract else "shrink"
        yield _copyable_line(f"  {program} {command} {folder}{flag}", "dim")
    # The second hint. A run of the consensus protocol without a ledger (``ALONE``) is shown by
    # running its shrunk scenario. Other runs are replayed from their folder.
    if group.shrunk and ALONE in group.faults:
        yield _copyable_line(f"  {program} run {shell.quote(group.shrunk)}{flag}", "dim")
    elif group.run_dir and (flag or group.kind in ("safety", "liveness")):
        which = shell.comment("the run before shrinking") if group.shrunk else ""
        yield _copyable_line(f"  {program} replay {folder} --timeline{which}", "dim")


def _coverage_lines(sweep: SweepReport) -> Iterator[Text]:
    """Yield the lines that say what a sweep covered, and what it left out."""
    # A strategy is a way to generate faults. One that ``mixes`` hands each seed to other
    # strategies.
    if sweep.strategies and STRATEGIES[sweep.strategy].mixes:
        yield _counts_line("seeds by strategy (a seed may use several)", sweep.strategies)
    if sweep.effective_faults:
        yield _counts_line("seeds in which a fault took effect", sweep.effective_faults)
    if sweep.effective_changes:
        yield _counts_line("seeds in which a change took effect", sweep.effective_changes)
    if not sweep.failures:
        # Nothing failed, so say how far the runs got, and which lines of the user's protocol never
        # ran. That protocol is either a Python class or an external program (``is_piped``).
        reach = sweep.reach or Reach()
        lines = reach_lines(reach, sweep.runs, is_node=not sweep.is_piped)
        yield from (Text(f"  {line}") for line in lines)
    yield from (Text(f"  {caveat}", style="yellow") for caveat in caveats(sweep))


def _counts_line(heading: str, seeds_by_name: dict[str, int]) -> Text:
    """Return a line such as "HEADING: crash 12, link 7"."""
    counts = ", ".join(f"{name} {seeds:,}" for name, seeds in seeds_by_name.items())
    return Text(f"  {heading}: {counts}", style="dim")


def _copyable_line(text: str, style: str = "") -> Text:
    """Return a line that is never wrapped, so that the user can copy its path or command."""
    return Text(text, style, no_wrap=True, overflow="ignore")


def caveats(sweep: SweepReport) -> Iterator[str]:
    """Yield a line for each limit of the sweep's result, so that a pass isn't overrated.

    "Not judged" means that runs were made, but a check gave no verdict on them. "Not tested" means
    that a fault or feature never occurred. An example is "not judged in any run: liveness".
    """
    yield from _unfinished_seeds(sweep)
    yield from _missing_verdicts(sweep)
    yield from _gaps_of_search(sweep)
    yield from _untested_or_undecided(sweep)


def _unfinished_seeds(sweep: SweepReport) -> Iterator[str]:
    # A resumed sweep couldn't reproduce a failure that was saved by the version ``recorded_by``.
    for group in sweep.groups:
        if group.recorded_by:
            yield (
                f"not repeated: the failure of seed {group.seed} stands as version "
                f"{group.recorded_by} recorded it"
            )
    if sweep.interrupted_seeds:
        # The line on the time limit has its own advice on how to continue.
        advice = "" if sweep.seeds_left else "; continue with --resume"
        yield f"interrupted and not judged: {_format_seeds(sweep.interrupted_seeds)}{advice}"
    if sweep.seeds_left:
        done = f"{sweep.runs:,} of {sweep.runs + sweep.seeds_left:,} seeds"
        yield f"the time limit ended the sweep after {done}; {_how_to_continue(sweep)}"


def _missing_verdicts(sweep: SweepReport) -> Iterator[str]:
    for name in sweep.not_judged:
        yield f"not judged: {name}, because the scenario's expect.{name} allows a violation"
    if unjudged := [kind for kind, runs in sweep.unjudged_by_kind.items() if runs == sweep.runs]:
        yield f"not judged in any run: {', '.join(unjudged)}"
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


def _gaps_of_search(sweep: SweepReport) -> Iterator[str]:
    if sweep.strategies_not_tried and sweep.runs:
        yield f"strategies not tried: {', '.join(sweep.strategies_not_tried)}"
    if sweep.runs:
        for what, reason in (sweep.attacks_not_made | sweep.not_drawn).items():
            yield f"not tested: {what}, because {reason}"
    if sweep.determinism_not_tested and sweep.runs:
        yield f"determinism was not tested in a new process, because {sweep.determinism_not_tested}"
    # Features of a user's protocol that weakened the search. The search tries out steps on copies
    # of a node, and steers some runs towards a fork ("directed runs").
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
    # A protocol can declare its votes to the simulator ("claims"), which checks them by ``RULES``.
    # This protocol used none of the rules.
    if len(sweep.never_claimed) == len(RULES) and not sweep.failures:
        yield NO_PIPE_CLAIMS if sweep.is_piped else NO_CLAIMS


def _untested_or_undecided(sweep: SweepReport) -> Iterator[str]:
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
            f"({_format_seeds(undecided)}){saved}"
        )


def _gaps_of_own_checks(sweep: SweepReport) -> Iterator[str]:
    """Yield lines on the runs that the user's own checks (``expect.checks``) didn't judge."""
    # ``own_checks`` maps each check's name to the number of seeds in which it gave a verdict.
    for name, seeds in sweep.own_checks.items():
        if seeds < sweep.runs:
            yield f"not judged in {sweep.runs - seeds:,} of {plural(sweep.runs, 'seed')}: {name}"
    if sweep.schedules:  # the number of runs of the consensus protocol without a ledger
        yield "expect.checks did not judge the runs of the protocol alone, which have no ledger"
    # The strategies that time faults to protocol steps (``aimed_runs``, ``stage_runs``) replace the
    # scenario's payments with their own workload. Say so if the sweep used no other strategy.
    drops_payments = sweep.aimed_runs or sweep.stage_runs
    if drops_payments and "money" in sweep.property_kinds and not STRATEGIES[sweep.strategy].mixes:
        yield "expect.checks saw only the opening balances: this strategy replaces the workload"


def _how_to_continue(sweep: SweepReport) -> str:
    """Return advice for a sweep that hit its time limit.

    Normally, ``--resume`` is enough. But if every finished seed comes from an earlier call
    (``resumed``), one seed needs more time than the limit, and resuming would get no further.
    """
    if sweep.runs > sweep.resumed:
        return "continue with --resume"
    return (
        f"one seed needs more than the {sweep.wall_s:.1f} s that it had, so use --resume with a "
        "longer --time; `chainsim run` of the scenario says how long a run takes, and why"
    )


def _format_seeds(seeds: Sequence[int]) -> str:
    return "seeds " + join_capped(seeds, LATE_LISTED, " …")


def headline(sweep: SweepReport) -> str:
    """The sweep's result in one line."""
    return _verdict_line(sweep).plain


def _verdict_line(sweep: SweepReport) -> Text:
    """Return the sweep's first line: red if a seed failed, green for a full pass, and yellow if
    nothing failed but the result is incomplete."""
    # Find the last seed of the range. ``runs`` counts only finished seeds. If 10 seeds finished,
    # starting at 0, and seed 4 was interrupted, the range is 0 to 10.
    last = sweep.first_seed + sweep.runs - 1
    for seed in sweep.interrupted_seeds:
        if seed <= last:
            last += 1
    seeds = f"seeds {sweep.first_seed} to {last}" if sweep.runs else "no seeds"
    head = f"{sweep.title}, {sweep.strategy}, {seeds}: "
    if sweep.failures:
        return Text(head + f"{sweep.failures:,} of {sweep.runs:,} seeds fail", style="bold red")
    # A search for the worst attack does find attacks, so "nothing found" would mislead there.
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


def _failure_lines(group: Group) -> Iterator[RenderableType]:
    """Yield the heading of a group of failures, and describe one of them as an example.

    The example is the shrunk (minimal) scenario if there is one, and else the first failing seed.
    """
    runs = f" in {plural(group.count, 'seed')}, first with seed {group.seed} ({group.conditions})"
    yield Text.assemble("\n", (group.title, "red"), runs)
    shown = group.shrunk_failure or group
    label = "After shrinking: " if group.shrunk_failure else ""
    yield Padding(Text(label + shown.detail), (0, 0, 0, 2))
    for sentence in shown.background:
        yield Padding(Text(sentence), (0, 0, 0, 2))
    if group.also:  # the other checks that the first failing seed violates
        yield Padding(Text(f"Seed {group.seed} also fails {', '.join(group.also)}."), (0, 0, 0, 2))
    if shown.seems_diskless:  # a node restarted, but the protocol had written nothing to disk
        yield Padding(Text(f"note: {SEEMS_DISKLESS}", "yellow"), (0, 0, 0, 2))
    if shown.stall:  # the diagnosis of a run that stopped making progress
        yield render_observations(shown.stall.observations)


def _statistics_line(sweep: SweepReport) -> str:
    """Return the line of statistics: the sweep's speed, its runs of each kind, and their hash."""
    # ``resumed`` counts the seeds that were not run now, but read from an earlier sweep's journal.
    rate = (
        f"{sweep.seeds_per_s:,} seeds/s," if sweep.runs > sweep.resumed else "no new seeds; earlier"
    )
    text = f"{rate} {sweep.seeds_per_core_s:,} per core and second"
    if STRATEGIES[sweep.strategy].has_network:
        # Delivered messages are counted in steps of ``BUCKET``, so 0 means less than one step.
        median = f"{sweep.median_deliveries:,}" if sweep.median_deliveries else f"under {BUCKET}"
        text += f"; median {median} deliveries a seed"
        text += f", {sweep.deliveries_per_s:,} a second"
    # Some strategies save time by running only the ledger, or only the consensus protocol.
    if sweep.ledger_runs:
        text += f"; {sweep.ledger_transactions:,} transactions"
        text += f" in {plural(sweep.ledger_runs, 'run')} on a ledger alone"
    if sweep.schedules:
        text += f"; {sweep.schedule_events:,} events in {plural(sweep.schedules, 'run')}"
        text += " of the protocol alone"
    # Aimed faults react to messages, such as a crash just after a vote. A run in stages cuts off
    # several leaders in a row.
    if sweep.aimed_runs:
        text += f"; {plural(sweep.aimed_runs, 'run')} with aimed faults"
    if sweep.stage_runs:
        text += f"; {plural(sweep.stage_runs, 'run')} in stages"
    if sweep.states:
        text += f"; {sweep.states:,} protocol states"
    if sweep.resumed:
        text += f"; {plural(sweep.resumed, 'seed')} taken from the journal"
    return f"{text}; digest {sweep.digest[:16]}"
