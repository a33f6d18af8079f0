"""Fits the time-outs that a scenario leaves out to its block interval.

A request may wait a whole interval before its block is proposed. With a fixed default, a long
interval would therefore make validators replace healthy leaders.
"""

from __future__ import annotations

from contextlib import suppress

from consensus.parameters import Parameters
from scenarios.syntax.raw import Raw, table_at
from scenarios.values.units import UnitError, parse_duration


def fit_timeouts(document: Raw) -> None:
    """Give each time-out that the parsed TOML lacks twice the block interval, if that is more than
    its default. A stated ``max_view_timeout`` caps it. Besu's preset has set its own already."""
    consensus = table_at(document, "consensus")
    if "block_interval" not in consensus:
        return
    with suppress(UnitError):  # Conversion reports it.
        wanted_us = 2 * parse_duration(consensus["block_interval"])
        if "max_view_timeout" in consensus:
            wanted_us = min(wanted_us, parse_duration(consensus["max_view_timeout"]))
        for name in ("request_timeout", "view_change_timeout"):
            if wanted_us > getattr(Parameters(), f"{name}_us"):
                consensus.setdefault(name, f"{wanted_us}us")
