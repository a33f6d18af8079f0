"""Measures whether the network kept up with each steady load, and at which rate it served it.

A *steady load* is a workload that offers *arrivals*, such as payments or trades, at a given rate.
If that rate has stages, only the last one is judged here, and ``load_stages`` measures the others.
``latency_trend`` measures their *growth* of latency, in seconds per second, and gives a verdict on
whether the network kept up. It judges all arrivals together, and those of each client; the worst
verdict counts. The served rate depends on it:

- If the network kept up, the rate is the number of results divided by the load's duration.
- If it fell behind, the rate is the offered rate divided by (1 + growth).
- If there is no verdict, or the growth is unknown, the rate is computed as in the first case. But
  if a backlog built up, it is the *pace*: the rate of results between the first and the last.
"""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from fractions import Fraction
from functools import partial
from itertools import pairwise
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.backlog import backlog_of
from chainsim.results.tables.requests.latency_trend import (
    RequestWait,
    Trend,
    long_load_us,
    median_block_gap_us,
    trend_of,
)
from chainsim.results.tables.requests.load_stages import with_stages
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.spans import NEVER_US, Spans
from chainsim.results.values.steady_load import Delay, ServedLoad
from nodes.client import QUEUE_FULL
from nodes.ledger.values.codes import E_FREE_BAL, E_FUNDS, OK
from scenarios.calendar.opening_hours import clipped_to, total_us
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario
from scenarios.values.units import HOUR_US
from scenarios.workload.steady import Steady

MIN_SERVED_SHARE: Final = Fraction(98, 100)
"""A pace of at least this share of the offered rate counts as serving the whole load."""
CLIENT_ARRIVALS: Final = 30
"""Minimum number of arrivals for judging one client's trend. With fewer, chance decides it."""
OPENING_STEPS: Final = ("DVP_PROPOSE", "DVP_ACCEPT")
"""The first two transactions of a trade. Only the last one, its settlement, counts as an
arrival."""
_WORST_FIRST: Final = (False, None, True)
"""The values of ``Trend.keeps_up``: fell behind, no verdict, kept up."""


class LoadPeriod(NamedTuple):
    """The results of the arrivals in one period of a load, such as one day's opening hours."""

    planned_us: tuple[int, int]
    rows: Sequence[RequestRow]
    trend: Trend


def arrivals_of(rows: Sequence[RequestRow], index: int) -> list[RequestRow]:
    """The last transaction of each arrival of the workload ``index``."""
    of_workload = (row for row in rows if row.workload == index and not row.is_credit)
    return [row for row in of_workload if row.type not in OPENING_STEPS and not row.is_superseded]


def fault_changes_us(scenario: Scenario, lines: Iterable[FaultLine]) -> list[int]:
    """The times at which faults began or ended. A repeating fault counts as one long fault, or else
    no stretch of the load would be free of changes for long enough to be judged."""
    # A search may add faults to a run that its scenario doesn't have; those never repeat.
    repeats_until = {
        index: fault.until for index, fault in enumerate(scenario.faults) if fault.every
    }
    starts_us: dict[int, int] = {}
    ends_us: dict[int, int | None] = {}
    for line in lines:
        if line.began:
            starts_us.setdefault(line.index, line.from_us)
            ends_us[line.index] = repeats_until.get(line.index, line.until_us)
    return [*starts_us.values(), *filter(None, ends_us.values())]


def served_loads(scenario: Scenario, requests: Requests, end_us: int) -> Iterator[ServedLoad]:
    """The outcome of each workload with a rate, as far as it was offered up to ``end_us``."""
    for index, workload in enumerate(scenario.workload):
        if isinstance(workload, Steady):
            load = served_load(scenario, requests, index, end_us)
            if load.open and load.served_per_hour is None and load.keeps_up is None:
                load = _before_last_requests(scenario, requests, index) or load
            if workload.stages:
                planned = workload.periods(hours_of(scenario), real_weeks_of(scenario))
                offered = clipped_to(planned, 0, end_us - workload.last_step_us)
                rows = arrivals_of(requests.rows, index)
                load = with_stages(load, requests, workload, rows, offered)
            yield load


def _before_last_requests(scenario: Scenario, requests: Requests, index: int) -> ServedLoad | None:
    """The outcome of a load up to its first open request; None if that has waited too long.

    A load that lasts until the run ends has requests under way then, even on a healthy network.
    """
    open_us = min(row.due_us for row in arrivals_of(requests.open, index))
    if requests.end_us - open_us > requests.history.settings.at(open_us).answer_us:
        return None
    earlier = replace(requests, rows=[row for row in requests.rows if row.due_us < open_us])
    load = served_load(scenario, earlier, index, open_us)
    return None if load.served_per_hour is None else load


def served_load(scenario: Scenario, requests: Requests, index: int, end_us: int) -> ServedLoad:
    """The outcome of the workload ``index``, as far as it was offered up to ``end_us``."""
    workload = scenario.workload[index]
    assert isinstance(workload, Steady)
    planned = workload.periods(hours_of(scenario), real_weeks_of(scenario))
    rows = arrivals_of(requests.rows, index)
    periods = list(_periods(scenario, requests, workload, rows, planned, end_us))
    unplanned = 0
    if workload.SKIPS:
        wanted = workload.volume(planned) // HOUR_US
        unplanned = max(0, wanted - len(arrivals_of(requests.planned, index)))
    served = _summarise_load(requests, index, workload, periods)
    # A refused transfer is a failed settlement, but a refused call has no amount that could fail.
    if rows and rows[0].type == "CONTRACT_CALL" and not any(row.succeeded for row in rows):
        served = replace(served, has_no_accepted_call=True)
    return replace(served, unplanned=unplanned, is_tested=bool(scenario.load_test))


def load_after_fork(load: ServedLoad) -> ServedLoad:
    """The outcome of a load on a ledger that forked. Results on conflicting branches don't count as
    service, so any verdict other than "fell behind" is withdrawn."""
    if load.keeps_up is False:
        return load
    return replace(load, keeps_up=None, kept_up_us=None, cleared_us=None, needs_us=None)


def _periods(
    scenario: Scenario,
    requests: Requests,
    workload: Steady,
    rows: Sequence[RequestRow],
    planned: Sequence[tuple[int, int]],
    end_us: int,
) -> Iterator[LoadPeriod]:
    """Yield the periods of a load. Each gets its own trend, because any backlog drains between
    them, for example overnight."""
    lag_us, settings = workload.last_step_us, requests.history.settings
    starts_us = [start_us + lag_us for start_us, _ in planned]
    # As after a fault, only the time after the last change of settings shows a trend.
    changes_us = fault_changes_us(scenario, requests.history.faults)
    for old, new in pairwise(settings.epochs):
        if old.committee.members == new.committee.members or old.parameters != new.parameters:
            changes_us.append(new.at_us)
    level_from_us = workload.last_stage_us
    changes_us.append(level_from_us + lag_us)
    groups: list[list[RequestRow]] = [[] for _ in planned]
    for row in rows:
        groups[max(0, bisect_right(starts_us, row.due_us) - 1)].append(row)
    for (start_us, planned_stop_us), period_rows in zip(planned, groups, strict=True):
        stop_us = min(planned_stop_us, end_us - lag_us)
        if start_us >= stop_us:
            continue
        interval_us = settings.at(stop_us).block_interval_us
        judge = partial(
            trend_of,
            period=(start_us + lag_us, stop_us + lag_us),
            changes_us=changes_us,
            end_us=requests.end_us,
            long_us=long_load_us(workload.requests_per_hour, interval_us),
            block_interval_us=interval_us,
            block_gap_us=median_block_gap_us(period_rows),
        )
        trend = Trend(True, (stop_us, stop_us))  # Earlier stages answer only to limits.
        if planned_stop_us > level_from_us:
            trend = _worst_trend(requests, period_rows, judge)
        if any(row.reason == QUEUE_FULL for row in period_rows):  # The backlog can grow no further.
            trend = Trend(False, trend.judged_us, trend.growth or None)
        yield LoadPeriod((start_us, stop_us), period_rows, trend)


def _worst_trend(
    requests: Requests, rows: Sequence[RequestRow], judge: Callable[[Sequence[RequestWait]], Trend]
) -> Trend:
    """The trend of all ``rows``, unless the latency of one client grew and gives a worse verdict.
    The overall trend alone would miss a minority of clients that fall behind, as it uses
    medians."""
    overall = judge(list(_waits(requests, rows)))
    rows_by_client = defaultdict(list)
    for row in rows:
        rows_by_client[row.client].append(row)
    trends = [overall]
    queued = Fraction(0)  # The arrivals that the growing clients added to their backlogs.
    for client_rows in rows_by_client.values():
        trend = judge(list(_waits(requests, client_rows)))
        if trend.growth and len(client_rows) >= CLIENT_ARRIVALS:
            trends.append(trend)
            queued += len(client_rows) * trend.growth / (1 + trend.growth)
    worst = min(trends, key=lambda trend: _WORST_FIRST.index(trend.keeps_up))
    if worst is overall:
        return overall
    # Keep that client's verdict, but use the growth of the whole load, from which the served rate
    # is computed. If the overall trend shows none, estimate it from the clients' backlogs.
    return worst._replace(growth=overall.growth or queued / (len(rows) - queued))


def _waits(requests: Requests, rows: Iterable[RequestRow]) -> Iterator[RequestWait]:
    """Yield the latency of each request, less the time in which its client was down."""
    for row in rows:
        if row.final_us is not None:
            down_us = requests.client_down_us(row)
            yield RequestWait(row.due_us, row.final_us - row.due_us - down_us, down_us)
        elif row.open and requests.end_us - 1 not in requests.downtime.get(row.client, Spans()):
            yield RequestWait(row.due_us, NEVER_US)


def _summarise_load(
    requests: Requests, index: int, workload: Steady, periods: Sequence[LoadPeriod]
) -> ServedLoad:
    """Sum up the periods of a load. The period with the worst trend gives the verdict."""
    rows = [row for period in periods for row in period.rows]
    codes = Counter(row.code for row in rows if row.final_us is not None)
    results, still_open = codes.total(), sum(row.open for row in rows)
    offered = [period.planned_us for period in periods]
    load = ServedLoad(
        workload=index,
        transactions_each=workload.each,
        offered_per_hour=workload.volume(offered) // total_us(offered)
        if offered
        else workload.rate,
        length_us=total_us(offered),
        results=results,
        served_per_hour=None,
        keeps_up=None,
        open=still_open,
        dropped=len(rows) - results - still_open,
        refused=results - codes[OK] - codes["REPEAT"],
        lacked_funds=codes[E_FREE_BAL] + codes[E_FUNDS],
        ends_in_outage=any(row.due_us in requests.outages for row in rows[-1:]),
    )
    if len(rows) < 2:  # A single arrival has no rate.
        return load
    worst = min(periods, key=lambda period: _WORST_FIRST.index(period.trend.keeps_up))
    trend = worst.trend
    since_us, until_us = trend.judged_us
    if trend.keeps_up is False and trend.growth:
        load = replace(load, served_per_hour=round(workload.rate / (1 + trend.growth)))
    elif not still_open:
        in_doubt = (period for period in periods if not period.trend.keeps_up)
        slow = [period for period in in_doubt if _is_slow(requests, workload, period)]
        served = _pace(requests, workload, slow) if slow else load.counted_per_hour
        load = replace(load, served_per_hour=served)
    if trend.keeps_up is None:
        return replace(load, needs_us=trend.needs_us)
    if not trend.keeps_up:
        behind_us = since_us - workload.last_step_us, until_us - workload.last_step_us
        return replace(
            load,
            keeps_up=False,
            behind_us=behind_us,
            outage_us=requests.outages.within(*worst.planned_us),
            delay=_main_delay(requests, index, behind_us[0], until_us),
        )
    if still_open:  # Their client is down, so the network was never offered the whole load.
        return load
    cleared_us = max((period.trend.cleared_us or 0 for period in periods), default=0) or None
    kept_up_us = total_us([period.trend.judged_us for period in periods])
    return replace(load, keeps_up=True, kept_up_us=kept_up_us, cleared_us=cleared_us)


def _pace(requests: Requests, workload: Steady, periods: Iterable[LoadPeriod]) -> int | None:
    """The hourly rate of results from the first of each period to its last."""
    gaps = paced_us = 0
    for period in periods:
        times_us = [row.final_us for row in period.rows if row.final_us is not None]
        if times_us:
            gaps += len(times_us) - 1
            # Add any outage before the first result. Otherwise the burst of results after it would
            # look like a high pace.
            due_us = period.planned_us[0] + workload.last_step_us
            paced_us += (
                max(times_us) - min(times_us) + requests.outages.within(due_us, min(times_us))
            )
    return round(Fraction(gaps * HOUR_US, paced_us)) if paced_us else None


def _is_slow(requests: Requests, workload: Steady, period: LoadPeriod) -> bool:
    """Whether a backlog built up in a period, and its results were incomplete or came too slowly.
    Only then is the pace a better estimate of the served rate than the count of results."""
    start_us, stop_us = (at_us + workload.last_step_us for at_us in period.planned_us)
    is_random = workload.arrivals == "random"
    if not backlog_of(requests, period.rows, (start_us, stop_us), is_random=is_random).growing:
        return False
    pace = _pace(requests, workload, [period])
    is_complete = all(row.final_us is not None for row in period.rows)
    return not is_complete or (pace is not None and pace < MIN_SERVED_SHARE * workload.rate)


def _main_delay(requests: Requests, index: int, since_us: int, until_us: int) -> Delay:
    """The reason for most of the time that the workload's requests of a period waited."""
    of_faults: Counter[Delay] = Counter()
    of_stages: Counter[Delay] = Counter({"network": 0})
    total_us = 0
    for client, client_rows in requests.by_client().items():
        absent = requests.away.get(client, Spans()) & ~requests.outages
        for row, parts in requests.parts(client_rows):
            if row.workload == index and since_us <= row.due_us <= until_us:
                total_us += requests.wait_us(row)
                of_faults["outage"] += requests.during(requests.outages_by_faults, row)
                of_faults["absent-client"] += requests.during(absent, row)
                of_stages["earlier-steps"] += parts.held_us
                of_stages["request_window"] += parts.window_us
                of_stages["network"] += parts.client_cpu_us + parts.pool_us + parts.consensus_us
    # A fault stalls a request in whichever stage it has reached. So if faults explain more than
    # half of the wait, blame them and not a stage.
    reasons = of_faults if 2 * of_faults.total() > total_us else of_stages
    return reasons.most_common(1)[0][0]
