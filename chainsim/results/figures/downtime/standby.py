"""Adds standby sites to the estimate of a network's yearly downtime.

The estimate (``model``) combines independent *outages*, each of which stops a fixed set of
validators. A standby breaks that pattern: its validator resumes at the second site after a delay,
``Standby.after``. So the failure of a *unit* (a validator, city or owner) has *stages*: it first
stops all its validators, and then fewer as each resumes. This module turns each stage into an
outage of its own, with a conditional probability that makes the outages independent.

A standby is useless while its own city is down. So each set of failed standby cities is computed
as a separate *case*, and the results are added up, weighted by the cases' probabilities.

Probabilities are complex numbers. The real part is the probability itself, and the imaginary part
carries the scaled rate of failures; ``model`` explains why.
"""

from collections.abc import Iterator, Mapping, Sequence
from math import expm1
from typing import Final, NamedTuple

from chainsim.results.figures.downtime.model import JointOutage, Unit
from scenarios.tables.standby_spec import Standby

NEGLIGIBLE: Final = 1e-13
"""Cases below this probability are left out; each is worth at most 3 microseconds a year."""


class Case(NamedTuple):
    """The outages that are possible while exactly the standby ``cities`` are down."""

    probability: complex
    cities: tuple[str, ...]
    outages: list[JointOutage]


def standby_cases(units: Sequence[Unit], standbys: Mapping[str, Standby]) -> Iterator[Case]:
    """Yield the cases of validators with these ``standbys``; without any, there is only one."""
    cities = {standby.city for standby in standbys.values()}
    hosts = [unit for unit in units if unit.kind == "city" and unit.name in cities]
    for probability, failed in _subsets(hosts):
        names = tuple(unit.name for unit in failed)
        after_us = {
            id_: standby.after for id_, standby in standbys.items() if standby.city not in names
        }
        outages: list[JointOutage] = []
        for unit in units:
            if unit in failed:
                outages += _stages(unit, after_us, given=unit.down)
            elif unit not in hosts:
                # Both sites have the same owner, so they fail together.
                outages += _stages(unit, {} if unit.kind == "owner" else after_us)
        yield Case(probability, names, outages)


def _subsets(units: Sequence[Unit]) -> list[tuple[complex, tuple[Unit, ...]]]:
    """The sets of ``units`` that may be down together, each with its probability."""
    subsets: list[tuple[complex, tuple[Unit, ...]]] = [(1, ())]
    for unit in units:
        longer = []
        for probability, failed in subsets:
            longer.append((probability * (1 - unit.down), failed))
            if (probability * unit.down).real >= NEGLIGIBLE:
                longer.append((probability * unit.down, (*failed, unit)))
        subsets = longer
    return subsets


def _stages(unit: Unit, after_us: Mapping[str, int], given: complex = 1) -> Iterator[JointOutage]:
    """Yield an outage for each stage of a unit's failures. ``after_us`` has the delay after which
    each validator resumes. If the case assumes that the unit is down, ``given`` is the probability
    of that, and the results are conditional on it."""
    stopped = unit.validators
    younger: complex = 0  # the probability of being in one of the earlier stages
    for age_us in sorted({after_us[id_] for id_ in stopped if id_ in after_us}):
        # Repair times are exponential, so this share of the downtime lies within ``age_us`` of the
        # failure's start. The rate of failures is not scaled, since every failure has such a start.
        share = -expm1(-age_us / unit.mttr_us)
        so_far = complex(unit.down.real * share, unit.down.imag) / given
        yield JointOutage(unit.kind, unit.name, stopped, (so_far - younger) / (1 - younger))
        if so_far.real >= 1:  # no failure lasts that long
            return
        stopped = tuple(id_ for id_ in stopped if after_us.get(id_) != age_us)
        younger = so_far
    if stopped:
        yield JointOutage(
            unit.kind, unit.name, stopped, (unit.down / given - younger) / (1 - younger)
        )
