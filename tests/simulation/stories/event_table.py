"""Reads the table of business events."""

from chainsim.report.story.events import event_rows
from chainsim.report.wording.names import Names, party_names


def rows(summary, scenario=None):
    return event_rows(summary, Names(summary, scenario and party_names(summary, scenario)))


def events(summary, scenario=None):
    """The rows without their times, each as ``event | details``."""
    return [f"{row.event} | {row.details}" for row in rows(summary, scenario)]
