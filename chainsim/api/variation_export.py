"""Formats the results of ``chainsim run --vary`` as CSV and JSON.

That command runs each combination of some settings, and a ``RunRow`` has the figures of one run.
``answer`` is the result of a capacity search (``--limit``), if there was one. Times are in
microseconds, and rates per hour. The manual is generated from the lists in the docstrings here.
"""

import csv
import io
import re
from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec.structs import asdict, replace

from chainsim.api.capacity import Capacity
from chainsim.api.varying import csv_lines
from chainsim.studies.planning.capacity.search import Capacity as OneSeed
from chainsim.studies.planning.money import Money
from chainsim.studies.planning.variation import RunRow
from chainsim.support.text.foreign import sanitise_cell
from scenarios.tables.metrics import METRICS

ExtraCells = Sequence[dict[str, object]]
"""For each run, the extra columns that a ranking or a capacity search adds; may be empty."""

_NUMBER: Final = r"[0-9]+(\.[0-9]+)?"
_SIGNED: Final = re.compile(rf"[-+]({_NUMBER}( ?%)?|({_NUMBER} ?(us|ms|s|min|m|h|d|y) ?)+)")
"""Matches a signed number, percentage or duration, which is harmless in a spreadsheet."""


def as_csv(rows: Sequence[RunRow], answer: Capacity | None, extra: ExtraCells = ()) -> str:
    """Formats the results of ``run --vary`` as CSV, one row per run."""
    lines = csv_lines(rows)
    for line, cells in zip(lines, extra if answer is None else search_cells(answer), strict=False):
        line.update(cells)
    written = io.StringIO()
    writer = csv.DictWriter(written, list(lines[0]), lineterminator="\n")
    writer.writerow({heading: sanitise_cell(heading) for heading in lines[0]})
    writer.writerows({heading: _cell(value) for heading, value in line.items()} for line in lines)
    return written.getvalue()


def search_cells(answer: Capacity) -> ExtraCells:
    """The cells that a capacity search adds to each of its runs."""
    capacities = {seed.seed: _capacity(seed)["holds_up_to"] for seed in answer.seeds}
    return [
        {"failure": trial.failure, "holds_up_to": capacities[trial.row.seed]}
        for trial in answer.trials
    ]


def _cell(value: object) -> object:
    """Escapes text that a spreadsheet would take for a formula, except a signed quantity."""
    return value if _SIGNED.fullmatch(str(value)) else sanitise_cell(value)


def as_json(
    rows: Sequence[RunRow], answer: Capacity | None, extra: ExtraCells = ()
) -> dict[str, object]:
    """The results of ``run --vary`` for JSON: every run, and any capacity that was found.

    - ``runs``: One object for each run; in a ranking, the worst first.
    - ``point``: In each run, the varied settings as text.
    - ``figures``: In each run, the known built-in figures, named as in Python's ``run.figures``.
    - ``rising``: In each run, the sorted names of the figures that are only lower bounds.
    - ``setting``, ``limit``: In a capacity search, the path that is searched, and the limit.
    - ``seeds``: The fields of a capacity search for each seed. The top level has them for the seed
      with the lowest result.
    - ``failure``: In each run of a search, and in its CSV, the reason why the value failed; empty
      if it passed.

    The commands add these fields:

    - ``interrupted``: True after Ctrl-C.
    - ``ranked_by``: The figure of a ranking.
    - ``searches``: If another setting has a list of values, one search for each, with its
      ``point``.
    """
    rows = [
        replace(row, money=_exported(row.money), estimate=row.estimate and _exported(row.estimate))
        for row in rows
    ]
    runs = [{"point": row.point, **asdict(row), "rising": sorted(row.rising)} for row in rows]
    for run, cells in zip(runs, extra, strict=False):
        run.update(cells)
    for run, row in zip(runs, rows, strict=True):
        del run["settings"]  # ``point`` has them as text
        run["figures"] = {name: value for name in METRICS if (value := row.value(name)) is not None}
    if answer is None:
        return {"runs": runs}
    for run, trial in zip(runs, answer.trials, strict=True):
        run["failure"] = trial.failure
    return {
        "setting": answer.path,
        "limit": str(answer.limit),
        **_capacity(replace(answer.lowest, failed=answer.failed, is_finished=answer.is_finished)),
        "seeds": [_capacity(seed) for seed in answer.seeds],
        "runs": runs,
    }


def _capacity(search: OneSeed) -> dict[str, object]:
    """The result of a capacity search with one seed.

    - ``seed``: The seed of this search.
    - ``holds_up_to``: The result; null after Ctrl-C. In CSV, each line has that of its own seed.
    - ``load_us``: The length of the load that confirmed the result.
    - ``fails_at``: The lowest value that failed.
    - ``failure``: ``limit`` if that value missed the limit, a check or an expectation, or
      ``backlog`` if the network didn't keep up.
    - ``overloaded``: The estimated throughput under overload, if it caps the result.
    - ``bottleneck``: What limits the capacity, or the candidates if it was not tested.
    - ``interrupted``: Whether the search was stopped before its end.
    - ``passed_so_far``: The best value so far. In an interrupted search, no long run has confirmed
      it.
    """
    passed, failed = search.passed, search.failed
    return {
        "seed": search.seed,
        "holds_up_to": passed.value if passed and search.is_finished else None,
        "load_us": passed and passed.row.load_us,
        "fails_at": failed and failed.value,
        "failure": failed and failed.failure,
        "overloaded": search.overloaded,
        "bottleneck": search.bottleneck if passed or failed else None,
        "interrupted": not search.is_finished,
        "passed_so_far": passed and passed.value,
    }


def _exported(money: Money) -> Money:
    """A run's figures of money, without the two fields that the JSON leaves out."""
    return replace(money, story=msgspec.UNSET, unconverted=msgspec.UNSET)
