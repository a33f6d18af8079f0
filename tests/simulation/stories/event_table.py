"""Reads the table of business events."""

from chainsim.report.wording.names import Names, party_names
from chainsim.report.wording.summary.events import event_rows


def rows(summary, scenario=None):
    return event_rows(summary, Names(summary, scenario and party_names(summary, scenario)))


def events(summary, scenario=None):
    """The rows without their times, each as ``event | details``."""
    return [f"{row.event} | {row.details}" for row in rows(summary, scenario)]
