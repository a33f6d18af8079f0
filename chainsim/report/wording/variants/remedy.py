"""Says whether a change of a scenario's settings reduced the harm that its faults do.

A ``Judgement`` compares the runs before and after the change. Each ``Shift`` in it is one figure
that rose or fell, and becomes a clause such as "the late value fell from 5.00 EUR to 2.00 EUR".

The figures are the value of the payments that never settled, that settled late, or that *escaped*
(an authority's order, such as a freeze, would have stopped them but for a fault). The others are
the mean delay, and the intraday credit that banks failed to repay by the end of the day.
"""

from collections.abc import Callable, Sequence
from typing import Final

from chainsim.results.judging.remedy import (
    DELAY_TOLERANCE_US,
    Figure,
    Harm,
    Judgement,
    Shift,
    Verdict,
    unblocked,
)
from chainsim.support.text.prose import join_with_and
from chainsim.support.text.quantities import long_duration, seconds

ShowAmount = Callable[[int, str], str]
"""Formats an amount, given in minor units (such as cents), and its asset."""
MAX_SHIFTS: Final = 3
"""The maximum number of improved figures that get a clause, and likewise of worsened ones."""
ALL_REPAID: Final = "no credit stays overnight"
NOUNS: Final[dict[Figure, str]] = {
    "value_unsettled": "unsettled value",
    "value_settled_late": "late value",
    "value_escaped": "escaped value",
    "mean_delay": "mean delay",
    "overnight_credit": "overnight credit",
}
_HEADLINES: Final[dict[Verdict, str]] = {
    "helps": "{} helped",
    "worse": "{} made it worse",
    "no-difference": "{} made no notable difference to unsettled value, late value or delay",
    "trade-off": "{} is a trade-off",
    "unknown": "it is unknown whether {} helped",
}


def clauses(judgement: Judgement, show: ShowAmount, subject: str = "the change") -> list[str]:
    """Returns clauses that the caller joins into sentences: first whether ``subject`` helped, and
    then the figures that show it."""
    words = [_HEADLINES[judgement.verdict].format(subject)]
    if not judgement.assets:
        return [*words, "the harm of at least one run is unknown"]
    if judgement.verdict == "unknown" and not judgement.is_final:
        words.append("some settlements were still open at the end, or have unknown amounts")
    # If payments that used to fail settle late instead, the late value rises, but nothing is worse.
    # Such shifts, and the reverse ones, are in ``offset``: they are reported, but not judged.
    groups = list(map(_non_redundant, (judgement.improved, judgement.worsened, judgement.offset)))
    shifts = [shift for group in groups for shift in group]
    shown = []
    for group in groups:
        # Sort delays last, so that the limit drops them before it drops any amount of money.
        shown += sorted(group, key=lambda shift: shift.figure == "mean_delay")[:MAX_SHIFTS]
    words += [_shift_clause(shift, show, names_asset=len(judgement.assets) > 1) for shift in shown]
    stated = {shift.asset for shift in shown if shift.figure == "overnight_credit"}
    for asset, minor in judgement.overnight.items():
        if asset not in stated:
            words.append(f"{show(minor, asset)} of credit stays overnight")
    if judgement.repays_credit:
        words.append(ALL_REPAID)
    if judgement.offset:
        words.append("that change in late value doesn't count, because late is better than never")
    if rest := [shift.asset for shift in shifts if shift not in shown]:
        words.append(f"more figures changed in {join_with_and(list(dict.fromkeys(rest)))}")
    if not judgement.has_delay:
        words.append("the mean delay was not recorded, so only values are compared")
    return words


def _non_redundant(group: Sequence[Shift]) -> list[Shift]:
    """Drops a shift for urgent payments if the same figure for all payments is in the list."""
    totals = {(shift.figure, shift.asset) for shift in group if not shift.is_urgent}
    return [
        shift for shift in group if not (shift.is_urgent and (shift.figure, shift.asset) in totals)
    ]


def _shift_clause(shift: Shift, show: ShowAmount, *, names_asset: bool) -> str:
    """Returns the clause on one shift. With ``names_asset``, a delay says which asset it is for."""
    noun = NOUNS[shift.figure]
    if shift.is_urgent:
        noun += " of urgent payments"
    if shift.figure == "mean_delay":
        if names_asset:
            noun += f" in {shift.asset}"
        before, after = map(_format_delay, (shift.before, shift.after))
        if before == after:  # both were rounded to the same minute
            before, after = map(format_exact_delay, (shift.before, shift.after))
    else:
        before = show(shift.before, shift.asset)
        after = show(shift.after, shift.asset)
    verb = "fell" if shift.after < shift.before else "rose"
    before = bounded(before, shift.before_at_least)
    return f"the {noun} {verb} from {before} to {bounded(after, shift.after_at_least)}"


def _format_delay(us: int) -> str:
    """Formats a delay: exactly below 5 min, and rounded above. ``long_duration`` gives short delays
    in seconds, and a fall from "5 min" to "181 s" would look like a rise."""
    minutes = (us + 500_000) // 60_000_000  # whole minutes, after rounding to the second
    return format_exact_delay(us) if minutes < 5 else long_duration(us)


def format_exact_delay(us: int) -> str:
    """Formats a delay to the nearest second, such as ``1 h 2 min 5 s``."""
    minutes, rest = divmod((us + 500_000) // 1_000_000, 60)
    if not minutes:
        return seconds(us)
    parts = zip((*divmod(minutes, 60), rest), ("h", "min", "s"), strict=True)
    return " ".join(f"{count} {unit}" for count, unit in parts if count)


def bounded(text: str, at_least: bool) -> str:
    """Returns the formatted quantity ``text``, prefixed with "at least" if it is a lower bound."""
    return f"at least {text}" if at_least else text


def losses(harm: Harm, show: ShowAmount, show_delay: Callable[[int], str] = _format_delay) -> str:
    """Describes the harm in one run, as in ``5.00 EUR unsettled and a mean delay of at least 2 h``.
    Returns "" if all values are zero, and the mean delay is at most a second."""
    words = []
    for part in unblocked(harm):  # one per asset, without payments that an authority had forbidden
        for value, state in (
            (part.value_unsettled, "unsettled"),
            (part.value_settled_late, "late"),
        ):
            if value:
                words.append(f"{bounded(show(value, part.asset), part.at_least)} {state}")
        if part.value_escaped:
            words.append(f"{show(part.value_escaped, part.asset)} escaped")
        if part.overnight_credit:
            debt = bounded(show(part.overnight_credit, part.asset), bool(part.credit_at_least))
            words.append(f"{debt} of overnight credit")
        if part.mean_delay_us and part.mean_delay_us > DELAY_TOLERANCE_US:
            delay = bounded(show_delay(part.mean_delay_us), part.delay_at_least)
            asset = f" in {part.asset}" if len(harm) > 1 else ""
            words.append(f"a mean delay of {delay}{asset}")
    return join_with_and(words)
