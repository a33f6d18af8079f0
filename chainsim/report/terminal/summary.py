"""Renders a ``RunSummary`` for the terminal; every verdict is also readable without colour."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from rich.cells import cell_len
from rich.columns import Columns
from rich.console import Console, ConsoleOptions, Group, RenderableType
from rich.padding import Padding
from rich.rule import Rule
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.account import account_lines, is_brief
from chainsim.report.terminal.auction import auction_sections
from chainsim.report.terminal.baseline import baseline_table, change_lists
from chainsim.report.terminal.brief import tables
from chainsim.report.terminal.events import events_section
from chainsim.report.terminal.findings import findings
from chainsim.report.terminal.fork import fork_view
from chainsim.report.terminal.lanes import timeline
from chainsim.report.terminal.layout import (
    ASCII,
    COLOURS,
    MISSED,
    UNICODE,
    Marks,
    figure_rows,
    grid,
    section,
)
from chainsim.report.terminal.log_delays import delay_lines
from chainsim.report.terminal.queues import queue_rows
from chainsim.report.terminal.service import service_table
from chainsim.report.terminal.settlements import credit_table, liquidity_table, settlements_view
from chainsim.report.terminal.stall import observations
from chainsim.results.events.schedule_wording import ending
from chainsim.results.fork.wording import scope, side
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.judging.verdict import RESOURCES, counted, notes, result_line, verdict
from chainsim.results.measuring.measures import REASONS
from chainsim.results.measuring.window import lengthening
from chainsim.results.story.facts import story_of
from chainsim.results.story.names import Names, party_names
from chainsim.results.story.opening import opening
from chainsim.results.story.wording import sentences_of
from chainsim.results.summary import (
    CheckLine,
    ExpectationLine,
    FaultLine,
    NodeLine,
    RunSummary,
    WatcherLine,
)
from chainsim.results.summary_parts.schedule_values import ScheduleRun
from chainsim.support.text.moments import Clock
from chainsim.support.text.names import shown_node
from chainsim.support.text.parties import with_labels
from chainsim.support.text.prose import sentences
from chainsim.support.text.quantities import long_duration, plural, ppm_percent, seconds
from consensus.protocol import PROTOCOLS, known
from scenarios.schema import Scenario

MIN_SHOWN_WAIT_US: Final = 1_000
"""Shorter request delays are not shown."""

SCREEN_LINES: Final = 23
"""The lines that a terminal of 80x24 shows above its prompt."""

MAX_VERBS = 20
"""Later verbs that end as expected are counted among the scripted steps, and not listed."""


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
        body, offers = _short(summary, scenario, console, offers)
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
            yield section(title, _nodes(summary, nodes, marks, wide=options.max_width >= 120))
    if summary.faults:
        yield section("Injected faults", _faults(summary.faults, summary.clock))
    yield section("Traffic", _traffic(summary, marks))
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
        yield section("Light observers", _watchers(summary.watchers, marks))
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
    yield section("Checks", _checks(counted(summary), marks))
    if summary.expectations and summary.ended != "interrupted":
        yield section("Expectations", _expectations(summary.expectations, marks))
    if remarks := notes(summary):
        yield section("Notes", Text("\n".join(f"{marks.dot} {it}" for it in remarks)))
    yield Text()
    yield from _provenance(summary, marks)
    yield _verdict(summary, marks, verdict(summary))
    yield from _first_violation(summary)


def _short(
    summary: RunSummary, scenario: Scenario | None, console: Console, offers: list[Text]
) -> tuple[Group, list[Text]]:
    """The short summary and its commands. Its parts are always the same, and each has a limit."""
    marks = ASCII if console.options.ascii_only else UNICODE
    labelled, story = with_labels(summary, summary.party_names), story_of(summary, scenario)
    names = Names(summary, party_names(summary, scenario) if scenario else None)
    phrases = opening(labelled, story, names)
    has_failed = story.fork or story.outcome.violated
    digest = "" if has_failed else f"digest {summary.digest[:16]} {marks.dot} "
    parts: list[Sequence[RenderableType]] = [
        [_heading(summary)],
        [fork_view(story.fork, console)] if story.fork else [],
        [Text(text)] if (text := sentences(phrase.text for phrase in phrases)) else [],
        list(timeline(summary, story.recovery, scenario, console)),
        *tables(labelled, names, {phrase.topic for phrase in phrases}, console),
        list(findings(summary, names, console)),
        [
            _verdict(summary, marks, result_line(labelled)),
            Text(f"  {digest}--verbose prints everything", style="dim"),
        ],
    ]
    groups = [Group(*part) for part in parts if part]
    # What is said never depends on the room. A full screen only does without further commands,
    # and then without empty lines. A violation scrolls anyway.
    gaps = len(groups) - 1
    if not has_failed and len(console.render_lines(Group(*groups, *offers))) + gaps > SCREEN_LINES:
        offers = offers[:1]
        gaps = min(gaps, SCREEN_LINES - len(console.render_lines(Group(*groups, *offers))))
    body: list[RenderableType] = []
    for place, group in enumerate(groups):
        body.append(group)
        if 0 < len(groups) - 1 - place <= gaps:
            body.append(Text())
    return Group(*body), offers


def _heading(summary: RunSummary) -> Text:
    """Names the scenario, the network, the measured time and the seed."""
    # The story tells who joined or left later.
    founders = [node for node in summary.nodes if not node.terms or node.terms[0].from_height <= 1]
    size = plural(len(founders), "validator")
    protocol = summary.protocol.upper() if summary.protocol in PROTOCOLS else summary.protocol
    time = long_duration(summary.service.length_us or summary.virtual_time_us)
    if summary.world == "processes":
        time += " of real processes"
    if lengthened := lengthening(summary.service):  # The date would make the line too long.
        time += f" ({lengthened})"
    elif summary.clock.is_real and summary.world != "processes":
        time += f" from {summary.clock.date(0)}"
    facts = f": {size} under {protocol}, {time}, seed {summary.seed}"
    return Text.assemble((summary.scenario, "bold"), facts)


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
    yield section("Checks", _checks(summary.checks, marks))
    yield Text()
    yield from _provenance(summary, marks)
    yield _verdict(summary, marks, verdict(summary))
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


def _nodes(summary: RunSummary, nodes: Sequence[NodeLine], marks: Marks, *, wide: bool) -> Table:
    top, waits = max((node.height for node in summary.nodes), default=0), summary.waits()
    say = known(summary.protocol).say
    places = ("role", "city") if summary.shows_places else ()
    table = grid("node", *places, ">height", say(">view"), "state")
    for node in nodes:
        if branch := side(summary, node):
            state = Text(f"{marks.bad} {branch}", style="yellow")
        elif node.untraced:
            state = Text(f"{marks.open} unknown: no trace", style="dim")
        elif node.standing:
            state = Text(f"{marks.open} {node.standing}", style="dim")
        elif not node.up:
            state = Text(f"{marks.bad} down", style="red")
        elif node.id in summary.culprits:
            state = Text(f"{marks.bad} proven to have cheated", style="red")
        elif node.height < top:
            state = Text(f"{marks.bad} {top - node.height} behind", style="yellow")
        elif summary.ends_stalled:
            is_growing = summary.service.periods[-1].reason.kind == "empty-blocks"
            words = "decides only empty blocks" if is_growing else "stalled"
            state = Text(f"{marks.bad} {words}", style="yellow")
        elif summary.is_muted(node):
            state = Text(f"{marks.bad} only follows the chain", style="yellow")
        else:
            state = Text(f"{marks.good} caught up", style="green")
        if summary.is_muted(node):
            state.append("; stopped voting for good, so it counts as a failed validator")
        if node.up and not node.active and node in summary.nodes:
            state.append(say(", changing view"), style="yellow")
        if node.came_and_went:
            state.append(f", {node.came_and_went}")
        if node.id in waits:
            state.append(f"; waits for {waits[node.id]}")
        table.add_row(
            Text(node.id, style="bold"),
            *(getattr(node, name) for name in places),
            str(node.height) if node.up or node.standing else "",
            str(node.view) if node.up or node.standing else "",
            state,
        )
    if wide:
        table.padding = (0, 3, 0, 0)
    return table


def _faults(faults: Iterable[FaultLine], clock: Clock) -> Table:
    table = grid("fault", "nodes", ">from", ">until")
    for fault in faults:
        nodes = Text(fault.who + fault.at_standbys)
        if fault.no_effect:
            nodes.append("\n" if nodes else "").append(f"did nothing: {fault.no_effect}", "yellow")
        if fault.places:
            nodes.append(f": {', '.join(map(shown_node, fault.nodes))}", "dim")
        for line in fault.what_each_did(clock):
            nodes.append(f"\n{line}")
        if fault.censorship:
            nodes.append(f"\n{fault.censorship}")
        if fault.note:
            nodes.append(f"\n{fault.note}", "yellow")
        kind = f"{fault.kind}: {fault.behaviour}" if fault.behaviour else fault.kind
        table.add_row(kind, nodes, *fault.period(clock))
    for column in table.columns[2:]:
        column.no_wrap = True
    return table


def _traffic(summary: RunSummary, marks: Marks) -> Table:
    protocol = known(summary.protocol)
    table = grid("", "", header=False)
    gap = f" {marks.dot} "
    sent = summary.messages
    table.add_row(
        "messages",
        f"{sent.sent:,} sent{gap}{sent.delivered:,} delivered{gap}{sent.dropped:,} dropped",
    )
    table.add_row("by type", _counts(sent.by_type, first=protocol.course))
    work = summary.transactions
    counts = f"{work.total}{gap}{work.final:,} final{gap}{work.failed:,} refused"
    counts += f"{gap}{plural(work.repeats, 'repeat')}" if work.repeats else ""
    counts += f"{gap}{work.open:,} open" if work.open else ""
    table.add_row("transactions", counts)
    if work.without_result:
        table.add_row("no result", _counts(work.without_result))
    if executed := work.executed_without_result:
        table.add_row("", f"{executed:,} of these executed: the requests table has the codes")
    if work.failed or work.repeats:
        table.add_row("by code", _counts(work.by_code, first=("OK",)))
    if trades := summary.settlement.dvp:
        table.add_row("DvP trades", _counts(trades, first=tuple(trades)))
    if summary.settlement.queues:
        for row in queue_rows(summary.settlement.queues, gap, summary.obligations.decimals):
            table.add_row(*row)
    for row in figure_rows(summary, gap).items():
        table.add_row(*row)
    waits = {
        it: wait for it, wait in summary.load.waits_us.items() if wait.max >= MIN_SHOWN_WAIT_US
    }
    if waits.keys() - {"pool"}:
        lines = (
            f"{wait.requests:,} waited {REASONS.get(name, name)} (longest: {seconds(wait.max)})"
            for name, wait in waits.items()
        )
        table.add_row("requests", "\n".join(lines))
    if summary.finality_stages_us:
        stages = [f"{name} {seconds(us)}" for name, us in summary.finality_stages_us.items()]
        table.add_row("median steps", Columns(stages, padding=(0, 3)))
    changes, attempted = summary.view_changes, summary.view_changes_attempted
    count = f"{changes} completed{gap}{attempted} attempted" if attempted > changes else changes
    table.add_row(protocol.say("view changes"), str(count))
    for resource, label in RESOURCES.items():
        uses = [use for use in summary.resources if use.resource == resource and use.busy_ppm]
        if uses:
            use = max(uses, key=lambda use: use.busy_ppm)
            busy = f"{use.node}{gap}busy {ppm_percent(use.busy_ppm)}"
            table.add_row(f"busiest {label}", f"{busy}{gap}queued up to {seconds(use.max_wait_us)}")
    if summary.misbehaviour:
        caught = (f"{line.node}: {line.kind}" for line in summary.misbehaviour)
        table.add_row("caught", Text(gap.join(caught), style="yellow"))
    table.columns[0].style = "dim"
    table.columns[0].no_wrap = True
    return table


def _watchers(watchers: Iterable[WatcherLine], marks: Marks) -> Table:
    """A table of the proofs that each light observer verified."""
    table = grid("", "", header=False)
    for watcher in watchers:
        words = (
            f"{plural(watcher.receipts, 'receipt')} and {plural(watcher.balances, 'balance')} "
            f"proven up to height {watcher.height}"
        )
        if watcher.committee_changes:
            words += f" through {plural(watcher.committee_changes, 'committee change')}"
        text = Text(words)
        if watcher.skipped:
            text.append(f" {marks.dot} {plural(watcher.skipped, 'block')} skipped", style="yellow")
        if watcher.liars:
            text.append(
                f" {marks.dot} invalid answers from: {', '.join(watcher.liars)}", style="yellow"
            )
        if watcher.stopped:
            text.append(f" {marks.dot} {marks.bad} stopped: {watcher.stopped}", style="red")
        table.add_row(Text(watcher.id, style="bold"), text)
    return table


def _counts(counts: Mapping[str, int], first: tuple[str, ...] = ()) -> Columns:
    """Lays out ``name count`` pairs in columns, starting with the names in ``first``."""
    names = [name for name in first if name in counts]
    names += sorted(name for name in counts if name not in first)
    return Columns([f"{name} {counts[name]:,}" for name in names], padding=(0, 3))


def _findings(check: CheckLine) -> list[str]:
    """The text of each finding. A stall like the one before it only says who is stuck."""
    texts, previous = [], None
    for finding in check.findings:
        stall = finding.stall
        diagnosis = stall and (finding.category, finding.height, stall.cause)
        texts.append(stall.stuck if stall and diagnosis == previous else finding.text)
        previous = diagnosis
    return texts


def _checks(checks: Iterable[CheckLine], marks: Marks) -> Table:
    table = grid("", "", "", header=False)
    for check in checks:
        if check.judged:
            table.add_row(_mark(check.ok, marks), check.name, check.detail)
            for text in _findings(check)[1:]:  # the detail has the first
                table.add_row("", "", Text(f"{marks.dot} {text}"))
            if check.findings_omitted:
                table.add_row("", "", Text(f"{check.findings_omitted:,} not listed", style="dim"))
        else:
            detail = Text(f"{check.abstention}: {check.detail}", style="dim")
            table.add_row(Text(marks.open, style="dim"), Text(check.name, style="dim"), detail)
    return table


def _mark(ok: bool, marks: Marks) -> Text:
    if ok:
        return Text(marks.good, style="green")
    return Text(f"{marks.bad} FAILS", style="bold red")


def _expectations(lines: Iterable[ExpectationLine], marks: Marks) -> Table:
    """A table of expectations, with all passed script steps collapsed into one row."""
    table = grid("", "", header=False)
    smooth = 0
    verbs = 0
    for line in lines:
        verbs += line.subject == "verb"
        is_surplus = line.subject == "verb" and line.asked and verbs > MAX_VERBS
        if line.is_met and (line.subject == "step" or is_surplus):
            smooth += 1
            continue
        if not line.applicable:
            found = Text(f"{line.title}: {line.wanted}: {line.got}", style="dim")
            table.add_row(Text(marks.open, style="dim"), found)
            continue
        if not line.asked:
            found = Text(f"{line.name}: {line.got}; this doesn't fail the run")
            table.add_row(Text(marks.dot, style="dim"), found)
            continue
        words = Text(line.title)
        is_refusal = line.subject == "verb" and line.got != line.wanted  # it adds the reason
        label = "wanted " if is_refusal or not line.is_met else ""
        words.append(f": {label}{line.shown.wanted}", style="dim")
        if not line.is_met or not (line.got == line.wanted or line.subject == "liveness"):
            words.append(f", got {line.shown.got}")
        if line.covered:
            words.append(f" ({line.covered})", style="dim")
        table.add_row(Text(MISSED, "yellow") if line.missed else _mark(line.ok, marks), words)
    if smooth:
        steps = plural(smooth, "scripted step")
        table.add_row(_mark(True, marks), f"{steps} got the code that the script expects")
    return table


def _verdict(summary: RunSummary, marks: Marks, words: str) -> RenderableType:
    tone = outcome_of(summary).tone
    return Text(f"{marks.of(tone)} {words}", f"bold {COLOURS[tone]}")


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
