"""Compares two or more recorded runs value by value, for ``chainsim compare``.

It reads the files of the runs (summary, scenario, trace) and executes nothing. The result is a
table with a row for each setting, figure, check and so on, and a column for each run. Values that
depend on the machine (wall time, folder) are ignored.

The traces of two runs of the same scenario are also compared, up to their first difference. Only
*milestones* count: records of progress, such as an executed block, but not of single messages.
"""

import tomllib
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import product, zip_longest
from pathlib import Path
from typing import Any, Final

import msgspec

from chainsim.report.comparison import compared_amounts
from chainsim.report.comparison.compared_figures import figure_change, number_change
from chainsim.report.comparison.compared_money import Effect, comparable_harms, has_comparable_money
from chainsim.report.comparison.compared_settings import (
    ABSENT,
    align_documents,
    edits_of,
    without_origins,
)
from chainsim.report.comparison.comparison_words import comparison_text, effect_of_change
from chainsim.report.comparison.run_names import names_by_difference
from chainsim.report.replay.observed import read_summary
from chainsim.report.wording.network.fork import side
from chainsim.report.wording.outcome.verdict import counted, counted_expectations
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.variants.settings import Settings
from chainsim.results.judging import remedy
from chainsim.results.storage import run_folder
from chainsim.results.values.money.totals import Line, Part, TotalHarm
from chainsim.results.values.summary import RunSummary
from chainsim.runs.replay import NOT_MILESTONES, Difference, milestones, record_text
from chainsim.support.text.amounts import Units
from chainsim.support.text.quantities import long_duration, seconds
from chainsim.trace.shared_start import shared_start
from scenarios.tables.metrics import METRICS

ITEM_KEYS: Final = ("kind", "series", "reference", "debtor", "creditor", "bid")
"""The fields that identify an item (an obligation, auction, bid or log row) in the lists of
``summary.settlement``, so that the same item is compared across runs."""
MONEY: Final = "money"
"""The name of the section that totals the settlements by asset and outcome."""
MAIN_FIGURES: Final = (
    "time_down", "load_throughput", "finality_p50", "finality_p99", "transactions_failed",
    "transactions_open", "uptime_ppm", "longest_wait", "view_changes", "messages_sent",
)  # fmt: skip
"""The figures of a short comparison, the most important first."""
SERVICE_FIGURES: Final = ("uptime_ppm", "time_down", "longest_wait")
"""The figures at the top of the page."""


class ComparedRow(msgspec.Struct, frozen=True):
    """One compared quantity, with its value in each run."""

    section: str
    name: str
    values: tuple[str, ...]
    change: str = ""
    """The difference from the first run to the second, if exactly two numbers are compared."""
    readable: tuple[str, ...] = ()
    """The values with separators and units, if ``values`` are raw fields for ``--json``."""
    topic: str = ""
    """A stable id by which outputs can pick this row: a figure's name, or a field of the
    summary."""
    is_in_all: bool = True
    """False for a figure that some run lacks."""

    @property
    def shown(self) -> tuple[str, ...]:
        """The values for people."""
        return self.readable or self.values

    @property
    def equal(self) -> bool:
        """Whether the value is the same in all runs."""
        return len(frozenset(self.values)) == 1

    @property
    def itemises_money(self) -> bool:
        """Whether the row is about single payments, whose totals are in the section ``MONEY``."""
        is_detail = self.name.startswith(("obligations.", "value_date."))
        return self.section == "settlement" and is_detail


class Divergence(msgspec.Struct, frozen=True):
    """The first trace event at which a run differs from the first compared run, if any."""

    run: str
    difference: Difference | None
    compared: int
    """Number of equal milestones before the difference."""


class Comparison(msgspec.Struct, frozen=True):
    """The result of comparing runs, including the rows that are equal."""

    runs: tuple[str, ...]
    rows: tuple[ComparedRow, ...]
    partings: tuple[Divergence, ...]
    """The result of comparing the first run's trace with that of each other run of its scenario."""
    words: str = ""
    """Plain-language summary; empty for equal runs in which no money failed or was late."""
    title: str = ""
    effect: Effect | None = None
    """The effect of changed settings; set if there are two runs that differ in such settings."""
    failures: tuple[ComparedRow, ...] = ()
    """Rows that name each run's failed checks and unmet expectations, if any run has some."""

    @property
    def differing(self) -> tuple[ComparedRow, ...]:
        """The rows whose values differ between runs."""
        return tuple(row for row in self.rows if not row.equal)

    @property
    def main_rows(self) -> tuple[ComparedRow, ...]:
        """The rows of a short comparison, the most important first."""
        money = [row for row in self.differing if row.section == MONEY]
        by_topic = {row.topic: row for row in self.differing}
        figures = [by_topic[name] for name in MAIN_FIGURES if name in by_topic]
        return (*self.failures, *money, *figures)

    @property
    def top_rows(self) -> tuple[ComparedRow, ...]:
        """The rows with which the page begins, whether or not they differ."""
        by_topic = {row.topic: row for row in self.rows}
        figures = [by_topic[name] for name in SERVICE_FIGURES if name in by_topic]
        return (*self.failures, *figures, *(row for row in self.rows if row.section == MONEY))

    @property
    def equal(self) -> bool:
        return not self.differing and all(p.difference is None for p in self.partings)


def compare(
    folders: Sequence[Path], labels: Sequence[str] = (), *, name_by_difference: bool = False
) -> Comparison:
    """Compares run folders in the given order. Raises ``NoSummary``.

    The runs are named by ``labels``, or else by their folders. ``name_by_difference`` prefers
    names such as "with crash" to the folders.
    """
    summaries = [read_summary(folder) for folder in folders]
    scenarios = map(_scenario, folders, summaries)
    documents = align_documents([without_origins(scenario) for scenario in scenarios])
    # For each run's scenario: its fields as raw texts (``stated``), and as texts for people.
    stated = [dict(_flatten(document)) for document in documents]
    wordings = list(map(Settings, documents, (run.clock for run in summaries)))
    shown = map(compared_amounts.settings, (run.units for run in wordings), stated)
    settings = _rows("scenario", stated, list(shown))
    changed = [(row.name, *row.values) for row in settings if not row.equal]
    if name_by_difference and not labels:
        labels = names_by_difference(summaries, documents, wordings, edits_of(changed))
    names = tuple(labels) or run_display_names(folders)
    rows = [*_money_rows(summaries), *_figure_rows(summaries)]
    for section, values_of in SECTIONS.items():
        readable = [READABLE[section](run) for run in summaries] if section in READABLE else []
        rows += _rows(section, [values_of(summary) for summary in summaries], readable)
    rows += _identity_rows(summaries)
    if len({summary.version for summary in summaries}) > 1:
        added = _added_checks(summaries)
        rows = [row for row in rows if row.section != "checks" or row.name not in added]
    partings = tuple(_divergences(folders, summaries, names))
    title = " / ".join(dict.fromkeys(run.title or run.scenario for run in summaries))
    failures = tuple(_failure_rows(summaries))
    compared = Comparison(names, (*settings, *rows), partings, title=title, failures=failures)
    # Equal runs get no summary in words, unless they have losses or a fork to report.
    has_losses = any(run.money.count("failed") + run.money.count("late") for run in summaries)
    if compared.equal and not has_losses and not any(run.fork for run in summaries):
        return compared
    effect = effect_of_change(summaries, changed)
    words = comparison_text(names, summaries, changed, wordings, effect)
    return msgspec.structs.replace(compared, words=words, effect=effect)


def run_display_names(folders: Sequence[Path]) -> tuple[str, ...]:
    """Display names for run folders: the folder name, or the path if names collide."""
    names = [folder.resolve().name for folder in folders]
    return tuple(
        folder.as_posix() if names.count(name) > 1 else name
        for name, folder in zip(names, folders, strict=True)
    )


def _rows(
    section: str, raw: Sequence[dict[str, str]], readable: Sequence[dict[str, str]]
) -> list[ComparedRow]:
    """Builds a row for each quantity that any run has. ``raw`` and ``readable`` have a mapping from
    name to text for each run; ``readable`` is empty if the raw texts are fit to show."""

    def values(runs: Sequence[dict[str, str]], name: str) -> tuple[str, ...]:
        return tuple(run.get(name, ABSENT) for run in runs)

    return [
        ComparedRow(section, key, values(raw, key), "", values(readable, key)) for key in _keys(raw)
    ]


def _identity_rows(summaries: Sequence[RunSummary]) -> Iterator[ComparedRow]:
    """Yields the rows that identify each run and say how it ended."""
    fields = ("scenario", "seed", "version", "digest", "state_root", "ended", "exit_code", "world")
    for field in fields:
        values = tuple(str(getattr(summary, field)) for summary in summaries)
        yield ComparedRow("run", field.replace("_", " "), values, topic=field)


def _failure_rows(summaries: Sequence[RunSummary]) -> Iterator[ComparedRow]:
    """Yields a row of failed checks and one of unmet expectations, unless no run has any."""
    failed, unmet = [], []
    for summary in summaries:
        failed.append([check.name for check in counted(summary) if not check.ok])
        unmet.append([line.title for line in counted_expectations(summary) if not line.is_met])
    for label, runs in (("failed checks", failed), ("not met", unmet)):
        if any(runs):
            yield ComparedRow("run", label, tuple(map(_first_and_count, runs)))


def _first_and_count(names: Sequence[str]) -> str:
    first, *others = names or ["none"]
    return f"{first} and {len(others):,} more" if others else first


def _added_checks(summaries: Sequence[RunSummary]) -> set[str]:
    """Returns the names of the checks that only some of the runs have, and that never fail. Between
    runs of different chainsim versions, these don't count as a difference."""
    lines = [line for summary in summaries for line in summary.checks]
    runs = Counter(line.name for line in lines)
    failed = {line.name for line in lines if not line.ok}
    return {name for name, count in runs.items() if count < len(summaries)} - failed


def _money_rows(summaries: Sequence[RunSummary]) -> Iterator[ComparedRow]:
    """Yields a row for each asset and outcome (such as late) that any run has, and rows for mean
    delays, urgent payments and intraday credit."""
    runs = [summary.money for summary in summaries] if has_comparable_money(summaries) else []
    lines = [{line.asset: line for line in money.totals} for money in runs]
    headings: list[tuple[Part, str]] = [*wording.HEADINGS.items(), ("delayed", "delayed, not late")]
    for asset, (column, heading) in product(_keys(lines), headings):
        parts = [by_asset.get(asset, Line(asset=asset)).shown(column) for by_asset in lines]
        if any(parts):
            texts = tuple(
                f"{wording.value(money, part, asset)} ({part.count:,})" if part else "0"
                for money, part in zip(runs, parts, strict=True)
            )
            label = heading
            if column == "on_time" and not all(money.details.had_deadlines for money in runs):
                label = "settled, not late"
            elif column == "failed" and any(money.blocked for money in runs):
                label = "failed or blocked"
            yield ComparedRow(MONEY, f"{asset} {label}", texts)
    # Compare mean delays only if all runs have them; early releases didn't record them.
    if all(money.total_harm for money in runs):
        delays = [_delays(remedy.unblocked(harm)) for harm in comparable_harms(runs)]
        yield from _rows(MONEY, delays, [])
    urgent = tuple(", ".join(wording.urgent(money)) for money in runs)
    if any(urgent):
        yield ComparedRow(MONEY, "urgent payments", tuple(words or "none" for words in urgent))
    credit = tuple("; ".join(credit_wording.totals(money)) for money in runs)
    if any(credit):
        yield ComparedRow(MONEY, "intraday credit", tuple(words or "none" for words in credit))


def _delays(harms: Sequence[TotalHarm]) -> dict[str, str]:
    delays = {}
    for harm in harms:
        if harm.mean_delay_us is not None:
            bound = "at least " if harm.delay_at_least else ""
            delays[f"{harm.asset} mean delay"] = bound + long_duration(harm.mean_delay_us)
    return delays


def _settlement_fields(summary: RunSummary, *, is_readable: bool = False) -> dict[str, str]:
    """Flattens ``summary.settlement``, except for its ``baseline`` fields, which describe the
    companion run without faults."""
    document = msgspec.to_builtins(summary.settlement)
    if is_readable:
        document = compared_amounts.settlement(
            document, Units(decimals=summary.obligations.decimals)
        )
    fields = _flatten(document, keys=ITEM_KEYS)
    return {path: value for path, value in fields if "].baseline." not in path}


def _figure_rows(summaries: Sequence[RunSummary]) -> Iterator[ComparedRow]:
    """Yields a row for each measurement, such as uptime, and then for the stages of finality, the
    result codes and the message types."""
    measured = [summary.displayed for summary in summaries]
    for name, metric in METRICS.items():
        figures = [by_name.get(name) for by_name in measured]
        if metric.is_listed and not metric.per_asset and any(figures):
            texts = tuple(
                ABSENT if figure is None else f"{figure}{summary.service_note(name)}"
                for figure, summary in zip(figures, summaries, strict=True)
            )
            yield ComparedRow(
                "figures",
                metric.label,
                texts,
                figure_change(figures),
                topic=name,
                is_in_all=all(figures),
            )
    yield from _numbers("of which", [run.finality_stages_us for run in summaries], seconds)
    yield from _numbers("code", [run.transactions.by_code for run in summaries], "{:,}".format)
    yield from _numbers("sent", [run.messages.by_type for run in summaries], "{:,}".format)


def _numbers(
    label: str, runs: Sequence[dict[str, int]], show: Callable[[int], str]
) -> Iterator[ComparedRow]:
    """Yields a row, named "``label`` key", for each key in any of the runs' mappings."""
    for name in _keys(runs):
        values = [run.get(name) for run in runs]
        shown = tuple(ABSENT if value is None else show(value) for value in values)
        yield ComparedRow("figures", f"{label} {name}", shown, number_change(values, show))


def _check_verdicts(summary: RunSummary) -> dict[str, str]:
    return {
        line.name: _verdict(line.ok, line.detail)
        if line.judged
        else f"{line.abstention}: {line.detail}"
        for line in summary.checks
    }


def _expectation_verdicts(summary: RunSummary, *, is_readable: bool = False) -> dict[str, str]:
    applicable = (line for line in summary.expectations if line.applicable)
    pairs = ((line, line.shown if is_readable else line) for line in applicable)
    return {
        line.name: _verdict(line.is_met, f"{texts.wanted}, got {texts.got}")
        for line, texts in pairs
    }


def _verdict(ok: bool, detail: str) -> str:
    return f"{'holds' if ok else 'FAILS'}: {detail}"


def _final_node_states(summary: RunSummary) -> dict[str, str]:
    """Returns each node's state at the end of the run, like "height 12, view 1" or "down"."""
    return {
        node.id: (f"height {node.height}, view {node.view}" if node.up else "")
        + ("unknown" if node.untraced else "" if node.up else node.standing or "down")
        + ("" if node.active or not node.up else ", changing view")
        + (f", {node.came_and_went}" if node.came_and_went else "")
        + (f", {side(summary, node)}" if summary.fork and node.up else "")
        for node in (*summary.nodes, *summary.observers)
    }


SECTIONS: Final[dict[str, Callable[[RunSummary], dict[str, str]]]] = {
    "checks": _check_verdicts,
    "expectations": _expectation_verdicts,
    "misbehaviour": lambda s: {f"{line.node}: {line.kind}": "proven" for line in s.misbehaviour},
    "validators": _final_node_states,
    "settlement": _settlement_fields,
}
"""Extracts each section's values from a summary; shown in order after scenario and figures."""

READABLE: Final[dict[str, Callable[[RunSummary], dict[str, str]]]] = {
    "expectations": partial(_expectation_verdicts, is_readable=True),
    "settlement": partial(_settlement_fields, is_readable=True),
}
"""Extracts the same values for people, in the sections that have raw amounts."""


def _scenario(folder: Path, summary: RunSummary) -> dict[str, Any]:
    """The document of the resolved scenario; empty if it can't be read."""
    try:
        document = tomllib.loads((folder / run_folder.SCENARIO).read_text(encoding="utf-8"))
    except OSError, ValueError:
        return {}
    # A scenario that names no rules ran under the latest of its release, so equal files can differ.
    if isinstance(genesis := document.get("genesis"), dict):
        genesis.setdefault("rules_version", summary.rules_version)
    return document


def _flatten(value: Any, path: str = "", keys: Sequence[str] = ()) -> Iterator[tuple[str, str]]:
    """Flattens nested data into (path, text) pairs, such as ``faults[0].at`` and ``3s``."""
    if isinstance(value, dict):
        for name, item in value.items():
            yield from _flatten(item, f"{path}.{name}" if path else name, keys)
    elif isinstance(value, list | tuple):
        for label, item in _label_items(value, keys):
            yield from _flatten(item, f"{path}[{label}]", keys)
    elif value is not None:
        yield path, str(value)


def _label_items(items: Sequence[Any], keys: Sequence[str]) -> Iterator[tuple[str, Any]]:
    """Labels each item of a list with its fields ``keys``, or else with its position, so that items
    of two runs are matched even if their order differs."""
    seen = Counter[str]()
    for position, item in enumerate(items):
        fields = item if isinstance(item, dict) else {}
        if label := " ".join(str(fields[key]) for key in keys if fields.get(key)):
            seen[label] += 1
            label += f" ({seen[label]})" if seen[label] > 1 else ""
            yield (
                label,
                {name: val for name, val in fields.items() if name not in keys and val != ""},
            )
        else:
            yield str(position), item


def _keys(mappings: Any) -> list[str]:
    """The keys of all mappings, in order of first appearance."""
    return list(dict.fromkeys(name for values in mappings for name in values))


def _divergences(
    folders: Sequence[Path], summaries: Sequence[RunSummary], names: Sequence[str]
) -> Iterator[Divergence]:
    first = folders[0] / run_folder.TRACE
    for folder, summary, name in zip(folders[1:], summaries[1:], names[1:], strict=True):
        second = folder / run_folder.TRACE
        if summary.scenario == summaries[0].scenario and first.exists() and second.exists():
            yield _divergence(name, first, second)


def _divergence(name: str, first: Path, second: Path) -> Divergence:
    shared = shared_start(first, second, uncounted=NOT_MILESTONES)
    compared = shared.records
    if shared.is_complete:
        return Divergence(name, None, compared)
    # Different text may still have equal milestones, for instance at another trace level.
    rests = (milestones(trace, start_bytes=shared.size_bytes) for trace in (first, second))
    for mine, other in zip_longest(*rests):
        if mine != other:
            difference = Difference(compared, record_text(mine), record_text(other))
            return Divergence(name, difference, compared)
        compared += 1
    return Divergence(name, None, compared)


def verdict(compared: Comparison) -> str:
    """One line that says how many of the compared values differ."""
    if compared.equal:
        count = max((parting.compared for parting in compared.partings), default=0)
        recorded = f" and {count:,} milestones" if count else ""
        return f"equal: {len(compared.rows):,} values{recorded}"
    count = len(compared.differing)
    return f"{count:,} of {len(compared.rows):,} values differ"
