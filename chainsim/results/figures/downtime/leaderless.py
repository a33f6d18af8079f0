"""Computes expected hours per year for a network in which only some validators may lead.

Such a network also stops if all its *leaders* (``consensus.leaders``) are down, although a quorum
is up. The hours follow from failure and repair rates, without simulation. ``units`` are the
validators, cities and owners that can fail, and an ``JointOutage`` stops some validators together.
``halt`` is the number of failed validators at which the quorum is lost.

``standby_cases`` splits the calculation by which cities with standby sites are down, so that the
outages within a case are independent. Probabilities are complex numbers, whose imaginary part
carries a failure rate (see ``model``); only the real part is used here.
"""

from collections.abc import Iterator, Mapping, Sequence
from math import prod

from chainsim.results.figures.downtime import exact
from chainsim.results.figures.downtime.model import YEAR_HOURS, JointOutage, Layout, Unit
from chainsim.results.figures.downtime.standby import NEGLIGIBLE, standby_cases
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
    if len(leaders) >= halt:  # losing all leaders then loses the quorum too
        return 0.0
    share = 0.0
    for case in standby_cases(units, standbys):
        ways = _ways_to_stop(leaders, case.probability.real, frozenset(), case.outages)
        for probability, down, undecided in ways:
            if len(down) < halt:
                share += probability * _quorum_probability(ids, down, undecided, halt)
    return share * YEAR_HOURS


def all_leaders_up_hours(
    ids: Sequence[str],
    leaders: Sequence[str],
    units: Sequence[Unit],
    halt: int,
    standbys: Mapping[str, Standby],
) -> float:
    """The expected yearly time in which all ``leaders`` are up, and so is a quorum of ``ids``."""
    share, leading = 0.0, frozenset(leaders)
    for case in standby_cases(units, standbys):
        of_leaders = [outage for outage in case.outages if leading.intersection(outage.validators)]
        of_others = [outage for outage in case.outages if leading.isdisjoint(outage.validators)]
        all_up = case.probability.real * prod(1 - outage.down.real for outage in of_leaders)
        share += all_up * _quorum_probability(ids, frozenset(), of_others, halt)
    return share * YEAR_HOURS


def _ways_to_stop(
    leaders: Sequence[str],
    probability: float,
    down: frozenset[str],
    undecided: Sequence[JointOutage],
) -> Iterator[tuple[float, frozenset[str], Sequence[JointOutage]]]:
    """Yield disjoint ways for all ``leaders`` to be down, by the first outage that stops each.

    Each is (its probability, the validators known to be down, the outages that may or may not also
    occur). The arguments of the same names describe what is assumed so far.
    """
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


def _quorum_probability(
    ids: Sequence[str], down: frozenset[str], undecided: Sequence[JointOutage], halt: int
) -> float:
    """The probability that a quorum is up, if the validators ``down`` have failed and each of the
    ``undecided`` outages may occur as well."""
    outages = []
    for outage in undecided:
        if stopped := tuple(id_ for id_ in outage.validators if id_ not in down):
            outages.append(outage._replace(validators=stopped))
    lost = exact.no_quorum(Layout(ids, outages, halt - len(down)))
    # If that is too hard to compute, assume a quorum. The result is then an upper bound.
    return 1 if lost is None else 1 - lost.real
