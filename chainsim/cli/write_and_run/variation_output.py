"""Prints the results of ``run --vary``, which runs a scenario with several values of its settings.

A ``RunRow`` has the figures of one run, and a ``Point`` is one combination of the varied settings,
which may run with several seeds. A *capacity search* varies the rate of requests, to find the
highest that the network can serve.
"""

from collections import Counter
from collections.abc import Sequence
from itertools import chain

from rich.text import Text

from chainsim.api.capacity import Capacity
from chainsim.cli.common import options, output
from chainsim.cli.write_and_run.variation_table import (
    HARMS,
    MONEY,
    NOTE,
    ResultColumn,
    brief_tables,
    hold_up_note,
    load_tables,
    tables,
    verdict_of,
)
from chainsim.report.terminal import layout
from chainsim.report.wording.network.steady_load import load_limit_of
from chainsim.studies.planning.medians import group_by_point
from chainsim.studies.planning.money import HARM_PHRASES
from chainsim.studies.planning.variation import Point, RunRow, texts_of
from chainsim.support.change_options import OPTIONS
from chainsim.support.text.quantities import plural
from scenarios.tables.metrics import PROGRAMME_PEAKS


def show_rows(rows: Sequence[RunRow], further: Sequence[ResultColumn], *, tests_load: bool) -> None:
    """Prints the table of the runs, with its footnotes.

    ``further`` has the extra columns of a capacity search, and is otherwise empty. ``tests_load``
    says whether the runs are load tests, made with ``--rate`` or ``--duration``.
    """
    console, is_brief = output.console(), not options.is_verbose()
    if tests_load:
        parts = list(load_tables(rows, console.width, further, is_brief=is_brief))
    elif is_brief:
        parts = list(brief_tables(rows, console.width, further))
    else:
        parts = list(tables(rows, console.width, further))
    for number, table in enumerate(parts):
        if number:
            console.print()
        console.print(table)
    # The rest are footnotes, each printed only if the table has something that needs it.
    console.print("--verbose prints every figure" if is_brief else NOTE, style="dim")
    if any(row.load and row.load.served_per_hour and not row.load.keeps_up for row in rows):
        console.print("~ an estimate: the load fell behind, or was too short to tell", style="dim")
    if tests_load and not further:
        _show_load_notes(rows)
    if note := hold_up_note(rows):
        console.print(note, style="dim")
    _show_median_notes(rows, is_search=bool(further))
    _show_outcome_notes(rows)


def _show_median_notes(rows: Sequence[RunRow], *, is_search: bool) -> None:
    """Prints how the table combines several seeds of one point, if it does."""
    console, points = output.console(), group_by_point(rows)
    if len(rows) == len(points):
        return
    seeds = "the seeds that tried a value" if is_search else f"{len(rows) // len(points)} seeds"
    is_even = any(len(runs) % 2 == 0 for runs in points.values())
    which = ": the better of the two middle values" if is_even else ""
    console.print(f"medians of {seeds}{which}", style="dim")
    if any(harm in MONEY for row in rows for harm in row.money.harms):
        console.print("amounts of money are those of the worst seed", style="dim")


def _show_outcome_notes(rows: Sequence[RunRow]) -> None:
    """Prints what the table's verdicts mean, and the runs' forks, idle faults and warnings."""
    console = output.console()
    for harm, verdict in HARMS.items():
        if verdict in map(verdict_of, rows):
            console.print(f"{verdict}: no violation, but {HARM_PHRASES[harm]}", style="yellow")
    warned = [row for row in rows if verdict_of(row) == "warning"]
    if concerns := dict.fromkeys(chain.from_iterable(row.concerns for row in warned)):
        note = f"no violation, but concerns ({', '.join(concerns)}); a run alone explains them"
        console.print(f"warning: {note}", style="yellow")
    if any(row.verdict == "unmet" for row in rows):
        console.print("unmet: no violation, but an expectation of the scenario failed", style="dim")
    if forks := sum(bool(row.money.story and row.money.story.fork) for row in rows):
        note = "their figures describe only one branch"
        console.print(f"the ledger forked in {forks} of {len(rows)} runs; {note}", style="red")
    if any(row.rising.difference(PROGRAMME_PEAKS) for row in rows):
        console.print("at least: a lower bound, because requests were still pending", style="dim")
    for fault, runs in Counter(fault for row in rows for fault in set(row.idle)).items():
        console.print(f"did nothing in {runs} of {len(rows)} runs: {fault}", style="yellow")
    for warning, runs in Counter(warning for row in rows for warning in row.warnings).items():
        console.print(Text(f"warning in {runs} of {len(rows)} runs: {warning}", style="yellow"))


def _show_load_notes(rows: Sequence[RunRow]) -> None:
    """Says how to relieve each run's bottleneck, or that no run reached its capacity."""
    console = output.console()
    loads = [row.load for row in rows if row.load]
    if any(load.transactions_each > 1 for load in loads):
        console.print("rates are of trades, each of which takes several transactions", style="dim")
    details: dict[Point, str] = {}  # Each setting gets the note of its first seed that fell behind.
    for row in rows:
        if row.load and (limit := load_limit_of(row.load)) and limit.detail:
            details.setdefault(row.settings, limit.detail)
    for point, detail in details.items():
        console.print(Text(f"{', '.join(texts_of(point))}: {detail}", "dim"))
    if count := sum(bool(load.probed_us) for load in loads):
        note = "the load was repeated for longer to get the rate served and verdict"
        console.print(f"in {plural(count, 'run')}, {note}", style="dim")
    if all(load.keeps_up for load in loads):
        remedy = f'{OPTIONS.rate} 500..5000 --limit "p99 < 1s" searches for it'
        console.print(f"no run reached its capacity; {remedy}", style="dim")


def show_conclusion(point: Point, answer: Capacity) -> None:
    """Prints the result of the capacity search that was made with the settings ``point``."""
    console = output.console()
    settings = f"{', '.join(texts_of(point))}: " if point else ""
    console.print(Text(f"\n{settings}{answer.verdict}", "bold"))
    details = layout.borderless_table("", "", header=False)
    for label, text in answer.details:
        details.add_row(f"  {label}", text)
    console.print(details)
