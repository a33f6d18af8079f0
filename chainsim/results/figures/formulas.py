"""The formula of each figure of a run, such as ``finality_p99`` or ``uptime_ppm``.

``scenarios.tables.metrics`` declares the figures; those about money are in ``MONEY_FORMULAS``. A
formula is a pure function of a run's ``Tables``. It returns None if the figure is unknown, and
``AtLeast`` if a wait was not over at the end. Arithmetic is exact, and only its result is rounded.

An *open* request has no result yet, and an *obligation* is a payment that is owed, such as a
coupon. *Credit* requests borrow or repay intraday credit, and are left out of the waiting times.
The *baseline* is the same run without faults, and *ppm* means parts per million.
``tests/properties/test_exported_figures.py`` recomputes the figures from the exported tables.
"""

from collections.abc import Callable, Iterable, Sequence
from fractions import Fraction
from functools import partial
from itertools import chain
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.checks.money.dvp import HALF, STRANDED
from chainsim.results.figures.harm.total_harm import waited_us
from chainsim.results.figures.money.value_date import is_awaited
from chainsim.results.figures.money.worst_rows import late_coupon_days
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.run_tables import Tables
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.values.measured import Measured
from chainsim.results.values.money.figures import MONEY_FORMULAS, money_figure
from chainsim.results.values.money.obligations import Outcome
from chainsim.results.values.percentiles import percentile
from chainsim.results.values.service.periods import OUTAGE_STATES, UP_STATES, Service, State
from chainsim.results.values.spans import NEVER_US
from scenarios.values.units import CLOCK_DAY_US, HOUR_US, PPM

RECOVERIES_PER_DAY: Final = 12
"""The recovery target is a day divided by this: two hours of business time."""


class AtLeast(NamedTuple):
    """A lower bound on a figure, mostly because a wait hadn't ended. ``at_most`` is an upper
    bound."""

    value: int
    at_most: int | None = None


Value = int | Fraction | AtLeast | None
Formula = Callable[[Tables], Value]


def measure(name: str, tables: Tables) -> Measured | None:
    """One figure of a run, rounded half up to a whole number; None if it is unknown."""
    if name in MONEY_FORMULAS:
        return money_figure(name, tables.settlements.valued)
    value = FORMULAS[name](tables)
    if isinstance(value, AtLeast):
        return Measured(name, value.value, True, value.at_most)
    return None if value is None else Measured(name, (2 * value + 1) // 2)


def measure_all(tables: Tables) -> dict[str, Measured]:
    """The known figures of a run, by name."""
    return {
        name: figure for name in (*FORMULAS, *MONEY_FORMULAS) if (figure := measure(name, tables))
    }


# Waits


def _percentile(
    percent: int, ended: Sequence[int], waiting: Sequence[tuple[int, int]]
) -> int | AtLeast | None:
    """A percentile of waiting times, or bounds on it if unfinished waits affect it. ``ended`` has
    the finished waits; ``waiting`` has (time so far, remaining time) of the others."""
    if not ended and not waiting:
        return None

    def including(waits_us: Iterable[int]) -> int:
        return percentile(sorted(chain(ended, waits_us)), percent)

    value = including(so_far for so_far, _ in waiting)
    # The value is exact if it would be the same even if the unfinished waits never ended.
    if not waiting or value == including(NEVER_US for _ in waiting):
        return value
    at_most = including(map(sum, waiting))
    return AtLeast(value, at_most if at_most < NEVER_US else None)


def _finality_percentile(percent: int, tables: Tables) -> int | AtLeast | None:
    """A percentile of the time until a transaction is final."""
    requests = tables.requests
    so_far = ((requests.finality_us(row), requests.later_us(row)) for row in requests.open)
    waiting = [(wait_us, later_us) for wait_us, later_us in so_far if wait_us is not None]
    return _percentile(percent, requests.finalities_us, waiting)


def _load_percentile(percent: int, tables: Tables) -> Value:
    """The highest percentile of any load or stage, so that a limit on it covers them all. Without
    a load, it is that of all transactions."""
    if not tables.loads:
        return _finality_percentile(percent, tables)
    lows, highs = [], []
    for of_load in tables.of_loads:
        value = _finality_percentile(percent, of_load)
        if value is not None:
            low, high = value if isinstance(value, AtLeast) else (value, value)
            lows.append(low)
            highs.append(NEVER_US if high is None else high)
    if not lows or max(lows) == max(highs):
        return max(lows, default=None)
    return AtLeast(max(lows), max(highs) if max(highs) < NEVER_US else None)


def _wait_percentile(percent: int, requests: Requests, rows: Iterable[RequestRow]) -> Value:
    """A percentile of the waiting times of ``rows``, except those that draw or repay credit."""
    ended, waiting = [], []
    for row in rows:
        if row.is_credit:
            continue
        if row.open:
            waiting.append((requests.wait_us(row), requests.later_us(row)))
        else:
            ended.append(requests.wait_us(row))
    return _percentile(percent, ended, waiting)


def _submit_to_final(percent: int, tables: Tables) -> Value:
    """A percentile of the business's waits for a result. Refused requests never get one."""
    rows = (row for row in tables.requests.business if row.refused_us is None)
    return _wait_percentile(percent, tables.requests, rows)


def _mean_finality(tables: Tables) -> Value:
    requests = tables.requests
    took = requests.finalities_us
    is_known = took and all(requests.finality_us(row) is None for row in requests.open)
    return sum(took) // len(took) if is_known else None


# Rates

MIN_VERB_GAP_US: Final = 10
"""Scenario actions (*verbs*) without a time are planned microseconds apart, only to keep their
order. If the mean gap is below this, the requests count as simultaneous, and have no rate."""


def _rate(time_of: Callable[[RequestRow], int | None], tables: Tables) -> Value:
    """The hourly rate at which requests were due, sent or final; ``time_of`` reads that time.

    The period runs from the first planned request to the last activity, or to the end of the run if
    a request is still pending. Only business days count or, if there are opening hours, only those.
    """
    requests, counted = tables.requests, tables.service.hours or tables.settlements.clock.days
    rows = [row for row in requests.rows if row.due_us in counted]
    if len(rows) < 2:
        return None
    times_us = [at_us for at_us in map(time_of, rows) if at_us is not None]
    is_behind = any(row.open and time_of(row) is None for row in rows)
    last_us = max(rows[-1].due_us, max(times_us, default=0), requests.end_us if is_behind else 0)
    span_us = counted.within(rows[0].due_us, last_us)
    if span_us < MIN_VERB_GAP_US * len(rows) and any(row.plan and row.plan.verb for row in rows):
        return None
    # Counting the intervals between requests gives a steady load exactly its own rate.
    intervals = max(0, sum(at_us in counted for at_us in times_us) - 1)
    return Fraction(intervals * HOUR_US, span_us) if span_us > 0 else None


def _ratio_to_baseline(name: str, tables: Tables) -> Value:
    """The ratio, in ppm, of a workload's figure to the same figure in the run without faults."""
    if tables.baseline is None:
        return None
    actual, baseline = (FORMULAS[name](run.of_workload) for run in (tables, tables.baseline))
    if actual is None or isinstance(baseline, AtLeast) or not baseline:
        return None
    if isinstance(actual, AtLeast):
        return AtLeast(
            actual.value * PPM // baseline, actual.at_most and actual.at_most * PPM // baseline
        )
    return actual * PPM // baseline


def _throughput_against_baseline(tables: Tables) -> Value:
    """The throughput relative to the run without faults, in ppm.

    If days last 24 hours, this compares the numbers of planned transactions that became final on
    their own day. Rates would mislead there: they don't count nights, so a longer outage could
    give a higher rate.
    """
    if tables.baseline is None or tables.value_date.day_us != CLOCK_DAY_US:
        return _ratio_to_baseline("throughput", tables)
    end_of_day = tables.settlements.clock.days.end_after
    actual, baseline = (
        sum(
            (row.final_us or NEVER_US) < end_of_day(row.due_us)
            for row in run.requests.planned
            if row.workload is not None
        )
        for run in (tables, tables.baseline)
    )
    return min(PPM, actual * PPM // baseline) if baseline else None


# Service


def _service_formula(formula: Formula) -> Formula:
    """Wraps a formula over the service periods; it returns None if any period is unknown."""
    return lambda t: formula(t) if t.service.periods and not t.service.unknown_us else None


def _time_share_formula(*states: State) -> Formula:
    """Build a formula for the share of time spent in the given service states."""

    def share(tables: Tables) -> Value:
        measured = tables.service.measured
        return measured.share_ppm(*states) if measured.window_us(*states) else None

    return _service_formula(share)


def _time_down(tables: Tables) -> Value:
    """The total time without service; bounds on it if an outage is still under way at the end."""
    measured = tables.service.measured
    down_us = measured.time_us(*OUTAGE_STATES)
    rest_us = _outage_left_us(tables, measured)
    return _with_rest(down_us, down_us + rest_us) if rest_us else down_us


def _longest_outage(tables: Tables) -> Value:
    """The longest outage; bounds on it if one is still under way in the run or in its probe."""
    own, at_most_us = tables.service, 0
    longest_us = max((outage.length_us for outage in own.measured.outages()), default=0)
    for service in (own, own.probe or own, own.measured):
        if (outages := service.outages()) and not outages[-1].is_over:
            at_most_us = max(at_most_us, outages[-1].length_us + _outage_left_us(tables, service))
    return _with_rest(longest_us, at_most_us) if at_most_us > longest_us else longest_us


def _outage_left_us(tables: Tables, service: Service) -> int:
    """For how long an outage went on after the run's end; 0 if there was none, and ``NEVER_US`` if
    that is unknown. A passing outage is over with the first result in the extra time."""
    if all(outage.is_over for outage in service.outages()):
        return 0
    is_own = service.outages()[-1:] == tables.service.outages()[-1:]
    if not is_own or service.periods[-1].rules_out_service:
        return NEVER_US
    return min(map(tables.requests.later_us, tables.requests.open), default=NEVER_US)


def _with_rest(so_far_us: int, at_most_us: int) -> AtLeast:
    return AtLeast(so_far_us, at_most_us if at_most_us < NEVER_US else None)


# Obligations and checks


def _late_coupon_days(tables: Tables) -> Value:
    days = late_coupon_days(tables.obligations, tables.value_date.day_us)
    is_unpaid = any(row.kind == "coupon" and row.outcome == "unpaid" for row in tables.obligations)
    return AtLeast(days) if is_unpaid else days


def _longest_delay(tables: Tables) -> Value:
    """The longest delay of a settlement, or bounds on it if some still wait at the end."""
    table = tables.settlements
    delays_us = [row.delay_us for row in table.rows if row.delay_us is not None]
    waiting = _waiting_rows(tables, table.rows)
    if not waiting:
        return max(delays_us, default=None)
    if not table.clock.timed:  # A deployment has no planned times.
        return None
    so_far_us = max([*delays_us, *(waited_us(table, row) or 0 for row in waiting)])
    later = tables.later_settlements
    if later is None or _waiting_rows(tables, later):
        return AtLeast(so_far_us)
    longest_us = max(row.delay_us or 0 for row in later)
    return so_far_us if longest_us <= so_far_us else AtLeast(so_far_us, longest_us)


def _waiting_rows(tables: Tables, rows: Iterable[Movement]) -> list[Movement]:
    """The rows that are unpaid, or open although their planned time has passed, even if they have
    not reached the ledger yet."""
    clock, end_us = tables.settlements.clock, tables.requests.end_us
    return [
        row
        for row in rows
        if row.outcome == "unpaid" or (row.outcome == "open" and is_awaited(row, clock, end_us))
    ]


def _final_by_value_date_ppm(tables: Tables) -> Value:
    """The share (ppm) of payments final by their value date; bounds while some are undecided."""
    counts = tables.value_date
    if not (total := counts.total + counts.waiting):
        return None
    share = PPM * counts.on_time // total
    if counts.waiting:
        return AtLeast(share, PPM * (counts.on_time + counts.waiting) // total)
    return share


def _lowest_backing(tables: Tables) -> Value:
    """The lowest share (ppm) of a commodity token's supply that its vault's stock covered."""
    if tables.shortfalls is None:
        return None
    return min((shortfall.lowest.backed_ppm for shortfall in tables.shortfalls), default=PPM)


def _market_value(tables: Tables) -> Value:
    if (peak := tables.market_value) is None:
        return None
    return AtLeast(peak.cents) if peak.is_lower_bound else peak.cents


def _share_abroad(tables: Tables) -> Value:
    if tables.share_abroad is None:
        return None
    known_ppm, possible_ppm, _ = tables.share_abroad
    return known_ppm if known_ppm == possible_ppm else AtLeast(known_ppm, possible_ppm)


def _count_findings(check: str, category: str, tables: Tables) -> Value:
    """The number of a check's findings in a category, or in all if that is empty."""
    findings = (
        finding for result in tables.checks if result.name == check for finding in result.findings
    )
    return sum(category in ("", finding.category) for finding in findings)


def _count_obligations(tables: Tables, outcome: Outcome) -> int:
    return sum(len(row.amounts) for row in tables.obligations if row.outcome == outcome)


def _count_late_settlements(tables: Tables) -> int:
    return sum(len(row.amounts) for row in tables.settlements.rows if row.outcome == "late")


def _count_delayed_settlements(tables: Tables) -> Value:
    """The number of delayed settlements, or bounds on it if some still wait at the end."""

    def count(rows: Iterable[Movement]) -> int:
        return sum(len(row.amounts) for row in rows if row.is_delayed)

    rows, later = tables.settlements.rows, tables.later_settlements
    so_far = count(rows)
    if later is None:
        later = rows
    # An unpaid row can only become late, so it leaves the count certain.
    if any(row.outcome == "open" for row in _waiting_rows(tables, later)):
        return AtLeast(so_far)
    return so_far if count(later) == so_far else AtLeast(so_far, count(later))


FORMULAS: Final[dict[str, Formula]] = {
    "transactions_offered": lambda t: len(t.requests.rows),
    "transactions_submitted": lambda t: sum(row.sent_us is not None for row in t.requests.rows),
    "transactions_final": lambda t: t.codes.total(),
    "transactions_failed": lambda t: sum(
        row.code not in ("", "OK", "REPEAT") for row in t.requests.rows
    ),
    "transactions_open": lambda t: len(t.requests.open),
    "transactions_never_sent": lambda t: sum(
        t.requests.outcome(row) == "never-sent" for row in t.requests.open
    ),
    "transactions_held": lambda t: sum(
        t.requests.outcome(row) == "held" for row in t.requests.open
    ),
    "transactions_in_outages": lambda t: t.requests.in_outages(),
    "offered_rate": partial(_rate, attrgetter("due_us")),
    "sent_rate": partial(_rate, attrgetter("sent_us")),
    "final_rate": partial(_rate, attrgetter("final_us")),
    "main_offered_rate": lambda t: _rate(attrgetter("due_us"), t.of_main_workload),
    "main_final_rate": lambda t: _rate(attrgetter("final_us"), t.of_main_workload),
    "throughput": lambda t: _rate(attrgetter("final_us"), t.of_workload),
    "load_throughput": lambda t: t.loads[0].served_per_hour if t.loads else None,
    "load_p50": partial(_load_percentile, 50),
    "load_p95": partial(_load_percentile, 95),
    "load_p99": partial(_load_percentile, 99),
    "finality_p50": partial(_finality_percentile, 50),
    "finality_p99": partial(_finality_percentile, 99),
    "finality_max": partial(_finality_percentile, 100),
    "finality_mean": _mean_finality,
    "submit_to_final_p50": partial(_submit_to_final, 50),
    "submit_to_final_p99": partial(_submit_to_final, 99),
    "longest_wait": lambda t: _wait_percentile(100, t.requests, t.requests.rows),
    "uptime_ppm": _time_share_formula(*UP_STATES),
    "time_down": _service_formula(_time_down),
    "time_slow": _service_formula(lambda t: t.service.measured.time_us("saturated")),
    "time_no_quorum": _service_formula(lambda t: t.service.measured.time_us("no-quorum")),
    "availability_ppm": _time_share_formula("serving"),
    "longest_recovery": _service_formula(_longest_outage),
    "recovery_target": lambda t: t.value_date.day_us // RECOVERIES_PER_DAY,
    "final_by_value_date_ppm": _final_by_value_date_ppm,
    "payments_missed_close": lambda t: (
        missed.count if (missed := t.value_date.missed_close) else None
    ),
    "late_coupon_days": _late_coupon_days,
    "obligations_unpaid": lambda t: _count_obligations(t, "unpaid"),
    "obligations_failed": lambda t: _count_obligations(t, "failed"),
    "obligations_late": _count_late_settlements,
    "obligations_delayed": _count_delayed_settlements,
    "obligation_delay_max": _longest_delay,
    "dvp_settled": lambda t: sum(
        row.kind == "trade" and row.settled_us is not None for row in t.settlements.rows
    ),
    "lowest_share_backed_ppm": _lowest_backing,
    "cap_used_ppm": lambda t: t.cap_peak_ppm,
    "share_abroad_ppm": _share_abroad,
    "market_value": _market_value,
    "reverted_blocks": partial(_count_findings, "agreement", ""),
    "half_settled_dvps": partial(_count_findings, "delivery-versus-payment", HALF),
    "stranded_reservations": partial(_count_findings, "delivery-versus-payment", STRANDED),
    "unlicensed_acts": partial(_count_findings, "authority", ""),
    "height": lambda t: t.height,
    "virtual_time": lambda t: t.end_us or t.requests.end_us,
    "view": lambda t: max((status.view for status in t.nodes.values()), default=0),
    "view_changes": lambda t: t.requests.history.views_entered,
    "view_changes_attempted": lambda t: t.requests.history.views_attempted,
    "messages_sent": lambda t: sum(t.messages.sent.values()),
    "messages_delivered": lambda t: sum(t.messages.delivered.values()),
    "messages_dropped": lambda t: sum(t.messages.dropped.values()),
    "receipts_proven": lambda t: sum(watcher.receipts for watcher in t.watchers),
    "balances_proven": lambda t: sum(watcher.balances for watcher in t.watchers),
    "proven_height": lambda t: min((watcher.height for watcher in t.watchers), default=0),
    "beside_throughput_ppm": _throughput_against_baseline,
    "beside_finality_p50_ppm": partial(_ratio_to_baseline, "finality_p50"),
    "beside_finality_p99_ppm": partial(_ratio_to_baseline, "finality_p99"),
}
