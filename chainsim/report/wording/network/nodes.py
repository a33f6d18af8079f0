"""Words when a validator joined or left, and what the nodes under a fault did."""

from __future__ import annotations

import msgspec

from chainsim.results.values.nodes import Censored, FaultLine, NodeLine
from chainsim.support.text.moments import Clock
from chainsim.support.text.names import names
from chainsim.support.text.quantities import plural
from nodes.touched import Deeds


def came_and_went(node: NodeLine) -> str:
    """Text saying when the validator joined or left; empty if it did neither."""
    words = []
    for term in node.terms:
        if term.from_height > 1:
            words.append(f"joined at height {term.from_height}")
        if term.until_height is not None:
            words.append(f"left after height {term.until_height}")
    return ", ".join(words)


def shown_deeds(deeds: Deeds, clock: Clock) -> str:
    """Describe a Byzantine validator's acts, as in ``v0: 3 withheld messages from 1.3 s``."""
    parts = [deeds.no_attack] if deeds.no_attack else []
    if deeds.first_us is not None:
        counts = (
            plural(count, "ignored request" if act == "ignored" else f"{act} message")
            for act, count in deeds.counts.items()
        )
        parts.append(f"{', '.join(counts)} from {clock.at(deeds.first_us)}")
    return f"{deeds.node}: {'; '.join(parts)}"


def what_each_did(fault: FaultLine, clock: Clock) -> list[str]:
    """A line for each Byzantine validator; none if ``no_effect`` says it all."""
    if fault.no_effect:
        return []
    refusers = fault.refusers or ()
    # A refusal is an act of the whole coalition, so none of its members was idle.
    told = (deeds for deeds in fault.deeds or () if deeds.counts or not refusers)
    lines = [shown_deeds(deeds, clock) for deeds in told]
    return lines + [f"{node}: refused to sign a removal" for node in refusers]


def at_standbys(fault: FaultLine) -> str:
    """A remark to follow a phrase on the fault, if it hit any standby site; else empty."""
    count = len(set(fault.standbys or ()).intersection(fault.nodes))
    if not count:
        return ""
    return " (standby sites included)" if count > 1 else " (standby site included)"


def censorship(fault: FaultLine) -> str:
    """Count the requests that a fault censored, by type and sender: ``censored 2 requests: 2 BID
    of bank-a``. The text is empty if the fault is no censorship, or had no effect."""
    if fault.censored is msgspec.UNSET or fault.nothing:
        return ""
    by_type: dict[str, list[Censored]] = {}
    for entry in fault.censored:
        by_type.setdefault(entry.type, []).append(entry)
    parts = []
    for type_, entries in by_type.items():
        count = sum(entry.count for entry in entries)
        parts.append(f"{count:,} {type_} of {names(entry.party for entry in entries)}")
    total = sum(entry.count for entry in fault.censored)
    if not total:
        return "censored no planned request"
    return f"censored {plural(total, 'request')}: {'; '.join(parts)}"
