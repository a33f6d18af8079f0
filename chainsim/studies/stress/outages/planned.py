"""One outage of a stress test as a value, and the settings of a scenario that produce it.

A ``Point`` is a tuple of settings, such as ``faults[0].node=city:nairobi``. Each setting chooses
one of four things: the *target* that goes down, the outage's *start*, the *day* whose business is
tested, or a *remedy*. Any other setting counts as a remedy, because users vary it to see whether it
reduces the harm. A *selector* names a node, or all nodes of a city or an owner.
"""

from datetime import datetime
from functools import lru_cache
from typing import Final

import msgspec

from chainsim.studies.planning.variation import MAX_GRID, Point
from chainsim.studies.stress.outages.ranges import as_override_value, chosen_by
from scenarios.market.node_groups import ALL_VALIDATORS, OWNER
from scenarios.syntax.overrides import parse_value, setting_of
from scenarios.syntax.toml_writer import to_inline_toml
from scenarios.values.units import parse_duration, parse_start

CITY: Final = "city:"

Target = tuple[str, ...]
"""The selectors that go down together, such as ``("city:nairobi",)`` or a pair of banks."""


class PlannedOutage(msgspec.Struct, frozen=True, kw_only=True):
    """The target, start and settings of one outage in a stress test. If it was read from the
    settings of ``run --vary``, the fields that the user didn't vary are empty."""

    target: Target = ()
    starts: tuple[datetime | int, ...] = ()
    """The start of each varied fault, as a date and time or in microseconds of the run."""
    day: Point = ()
    remedy: Point = ()
    is_added: bool = False
    """Whether a search for the worst start added this outage to the regular ones."""

    @property
    def is_city(self) -> bool:
        return any(selector.startswith(CITY) for selector in self.target)

    @property
    def is_software(self) -> bool:
        """Whether all validators go down together, as after a bug in their common software."""
        return self.target == (ALL_VALIDATORS,)

    @property
    def is_pair(self) -> bool:
        return len(self.target) == 2 and not self.is_city

    @property
    def is_institution(self) -> bool:
        """Whether this is no more than one institution, unlike a city, a pair or all validators."""
        return len(self.target) <= 1 and not (self.is_city or self.is_software)

    @property
    def sites(self) -> Point:
        """The setting that takes the target's standby sites down too, or none. A failure of an
        owner or of the software hits the standby sites as well, whereas a city's does not."""
        if self.is_software or any(selector.startswith(OWNER) for selector in self.target):
            return (setting_of("faults[0].sites", "both"),)
        return ()

    @property
    def settings(self) -> Point:
        """The settings that define the market, without the outage's target and start."""
        return self.remedy + self.day

    def point(self) -> Point:
        """Return this outage as settings for ``chainsim stress``, which varies a single fault."""
        (start,) = self.starts
        assert isinstance(start, datetime), "a stress test has real days"
        target = setting_of("faults[0].node", as_override_value(self.target[0]))
        if len(self.target) > 1:
            target = setting_of("faults[0].nodes", to_inline_toml(list(self.target)))
        return target, setting_of("faults[0].at", start.isoformat()), *self.settings


@lru_cache(MAX_GRID)
def read_outage(point: Point) -> PlannedOutage:
    """Sort the settings of one run of ``run --vary`` into target, start, day and remedy.
    ``chainsim stress`` has no need of this, since it plans its outages as values."""
    target: list[str] = []
    starts: list[datetime | int] = []
    for setting in point:
        if chosen_by(setting.path) == "target":
            value = parse_value(setting.value)
            target += map(str, value) if isinstance(value, list) else [str(value)]
        elif chosen_by(setting.path) == "start":
            value = parse_value(setting.value)
            starts.append(parse_start(value) or parse_duration(value))
    day = tuple(setting for setting in point if chosen_by(setting.path) == "day")
    remedy = tuple(setting for setting in point if chosen_by(setting.path) == "remedy")
    return PlannedOutage(target=tuple(target), starts=tuple(starts), day=day, remedy=remedy)
