"""Describes a *shortfall* for a run's summary: a period in which a vault held less of a commodity,
such as gold, than the ledger had tokens for it."""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.results.values.reserves import Shortfall
from chainsim.support.text.moments import Clock
from chainsim.support.text.quantities import format_ppm_percent
from chainsim.support.text.scales import spoken

MAX_DESCRIBED: Final = 3


def shortfall_clauses(
    shortfalls: Sequence[Shortfall], clock: Clock, skips_worst: bool
) -> Iterator[str]:
    """Describes the first few ``shortfalls``, which are the worst, and counts them if there are
    more. ``skips_worst`` leaves out the first, for a summary whose opening reports it."""
    if len(shortfalls) > MAX_DESCRIBED:
        yield f"{len(shortfalls):,} in all, of which only the worst {MAX_DESCRIBED} are described"
    for shortfall in shortfalls[1 if skips_worst else 0 : MAX_DESCRIBED]:
        yield shortfall_clause(shortfall, clock)


def shortfall_clause(shortfall: Shortfall, clock: Clock) -> str:
    """Say how much was missing, from when to when, and what holders did meanwhile."""
    series, unit = shortfall.lowest.stock.asset, shortfall.lowest.stock.unit

    def when(at_us: int | None) -> str:
        return "an unknown time" if at_us is None else clock.at(at_us)

    def were(minor_units: int) -> str:
        return f"{spoken(minor_units, '', unit)} were" if minor_units else "none was"

    until = when(shortfall.until_us) if shortfall.is_over else "the end"
    # The clause names its source, since the stock may have been missing before the vault counted.
    source = "the vault's reports" if shortfall.is_recorded else "a refused attestation"
    if shortfall.is_undelivered:
        source = "the vault's counts, of which the ledger never got the last"
    missing = spoken(shortfall.max_missing, series, unit)
    share = format_ppm_percent(shortfall.lowest.backed_ppm)
    clause = (
        f"according to {source}, up to {missing} were missing from {when(shortfall.from_us)} to "
        f"{until} ({share} backed at worst); meanwhile {were(shortfall.sold)} sold and "
        f"{were(shortfall.redeemed)} redeemed"
    )
    if shortfall.overdrawn:
        excess = spoken(shortfall.overdrawn, "", unit)
        clause += f"; the ledger allowed {excess} more to be redeemed than the vault had"
    return clause
