"""Collects all questions about a refused file in one message, with a mapping to fill in.

The mapping has the options that the scenario gave, and a "?" for each answer. It never has an
answer itself, so pasting it unread can't misread the file. To find the questions that lie behind
the first one, the file is read again on trial with example answers, which are then discarded.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import groupby, islice, zip_longest
from typing import Any, Final

from msgspec.structs import replace

from scenarios.files.advice import assignments, merged
from scenarios.files.decoding.sheets import FileError, Sheet
from scenarios.files.options import IGNORE, OPEN, OptionNeeded, Reading, answered
from scenarios.files.references import FRAME
from scenarios.files.remedies import explained
from scenarios.files.summary import FileSummary
from scenarios.syntax.earlier_amounts import EarlierReading
from scenarios.syntax.toml_writer import inline

MAX_TRIALS: Final = 30
"""The maximum number of times that a refused file is read again."""
MAX_UNSAMPLED: Final = 5_000
"""Trials read only a sample of a table with more rows than this, or ten times as many cells."""
_ENDS: Final = 500
_VALUES: Final = 100

_CHOICES: Final = {
    "units.amount": 'a currency, a scale or both, like "EUR", "ones" or "EUR million"',
    "units.latency": '"ms", "us" or "s"',
    "defaults.asset": "a currency's code, or the id of a series",
    "defaults.custodian": 'the id of a dealer, for the role "investor"; or else role = "dealer"',
    "decimal": '"." or ","',
    "dates": '"day-first", "month-first" or "year-first"',
    "rounding": '"half-even", "half-up" or "down"',
    "time_format": '"unix", "unix-ms", "unix-us", or a strptime format',
}
"""The possible answers, for the options whose questions don't list them."""


def refusal(
    options: Reading,
    cause: FileError | None,
    unanswered: Mapping[str, Any],
    read: Callable[[Reading], Any],
) -> list[str]:
    """The lines of the message for a file that ``read`` refused with ``cause``, or that has
    ``unanswered`` options besides ``options``."""
    if cause is not None and not isinstance(cause, OptionNeeded):
        return [explained(cause, options)]
    trials = _Trials(read)
    asked, error = trials.after(options) if cause is None else trials.following(cause, options)
    paths = {path for it in asked for path in _paths(it.options)}
    for path in (it for it in _paths(unanswered) if it not in paths):
        entry: dict[str, Any] = {path[0]: {path[1]: OPEN} if path[1:] else unanswered[path[0]]}
        asked.append(OptionNeeded(f'{".".join(path)} is still "{OPEN}"', **entry))
    given = options.stated()
    task = f'needs an answer in place of each "{OPEN}"; delete those that do not apply, and write:'
    lines = [f"{options.file} {task}"]
    ordered = sorted(asked, key=lambda it: bool(it.guesses))
    for guesses, group in groupby(ordered, key=lambda it: it.guesses):
        if guesses:
            lines.append(f"# only if the meanings are like {inline(guesses)}, which is a guess:")
        lines += [f"# {line}" for it in group for line in _comment(it, options)]
    for question in asked:
        given = merged(merged(given, _masked(question.options)), question.certain)
    if error is not None:
        lines.append(f"# a trial with example answers ends at {explained(error, options)}")
    return [*lines, _written(given, options.summary.field)]


def settle_proposals(options: Reading, read: Callable[[Reading], Any]) -> None:
    """Turn the proposals about a file that was read into warnings and notes. Each setting is tried
    first, on the directory of ``options``, which must be as it was before the file was read."""
    summary = options.summary
    for proposal in summary.proposals:
        text = proposal.cause
        if proposal.alternative:
            condition, setting = proposal.alternative
            text += f"; {condition}{summary.advice.ending(proposal.cause, setting)}"
        try:
            read(_for_trial(options.assuming(proposal.setting)))
        except FileError:
            if not proposal.is_hint:
                summary.warn(text)
            continue
        advice = summary.advice.ending(proposal.cause, proposal.setting)
        report = summary.note if proposal.is_hint else summary.warn
        report(f"{text}; {proposal.condition}{advice}")
    summary.proposals.clear()


def _for_trial(options: Reading) -> Reading:
    """A copy of the options with which reading leaves no trace in the summary or the scenario."""
    return replace(
        options.resolved(),
        summary=FileSummary(file=options.file, decimals=options.decimals),
        directory=options.directory.detached(),
        earlier=EarlierReading({}),
        is_trial=True,
    )


class _Trials:
    """Reads a file repeatedly, each time with an example answer to the latest question."""

    def __init__(self, read: Callable[[Reading], Any]) -> None:
        self._read: Final = read
        self._left = MAX_TRIALS

    def after(self, options: Reading) -> tuple[list[OptionNeeded], FileError | None]:
        """The questions that ``options`` leave open, and an error that no option resolves."""
        if not self._left:
            return [], None
        self._left -= 1
        try:
            self._read(replace(_for_trial(options), is_strict=True))
        except OptionNeeded as question:
            return self.following(question, options)
        except FileError as error:
            return [], error
        return [], None

    def following(
        self, question: OptionNeeded, options: Reading
    ) -> tuple[list[OptionNeeded], FileError | None]:
        """``question``, and those that follow from any of its example answers that can be read."""
        outcomes = []
        for example in question.examples:
            if (further := options.assuming(example)) != options.resolved():
                outcomes.append(self.after(further))
                guesses = {k: it for k, it in example.get("meanings", {}).items() if it != IGNORE}
                for later in outcomes[-1][0]:
                    later.guesses = guesses | later.guesses
        readable = [it for it in outcomes if it[1] is None] or outcomes[:1] or [([], None)]
        asked = [] if question.is_spurious else [question]
        for later in (it for questions, _ in readable for it in questions):
            if not _is_covered(later, asked):
                asked.append(later)
        return asked, readable[0][1]


def sampled(sheet: Sheet) -> Sheet:
    """The rows of a long sheet that trials read: the first and last ones, and those that are the
    first with an empty cell or with one of a column's first values."""
    count, size = len(sheet.rows), sum(len(row.cells) for row in sheet.rows)
    if max(count, size // 10) <= MAX_UNSAMPLED:
        return sheet
    ends = min(_ENDS, 10 * _ENDS * count // size + 1)
    kept = {*range(ends), *range(count - ends, count)}
    for cells in zip_longest(*(row.cells for row in sheet.rows), fillvalue=""):
        values = {*islice(dict.fromkeys(cells), _VALUES), *([""] if "" in cells else ())}
        kept.update(map(cells.index, values))
    return replace(sheet, rows=tuple(sheet.rows[it] for it in sorted(kept)))


def _is_covered(question: OptionNeeded, asked: Sequence[OptionNeeded]) -> bool:
    """Whether the answers to the ``asked`` questions also answer ``question``."""
    own = question.options
    if any(isinstance(it, list) for it in own.values()):
        return any(it.options == own for it in asked)
    headers = {*own.get("columns", {}).values(), *own.get("where", ())}
    paths = {("meanings", it) for it in headers} if own.keys() <= {"columns", "where"} else None
    known = {path for it in asked for path in _paths(it.options)}
    return {*_paths(own)} <= known or bool(paths and paths <= known)


def _paths(options: Mapping[str, Any]) -> Iterator[tuple[str, ...]]:
    """Yield the name of each option, with the key for each entry of a table."""
    for name, value in options.items():
        yield from ((name, key) for key in value) if isinstance(value, dict) else [(name,)]


def _masked(options: Mapping[str, Any]) -> dict[str, Any]:
    """The options with a "?" in place of each value."""

    def mask(name: str, value: Any) -> Any:
        if isinstance(value, dict):
            return dict.fromkeys(value, OPEN)
        return [OPEN] * (len(value) if name == "header" else 1) if isinstance(value, list) else OPEN

    return {name: mask(name, value) for name, value in options.items()}


def _comment(question: OptionNeeded, options: Reading) -> list[str]:
    """A question with its example answer, its sample values and its choices."""
    example = answered(question.options)
    # A list without the scenario's entries would drop them if it were pasted.
    lists = {name: getattr(options, name) for name, it in example.items() if isinstance(it, list)}
    example = merged(lists, example)
    choices = (".".join(path) for path in _paths(question.options))
    return [
        f"{options.file}{question}" + (f": {assignments(example)}" if example else ""),
        *(f"  {it}" for it in question.details),
        *(f"  {it} is {_CHOICES[it]}" for it in choices if it in _CHOICES),
    ]


def _written(given: dict[str, Any], field: str) -> str:
    """A file's options as TOML, or as Python for a DataFrame."""
    if given.pop("text", None) is None or given["file"] != FRAME:
        return f"{field.rpartition('.')[2]} = {inline(given)}"
    return json.dumps(given, ensure_ascii=False).replace(f'"{FRAME}"', "frame", 1)
