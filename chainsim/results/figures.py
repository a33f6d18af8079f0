"""The formula of each figure that ``scenarios.metrics`` declares.

A formula is a pure function of a run's ``Tables``. It returns None if the figure is unknown, and
``AtLeast`` if a wait was not over at the end. All arithmetic is in integers.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, NamedTuple

from chainsim.checks.money.dvp import HALF, STRANDED
from chainsim.results.measured import Measured
from chainsim.results.obligations.totals import late_coupon_days
from chainsim.results.service.periods import Service
from chainsim.results.tables import Tables
from scenarios.units import PPM

HOUR_US: Final = 3_600_000_000
RECOVERIES_PER_DAY: Final = 12
"""The target is to be back within two hours of business time: a twelfth of a day."""


class AtLeast(NamedTuple):
    """A lower bound, with an upper bound if one is known."""

    value: int
    at_most: int | None = None


Value = int | AtLeast | None
Formula = Callable[[Tables], Value]


def measure(name: str, tables: Tables) -> Measured | None:
    """One figure of a run; None if it is unknown."""
    value = FORMULAS[name](tables)
    if isinstance(value, AtLeast):
        return Measured(name, value.value, True, value.at_most)
    return None if value is None else Measured(name, value)


def measure_all(tables: Tables) -> dict[str, Measured]:
    """The known figures of a run, by name."""
    return {name: found for name in FORMULAS if (found := measure(name, tables))}


def percentile(ordered: Sequence[int], percent: int) -> int:
    """The nearest-rank percentile: the smallest value that ``percent`` % don't exceed."""
    return ordered[max(0, -(-len(ordered) * percent // 100) - 1)]


# Waits


def _finality(percent: int, tables: Tables) -> Value:
    requests = tables.requests
    took = requests.finalities_us
    waited = sorted(us for row in requests.open if (us := requests.finality_us(row)) is not None)
    if not took:
        return None
    longest = max([took[-1], *waited[-1:]])
    if percent == 100:
        return AtLeast(longest) if longest > took[-1] else longest
    for place in range(max(0, -(-len(took) * percent // 100) - 1), len(took)):
        known = len(took) + len(waited) - bisect_left(waited, took[place])
        if (place + 1) * 100 >= percent * known:
            return took[place]
    return AtLeast(longest)


def _mean_finality(tables: Tables) -> Value:
    requests = tables.requests
    took = requests.finalities_us
    is_known = took and all(requests.finality_us(row) is None for row in requests.open)
    return sum(took) // len(took) if is_known else None


def _due_to_final(percent: int, tables: Tables) -> Value:
    rows = tables.requests.rows
    took = sorted(row.final_us - row.due_us for row in rows if row.final_us is not None)
    return percentile(took, percent) if took else None


# Rates


def _rate(times_us: Sequence[int], until_us: int = 0) -> int | None:
    if len(times_us) < 2:
        return None
    span_us = max(*times_us, until_us) - min(times_us)
    return (len(times_us) - 1) * HOUR_US // span_us if span_us else None


def _offered_rate(tables: Tables) -> Value:
    return _rate([row.due_us for row in tables.requests.rows])


def _sent_rate(tables: Tables) -> Value:
    requests = tables.requests
    sent_us = [row.sent_us for row in requests.rows if row.sent_us is not None]
    return _rate(sent_us, requests.end_us * any(row.sent_us is None for row in requests.open))


def _final_rate(tables: Tables) -> Value:
    requests = tables.requests
    final_us = [row.final_us for row in requests.rows if row.final_us is not None]
    return _rate(final_us, requests.end_us * bool(requests.open))


def _throughput(tables: Tables) -> Value:
    rows = tables.of_workload.requests.rows
    final_us = [row.final_us for row in rows if row.final_us is not None]
    if not final_us:
        return 0
    return len(final_us) * HOUR_US // max(1, max(final_us) - min(row.due_us for row in rows))


def _against_baseline(name: str, tables: Tables) -> Value:
    """A figure of the workload, in millionths of that in the run without faults."""
    if tables.baseline is None:
        return None
    one, other = (measure(name, it.of_workload) for it in (tables, tables.baseline))
    return one.value * PPM // other.value if one and other and other.value else None


# Service


def _of_service(formula: Callable[[Service], Value]) -> Formula:
    """A figure of the service timeline, which is unknown if any part of the timeline is."""
    return lambda t: formula(t.service) if t.service.periods and not t.service.unknown_us else None


def _longest_outage(service: Service) -> Value:
    longest = service.longest_outage()
    if longest is None:
        return 0
    return longest.length_us if longest.is_over else AtLeast(longest.length_us)


# Obligations and checks


def _obligations(outcome: str, tables: Tables) -> Value:
    return sum(len(batch.amounts) for batch in tables.obligations if batch.outcome == outcome)


def _by_value_date(tables: Tables) -> Value:
    counts = tables.value_date
    return PPM * counts.on_time // counts.total if counts.total else None


def _findings(check: str, category: str, tables: Tables) -> Value:
    """The number of a check's findings in a category, or in all if that is empty."""
    findings = (it for each in tables.checks if each.name == check for it in each.findings)
    return sum(category in ("", finding.category) for finding in findings)


FORMULAS: Final[dict[str, Formula]] = {
    "transactions_offered": lambda t: len(t.requests.rows),
    "transactions_submitted": lambda t: sum(it.sent_us is not None for it in t.requests.rows),
    "transactions_final": lambda t: len(t.requests.finalities_us),
    "transactions_failed": lambda t: t.codes.total() - t.codes["OK"] - t.codes["REPEAT"],
    "transactions_open": lambda t: len(t.requests.open),
    "offered_rate": _offered_rate,
    "sent_rate": _sent_rate,
    "final_rate": _final_rate,
    "throughput": _throughput,
    "finality_p50": partial(_finality, 50),
    "finality_p99": partial(_finality, 99),
    "finality_max": partial(_finality, 100),
    "finality_mean": _mean_finality,
    "submit_to_final_p50": partial(_due_to_final, 50),
    "submit_to_final_p99": partial(_due_to_final, 99),
    "availability_ppm": _of_service(lambda it: it.availability_ppm),
    "longest_recovery": _of_service(_longest_outage),
    "recovery_target": lambda t: t.value_date.day_us // RECOVERIES_PER_DAY,
    "final_by_value_date_ppm": _by_value_date,
    "late_coupon_days": lambda t: late_coupon_days(t.obligations, t.value_date.day_us),
    "obligations_unpaid": partial(_obligations, "unpaid"),
    "obligations_failed": partial(_obligations, "failed"),
    "obligations_late": partial(_obligations, "late"),
    "dvp_settled": lambda t: t.dvp_settled,
    "reverted_blocks": partial(_findings, "agreement", ""),
    "half_settled_dvps": partial(_findings, "delivery-versus-payment", HALF),
    "stranded_reservations": partial(_findings, "delivery-versus-payment", STRANDED),
    "unlicensed_acts": partial(_findings, "authority", ""),
    "height": lambda t: t.height,
    "virtual_time": lambda t: t.requests.end_us,
    "view": lambda t: max((status.view for status in t.nodes.values()), default=0),
    "view_changes": lambda t: t.requests.history.views_entered,
    "view_changes_attempted": lambda t: t.requests.history.views_attempted,
    "messages_sent": lambda t: sum(t.messages.sent.values()),
    "messages_delivered": lambda t: sum(t.messages.delivered.values()),
    "messages_dropped": lambda t: sum(t.messages.dropped.values()),
    "receipts_proven": lambda t: sum(watcher.receipts for watcher in t.watchers),
    "balances_proven": lambda t: sum(watcher.balances for watcher in t.watchers),
    "proven_height": lambda t: min((watcher.height for watcher in t.watchers), default=0),
    "beside_throughput_ppm": partial(_against_baseline, "throughput"),
    "beside_finality_p50_ppm": partial(_against_baseline, "finality_p50"),
    "beside_finality_p99_ppm": partial(_against_baseline, "finality_p99"),
}
