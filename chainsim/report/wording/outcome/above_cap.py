"""Tells a run's summary that the tokens were worth more than the cap on issuance."""

from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import first_few, format_times, join_with_and
from chainsim.support.text.quantities import percent_up
from chainsim.support.text.scales import spoken
from nodes.ledger.conventions.currencies import USD
from scenarios.tables.metrics import CAP_USED, MARKET_VALUE


def above_cap_clause(summary: RunSummary) -> str:
    """Says when the market value exceeded the cap, by how much, whether it ended above the cap,
    and which tokens caused that. It is empty if the value never exceeded the cap."""
    above = summary.highlights and summary.highlights.above_cap
    if not above:
        return ""
    clock, figures = summary.clock, summary.measured
    bound = "at least " if figures[MARKET_VALUE].at_least else ""

    def value(cents: int) -> str:
        return f"{bound}{spoken(cents, USD)} ({percent_up(cents, above.cap_cents)})"

    rise = (
        "with"
        if above.peak_us == above.from_us
        else f"and peaked at {clock.at(above.peak_us)} with"
    )
    clause = (
        f"the market value exceeded the cap of {spoken(above.cap_cents, USD)} at "
        f"{clock.at(above.from_us)}, {rise} {value(above.peak_cents)}; it "
    )
    if above.breaches > 1:
        times = format_times(above.breaches)
        clause += f"rose above the cap {times}, last at {clock.at(above.last_from_us)}, and "
    if above.until_us is not None:
        clause += f"stayed within the cap from {clock.at(above.until_us)}"
    elif above.final_cents == above.peak_cents:
        clause += "ended at that peak"
    else:
        clause += f"ended above the cap, with {value(above.final_cents)}"
    if CAP_USED in figures:
        clause += f"; the ledger counted at most {figures[CAP_USED]}"
    if above.causes:
        causes = [f"{id_} (up to {spoken(cents, USD)})" for id_, cents in above.causes.items()]
        clause += (
            f"; the value beyond the ledger's count came from {join_with_and(first_few(causes))}"
        )
    return clause
