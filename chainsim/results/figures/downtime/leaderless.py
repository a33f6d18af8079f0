"""The expected yearly time in which a quorum is up but no leader is, or in which all leaders are.

A *leader* here is any validator that may lead. ``halt`` is the number of failed validators that
loses the quorum, and ``units`` are the validators, cities and owners that can fail (see ``model``).

A quorum without a leader is possible only if ``consensus.leaders`` lists fewer than ``halt``
validators. Such states are split into cases that don't overlap, by the first outage that stops each
leader. In each case, the other validators must still be a quorum.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from math import prod

from chainsim.results.figures.downtime import exact
from chainsim.results.figures.downtime.model import YEAR_HOURS, Layout, Outage, Unit
from chainsim.results.figures.downtime.standby import NEGLIGIBLE, cases
from scenarios.tables.standby_spec import Standby


def leaderless_hours(
    ids: Sequence[str],
    leaders: Sequence[str],
    units: Sequence[Unit],
    halt: int,
    standbys: Mapping[str, Standby],
) -> float:
    """The expected yearly time in which all ``leaders`` are down, but fewer than ``halt`` of the
    validators ``ids``."""
    if len(leaders) >= halt:
        return 0.0
    share = 0.0
    for case in cases(units, standbys):
        ways = _ways_to_stop(leaders, case.probability.real, frozenset(), case.outages)
        for probability, down, undecided in ways:
            if len(down) < halt:
                share += probability * _keeps_quorum(ids, down, undecided, halt)
    return share * YEAR_HOURS


def fully_led_hours(
    ids: Sequence[str],
    leaders: Sequence[str],
    units: Sequence[Unit],
    halt: int,
    standbys: Mapping[str, Standby],
) -> float:
    """The expected yearly time in which all ``leaders`` are up, and so is a quorum of ``ids``."""
    share, leading = 0.0, frozenset(leaders)
    for case in cases(units, standbys):
        of_leaders = [outage for outage in case.outages if leading.intersection(outage.validators)]
        of_others = [outage for outage in case.outages if leading.isdisjoint(outage.validators)]
        all_up = case.probability.real * prod(1 - outage.down.real for outage in of_leaders)
        share += all_up * _keeps_quorum(ids, frozenset(), of_others, halt)
    return share * YEAR_HOURS


def _ways_to_stop(
    leaders: Sequence[str], probability: float, down: frozenset[str], undecided: Sequence[Outage]
) -> Iterator[tuple[float, frozenset[str], Sequence[Outage]]]:
    """Yield the cases in which all ``leaders`` are down: each with its probability, the validators
    that are then known to be down, and the outages about which it says nothing."""
    leader = next((id_ for id_ in leaders if id_ not in down), None)
    if leader is None:
        yield probability, down, undecided
        return
    for outage in [other for other in undecided if leader in other.validators]:
        undecided = [other for other in undecided if other is not outage]
        with_outage = probability * outage.down.real
        if with_outage >= NEGLIGIBLE:
            yield from _ways_to_stop(leaders, with_outage, down.union(outage.validators), undecided)
        probability -= with_outage  # The later cases are those without this outage.


def _keeps_quorum(
    ids: Sequence[str], down: frozenset[str], undecided: Sequence[Outage], halt: int
) -> float:
    """The probability that a quorum is up, given that the validators ``down`` are not."""
    outages = []
    for outage in undecided:
        if stopped := tuple(id_ for id_ in outage.validators if id_ not in down):
            outages.append(outage._replace(validators=stopped))
    lost = exact.no_quorum(Layout(ids, outages, halt - len(down)))
    # If that is too hard to compute, assume a quorum. The result is then an upper bound.
    return 1 if lost is None else 1 - lost.real
