"""``chainsim replay --timeline``: finds the timeline of a run, filters it and prints it.

A *timeline* lists a run's events (*steps*) in order, with one *lane* for each validator. By default
it is shortened to the steps that lead to the first violation. If that violation is a conflict, such
as two different blocks at one height, ``ends`` are the conflicting steps.

A scenario with a ``schedule`` runs the protocol without a ledger. Its summary already has a written
description of each step (its *account*), which is printed unless the user gives a filter.
"""

import textwrap
from pathlib import Path
from typing import Final

from chainsim.api.browsing import chain_of_run
from chainsim.chain.browse.layout import Screen, Section, text_lines
from chainsim.chain.browse.values import ROWS
from chainsim.chain.browse.wording import entry_table
from chainsim.checks.base import seconds
from chainsim.cli.common import output, own_protocol
from chainsim.cli.common.scenario_argument import load_recorded
from chainsim.report.replay.observed import read_summary
from chainsim.report.terminal.account import account_lines
from chainsim.results.storage import run_folder
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import RunSummary, from_json
from chainsim.runs.replay import replay
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.moments import parse_time
from chainsim.trace.recorder import UNREADABLE
from chainsim.users_protocols.external import ChildFailure
from chainsim.users_protocols.timeline import selection, stored, view, violation
from chainsim.users_protocols.timeline.collector import Collector
from chainsim.users_protocols.timeline.steps import Timeline, TimelineStep
from scenarios.plan.node_names import NodeNames
from scenarios.tables.expect_spec import Expect
from scenarios.values.units import UnitError

LINES: Final = 56
"""The target length of the default timeline in lines, without its heading of about four."""


def show_timeline(
    folder: Path,
    nodes: tuple[str, ...],
    index: int | None,
    period: tuple[str | None, str | None],
    *,
    everything: bool,
) -> int:
    """Print the timeline of the run in ``folder``, and return the exit code. Raises ``Refused``."""
    scenario = load_recorded(folder)
    if scenario.schedule is not None and not (nodes or index or any(period) or everything):
        return _show_account(folder)
    try:
        since_us, until_us = (
            None if text is None else parse_time(text, scenario) for text in period
        )
    except UnitError as error:
        raise Refused(f"--since, --until: {error}") from None
    timeline, summary, code = _obtain(folder, scenario.expect, until_us)
    steps = timeline.steps
    # Add the scenario's validators, because a truncated timeline may have no step for some of them.
    lanes = sorted(
        {step.lane for step in steps} - {""} | {validator.id for validator in scenario.validators}
    )
    nodes = tuple(map(NodeNames.of(scenario).selector, nodes))
    if unknown := set(nodes).difference(lanes):
        raise Refused(f'--node: unknown validator "{min(unknown)}"; choose from {", ".join(lanes)}')
    wanted = selection.Filter(nodes, index, since_us, until_us, everything)
    ends = violation.violating_steps(timeline, summary)
    first = summary.first_violation if summary else None
    if summary is not None:
        # Steps without a lane are faults. Partitions and Byzantine faults get their fuller labels.
        labels = {
            fault.index: fault.label for fault in summary.faults if fault.groups or fault.behaviour
        }
        for fault in (step.event for step in steps if not step.lane):
            fault.text = labels.get(fault.index, fault.text)
    width = output.console().width
    if (first or ends) and wanted == selection.Filter():
        shown, what, body = _shorten_timeline(steps, ends, summary, width)
    else:
        shown, what = selection.select(steps, ends, first, wanted)
        length = view.COMPLETE if everything else view.FILTERED
        body = [*view.View(steps, ends, width, length, first).lines(shown)]
    notes = []
    if first is not None:
        where = ", ".join(filter(None, (seconds(first.at_us), first.node)))
        notes.append(f"✗ {first.check} at {where}: {first.meaning}")
    if steps[0].number > 1 or timeline.is_cut:
        span = f"{seconds(steps[0].at_us)} to {seconds(steps[-1].at_us)}"
        notes.append(f"The timeline is cut to {span}. A replay with --until keeps another part.")
    notes.append(
        f"{len(shown):,} of {len(steps):,} events: {what}. Times are in seconds; ⋮ marks a gap, "
        "… a cut. See more with --node, --index, --since and --until, or everything with --all."
    )
    head = [line for note in notes for line in textwrap.wrap(sanitise_text(note), width)]
    # Show the stored block only if any replay matched the run. Otherwise the steps may have decided
    # a different block.
    if index and code == ExitCode.OK and scenario.schedule is None:
        head = [*_transaction_lines(folder, index, width, everything=everything), "", *head]
    output.write("".join(f"{line}\n" for line in (*head, "", *body)))
    return code


def _transaction_lines(folder: Path, height: int, width: int, *, everything: bool) -> list[str]:
    """The lines that name the transactions of a stored block, and the branch after a fork."""
    try:
        block = chain_of_run(folder).block(height)
    except Refused:
        return [f"The run's folder has no readable block {height}."]
    entries = (*block.transactions, *block.actions)
    notes = Section("", [(note,) for note in block.notes])
    sections = notes, entry_table("", entries, None if everything else ROWS)
    screen = Screen(block.screen().title, [section for section in sections if section.rows])
    return [line for line, _ in text_lines(screen, width, "--all shows them")]


def _show_account(folder: Path) -> int:
    """Print the recorded account of a run of the protocol alone."""
    summary = read_summary(folder)
    if not summary.schedule:
        raise Refused(f"{folder} has no account of its steps; run its scenario.toml again")
    output.note("This is the recorded account. To try the current code, run its scenario.toml.")
    width = output.console().width
    lines = account_lines(summary.schedule, width)
    if first := summary.first_violation:
        lines += [
            "",
            *textwrap.wrap(sanitise_text(f"✗ {first.check}: {first.node} {first.meaning}"), width),
        ]
    output.write("".join(f"{line}\n" for line in lines))
    return ExitCode.OK


def _shorten_timeline(
    steps: list[TimelineStep], ends: list[TimelineStep], summary: RunSummary | None, width: int
) -> tuple[list[TimelineStep], str, list[str]]:
    """Shortens a timeline to one screen; returns (selected steps, their description, lines)."""
    first = summary.first_violation if summary else None
    lines = view.View(steps, ends, width, view.BRIEF, first).lines
    footer = []
    if summary and first and not ends:
        honest = violation.honest_steps(steps, summary) or steps
        footer = ["", *view.waiting(selection.steps_until_stall(honest, first), width)]
    room = LINES - min(len(footer), LINES // 3)
    shown, what = selection.brief_timeline(
        steps, ends, summary, lambda chosen: len([*lines(chosen)]) <= room
    )
    return shown, what, [*lines(shown), *footer]


def _obtain(
    folder: Path, expect: Expect, until_us: int | None
) -> tuple[Timeline, RunSummary | None, int]:
    """Returns a run's timeline, its summary (None if unfinished) and an exit code. The run is
    replayed if it has no saved timeline, or if ``--exec`` is given."""
    path = folder / run_folder.SUMMARY
    try:
        summary = from_json(path.read_bytes()) if path.exists() else None
        summary = summary and violation.with_failed_invariant(summary, expect)
        path = folder / run_folder.TIMELINE
        if path.exists() and own_protocol.COMMAND.get() is None:
            saved = stored.load(path)
            if saved.steps:
                return saved, summary, ExitCode.OK
    except UNREADABLE as error:
        raise Refused(f"{path} is unreadable ({error}); run its scenario.toml again") from None
    # Replay the run, and collect steps up to --until or the first violation.
    first = summary and summary.first_violation
    enough_us = until_us or (first.at_us if first else NEVER_US)
    collector = Collector()
    collector.has_enough = lambda at_us: at_us > enough_us
    try:
        scenario = load_recorded(folder, to_run=True)
        replayed = replay(scenario, folder, listen=collector.listen)
    except ChildFailure as failure:
        if not collector.timeline.steps:
            raise
        output.note(str(failure))
        return collector.timeline, None, ExitCode.INTERNAL
    summary = violation.with_failed_invariant(replayed.summary, expect)
    if replayed.equal:
        return collector.timeline, summary, ExitCode.OK
    output.note(f"This is the timeline of a new execution: {replayed}")
    return collector.timeline, summary, ExitCode.DIVERGED
