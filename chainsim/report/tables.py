"""Prepares the report's texts and numbers as plain values for its template.

Each number from ``summary.json`` carries its path in that file, so that tests can compare the two.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

import msgspec

from chainsim.report.observed import Observed
from chainsim.report.style import Strokes
from chainsim.results.summary import Auction, FaultLine, RunSummary, Settlement
from chainsim.text.quantities import per_second, percent, ppm_percent, seconds
from consensus.protocol import known

MAX_MOMENTS: Final = 150
"""Limit on the rows of the event table."""

BURST_US: Final = 150_000
"""Equal events at several nodes within this time share one row."""


class Number(msgspec.Struct, frozen=True):
    """A value from the summary, with its label and formatted text."""

    label: str
    text: str
    value: Any
    path: str
    """The value's dotted path in ``summary.json``."""


def headline(summary: RunSummary) -> list[Number]:
    """The run's key figures, with labels, for the top of the HTML report."""
    work, sent = summary.transactions, summary.messages
    length = "lasted" if summary.world == "processes" else "simulated"
    rows = [
        _count("height", summary.height, "height"),
        _time(length, summary.virtual_time_us, "virtual_time_us"),
        _count("submitted", work.submitted, "transactions.submitted"),
        _count("transactions final", work.final, "transactions.final"),
        _count("refused", work.failed, "transactions.failed"),
        _wait("finality p50", summary, "p50"),
        _wait("finality p99", summary, "p99"),
        _wait("slowest", summary, "max"),
        _count(known(summary.protocol).say("view changes"), summary.view_changes, "view_changes"),
        *_attempted(summary),
        _count("messages sent", sent.sent, "messages.sent"),
        _count("delivered", sent.delivered, "messages.delivered"),
        _count("dropped", sent.dropped, "messages.dropped"),
    ]
    return [row for row in rows if row.value is not None]


def _attempted(summary: RunSummary) -> list[Number]:
    label = known(summary.protocol).say("view changes attempted")
    count = summary.view_changes_attempted
    return [_count(label, count, "view_changes_attempted")] * (count > summary.view_changes)


def meanings(summary: RunSummary) -> list[Number]:
    """The key figures for non-technical readers, with plain-language labels."""
    work, market = summary.transactions, summary.settlement.market
    asked = "offered" if work.offered else "submitted"
    rows = [
        _count("transactions that users requested", getattr(work, asked), f"transactions.{asked}"),
        _count("of them got a final answer", work.final, "transactions.final"),
        _count("of these were refused by the ledger's rules", work.failed, "transactions.failed"),
        _wait("half of the users had their answer within this time", summary, "p50"),
        _wait("was the longest that a user waited", summary, "max"),
    ]
    if "availability_ppm" in market:
        share = market["availability_ppm"]
        path = "settlement.market.availability_ppm"
        rows.append(Number("of the time users were served", ppm_percent(share), share, path))
        outage_us = market["longest_recovery_us"] or None
        path = "settlement.market.longest_recovery_us"
        rows.append(_time("was the longest time without service", outage_us, path))
    return [row for row in rows if row.value is not None]


def baseline(summary: RunSummary) -> list[tuple[Number, Number, str]]:
    """Rows of (this run's figure, the fault-free baseline's figure, their ratio)."""
    found, say = summary.beside, known(summary.protocol).say
    if found is None:
        return []
    one, other = found.disturbed, found.undisturbed
    rates = one.throughput_per_hour, other.throughput_per_hour
    rows = [(*_both("throughput", "throughput_per_hour", rates, per_second), percent(*rates))]
    for name in ("p50", "p99", "max"):
        times = getattr(one.finality_us, name), getattr(other.finality_us, name)
        pair = _both(f"finality {name}", f"finality_us.{name}", times, seconds)
        rows.append((*pair, percent(*times)))
    for name in ("submitted", "final", "view_changes"):
        counts = getattr(one, name), getattr(other, name)
        rows.append((*_both(say(name.replace("_", " ")), name, counts, "{:,}".format), ""))
    return rows


def _both(
    label: str, path: str, values: tuple[Any, Any], text: Callable[[Any], str]
) -> tuple[Number, Number]:
    names = ("disturbed", "undisturbed")
    one, other = (
        Number(label, text(value), value, f"beside.{name}.{path}")
        for name, value in zip(names, values, strict=True)
    )
    return one, other


def _count(label: str, value: int, path: str) -> Number:
    return Number(label, f"{value:,}", value, path)


def _wait(label: str, summary: RunSummary, name: str) -> Number:
    value = getattr(summary.finality_us, name)
    return Number(label, summary.finality(name), value, f"finality_us.{name}")


def _time(label: str, value: int | None, path: str) -> Number:
    return Number(label, "" if value is None else seconds(value), value, path)


def traffic(observed: Observed) -> list[tuple[Number, int, str]]:
    """A row for each message type: (messages sent, bytes sent, losses by cause)."""
    work = observed.workload
    rows = []
    for kind in Strokes(observed.protocol).ordered(observed.summary.messages.by_type):
        sent = _count(kind, observed.summary.messages.by_type[kind], f"messages.by_type.{kind}")
        lost = [f"{cause} {n:,}" for (of, cause), n in sorted(work.lost.items()) if of == kind]
        rows.append((sent, work.sent_bytes[kind], ", ".join(lost)))
    return rows


def faults(summary: RunSummary) -> list[dict[str, Any]]:
    """Rows of the fault table: each fault's label, period and effects."""
    return [
        {
            "what": fault.label,
            "from_us": fault.from_us,
            "from": fault.period(summary.clock)[0],
            "until": fault.period(summary.clock)[1],
            "did": f"nothing: {fault.nothing}" if fault.nothing else _touched(fault),
        }
        for fault in summary.faults
    ]


def _touched(fault: FaultLine) -> str:
    """Formats what a fault did, such as messages dropped; "not recorded" if there are no counts."""
    return (
        ", ".join(f"{what}: {count:,}" for what, count in fault.touched.items()) or "not recorded"
    )


def moments(observed: Observed) -> tuple[list[dict[str, Any]], int]:
    """Returns the rows of the event table, with bursts merged, and the number left out."""
    lines: list[dict[str, Any]] = []
    open_: dict[tuple[str, str], dict[str, Any]] = {}
    for moment in observed.timeline.moments:
        key = (moment.kind, moment.event if moment.kind == "view change" else moment.text)
        line = open_.get(key)
        if line is not None and moment.at_us - line["at_us"] < BURST_US:
            if moment.node not in line["nodes"]:
                line["nodes"].append(moment.node)
            continue
        line = {
            "at_us": moment.at_us,
            "kind": observed.protocol.say(moment.kind),
            "nodes": [moment.node] if moment.node else [],
            "text": moment.text,
        }
        open_[key] = line
        lines.append(line)
    return lines[:MAX_MOMENTS], max(0, len(lines) - MAX_MOMENTS) + observed.timeline.left_out


def settlement(settled: Settlement) -> list[dict[str, Any]]:
    """The report's tables of settlement figures, such as DvP counts; omits auctions and
    obligations, which are shown separately."""
    tables = []
    for name in settled.__struct_fields__:
        value = getattr(settled, name)
        if name in ("auctions", "obligations", "value_date") or not value:
            continue
        plain = msgspec.to_builtins(value)
        rows = _leaves(plain) if isinstance(plain, dict) else [("", plain)]
        tables.append(
            {
                "name": "DvP" if name == "dvp" else name.replace("_", " "),
                "rows": [(key, _readable(item), f"settlement.{name}.{key}") for key, item in rows],
            }
        )
    return tables


def _leaves(table: dict[str, Any], prefix: str = "") -> list[tuple[str, Any]]:
    """The values of nested tables by dotted path, without those that weren't measured."""
    rows = []
    for key, value in table.items():
        if isinstance(value, dict):
            rows += _leaves(value, f"{prefix}{key}.")
        elif value is not None:
            rows.append((prefix + key, value))
    return rows


def _readable(value: Any) -> str:
    if isinstance(value, bool) or not isinstance(value, int):
        return value if isinstance(value, str) else msgspec.json.encode(value).decode()
    return f"{value:,}"


def figure_names(auction: Auction) -> list[str]:
    """The names of the figures reported for an auction's bids, as table column headings."""
    return list(dict.fromkeys(name for row in auction.rows for name in row.figures))
