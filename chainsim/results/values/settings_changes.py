"""The values that describe a run's changes of the consensus settings, and the service around each.

A *wait* is the time that a request took to become final, and a *stop* is an outage.
"""

import msgspec

from chainsim.results.values.work import Wait

SettingValue = int | tuple[str, ...] | None
"""A setting's value. An empty tuple of leaders lets every validator lead; None means no limit."""


class ChangedSetting(msgspec.Struct, frozen=True):
    """One setting that a change states."""

    name: str
    """Its name in ``[consensus]``. That of a duration ends in ``_us``."""
    before: SettingValue
    after: SettingValue


class Waits(Wait, frozen=True, kw_only=True):
    """The times to finality of some requests."""

    open: int = 0
    """The requests that had no result at the end. With any, the times are lower bounds."""


class SettingsPeriod(msgspec.Struct, frozen=True, kw_only=True):
    """The service between two changes of settings, or between one and an end of the run."""

    from_us: int
    until_us: int
    waits: Waits | None
    """The requests whose whole wait lay in the period; None if there was none."""
    stops: int | None
    """The number of outages, or None if availability is unknown. One that spans a change counts in
    the period that has its middle."""
    stopped_us: int
    """The total length of those outages."""


class SettingsChange(msgspec.Struct, frozen=True, kw_only=True):
    """A change that the ledger accepted at ``accepted_us``. If the run ended before it took effect,
    ``at_us`` and the fields after it are None."""

    accepted_us: int
    settings: tuple[ChangedSetting, ...]
    at_us: int | None = None
    """When the first honest validator entered the epoch that has the new settings."""
    before: SettingsPeriod | None = None
    """For a deployed network, this and the later fields are None unless the collected parties sent
    requests both before and after the change."""
    after: SettingsPeriod | None = None
    spanning: Waits | None = None
    """The requests that were waiting at ``at_us``, and so count on neither side; None if there was
    none."""
