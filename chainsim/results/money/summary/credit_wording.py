"""Describes intraday credit, in the words that all outputs share."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from chainsim.results.money.summary.values import Settlements
from chainsim.results.money.summary.wording import MAX_ASSETS, rounded
from chainsim.text.prose import first_few, listed


def overnight(money: Settlements) -> str:
    """A phrase on the credit that was not repaid on its day; empty if there is none."""
    owed = [credit for credit in money.credit or () if credit.overnight]
    if not owed:
        return ""
    amounts = listed([rounded(money, credit.overnight, credit.currency) for credit in owed])
    most = "up to " if any(credit.nights > 1 for credit in owed) else ""
    return f"{most}{amounts} of credit stayed overnight"


def overnight_explained(money: Settlements) -> str:
    """The phrase on overnight credit with its own reason, which need not be a fault."""
    text = overnight(money)
    if not text:
        return ""
    lacked_cash = any(credit.lacked_cash for credit in money.credit or ())
    had_cash = any(credit.had_cash for credit in money.credit or ())
    unbooked = "its repayment was not on the ledger by midnight or the run's end"
    if lacked_cash and had_cash:
        text += f", partly for lack of cash and partly because {unbooked}"
    elif lacked_cash:
        text += " for lack of cash"
    elif had_cash:
        text += f": the cash was there, but {unbooked}"
    anyway = [
        rounded(money, harm.overnight_credit, harm.asset)
        for harm in money.baseline_harm
        if harm.overnight_credit
    ]
    return f"{text} ({listed(anyway)} stays even without faults)" if anyway else text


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
        used = f"at most {use}" if credit.peak_use else "none"
        yield f"the central bank lent {line} against securities, and banks used {used} of it"
    if money.short_borrowers:
        # The unused total is no reserve, because a bank can't use another's line.
        banks = listed(first_few(map(name, money.short_borrowers)))
        yield f"each bank has its own credit line, and payments of {banks} still lacked cash"
    if owed := overnight_explained(money):
        yield owed
        first, *others = ranked[0].banks
        debt = first.overnight or 0
        night = f" in the night after {first.date}" if ranked[0].days > 1 else ""
        if any(row.overnight for row in others) or ranked[1:]:
            amount = rounded(money, debt, first.currency)
            yield f"{name(first.party)} had the largest debt: {amount}{night}"
        else:
            yield f"{name(first.party)} owed it{night}"
    elif ranked and not any(credit.is_open for credit in ranked):
        yield "all credit was repaid on its day"
