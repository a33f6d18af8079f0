"""Fits the time-outs that a scenario leaves out to its block interval."""

from contextlib import suppress

from consensus.parameters import Parameters
from scenarios.loading.reading.phase import Read
from scenarios.loading.reading.saved_by import states_defaults
from scenarios.plan.retuning import TIMEOUTS, default_timeout_us
from scenarios.syntax.raw import Raw, table_at
from scenarios.values.units import UnitError, parse_duration


def fit_timeouts(read: Read) -> None:
    """Give each time-out that the parsed TOML lacks its default. Besu's preset has set its own
    already.

    A time-out that is stated, but equals its default, is noted in ``stated_timeouts``, because it
    must stay if the block interval changes during the run.
    """
    consensus = table_at(read.document, "consensus")
    with suppress(UnitError):  # Conversion reports it.
        for name in TIMEOUTS:
            default_us = _default_us(name, consensus)
            if name not in consensus:
                if "block_interval" in consensus:
                    consensus[name] = f"{default_us}us"
            elif "consensus.block_interval" in read.overridden and _is_copied_default(read, name):
                consensus[name] = f"{default_us}us"
            elif parse_duration(consensus[name]) == default_us and _is_chosen(read, name):
                noted = consensus.setdefault("stated_timeouts", [])
                if isinstance(noted, list) and name not in noted:
                    noted.append(name)


def _default_us(name: str, consensus: Raw) -> int:
    """The default of a time-out under a ``[consensus]`` table. Raises ``UnitError``."""
    interval_us = Parameters().block_interval_us
    if "block_interval" in consensus:
        interval_us = parse_duration(consensus["block_interval"])
    qbft = consensus.get("qbft")
    round_cap = qbft.get("max_round_timeout") if isinstance(qbft, dict) else None
    caps = (cap for cap in (consensus.get("max_view_timeout"), round_cap) if cap is not None)
    return default_timeout_us(name, interval_us, min(map(parse_duration, caps), default=None))


def _is_copied_default(read: Read, name: str) -> bool:
    """Whether a full copy of a scenario states a time-out that the original left out."""
    copied = read.file_consensus
    if name not in copied or _is_chosen(read, name):
        return False
    noted = copied.get("stated_timeouts")
    is_noted = isinstance(noted, list) and name in noted
    return not is_noted and parse_duration(copied[name]) == _default_us(name, copied)


def _is_chosen(read: Read, name: str) -> bool:
    """Whether a value is the author's. A full copy of a scenario states every default too, and has
    its own ``stated_timeouts``."""
    origin = read.origin(f"consensus.{name}")
    return origin is None or not states_defaults(origin.text)
