"""Joins the steps of a search for capacity with one seed, and builds its result.

A *trial* says whether one value passed. A *ceiling* is the highest value that the overloads so far
show to be safe, and the *bottleneck* is the resource or setting that limits the network.
"""

from itertools import takewhile
from typing import Final

import msgspec

from chainsim.results.values.steady_load import Bottleneck
from chainsim.studies.planning.capacity import prediction
from chainsim.studies.planning.capacity.bisection import Bisection
from chainsim.studies.planning.capacity.confirmation import (
    Confirmed,
    confirm_lower_bound,
    served_rate_below,
)
from chainsim.studies.planning.capacity.trials import (
    Steps,
    Trial,
    Trials,
)
from chainsim.studies.planning.variation import RunRow


class Capacity(msgspec.Struct, frozen=True, kw_only=True):
    """The highest sustainable value of a setting for one seed, and the trials that found it."""

    seed: int
    passed: Trial | None
    """The trial of the highest value that passed; None if the low end of the range failed."""
    failed: Trial | None
    """The trial of the lowest value that failed; None if the high end of the range passed."""
    trials: tuple[Trial, ...]
    has_margin: bool = False
    """Whether ``passed`` includes a safety margin below the value at which overload begins."""
    overloaded: str | None = None
    """The safe ceiling from an overload, such as "950/s", if it is below a rate that passed."""
    overload: RunRow | None = None
    """The run whose growing backlog gave that ceiling; None if the ceiling is a rate served."""
    collapses_to: str | None = None
    """The lowest rate that an overload served, if it is below ``passed``. No margin makes
    ``passed`` safe then: once the network has fallen behind, it may never catch up."""
    is_finished: bool = True
    """If False, ``passed`` is only the best value so far, which a longer run may overrule."""

    @property
    def bottleneck(self) -> Bottleneck:
        """The bottleneck at the lowest value that failed. If none failed, or that run ended too
        soon after a fault, it is the bottleneck at the value that passed."""
        failed = self.failed
        trial = failed if failed and failed.past_faults else self.passed or failed
        assert trial is not None
        return trial.row.bottleneck


class CapacitySearch:
    """Finds the highest value of a setting at which a limit holds and the network keeps up.

    ``steps`` is the entry point. It takes a ``Bisection``, which has the two bounds of the
    search. Its ``answer`` is (the highest value that passed, the lowest that failed), at first
    the ends of the range. ``record`` moves one bound, and ``open`` yields the next values to try.
    ``number`` and ``text`` convert between "400/s" and 400.
    """

    def __init__(self, trials: Trials) -> None:
        self._trials: Final = trials

    def so_far(self, search: Bisection, seed: int) -> Capacity:
        """The bounds of an unfinished search: the lowest failing value, and the best below it."""
        trials = self._trials.in_order(search)
        passed = list(takewhile(lambda trial: not trial.failure, trials))
        failed = [trial for trial in trials if trial.failure]
        return Capacity(
            seed=seed,
            passed=passed[-1] if passed else None,
            failed=failed[0] if failed else None,
            trials=(*passed, *failed),
            is_finished=False,
        )

    def steps(self, search: Bisection) -> Steps[Capacity]:
        """Runs the whole search, yielding each simulation that it needs, and returns the result."""
        trials = self._trials
        low, high = search.answer
        confirmed = Confirmed(low, low, low)
        trials.uses_prediction = prediction.can_predict(trials, high)
        predicted = None
        if trials.uses_prediction:
            if not (yield from prediction.fails_at_lowest_rate(trials, low)):
                predicted = yield from prediction.find_candidate(trials, search)
                search.tolerance = prediction.PREDICTED_TOLERANCE
                confirmed = yield from confirm_lower_bound(trials, search, low)
        elif (yield from trials.try_value(low)):
            if (yield from trials.try_value(high)):
                search.record(high, True)
            for value in search.open():
                search.record(value, (yield from trials.try_value(value)))
            confirmed = yield from confirm_lower_bound(trials, search, low)
        yield from trials.test_bottleneck(search)
        return self._capacity(search, confirmed, predicted)

    def _capacity(self, search: Bisection, confirmed: Confirmed, predicted: str | None) -> Capacity:
        """The result of a finished search. ``predicted`` is a candidate that includes a margin."""
        best, ceiling, result, overload = confirmed
        tried, passed = self._trials.in_order(search), self._trials.latest[result]
        # A value above ``best`` may have passed a short run before a lower value failed a long run.
        # Such passes are left out of the reported trials.
        highest = search.number(best)
        served = served_rate_below(self._trials, search, result, tried)
        return Capacity(
            seed=passed.row.seed,
            passed=None if passed.failure else passed,
            failed=next((trial for trial in tried if trial.failure), None),
            trials=tuple(t for t in tried if t.failure or search.number(t.value) <= highest),
            has_margin=result == predicted or search.number(result) < search.number(ceiling),
            overloaded=None if ceiling == best else ceiling,
            overload=overload,
            collapses_to=served if passed.written_us else None,
        )
