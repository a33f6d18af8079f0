"""Formats the output of ``chainsim bench``, including comparisons with saved results."""

from collections.abc import Iterator, Mapping
from typing import Final

from chainsim.benchmark.measure import BenchRow

HEADER: Final = (
    f"{'row':<24}{'ms each':>10}{'per second':>14}"
    f"{'sent/s':>10}{'delivered/s':>12}{'peak MB':>9}{'CPU s':>8}"
)
NOISE: Final = (
    "A machine's speed varies. To confirm a change, run both versions at once on one core."
)


def format_bench_row(row: BenchRow, before: BenchRow | None = None) -> str:
    """Formats one benchmark row, with its change in cost if a saved row ``before`` is given."""
    per_s = f"{row.per_s:,.0f}" if row.per_s >= 100 else f"{row.per_s:.3g}"
    ms_each = f"{row.ms_each:,.0f}" if row.ms_each >= 100 else f"{row.ms_each:.3g}"
    text = f"{row.name:<24}{ms_each:>10}{per_s:>14}"
    text += f"{row.sent_per_s:>10,}" if row.sent_per_s else f"{'':>10}"
    text += f"{row.delivered_per_s:>12,}" if row.delivered_per_s else f"{'':>12}"
    text += f"{row.peak_mb:>9,}{row.cpu_s:>8.2f}"
    return text if before is None else f"{text}  {change(row, before):+.0%}"


def change(row: BenchRow, before: BenchRow) -> float:
    """Returns the relative change in CPU time per unit of work; 0.1 means 10 % slower."""
    return row.ms_each / max(before.ms_each, 1e-9) - 1


def differences(rows: tuple[BenchRow, ...], before: Mapping[str, BenchRow]) -> Iterator[str]:
    """Yields a warning for each row that can't be compared with the saved rows ``before``: it is
    missing there, or its run had another digest (the hash of all its events)."""
    for row in rows:
        old = before.get(row.name)
        if old is None:
            yield f"{row.name}: not in the saved file"
        elif old.detail.get("digest") != row.detail.get("digest"):
            yield f"{row.name}: another run (its digest differs), so its cost may differ too"
