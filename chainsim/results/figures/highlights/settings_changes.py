"""Lists a run's changes of the consensus settings, and measures the service before and after each.

The changes cut the run into *periods*. For each period, this module measures the *waits*, which are
the times that requests took to become final, and the *stops*, which are the outages.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import pairwise

from msgspec.structs import asdict, replace

from chainsim.results.figures.measures import wait_of
from chainsim.results.history.request_log import RequestRow
from chainsim.results.history.run_history import History
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.run_tables import Tables
from chainsim.results.values.settings_changes import (
    ChangedSetting,
    SettingsChange,
    SettingsPeriod,
    Waits,
)


def settings_changes(history: History) -> Iterator[SettingsChange]:
    """Yield each change that the ledger has accepted so far, without measurements."""
    for accepted_us, committee, settings in history.settings.accepted:
        old = asdict(committee.settings.over(history.settings.first))
        old["leaders"] = committee.listed_leaders
        changed = (ChangedSetting(name, old[name], new) for name, new in settings.stated.items())
        at_us = history.entered.get(committee.epoch + 1)
        yield SettingsChange(accepted_us=accepted_us, settings=tuple(changed), at_us=at_us)


def measured_settings_changes(tables: Tables) -> Iterator[SettingsChange]:
    """Yield each change. One that took effect has the waits and stops before and after it."""
    # A deployed network has no plan, and so no workloads: all of its requests count.
    is_deployed = not tables.requests.planned
    requests = tables.requests if is_deployed else tables.of_workload.requests
    changes = list(settings_changes(requests.history))
    times_us = sorted(change.at_us for change in changes if change.at_us is not None)
    periods, spanning = _measure(requests, times_us) if times_us else ([], [])
    for change in changes:
        if change.at_us is None:
            yield change
            continue
        index = times_us.index(change.at_us)
        before, after = periods[index : index + 2]
        if is_deployed and not (before.waits and after.waits):
            yield change  # The requests may be those of a party whose folder wasn't collected.
        else:
            yield replace(change, before=before, after=after, spanning=spanning[index])


def _measure(
    requests: Requests, times_us: Sequence[int]
) -> tuple[list[SettingsPeriod], list[Waits | None]]:
    """Cut the run at ``times_us``. Return the periods, and for each cut the waits of the requests
    that were open across it. An outage belongs to the period that contains its midpoint."""
    inside: list[list[RequestRow]] = [[] for _ in range(len(times_us) + 1)]
    spanning: list[list[RequestRow]] = [[] for _ in times_us]
    for row in requests.rows:
        first = bisect_right(times_us, row.start_us)
        last = bisect_right(times_us, requests.ended_us(row))
        if first >= last:
            inside[first].append(row)
        for rows in spanning[first:last]:
            rows.append(row)
    service, periods = requests.service.measured, []
    end_us = max(service.length_us, times_us[-1])
    outages = service.outages()
    for rows, (from_us, until_us) in zip(inside, pairwise((0, *times_us, end_us)), strict=True):
        stops = [
            each for each in outages if from_us <= each.from_us + each.length_us // 2 < until_us
        ]
        count, stopped_us = len(stops), sum(stop.length_us for stop in stops)
        for each in service.recurring or ():  # A change of settings ends such a period.
            if from_us <= each.period.from_us + each.period.length_us // 2 < until_us:
                count += each.count
                stopped_us += each.down_us(each.period.length_us)
        period = SettingsPeriod(
            from_us=from_us,
            until_us=until_us,
            waits=_waits(requests, rows),
            stops=None if service.spans("unknown").within(from_us, until_us) else count,
            stopped_us=stopped_us,
        )
        periods.append(period)
    return periods, [_waits(requests, rows) for rows in spanning]


def _waits(requests: Requests, rows: Sequence[RequestRow]) -> Waits | None:
    """Summarise the waits of ``rows``, including those still open; None if no row has a wait."""
    times_us, still_open = [], 0
    for row in rows:
        if (time_us := requests.finality_us(row)) is not None:
            times_us.append(time_us)
            if row.open:
                still_open += 1
    return Waits(**asdict(wait_of(times_us)), open=still_open) if times_us else None
