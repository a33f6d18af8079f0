"""Describes the payment delays in a replayed payment log, for the run summary."""

from __future__ import annotations

from chainsim.results.values.money.market import LogDelays
from chainsim.support.text.quantities import long_duration, plural


def delay_lines(log: LogDelays, limit: int) -> list[str]:
    """Yields a payment log's counts, then up to ``limit`` unsettled and most delayed rows each."""
    head = f"{log.settled:,} of {plural(log.rows, 'row')} settled"
    if log.settled:
        head += f", {log.delayed:,} delayed by over a minute"
    lines = [head]
    # The other rows took at most a minute, which the count doesn't call a delay either.
    delayed = log.longest[: log.delayed]
    for row in (*log.unsettled[:limit], *delayed[:limit]):
        delay = row.clock_delay_us
        result = row.outcome if delay is None else f"delayed {long_duration(delay)}"
        time = row.time if log.days == 1 else f"{row.date} {row.time}"
        lines.append(f"{row.reference} at {time}, {row.source} to {row.target}: {result}".lstrip())
    return lines
