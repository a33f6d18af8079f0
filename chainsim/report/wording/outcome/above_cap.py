"""Tells a run's summary that the tokens were worth more than the cap on issuance."""

from chainsim.results.values.summary import RunSummary
from chainsim.support.text.quantities import percent_up
from chainsim.support.text.scales import spoken
from nodes.ledger.conventions.currencies import USD
from scenarios.tables.metrics import CAP_USED, MARKET_VALUE


def above_cap_clause(summary: RunSummary) -> str:
    """Says when the market value exceeded the cap, and by how much; empty if it never did."""
    above = summary.highlights and summary.highlights.above_cap
    if not above:
        return ""
    clock, figures = summary.clock, summary.measured
    bound = "at least " if figures[MARKET_VALUE].at_least else ""
    peak = (
        f"{bound}{spoken(above.peak_cents, USD)} ({percent_up(above.peak_cents, above.cap_cents)})"
    )
    rise = (
        "with"
        if above.peak_us == above.from_us
        else f"and peaked at {clock.at(above.peak_us)} with"
    )
    clause = (
        f"the market value exceeded the cap of {spoken(above.cap_cents, USD)} at "
        f"{clock.at(above.from_us)}, {rise} {peak}"
    )
    if CAP_USED in figures:
        clause += f"; the ledger counted at most {figures[CAP_USED]}"
    return clause
