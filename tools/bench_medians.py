"""Renews the published benchmarks: ``python -m tools.bench_medians``.

A shared machine is slower for minutes at a time. So the rows take turns in several rounds, and a
slow spell spoils one run of many rows instead of all runs of one row.
"""

from collections.abc import Callable, Sequence
from typing import Final

from chainsim._packages import ROOT
from chainsim.benchmark import runner
from chainsim.benchmark.measure import BenchRow

SAVED: Final = ROOT / "tests/measured/bench.json"
ROUNDS: Final = 3
"""An odd number, so that the median is one of the runs."""


def medians(names: Sequence[str], measure: Callable[[str], BenchRow]) -> tuple[BenchRow, ...]:
    """Measure all rows in each of ``ROUNDS`` rounds, and return each row's median run."""
    runs: dict[str, list[BenchRow]] = {name: [] for name in names}
    for _ in range(ROUNDS):
        for name in names:
            runs[name].append(measure(name))
    return tuple(sorted(rows, key=lambda row: row.ms_each)[ROUNDS // 2] for rows in runs.values())


if __name__ == "__main__":
    published = [row.name for row in runner.read(SAVED).rows]
    SAVED.write_bytes(runner.encode_bench_rows(medians(published, runner.measured)))
