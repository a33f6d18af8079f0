"""Measures the rate at which the network served each workload that has a rate.

Counting the results within the load's period would overstate what a network sustains, because near
clients run ahead of far ones. Dividing all results by the time to the last one would understate it,
because that includes one latency. So the rate depends on whether the network kept up:

- If it did, the rate is the number of results divided by the load's duration.
- If not, it is the *pace*: the rate of results from the first to the last.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.backlog import backlog_of
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.spans import Spans
from chainsim.results.values.steady_load import Delay, ServedLoad
from nodes.ledger.values.codes import E_FREE_BAL, E_FUNDS, OK
from scenarios.calendar.opening_hours import total_us
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario
from scenarios.values.units import HOUR_US
from scenarios.workload.steady import Steady

MIN_SERVED_SHARE: Final = Fraction(98, 100)
"""A network falls behind if its backlog grows, and its pace is below this share of the offer."""
OPENING_STEPS: Final = ("DVP_PROPOSE", "DVP_ACCEPT")
"""The transactions of a trade that another one follows."""


class Period(NamedTuple):
    """The results of the arrivals in one period of a load, such as one day's opening hours."""

    planned_us: tuple[int, int]
    rows: Sequence[RequestRow]
    results: int
    pace_us: int
    """The time from the first result to the last."""
    is_behind: bool


def arrivals_of(rows: Sequence[RequestRow], index: int) -> list[RequestRow]:
    """The last transaction of each arrival of the workload ``index``."""
    own = (row for row in rows if row.workload == index and not row.is_credit)
    return [row for row in own if row.type not in OPENING_STEPS and not row.is_superseded]


def served_loads(scenario: Scenario, requests: Requests, end_us: int) -> Iterator[ServedLoad]:
    """The outcome of each workload with a rate, as far as it was offered up to ``end_us``."""
    for index, workload in enumerate(scenario.workload):
        if isinstance(workload, Steady):
            rows = arrivals_of(requests.rows, index)
            planned = workload.periods(hours_of(scenario), real_weeks_of(scenario))
            periods = list(_periods(requests, workload, rows, planned, end_us))
            unplanned = 0
            if workload.SKIPS:
                wanted = workload.rate * total_us(planned) // HOUR_US
                unplanned = max(0, wanted - len(arrivals_of(requests.planned, index)))
            yield replace(_served(requests, index, workload, periods), unplanned=unplanned)


def _periods(
    requests: Requests,
    workload: Steady,
    rows: Sequence[RequestRow],
    planned: Sequence[tuple[int, int]],
    end_us: int,
) -> Iterator[Period]:
    """Judges each period by itself, because a night would drain any backlog."""
    lag_us = workload.last_step_us
    starts_us = [start_us + lag_us for start_us, _ in planned]
    groups: list[list[RequestRow]] = [[] for _ in planned]
    for row in rows:
        groups[max(0, bisect_right(starts_us, row.due_us) - 1)].append(row)
    for (start_us, planned_stop_us), own in zip(planned, groups, strict=True):
        stop_us = min(planned_stop_us, end_us - lag_us)
        if start_us >= stop_us:
            continue
        times_us = [row.final_us for row in own if row.final_us is not None]
        due = start_us + lag_us, stop_us + lag_us
        first_us, last_us = min(times_us, default=due[0]), max(times_us, default=due[0])
        # An outage before the first result would otherwise turn its backlog into a high pace.
        pace_us = last_us - first_us + requests.outages.within(due[0], first_us)
        is_fast = (len(times_us) - 1) * HOUR_US >= MIN_SERVED_SHARE * workload.rate * pace_us
        is_complete = len(times_us) == len(own)
        backlog = backlog_of(requests, own, due, is_random=workload.arrivals == "random")
        is_behind = backlog.growing and not (is_fast and is_complete)
        yield Period((start_us, stop_us), own, len(times_us), pace_us, is_behind)


def _served(
    requests: Requests, index: int, workload: Steady, periods: Sequence[Period]
) -> ServedLoad:
    rows = [row for period in periods for row in period.rows]
    codes = Counter(row.code for row in rows if row.final_us is not None)
    results, still_open = codes.total(), sum(row.open for row in rows)
    length_us = sum(stop_us - start_us for start_us, stop_us in (it.planned_us for it in periods))
    behind = [period for period in periods if period.is_behind]
    counted = Fraction(results * HOUR_US, max(1, length_us))
    # The last arrival's interval may reach past the end, which must not raise the rate.
    served: Fraction | None = min(counted, Fraction(workload.rate))
    if behind:
        # The periods in which the network kept up say nothing about its limit.
        paced_us = sum(period.pace_us for period in behind)
        gaps = sum(max(0, period.results - 1) for period in behind)
        served = Fraction(gaps * HOUR_US, paced_us) if paced_us else None
    keeps_up: bool | None = not behind
    if still_open or len(rows) < 2:  # A single arrival has no rate.
        served, keeps_up = None, False if behind else None
    return ServedLoad(
        workload=index,
        transactions_each=workload.each,
        offered_per_hour=workload.rate,
        length_us=length_us,
        results=results,
        served_per_hour=None if served is None else (2 * served + 1) // 2,
        keeps_up=keeps_up,
        open=still_open,
        dropped=len(rows) - results - still_open,
        refused=results - codes[OK] - codes["REPEAT"],
        lacked_funds=codes[E_FREE_BAL] + codes[E_FUNDS],
        behind_us=behind[0].planned_us if behind else None,
        outage_us=requests.outages.within(*behind[0].planned_us) if behind else 0,
        ends_in_outage=any(row.due_us in requests.outages for row in rows[-1:]),
        delay=_main_delay(requests, index, behind[0]) if behind else None,
    )


def _main_delay(requests: Requests, index: int, period: Period) -> Delay:
    """The reason for most of the time that the workload's requests of a period waited."""
    since_us, until_us = period.planned_us[0], period.rows[-1].due_us
    of_faults: Counter[Delay] = Counter()
    of_stages: Counter[Delay] = Counter({"network": 0})
    total_us = 0
    for client, own in requests.by_client().items():
        absent = requests.away.get(client, Spans()) & ~requests.outages
        for row, parts in requests.parts(own):
            if row.workload == index and since_us <= row.due_us <= until_us:
                total_us += requests.wait_us(row)
                of_faults["outage"] += requests.outage_us(row)
                of_faults["absent-client"] += requests.during(absent, row)
                of_stages["earlier-steps"] += parts.held_us
                of_stages["request_window"] += parts.window_us
                of_stages["network"] += parts.client_cpu_us + parts.pool_us + parts.consensus_us
    # A fault holds a request in whichever stage it has reached, so the stages then say nothing.
    reasons = of_faults if 2 * of_faults.total() > total_us else of_stages
    return reasons.most_common(1)[0][0]
