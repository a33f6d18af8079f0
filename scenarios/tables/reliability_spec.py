"""The ``[reliability]`` table: how often validators fail, and how long their repair takes.

``chainsim seats`` computes a network's expected downtime from it. It adds no faults to a run.
"""

from typing import Final, Literal

from scenarios.tables.table import Table
from scenarios.values.units import Duration

Kind = Literal["validator", "city", "owner"]
OVERRIDES: Final[dict[Kind, str]] = {"validator": "validators", "city": "cities", "owner": "owners"}
"""The name of the override table for validators, cities and owners."""
ADDED_PREFIX: Final = "new-"
"""The start of the ids that ``chainsim seats --add`` assigns."""


class FailureTimes(Table, frozen=True, kw_only=True):
    """Mean times of failure and repair. An override may omit a field that its default has."""

    mtbf: Duration | None = None
    """Mean time between failures: the mean time from a repair to the next failure."""
    mttr: Duration | None = None
    """Mean time to repair: the mean time from a failure until the validators run again."""


class Reliability(Table, frozen=True, kw_only=True):
    """Failure and repair times for ``seats`` and ``expect.max_downtime_per_year``; no faults."""

    validator: FailureTimes | None = None
    """The default for the failure of a single validator. Left out: none fails alone."""
    city: FailureTimes | None = None
    """The default for a failure of all validators in a city. Left out: no city fails."""
    owner: FailureTimes | None = None
    """The default for a failure of all validators of an owner. It applies only to owners that some
    validator's field ``owner`` names. Left out: no owner fails."""
    validators: dict[str, FailureTimes] | None = None
    """Overrides by validator id. A validator from ``seats --add`` has no owner; give it times of
    its own under its generated id, such as ``new-bank``."""
    cities: dict[str, FailureTimes] | None = None
    """Overrides by city."""
    owners: dict[str, FailureTimes] | None = None
    """Overrides by owner."""

    def overrides(self, kind: Kind) -> dict[str, FailureTimes]:
        """The failure times given for individual validators, cities or owners, by name."""
        return getattr(self, OVERRIDES[kind]) or {}

    def times(self, kind: Kind, name: str) -> FailureTimes:
        """The failure and repair times of one validator, city or owner, with defaults filled in."""
        default = getattr(self, kind) or FailureTimes()
        override = self.overrides(kind).get(name, default)
        return FailureTimes(
            mtbf=default.mtbf if override.mtbf is None else override.mtbf,
            mttr=default.mttr if override.mttr is None else override.mttr,
        )
