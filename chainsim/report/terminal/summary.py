"""Renders a ``RunSummary`` for the terminal; every verdict is also readable without colour."""

from __future__ import annotations

from collections.abc import Iterable

from rich.cells import cell_len
from rich.console import Console, ConsoleOptions, Group, RenderableType
from rich.padding import Padding
from rich.rule import Rule
from rich.text import Text

from chainsim.report.story.facts import story_of
from chainsim.report.story.wording import sentences_of
from chainsim.report.terminal.account import account_lines, is_brief
from chainsim.report.terminal.auction import auction_sections
from chainsim.report.terminal.baseline import baseline_table, change_lists
from chainsim.report.terminal.check_tables import check_table, expectation_table
from chainsim.report.terminal.events import events_section
from chainsim.report.terminal.fork import fork_view
from chainsim.report.terminal.layout import (
    ASCII,
    COLOURS,
    UNICODE,
    Marks,
    section,
    verdict_line,
)
from chainsim.report.terminal.log_delays import delay_lines
from chainsim.report.terminal.network_tables import (
    fault_table,
    node_table,
    traffic_table,
    watcher_table,
)
from chainsim.report.terminal.service import service_table
from chainsim.report.terminal.settlements import credit_table, liquidity_table, settlements_view
from chainsim.report.terminal.short_summary import short_summary
from chainsim.report.terminal.stall import observations
from chainsim.report.wording.schedule import ending
from chainsim.report.wording.verdict import counted, notes, verdict
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.values.schedule import ScheduleRun
from chainsim.results.values.summary import (
    RunSummary,
)
from chainsim.results.values.window import lengthening
from chainsim.results.wording.branches import scope
from chainsim.support.text.names import shown_node
from chainsim.support.text.parties import with_labels
from chainsim.support.text.quantities import seconds
from consensus.protocol import known
from scenarios.schema import Scenario


def print_summary(
    console: Console,
    summary: RunSummary,
    commands: Iterable[tuple[str, str]] = (),
    *,
    brief: bool = False,
    scenario: Scenario | None = None,
) -> None:
    """Prints the summary, then the suggested ``commands``: (purpose, command line).

    ``brief`` selects the short form, of about one screen. The ``scenario`` names the parties.
    """
    offers = list(_offers(summary, commands, console.width if brief else None))
    if summary.schedule:
        console.print(Group(*_schedule_sections(summary, summary.schedule, console.options)))
    elif brief:
        body, offers = short_summary(summary, scenario, console, offers)
        console.print(body)
    else:
        console.print(Group(*_opening(summary, scenario, console)))
        console.print(Group(*_sections(with_labels(summary, summary.party_names), console.options)))
    for line in offers:
        # Let the terminal wrap, so that a long path can be copied in one piece.
        console.print(line, soft_wrap=True)


def _offers(
    summary: RunSummary, commands: Iterable[tuple[str, str]], width: int | None
) -> Iterable[Text]:
    """The run's folder and the commands. A short summary, which has a ``width``, leaves the folder
    to the commands, and labels them only if there are several and all of them fit."""
    commands = list(commands)
    if summary.run_dir and not (width and commands):
        commands.insert(0, ("run folder", summary.run_dir))
    pad = max((len(purpose) for purpose, _ in commands), default=0) + 2
    if width and (not commands[1:] or any(2 + pad + cell_len(it) > width for _, it in commands)):
        pad = 0
    for purpose, command in commands:
        label = purpose.ljust(pad) if pad else ""
        yield Text(f"  {label}", style="dim").append(command, style="not dim bold")


def _sections(summary: RunSummary, options: ConsoleOptions) -> Iterable[RenderableType]:
    marks = ASCII if options.ascii_only else UNICODE
    for title, nodes in (("Validators", summary.nodes), ("Observers", summary.observers)):
        if nodes or title == "Validators":
            yield section(title, node_table(summary, nodes, marks, wide=options.max_width >= 120))
    if summary.faults:
        yield section("Injected faults", fault_table(summary.faults, summary.clock))
    yield section("Traffic", traffic_table(summary, marks))
    service = summary.service
    if service.clients or service.periods[1:] or service.outages() or service.unknown_us:
        yield section("Service", service_table(service, summary.clock, marks.dot))
    if summary.beside is not None:
        both = baseline_table(summary.beside, summary.throughput_remark, known(summary.protocol))
        yield section("Compared with the same run without faults", both)
        if changes := summary.beside.changes:
            title = "What the faults changed" + (f" {scope(summary.fork)}" if summary.fork else "")
            yield section(title, Group(*change_lists(changes, summary.clock)))
    if summary.watchers:
        yield section("Light observers", watcher_table(summary.watchers, marks))
    yield from auction_sections(summary.settlement.auctions, marks.good, marks.bad)
    if (money := summary.money).totals:
        title = f"Settlements {scope(summary.fork)}" if summary.fork else "Settlements"
        yield section(
            title, settlements_view(money, summary.clock, marks.dot, summary.is_cut_short)
        )
    if money.liquidity:
        yield section("Largest needs of liquidity", liquidity_table(money))
    if money.credit:
        yield section("Largest uses of intraday credit", credit_table(money))
    if log := summary.settlement.log:
        lines = delay_lines(log, len(log.longest) + len(log.unsettled))
        lines.append("Under Settlements, a row is on time if it meets its day and any deadline.")
        yield section("Longest delays in the log", Text("\n".join(lines)))
    yield section("Checks", check_table(counted(summary), marks))
    if summary.expectations and summary.ended != "interrupted":
        yield section("Expectations", expectation_table(summary.expectations, marks))
    if remarks := notes(summary):
        yield section("Notes", Text("\n".join(f"{marks.dot} {it}" for it in remarks)))
    yield Text()
    yield from _provenance(summary, marks)
    yield verdict_line(summary, marks, verdict(summary))
    yield from _first_violation(summary)


def _schedule_sections(
    summary: RunSummary, run: ScheduleRun, options: ConsoleOptions
) -> Iterable[RenderableType]:
    """The summary of a run of the protocol alone: the account of a violation, and the checks."""
    marks = ASCII if options.ascii_only else UNICODE
    yield Rule(Text(summary.scenario, style="bold"), characters="-" if options.ascii_only else "─")
    if summary.first_violation is None:
        yield Text(f"The protocol ran alone, without ledger or clients. {ending(run)}")
    elif is_brief(run):
        yield Text("\n".join(account_lines(run, options.max_width)))
    else:
        yield Text(f"The protocol ran alone, for {run.steps:,} steps. Its timeline tells them.")
    yield section("Checks", check_table(summary.checks, marks))
    yield Text()
    yield from _provenance(summary, marks)
    yield verdict_line(summary, marks, verdict(summary))
    for note in notes(summary):
        yield Text(f"  {note}", COLOURS["warning"])


def _opening(
    summary: RunSummary, scenario: Scenario | None, console: Console
) -> Iterable[RenderableType]:
    """The run's name and title, any fork, its story, and its business events."""
    options, story = console.options, story_of(summary, scenario)
    yield Rule(Text(summary.scenario, style="bold"), characters="-" if options.ascii_only else "─")
    if summary.title:
        yield Text(summary.title, style="italic", justify="center")
    if summary.clock.is_real:
        yield Text(summary.clock.span(0, summary.virtual_time_us), style="dim", justify="center")
    if lengthened := lengthening(summary.service):
        yield Text(f"{lengthened} to outlast the added faults", style="dim", justify="center")
    if story.fork:
        yield fork_view(story.fork, console)
        yield Text()
    yield Text("\n\n".join(sentences_of(story, draws_fork=True)))
    yield from events_section(summary, scenario)


def _provenance(summary: RunSummary, marks: Marks) -> Iterable[RenderableType]:
    is_real = summary.world == "processes"
    how = "of real processes" if is_real else f"simulated in {summary.wall_s:.1f} s"
    facts = (
        f"seed {summary.seed}",
        f"height {summary.height}",
        f"{seconds(summary.virtual_time_us)} {how}",
        f"digest {summary.digest[:16]}",
    )
    # The seed of a find is not the sweep's seed that found it, and its steps decide the run.
    yield Text("  " + f" {marks.dot} ".join(facts[1:] if summary.schedule else facts), style="dim")
    if summary.settling_us:
        words = f"went on for {seconds(summary.settling_us)} after its end to settle what was open"
        yield Text(f"  {words}", style="dim")


def _first_violation(summary: RunSummary) -> Iterable[RenderableType]:
    tone = outcome_of(summary).tone
    violation = summary.first_violation
    if violation is not None and violation.check in {check.name for check in counted(summary)}:
        where = f"at {summary.clock.at(violation.at_us)}"
        where += f", node {shown_node(violation.node)}" if violation.node else ""
        where += f", height {violation.height}" if violation.height else ""
        yield Text(f"  first violation: {violation.check} {where}", style=COLOURS[tone])
        meaning = "\n".join(violation.stall.sentences) if violation.stall else violation.meaning
        yield Padding(Text(meaning), (0, 0, 0, 4))
        if violation.stall:
            yield observations(violation.stall.observations)
