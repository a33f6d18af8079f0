"""Describes intraday credit, in the words that all outputs share."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from chainsim.results.money.summary.values import Settlements
from chainsim.results.money.summary.wording import MAX_ASSETS, rounded
from chainsim.text.prose import listed


def overnight(money: Settlements) -> str:
    """A phrase on the credit that was not repaid on its day; empty if there is none."""
    owed = [credit for credit in money.credit or () if credit.overnight]
    if not owed:
        return ""
    amounts = listed([rounded(money, credit.overnight, credit.currency) for credit in owed])
    most = "up to " if any(credit.nights > 1 for credit in owed) else ""
    return f"{most}{amounts} of credit stayed overnight"


def totals(money: Settlements) -> Iterator[str]:
    """Yield a line of figures for each currency."""
    for credit in money.credit or ():
        line, use, owed = (
            rounded(money, minor, credit.currency)
            for minor in (credit.line, credit.peak_use, credit.overnight)
        )
        text = f"peak use {use} of {line}"
        if credit.overnight:
            yield f"{text}, {owed} overnight"
        else:
            yield text if credit.is_open else f"{text}, none overnight"


def story(money: Settlements, name: Callable[[str], str]) -> Iterator[str]:
    """Yield the clauses of a run's story. ``name`` gives a party's display name."""
    ranked = sorted(money.credit or (), key=lambda credit: not credit.overnight)
    for credit in ranked[:MAX_ASSETS]:
        line = rounded(money, credit.line, credit.currency)
        if credit.days > 1:
            line = f"up to {line} a day"
        use = rounded(money, credit.peak_use, credit.currency)
        need = f"at most {use}" if credit.peak_use else "none"
        yield f"the central bank lent {line} against securities, and banks needed {need} of it"
    if owed := overnight(money):
        yield owed
        first, *others = ranked[0].banks
        debt = first.overnight or 0
        night = f" in the night after {first.date}" if ranked[0].days > 1 else ""
        if any(row.overnight for row in others) or ranked[1:]:
            amount = rounded(money, debt, first.currency)
            yield f"{name(first.party)} had the largest debt: {amount}{night}"
        else:
            yield f"{name(first.party)} owed it{night}"
        if debt > first.peak_use:  # The bank or the ledger was down, or no repayment was planned.
            part = "a part" if first.peak_use else "it"
            yield f"that bank had the cash for {part}, but did not repay in time"
    elif ranked and not any(credit.is_open for credit in ranked):
        yield "all credit was repaid on its day"
