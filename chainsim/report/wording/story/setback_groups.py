"""Selects, groups and ranks the failed and late settlements that a run's summary explains.

- A ``Setback`` stands for the settlements that went wrong in the same way, for the same reason.
- Its *origin* is ``faults``, ``anyway`` (it also happens in the same run without faults) or
  ``unknown`` (there was no such run). The last two are *unattributed*. No sentence mixes them with
  what the faults caused.
- Its ``ground`` is the immediate reason, such as a lack of cash, and its ``cause`` is the root
  cause, such as an outage.
- A *loss* is a setback that the faults caused, or that the run's verdict warns of.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.story.facts import Story
from chainsim.results.values.money.obligations import FAILURES
from chainsim.results.values.money.setbacks import Origin, Setback
from chainsim.results.values.money.totals import Breach, Settlements
from nodes.ledger.values.codes import E_FREE_BAL, E_FUNDS
from scenarios.values.units import CLOCK_DAY_US

_RESULTS: Final = {"unpaid": ("unpaid",), "failed": ("failed", "unsold"), "late": ("late", "later")}
"""For each warning (*concern*) of the verdict, the values of ``Setback.result`` that it covers.
``later`` means late even without the faults, but more so with them."""

MIN_DELAY_US: Final = 60_000_000
"""One minute. Shorter delays go unreported, and shorter lateness is not rounded to minutes."""

MAX_SETBACKS: Final = 6
"""The number of groups of setbacks that are explained; the rest are counted."""


def ranked_losses(story: Story) -> list[list[Setback]]:
    """The groups of setbacks that are losses, the worst first."""

    def rank(group: list[Setback]) -> tuple[bool, bool, bool, bool, int]:
        # False sorts first: defaults, the faults' effects, failures, money, then the largest value.
        first = group[0]
        is_commodity = wording.is_commodity(story.money, first.asset)
        value = sum(setback.value for setback in group if setback.asset == first.asset)
        is_late = first.result not in FAILURES
        return not is_default(group), first.origin != "faults", is_late, is_commodity, -value

    unattributed = of_origin(story.money, "anyway", "unknown")
    groups = grouped(of_origin(story.money, "faults"))
    groups += grouped(setback for setback in unattributed if is_loss(story, setback))
    return sorted(groups, key=rank)


def is_loss(story: Story, setback: Setback) -> bool:
    """Whether the run's verdict warns of this setback."""
    if setback.is_rightly_blocked:
        # A block by an order is intended. It is a loss only in a failed run, which it may explain.
        return story.outcome.tone == "bad"
    return any(setback.result in _RESULTS.get(concern, ()) for concern in story.outcome.concerns)


def setbacks_in_column(story: Story, column: Breach) -> list[Setback]:
    """Returns the setbacks of one column of the table of settlements: ``failed`` or ``late``."""
    results = FAILURES if column == "failed" else _RESULTS["late"]
    return [setback for setback in story.money.setbacks or () if setback.result in results]


def is_default(group: Sequence[Setback]) -> bool:
    """Whether an issuer failed to pay."""
    return any(setback.defaults for setback in group)


def of_origin(money: Settlements, *origins: Origin) -> list[Setback]:
    """Returns the setbacks with these origins. Delays that met their deadline are left out, unless
    their origin is unknown and they last a minute or more, in a run with 24-hour days."""

    def matters(setback: Setback) -> bool:
        if setback.result != "delayed":
            return True
        is_long = money.details.day_us == CLOCK_DAY_US and setback.longest_us >= MIN_DELAY_US
        return setback.origin == "unknown" and is_long

    setbacks = (setback for setback in money.setbacks or () if setback.origin in origins)
    return list(filter(matters, setbacks))


def grouped(setbacks: Iterable[Setback]) -> list[list[Setback]]:
    """Groups the setbacks that can share a sentence: those with the same result and explanation."""
    groups: dict[object, list[Setback]] = {}
    for setback in setbacks:
        why: object = setback.ground
        if setback.code.startswith("E_"):
            why = setback.code, setback.limit
        if setback.origin == "faults" or setback.cause:
            why = setback.cause and setback.cause.family
        elif setback.ground == "queued" or setback.code in (E_FREE_BAL, E_FUNDS):
            why = why, setback.asset  # the reason names the payers, who differ by asset
        marks = setback.is_extra, setback.is_offset, setback.is_foreseen
        key = setback.result, setback.order, marks, why
        groups.setdefault(key, []).append(setback)
    return list(groups.values())
