"""Prepares the HTML report's figures and table rows as plain values for its template.

A *figure* is one measured number of a run, such as its uptime or its median finality.

Each number from ``summary.json`` carries its path in that file, so that tests can compare the two.
"""

from typing import Any, Final

import msgspec

from chainsim.report.drawing.style import Strokes
from chainsim.report.pages.outages import Day, days_with_outages
from chainsim.report.replay.observed import Observed
from chainsim.report.wording.outcome.plain_words import plain
from chainsim.report.wording.outcome.recovery import interruptions
from chainsim.report.wording.settlements.money import urgent
from chainsim.report.wording.summary.log_delays import delay_lines
from chainsim.report.wording.summary.queues import queue_rows
from chainsim.results.values.measured import Measured
from chainsim.results.values.money.market import Auction
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.names import node_display_name
from chainsim.support.text.parties import with_party_labels
from chainsim.support.text.quantities import format_ppm_percent
from consensus.declaring.lookup import known

KEY_FIGURES: Final = ("uptime_ppm", "time_down", "time_slow", "longest_wait", "finality_p50")
"""The figures that may appear on the report's first screen, most important first."""
MAX_KEY_FIGURES: Final = 4
MAX_DAYS: Final = 2
"""The maximum number of days whose uptime is a key figure. The days with the worst are chosen."""

REDUNDANT_FIGURES: Final = ("payments_missed_close", "obligations_delayed", "obligation_delay_max")
"""Figures that the report's full table of settlements makes redundant. They are shown only for runs
of old releases, which lack that table."""

MAX_MOMENTS: Final = 150
"""Limit on the rows of the event table."""

MAX_LOG_ROWS: Final = 10
"""If the run replayed a log of payments: the maximum number of unsettled payments that are listed,
and likewise of delayed ones."""

BURST_US: Final = 150_000
"""Equal events at several nodes within this time share one row."""


class Number(msgspec.Struct, frozen=True):
    """A value from the summary, with its label and formatted text."""

    label: str
    text: str
    value: Any
    path: str
    """The value's dotted path in ``summary.json``; empty if the report derives the value."""


def figures(summary: RunSummary) -> list[Number]:
    """Returns the rows of the report's general table of figures."""
    say = known(summary.protocol).say  # translates PBFT's terms into those of the run's protocol
    return [
        _figure(say(figure.metric.label) + summary.service_note(figure.name), figure)
        for figure in summary.shown("is_listed")
        if figure.name not in REDUNDANT_FIGURES or summary.money.source == "obligations"
    ]


def key_figures(summary: RunSummary) -> list[Number]:
    """Returns the figures for the top of the report.

    The uptime of the days with outages replaces that of the whole run. The time down is omitted
    for a single outage, because the report's text already gives its length.
    """
    measured, days = summary.measured, sorted(days_with_outages(summary))[:MAX_DAYS]
    is_shown = {"uptime_ppm": not days, "time_down": len(interruptions(summary)) > 1}
    if summary.money.count("late") or summary.money.count("failed"):
        is_shown["finality_p50"] = False  # it would be read as the time that payments took
    numbers = [_uptime(summary, day) for day in sorted(days, key=lambda day: day.date)]
    numbers += (
        _figure(plain(summary, name), figure)
        for name in KEY_FIGURES
        if (figure := measured.get(name)) and is_shown.get(name, figure.value > 0)
    )
    return numbers[:MAX_KEY_FIGURES]


def _uptime(summary: RunSummary, day: Day) -> Number:
    label = f"was the uptime on {day.date}"
    if hours := summary.service.hours:
        label += f", within the opening hours ({hours.text})"
    if not day.is_complete:
        label += f", up to the run's end at {summary.clock.time(summary.service.length_us)}"
    label += summary.service_note("uptime_ppm")
    return Number(label, format_ppm_percent(day.uptime_ppm), day.uptime_ppm, "")


def market(summary: RunSummary) -> list[Number]:
    """Returns the figures on the bond market that ``figures`` leaves out. The label of each is its
    definition in plain words."""
    return [
        _figure(figure.metric.plain_meaning, figure)
        for figure in summary.measured.values()
        if figure.metric.field.startswith("settlement.market.") and not figure.metric.is_listed
    ]


def _figure(label: str, figure: Measured) -> Number:
    return Number(label, str(figure), figure.value, figure.metric.field or f"figures.{figure.name}")


def traffic(observed: Observed) -> list[tuple[Number, int, str]]:
    """A row for each message type: (messages sent, bytes sent, losses by cause)."""
    work = observed.workload
    rows = []
    for kind in Strokes(observed.protocol).ordered(observed.summary.messages.by_type):
        count = observed.summary.messages.by_type[kind]
        sent = Number(kind, f"{count:,}", count, f"messages.by_type.{kind}")
        lost = [f"{cause} {n:,}" for (key, cause), n in sorted(work.lost.items()) if key == kind]
        rows.append((sent, work.sent_bytes[kind], ", ".join(lost)))
    return rows


def notable_event_rows(observed: Observed) -> tuple[list[dict[str, Any]], int]:
    """Returns the rows of the event table, and the number left out. Equal events at several nodes
    within ``BURST_US`` share a row."""
    lines: list[dict[str, Any]] = []
    latest_rows: dict[tuple[str, str], dict[str, Any]] = {}
    for moment in observed.timeline.moments:
        key = (moment.kind, moment.event if moment.changes_view else moment.text)
        line, node = latest_rows.get(key), node_display_name(moment.node)
        if line is not None and moment.at_us - line["at_us"] < BURST_US:
            if node not in line["nodes"]:
                line["nodes"].append(node)
            continue
        line = {
            "at_us": moment.at_us,
            "kind": observed.protocol.say(moment.kind),
            "nodes": [node] if node else [],
            "text": moment.text,
        }
        latest_rows[key] = line
        lines.append(line)
    return lines[:MAX_MOMENTS], max(0, len(lines) - MAX_MOMENTS) + observed.timeline.left_out


def settlement(summary: RunSummary) -> dict[str, list[tuple[str, ...]]]:
    """Table rows on payment queues and on a replayed payment log, keyed by table caption."""
    queues, log = summary.settlement.queues, summary.settlement.log
    decimals = summary.obligations.decimals
    queued: list[tuple[str, ...]] = [*queue_rows(queues, ", ", decimals)] if queues else []
    queued += [("urgent payments", words) for words in urgent(summary.money)]
    lines = delay_lines(with_party_labels(log, summary.party_names), MAX_LOG_ROWS) if log else []
    return {"Queues": queued, "Replayed log": [(line,) for line in lines]}


def bid_column_headings(auction: Auction) -> dict[str, str]:
    """Returns the column heading for each figure of an auction's bids. The keys, such as
    ``realised_pkr_m``, always say "pkr_m" (millions of Pakistani rupees), whatever the auction's
    currency is. The headings name the actual one."""
    keys = (key for row in auction.rows for key in row.figures)
    unit = f"{auction.currency} m".lstrip()
    return {key: key.replace("_pkr_m", f" {unit}").replace("_", " ") for key in keys}
