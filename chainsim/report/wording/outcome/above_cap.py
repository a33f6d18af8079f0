"""Tells a run's summary that the tokens were worth more than the cap on issuance."""

from typing import Final

from chainsim.results.values.above_cap import AboveCap
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import format_times, join_with_and
from chainsim.support.text.quantities import percent_up
from chainsim.support.text.scales import spoken
from nodes.ledger.conventions.currencies import USD
from scenarios.tables.metrics import CAP_USED, MARKET_VALUE

MAX_TOKENS: Final = 4
"""The maximum length of the list of causes."""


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
        excess = spoken(sum(above.causes.values()), USD)
        clause += f"; the peak was {excess} above the ledger's count: {_causes(above)}"
    return clause


def _causes(above: AboveCap) -> str:
    """Lists the tokens' shares in the peak's excess. The smallest are added up, so that the list
    still gives the whole."""
    by_size = sorted(above.causes, key=lambda token: -abs(above.causes[token]))
    others = by_size[MAX_TOKENS - 1 :] if len(by_size) > MAX_TOKENS else []
    parts = []
    for token, cents in above.causes.items():
        if token in others:
            continue
        words = f"{token} {_signed(cents)}"
        if currency := above.currencies.get(token):
            words += f" (mostly because {currency} {'rose' if cents > 0 else 'fell'})"
        parts.append(words)
    if others:
        rest = sum(above.causes[token] for token in others)
        parts.append(f"{len(others):,} other tokens {_signed(rest)}")
    return join_with_and(parts)


def _signed(cents: int) -> str:
    return ("-" if cents < 0 else "+") + spoken(abs(cents), USD)
