"""Prints the summary of a run in the terminal, either on one screen or in full with all tables.

The texts and tables come from ``report.wording``; this module chooses and orders them. A run of the
consensus protocol alone, without ledger and clients, has ``summary.schedule`` set and gets a
shorter layout. Every verdict is also readable without colour.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from rich.cells import cell_len
from rich.console import Console, Group, RenderableType
from rich.rule import Rule
from rich.text import Text

from chainsim.report.terminal.account import account_lines, is_brief
from chainsim.report.terminal.auction import auction_sections
from chainsim.report.terminal.layout import ASCII, COLOURS, UNICODE, Marks, section, verdict_line
from chainsim.report.terminal.settlements import settlements_view
from chainsim.report.terminal.short_summary import MAX_STAGES, ShortSummary
from chainsim.report.terminal.tables import row_grid, table_section
from chainsim.report.terminal.traffic import traffic_table
from chainsim.report.wording.names import Ids, names_of
from chainsim.report.wording.network.schedule import describe_ending
from chainsim.report.wording.outcome.verdict import counted, notes, verdict
from chainsim.report.wording.summary import money_tables, network_tables
from chainsim.report.wording.summary.check_tables import check_table, expectation_table
from chainsim.report.wording.summary.log_delays import delay_lines
from chainsim.report.wording.summary.overview import Overview, overview_of
from chainsim.report.wording.summary.stage_table import stage_tables
from chainsim.report.wording.summary.table import Row, Table
from chainsim.results.values.schedule import ScheduleRun
from chainsim.results.values.summary import (
    RunSummary,
)
from chainsim.support.text.names import node_display_name
from chainsim.support.text.parties import with_party_labels
from chainsim.support.text.quantities import seconds
from scenarios.schema import Scenario

MAX_ROWS: Final = 12
"""Limit on the rows of a list of settlements, parties or periods. The HTML report has more."""


def print_summary(
    console: Console,
    summary: RunSummary,
    commands: Iterable[tuple[str, str]] = (),
    *,
    brief: bool = False,
    scenario: Scenario | None = None,
) -> None:
    """Prints the summary, then the suggested ``commands``: (purpose, command line).

    ``brief`` selects the short form, of about one screen. The full form begins with that, and adds
    tables. The ``scenario`` names the parties.
    """
    hints = list(_command_lines(summary, commands, console.width if brief else None))
    if summary.schedule:
        console.print(Group(*_schedule_sections(summary, summary.schedule, console)))
    else:
        overview = overview_of(summary, scenario)
        short = ShortSummary(summary, overview, console)
        if brief:
            body, hints = short.alone(hints)
        else:
            body = Group(*_full_summary(summary, scenario, overview, short, console))
        console.print(body)
    for line in hints:
        # Let the terminal wrap, so that a long path can be copied in one piece.
        console.print(line, soft_wrap=True)


def _command_lines(
    summary: RunSummary, commands: Iterable[tuple[str, str]], width: int | None
) -> Iterable[Text]:
    """Yields a line for the run's folder, and one for each suggested command.

    ``width`` is set only for the short summary, which saves space: it omits the folder if there are
    commands. It also omits the purposes if there is only one command, or if a line would not fit.
    """
    commands = list(commands)
    if summary.run_dir and not (width and commands):
        commands.insert(0, ("run folder", summary.run_dir))
    pad = max((len(purpose) for purpose, _ in commands), default=0) + 2
    if width and (not commands[1:] or any(2 + pad + cell_len(cmd) > width for _, cmd in commands)):
        pad = 0
    for purpose, command in commands:
        label = purpose.ljust(pad) if pad else ""
        yield Text(f"  {label}", style="dim").append(command, style="not dim bold")


def _full_summary(
    summary: RunSummary,
    scenario: Scenario | None,
    overview: Overview,
    short: ShortSummary,
    console: Console,
) -> Iterator[RenderableType]:
    """Yields the full summary: the short one, then the rows that it left out, then the tables."""
    marks = ASCII if console.options.ascii_only else UNICODE
    yield short.before_tables()
    title = [Row("title", summary.title)] if summary.title else []
    if rows := [*short.left_out, *overview.details, *title]:
        yield Text("\nDetails", style="bold")
        yield row_grid(rows, console)
    for part in _tables_and_sections(summary, scenario, overview, marks):
        if isinstance(part, Table):
            yield from table_section(part, console)
        else:
            yield part
    yield from _first_violation(summary)
    yield Text()
    yield from _provenance(summary, marks)
    yield short.verdict  # repeated, because the verdict at the top has scrolled away


def _tables_and_sections(
    summary: RunSummary, scenario: Scenario | None, overview: Overview, marks: Marks
) -> Iterator[Table | RenderableType]:
    """Yields the tables that the HTML report has too, mixed with sections for the terminal only."""
    # Most tables name parties by id, because full names would crowd out the other columns.
    ids, labelled = Ids(summary), with_party_labels(summary, summary.party_names)
    yield from (table for table in stage_tables(summary) if len(table.rows) > MAX_STAGES)
    yield money_tables.objective_table(summary, overview.story.recovery)
    yield money_tables.event_table(summary, names_of(summary, scenario))
    yield network_tables.node_table(summary, "nodes")
    yield network_tables.node_table(summary, "observers")
    yield network_tables.fault_table(summary)
    yield section("Traffic", traffic_table(summary, marks))
    yield network_tables.service_table(summary, MAX_ROWS)
    yield network_tables.outage_table(summary, MAX_ROWS)
    yield network_tables.baseline_table(summary)
    yield from money_tables.change_tables(summary, ids, MAX_ROWS)
    yield network_tables.watcher_table(summary)
    yield money_tables.auction_table(summary)
    yield from auction_sections(labelled.settlement.auctions, marks.good, marks.bad)
    if summary.money.totals:
        totals = settlements_view(labelled.money, marks.dot, summary.is_cut_short)
        yield section(money_tables.title_with_branch("Settlements", summary), totals)
        yield money_tables.subject_table(summary)
        yield money_tables.setback_table(summary, ids, MAX_ROWS)
    yield money_tables.liquidity_table(summary, ids, MAX_ROWS)
    yield money_tables.credit_table(summary, ids, MAX_ROWS)
    if log := labelled.settlement.log:
        lines = delay_lines(log, len(log.longest) + len(log.unsettled))
        lines.append("Under Settlements, a row is on time if it meets its day and any deadline.")
        yield section("Longest delays in the log", Text("\n".join(lines)))
    yield check_table(summary)
    yield expectation_table(summary)


def _schedule_sections(
    summary: RunSummary, run: ScheduleRun, console: Console
) -> Iterable[RenderableType]:
    """Yields the summary of a run of the protocol alone: what led to a violation, if there was one,
    and the checks."""
    options = console.options
    marks = ASCII if options.ascii_only else UNICODE
    yield Rule(Text(summary.scenario, style="bold"), characters="-" if options.ascii_only else "─")
    if summary.first_violation is None:
        yield Text(f"The protocol ran alone, without ledger or clients. {describe_ending(run)}")
    elif is_brief(run):
        yield Text("\n".join(account_lines(run, options.max_width)))
    else:
        yield Text(f"The protocol ran alone, for {run.steps:,} steps. Its timeline tells them.")
    yield from table_section(check_table(summary), console)
    yield Text()
    yield from _provenance(summary, marks)
    yield verdict_line(summary, marks, verdict(summary))
    for note in notes(summary):
        yield Text(f"  {note}", COLOURS["warning"])


def _provenance(summary: RunSummary, marks: Marks) -> Iterable[RenderableType]:
    """Yields the dim line that identifies the run: its seed, height, length and digest."""
    is_real = summary.world == "processes"
    how = "of real processes" if is_real else f"simulated in {summary.wall_s:.1f} s"
    facts = (
        f"seed {summary.seed}",
        f"height {summary.height}",
        f"{seconds(summary.virtual_time_us)} {how}",
        f"digest {summary.digest[:16]}",
    )
    # A run of the protocol alone is defined by its list of events. Its seed is omitted, because it
    # is not the seed with which a search found the run.
    yield Text("  " + f" {marks.dot} ".join(facts[1:] if summary.schedule else facts), style="dim")
    if summary.settling_us:
        words = f"went on for {seconds(summary.settling_us)} after its end to settle what was open"
        yield Text(f"  {words}", style="dim")


def _first_violation(summary: RunSummary) -> Iterable[RenderableType]:
    """Yields a section on the first violation of a check: when and where, and what it means."""
    violation = summary.first_violation
    if violation is not None and violation.check in {check.name for check in counted(summary)}:
        where = f"at {summary.clock.at(violation.at_us)}"
        where += f", node {node_display_name(violation.node)}" if violation.node else ""
        where += f", height {violation.height}" if violation.height else ""
        meaning = "\n".join(violation.stall.sentences) if violation.stall else violation.meaning
        yield section(f"First violation: {violation.check} {where}", Text(meaning))
