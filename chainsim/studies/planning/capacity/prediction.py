"""Predicts the highest sustainable rate from the rate that the network serves in an overload.

This shortcut replaces most of a bisection. Its result is only a *candidate*, which a long run has
yet to confirm. The ``Bisection`` has the bounds so far: the highest rate that passed, and the
lowest that failed.
"""

from decimal import Decimal
from functools import partial
from typing import Final

from chainsim.runs.follow_ups.loads.joint_load import (
    steady_load,
    without_totals,
)
from chainsim.runs.follow_ups.loads.longer_load import estimate_hourly_rate
from chainsim.studies.planning.capacity.bisection import TOLERANCE, Bisection
from chainsim.studies.planning.capacity.probe import probe_of
from chainsim.studies.planning.capacity.trials import (
    DEEP_OVERLOAD,
    MAX_BACKLOG_DEDUCTION,
    Steps,
    Trial,
    Trials,
)
from consensus.support.decimals import decimal_context
from scenarios.tables.metrics import LOAD_PERCENTILES

MILD_OVERLOAD: Final = Decimal("1.15")
MAX_OVERLOADS: Final = 4
PREDICTED_MARGIN: Final = Decimal("0.03")
"""A predicted candidate is this share below the rate served: the usual error in measuring it."""
SCREENING_TOLERANCE: Final = Decimal("0.05")
"""The precision of a bisection with short loads, which can't tell closer rates apart."""
STEP_DOWN: Final = decimal_context().add(MAX_BACKLOG_DEDUCTION, TOLERANCE)
"""The share (12 %) by which to lower a predicted rate that failed. A smaller step is not worth its
long run: the safety margins may take 10 % and 2 % off a failed rate anyway."""
PREDICTED_TOLERANCE: Final = Decimal("0.15")
"""A predicted search stops once a passed and a failed rate are this close. It is ``STEP_DOWN``,
plus room for rounding."""
MEDIAN_OF: Final = {
    **dict.fromkeys(LOAD_PERCENTILES.values(), LOAD_PERCENTILES["p50"]),
    **dict.fromkeys(("finality_p50", "finality_p99"), "finality_p50"),
}
"""Latency percentile -> the median of the same requests. A capacity can be predicted only under a
limit on one of these percentiles, because they don't grow with the length of a run."""


def can_predict(trials: Trials, value: str) -> bool:
    """Whether an overload can predict the capacity. The scenario must have no fault, since a
    fault's effect can take minutes to show. It must also expect no totals, since those are
    judged only at the load's stated length, which a prediction skips."""
    scenario = trials.scenario(trials.point(value))
    load = steady_load(scenario, trials.path)
    is_rate = load is not None and load.varied_per_hour > 0
    is_calm = not (scenario.faults or trials.is_burst)
    limits = (trials.limit, *trials.limit.others)
    is_latency = all(limit.metric in MEDIAN_OF and "<" in limit.sign for limit in limits)
    return is_rate and is_calm and is_latency and without_totals(scenario.expect) == scenario.expect


def fails_at_lowest_rate(trials: Trials, low: str) -> Steps[bool]:
    """Tries the lowest rate, and returns whether it fails. If so, its trial is recorded."""
    load = trials.load_at(low)
    probe = probe_of(load)
    if probe and trials.limit.holds((yield from trials.run_load(probe, low))):
        return False
    row = yield from trials.run_load(load, low)
    if trials.limit.holds(row):
        return False
    median_us = row.value(MEDIAN_OF[trials.limit.metric])
    # A load that is long enough to have a probe leaves no doubt.
    if probe is None and (median_us is None or median_us <= trials.limit.bound):
        # Only the slowest requests missed the limit, so check again before giving up.
        return not (yield from trials.try_short_load(low))
    trials.latest[low] = Trial(value=low, failure="limit", row=row, written_us=load.length_us)
    return True


def find_candidate(trials: Trials, search: Bisection) -> Steps[str | None]:
    """Narrows ``search`` to one rate, which a long run has yet to confirm.

    There are three attempts, each made only if the previous one fails:

    1. Try the rate that an overload predicts, such as 970/s.
    2. Try 12 % below the lowest rate that failed, here 854/s.
    3. Bisect the rest of the range with short loads.

    Returns the rate from attempt 1 or 2, which already includes a safety margin. Otherwise
    returns None, and the rate to confirm is the lower bound of ``search``.
    """
    candidate = yield from _narrow_by_overload(trials, search)
    if candidate is not None:
        if (yield from trials.try_value(candidate)):
            search.reopen(candidate)  # sets both bounds to the candidate
            return candidate
        search.record(candidate, False)
    best, failed = search.answer
    candidate = search.below(failed, STEP_DOWN)
    if search.number(candidate) <= search.number(best):
        return None
    if (yield from trials.try_short_load(candidate)):
        search.reopen(candidate)
        return candidate
    search.record(candidate, False)
    search.tolerance = SCREENING_TOLERANCE
    for value in search.open():
        search.record(value, (yield from trials.try_short_load(value)))
    return None


def _narrow_by_overload(trials: Trials, search: Bisection) -> Steps[str | None]:
    """Overloads the network mildly, and returns a candidate just below the rate that it served.

    For example, a quick run at the top of the range serves about 1000/s. The next run sends
    15 % more, 1150/s, and serves 1020/s. The candidate is 3 % below that, 989/s.

    Returns None if the runs allow no prediction. Each trial narrows the bounds of ``search``.

    Searching upwards would need long runs, because a short run passes even with a CPU that is
    100 % busy. Under overload, the growth of latency gives the rate served at once.
    """
    lowest, highest = search.answer
    low, high = search.number(lowest), search.number(highest)
    load = trials.load_at(highest)
    first = probe_of(load) or load.lasting(load.overloading_us)
    trials.require_size(first)
    served_per_hour = yield partial(estimate_hourly_rate, first)
    estimate = high * served_per_hour / load.workloads[load.main].rate
    has_any_failed = False
    for _ in range(MAX_OVERLOADS):
        aimed = search.text(MILD_OVERLOAD * estimate)
        value = min(max(aimed, lowest, key=search.number), highest, key=search.number)
        rate = search.number(value)
        has_passed = yield from trials.try_value(value, trials.load_at(value).overloading_us)
        search.record(value, has_passed)
        # The top of the range passed, or the bottom failed: there is nothing left to predict.
        if rate == (high if has_passed else low):
            return None
        if has_passed:
            # The estimate came from a failed run, yet a rate above it passed. So the rate
            # served under overload is no guide to this network's capacity.
            if has_any_failed:
                return None
            # The estimate was too low. Go halfway to the top of the range, geometrically.
            estimate = (rate * high).sqrt()
            continue
        has_any_failed = True
        served = trials.latest[value].row.load
        if served is None or not served.served_per_hour:
            return None
        estimate = rate * served.served_per_hour / served.offered_per_hour
        best, _ = search.answer
        candidate = search.below(search.text(estimate), PREDICTED_MARGIN)
        # The run served all that was sent, and so was no overload. Or the candidate is no
        # higher than a rate that has passed already.
        if estimate == rate or search.number(candidate) <= search.number(best):
            return None
        if rate <= DEEP_OVERLOAD * estimate:
            return candidate
    # Every run passed, so perhaps the whole range does.
    if not has_any_failed:
        search.record(highest, (yield from trials.try_value(highest)))
    return None
