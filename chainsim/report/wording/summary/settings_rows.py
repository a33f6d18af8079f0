"""Words the rows of a run's summary on changes of the consensus settings.

For each change, the rows "before", "across" and "after" give the *waits* (the times that requests
took to become final). "before" and "after" also count the *stops* (outages).
"""

from collections.abc import Iterator

from chainsim.report.wording.network.faults import format_moment
from chainsim.report.wording.network.settings_changes import setting_clauses
from chainsim.report.wording.summary.table import Row, Topic
from chainsim.results.values.settings_changes import (
    SettingsPeriod,
    Waits,
)
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.quantities import long_duration, plural, seconds


def pending_change_rows(summary: RunSummary) -> Iterator[Row]:
    """Yield a warning for a change that the ledger accepted, but that never took effect."""
    for change in summary.settings_changes:
        if change.at_us is None:
            when = format_moment(summary, change.accepted_us)
            text = f"accepted at {when}, but never in force: {'; '.join(setting_clauses(change))}"
            yield Row("settings", text, Topic.WARNING, "warning")


def comparison_rows(summary: RunSummary) -> Iterator[Row]:
    """Yield the waits and stops before, during and after each change that took effect."""
    for change in summary.settings_changes:
        if change.before is None or change.after is None:
            continue
        when = format_moment(summary, change.after.from_us)
        # Only the first change needs this row. For a later one, it is the previous row "after".
        if change.before.from_us == 0:
            yield Row("before", f"{when}: {_period_text(change.before)}", Topic.PERFORMANCE)
        if change.spanning:
            yield Row("across", f"{when}: {_waits_text(change.spanning)}", Topic.PERFORMANCE)
        yield Row("after", f"{when}: {_period_text(change.after)}", Topic.PERFORMANCE)


def _period_text(period: SettingsPeriod) -> str:
    stops = "stops unknown" if period.stops is None else "no stop"
    if period.stops:
        stops = f"{plural(period.stops, 'stop')}, {long_duration(period.stopped_us)}"
    return f"{_waits_text(period.waits) if period.waits else 'no request'}; {stops}"


def _waits_text(waits: Waits) -> str:
    count, bound = plural(waits.requests, "request"), ""
    if waits.open:
        count, bound = f"{count} ({waits.open:,} open)", "at least "
    if waits.requests == 1:
        return f"{count}, {bound}{seconds(waits.max)}"
    return f"{count}, median {bound}{seconds(waits.p50)}, max {bound}{seconds(waits.max)}"
