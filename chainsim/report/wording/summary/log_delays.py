"""Describes the delays in a replayed payment log, for a run's summary.

A payment log is a table of payments that a scenario sends to the ledger; each *row* is one payment.
"""

from chainsim.results.values.money.market import LogDelays
from chainsim.support.text.quantities import long_duration, plural


def delay_lines(log: LogDelays, limit: int) -> list[str]:
    """Returns a line of counts, then a line for each of up to ``limit`` unsettled payments and up
    to ``limit`` of the most delayed ones."""
    head = f"{log.settled:,} of {plural(log.rows, 'row')} settled"
    if log.settled:
        bound = "at least " if log.waiting else ""
        head += f", {bound}{log.delayed:,} delayed by over a minute"
    lines = [head]
    # ``longest`` may also have payments that took at most a minute, which don't count as delayed.
    delayed = log.longest[: log.delayed]
    for row in (*log.unsettled[:limit], *delayed[:limit]):
        delay = row.clock_delay_us
        result = row.outcome if delay is None else f"delayed {long_duration(delay)}"
        time = row.time if log.days == 1 else f"{row.date} {row.time}"
        lines.append(f"{row.reference} at {time}, {row.source} to {row.target}: {result}".lstrip())
    return lines
