"""The model behind yearly downtime: units that fail independently, each with a set of validators.

A unit is a validator, a city or an owner. It alternates between up and down, so in the long run it
is down with probability MTTR / (MTBF + MTTR), whatever the distributions of these times are.

Probabilities are complex numbers. The number of quorum losses per year is the sum, over all units,
of the unit's failures per year times the derivative of P(no quorum) by its own probability
(Birnbaum importance). Each unit's imaginary part is its failures per year times ``STEP``, so the
imaginary part of the result is that sum times ``STEP`` (complex-step differentiation).
"""

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

import msgspec

from scenarios.market.node_groups import owner_of
from scenarios.plan.owners import named_owners
from scenarios.schema import Validator
from scenarios.tables.reliability_spec import OVERRIDES, Kind, Reliability
from scenarios.values.units import HOUR_US

YEAR_HOURS: Final = 365 * 24
STEP: Final = 1e-40
"""The tiny step of the complex-step differentiation that the module's docstring describes."""

Counts = list[complex]
"""Probabilities of 0, 1, … validators down. The last entry includes all higher numbers."""


class Unit(msgspec.Struct, frozen=True):
    """A validator, city or owner that can fail."""

    kind: Kind
    name: str
    mtbf_us: int
    mttr_us: int
    validators: tuple[str, ...]

    @property
    def failures_per_year(self) -> float:
        return YEAR_HOURS * HOUR_US / (self.mtbf_us + self.mttr_us)

    @property
    def down(self) -> complex:
        """The probability of being down; the imaginary part carries the scaled failure rate."""
        return complex(self.mttr_us / (self.mtbf_us + self.mttr_us), STEP * self.failures_per_year)


class JointOutage(NamedTuple):
    """Validators that are down together, independently of all other outages: a unit's failure, or
    one stage of it if some of its validators have standby sites."""

    kind: Kind
    name: str
    validators: tuple[str, ...]
    down: complex


def failure_units_of(members: Sequence[Validator], reliability: Reliability) -> tuple[Unit, ...]:
    """List the validators, cities and owners of ``members`` that have failure and repair times.
    The default for owners doesn't apply to a validator that only owns itself."""
    units = []
    owners = named_owners(members).union(reliability.overrides("owner"))
    for kind in OVERRIDES:
        groups: dict[str, list[str]] = {}
        for member in members:
            name = {"validator": member.id, "city": member.city, "owner": owner_of(member)}[kind]
            if kind != "owner" or name in owners:
                groups.setdefault(name, []).append(member.id)
            if kind == "city" and member.second_site:  # it can fail even if no validator runs there
                groups.setdefault(member.second_site.city, [])
        for name, ids in groups.items():
            times = reliability.times(kind, name)
            if times.mtbf is not None and times.mttr is not None:
                units.append(Unit(kind, name, times.mtbf, times.mttr, tuple(ids)))
    return tuple(units)


def add(one: Counts, other: Counts, cap: int) -> Counts:
    """The distribution of the sum of two independent counts, with ``cap`` as its last entry."""
    total = [0j] * (cap + 1)
    for i, p in enumerate(one):
        if p:
            for j, q in enumerate(other, i):
                total[j if j < cap else cap] += p * q
    return total


class Layout:
    """Which validators fail alone or together with a city or owner; sets of them are bit masks."""

    def __init__(self, ids: Sequence[str], units: Iterable[JointOutage], halt: int) -> None:
        self.halt: Final = halt
        """The number of validators whose failure leaves no quorum."""
        self.everyone: Final = (1 << len(ids)) - 1
        self.shared: Final[list[tuple[JointOutage, int]]] = []
        """Cities and owners with their masks, largest first."""
        self._alike: Final[dict[complex, int]] = {}
        """The validators that fail alone, grouped by their probability."""
        self._own: Final[dict[tuple[int, ...], Counts]] = {}
        """The cache of ``own_failures``."""
        bits = {id_: 1 << index for index, id_ in enumerate(ids)}
        for unit in units:
            mask = sum(bits[id_] for id_ in unit.validators)
            if unit.kind == "validator":
                self._alike[unit.down] = self._alike.get(unit.down, 0) | mask
            else:
                self.shared.append((unit, mask))
        self.shared.sort(key=lambda unit_and_mask: -unit_and_mask[1].bit_count())

    def own_failures(self, mask: int, cap: int) -> Counts:
        """The distribution of how many validators in ``mask`` are down by their own failure."""
        sizes = [(mask & alike).bit_count() for alike in self._alike.values()]
        key = (cap, *sizes)
        if key not in self._own:
            counts = [1 + 0j] + [0j] * cap
            for down, size in zip(self._alike, sizes, strict=True):
                for _ in range(size):
                    counts = add([1 - down, down], counts, cap)
            self._own[key] = counts
        return self._own[key]

    def halts(self, failed: int) -> complex:
        """The probability of no quorum, given that city and owner outages take down ``failed``."""
        needed = self.halt - failed.bit_count()
        return self.own_failures(self.everyone & ~failed, needed)[-1] if needed > 0 else 1
