"""Confirms the candidate of a search for capacity in long runs, and lowers it to a safe value.

A network may run well for minutes and then fall *behind*, so that its *backlog* of open requests
grows. Some networks then serve less than before, and never catch up. The result therefore stays
below a *ceiling*, which follows from the overloads that the search has seen.
"""

from decimal import Decimal
from itertools import chain
from typing import NamedTuple

from chainsim.runs.follow_ups.loads.joint_load import (
    steady_load,
)
from chainsim.studies.planning.capacity.bisection import TOLERANCE, Bisection
from chainsim.studies.planning.capacity.prediction import STEP_DOWN
from chainsim.studies.planning.capacity.trials import (
    DEEP_OVERLOAD,
    MAX_BACKLOG_DEDUCTION,
    Steps,
    Trial,
    Trials,
)
from chainsim.studies.planning.variation import RunRow


class Confirmed(NamedTuple):
    """The values that a confirmation ends with. If even the bottom of the range fails, ``best``,
    ``ceiling`` and ``result`` are all that value."""

    best: str
    """The highest value that passed a long run, such as "980/s"."""
    ceiling: str
    """The highest value that the overloads show to be safe, such as "950/s"."""
    result: str
    """The value to report, which may be lower by a margin, such as "931/s"."""
    overload: RunRow | None = None
    """The run whose growing backlog put the ceiling below ``best``, if one did."""


def confirm_lower_bound(trials: Trials, search: Bisection, low: str) -> Steps[Confirmed]:
    """Confirms the lower bound of ``search`` in long runs, and goes lower until one passes.
    ``low`` is the bottom of the range."""
    step = STEP_DOWN if trials.uses_prediction else TOLERANCE
    while True:
        # Step down until a long run passes. Then bisect between that pass and the last failure.
        for value in chain(search.descend(low, step), search.open()):
            search.record(value, (yield from trials.try_value(value, confirm=True)))
        best, above = (trials.latest[value] for value in search.answer)
        # No margin applies if every value failed, or if the backlog isn't judged.
        if best.failure or not best.written_us:
            return Confirmed(best.value, best.value, best.value)
        ceiling, overload = yield from _safe_ceiling(trials, search, best, above)
        # A bisection may end just below a rate at which the backlog grows. That is too close to
        # overload, and needs a margin. A predicted rate has its margin already.
        is_near_overload = (
            bool(above.failure) and above.row.is_growing and not trials.uses_prediction
        )
        if ceiling == best.value and not is_near_overload:
            return Confirmed(best.value, best.value, best.value)
        # Take 2 % off. Only the ceiling may push the result below the searched range.
        safer = search.below(ceiling)
        if search.number(ceiling) >= search.number(low):
            safer = max(safer, low, key=search.number)
        if (yield from trials.try_value(safer, confirm=True)):
            return Confirmed(best.value, ceiling, safer, overload)
        search.reopen(safer)


def _safe_ceiling(
    trials: Trials, search: Bisection, best: Trial, above: Trial
) -> Steps[tuple[str, RunRow | None]]:
    """Returns the highest value that the overloads so far show to be safe, at most ``best``,
    and the run whose growing backlog gave it, if one did.

    ``best`` is the trial of the highest value that passed, and ``above`` the next trial up.

    A network may run well for minutes and then fall behind. It catches up only if it can serve
    the rate while it has a backlog. For example, 980/s passed, but at 1000/s the backlog grew
    by 50/s. With a backlog, the network thus serves only 950/s, and the result is "950/s".
    """
    ceiling = best.value
    overload: RunRow | None = None
    for trial in trials.in_order(search):
        row = trial.row
        # A recent fault explains a backlog, so such a run is skipped unless it is ``above``.
        if not (trial.failure and row.is_growing and (trial is above or trial.past_faults)):
            continue
        load = steady_load(trials.scenario(row.settings), trials.path)
        if load is None or not load.varied_per_hour:  # The setting isn't a rate.
            break
        # A bisection tried ``above`` only briefly. Measure its backlog again in a long load.
        if trial is above and (row.load_us or 0) < load.long_us and not trials.uses_prediction:
            longer = load.lasting(load.long_us)
            row = yield from trials.run_load(longer, trial.value)
        growth = row.backlog.growth_per_hour if row.backlog and row.is_growing else 0
        excess = min(MAX_BACKLOG_DEDUCTION, Decimal(growth) / load.varied_per_hour)
        safe_value = search.below(trial.value, excess)
        if search.number(safe_value) < search.number(ceiling):
            ceiling, overload = safe_value, row
    # Also stay below the rate served at the lowest value that failed. If that rate is far
    # lower, the run was a collapse, which ``Capacity.collapses_to`` reports instead.
    yield from trials.test_bottleneck(search)
    failed = [trial for trial in trials.in_order(search) if trial.failure]
    served = served_rate_below(trials, search, ceiling, failed[:1])
    if served and search.number(ceiling) <= DEEP_OVERLOAD * search.number(served):
        ceiling, overload = served, None
    return ceiling, overload


def served_rate_below(
    trials: Trials, search: Bisection, value: str, tried: list[Trial]
) -> str | None:
    """Returns the lowest rate that the network served in the failures among ``tried``, if that
    rate is below ``value``. Otherwise, or if the setting is not a rate, returns None."""
    load = steady_load(trials.scenario(trials.point(value)), trials.path)
    # ``varied_per_hour`` is the searched rate; it is 0 if the setting is not a rate.
    if load is None or not load.varied_per_hour:
        return None
    rates = [value]
    for trial in (trial for trial in tried if trial.failure and trial.past_faults):
        row, relief = trial.row, trial.row.bottleneck.relief
        # Only the workload whose rate is searched counts; ``main`` is its index.
        if not (row.load and row.load.workload == load.main):
            continue
        # A test of the bottleneck (``relief``) has measured the rate served too.
        served = [relief.before_per_hour] if relief else []
        # ``needs_us`` is set if the run was too short to tell whether the network keeps up.
        may_be_behind = row.load.keeps_up is False or row.load.needs_us
        if may_be_behind and row.load.served_per_hour is not None:
            served.append(row.load.served_per_hour)
        # Convert the rates per hour into the unit of the searched setting.
        unit = search.number(trial.value) / row.load.offered_per_hour
        rates += [search.text(unit * per_hour) for per_hour in served]
    lowest = min(rates, key=search.number)
    return None if lowest == value else lowest
