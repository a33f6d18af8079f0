"""Describes the banks' use of intraday credit, for the terminal and the HTML report.

Each bank can borrow up to its own limit, its credit *line*. Credit that is not repaid on the same
day stays *overnight*. ``money`` is the part of a run's summary with the settlement figures.
"""

from collections.abc import Callable, Iterator

from chainsim.results.values.money.totals import Settlements
from chainsim.results.wording.settlements import format_rounded_amount
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import plural


def overnight(money: Settlements) -> str:
    """A phrase on the credit that was not repaid on its day; empty if there is none."""
    owed = [credit for credit in money.credit or () if credit.overnight]
    if not owed:
        return ""
    amounts = join_with_and(
        [format_rounded_amount(money, credit.overnight, credit.currency) for credit in owed]
    )
    bound = "up to " if any(credit.nights > 1 for credit in owed) else ""
    return f"{bound}{amounts} of credit stayed overnight"


def explain_overnight_credit(money: Settlements) -> str:
    """Returns the phrase of ``overnight`` with the reason why the credit was not repaid. If the run
    without faults also has overnight credit, that amount is added in brackets."""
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
    baseline = _baseline_overnight_text(money)
    return f"{text} (without faults: {baseline})" if baseline else text


def _baseline_overnight_text(money: Settlements) -> str:
    """The overnight credit of the run without faults; empty if it has none, or is unknown."""
    owed = [harm for harm in money.baseline_harm if harm.overnight_credit]
    return join_with_and(
        [format_rounded_amount(money, harm.overnight_credit, harm.asset) for harm in owed]
    )


def totals(money: Settlements) -> Iterator[str]:
    """Yields the peak use, the credit line and the overnight credit of each currency as text."""
    for credit in money.credit or ():
        line, use, owed = (
            format_rounded_amount(money, minor, credit.currency)
            for minor in (credit.line, credit.peak_use, credit.overnight)
        )
        text = f"peak use {use} of {line}"
        if credit.overnight:
            text += f", {owed} overnight"
        elif not (credit.is_open or credit.missed_draws):
            text += ", none overnight"
        if credit.missed_draws:
            text += f", {plural(len(credit.missed_draws), 'bank')} could not draw"
        yield text


def credit_caveats(money: Settlements, name: Callable[[str], str]) -> Iterator[str]:
    """Yields warnings about facts that the totals hide, such as banks that were unable to borrow.
    ``name`` gives a party's display name."""
    lent = money.credit or ()
    if missed := sorted({bank for credit in lent for bank in credit.missed_draws}):
        banks = join_with_and(first_few(map(name, missed)))
        yield f"{banks} could not draw, so the need for credit may be understated"
    if money.short_borrowers:
        # The totals may show unused credit, but a bank can't use another bank's line.
        banks = join_with_and(first_few(map(name, money.short_borrowers)))
        yield f"each bank has its own line, and payments of {banks} still lacked cash"
    if any(credit.is_open for credit in lent):
        yield "the last day has not ended, so its overnight credit is unknown"
    elif not overnight(money) and (baseline := _baseline_overnight_text(money)):
        # A fault can make a bank miss a purchase, and so spare it the debt for that purchase.
        yield f"without the faults, {baseline} would have stayed overnight"
