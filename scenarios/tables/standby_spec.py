"""The table ``standby`` of a validator or party: its second site."""

from scenarios.tables.table import Table
from scenarios.values.units import Duration


class Standby(Table, frozen=True, kw_only=True):
    """A second site, which has all durable data and never runs together with the first."""

    city: str
    """The city of the second site."""
    after: Duration
    """The time for which the node must be down or cut off before it resumes at the other site."""
