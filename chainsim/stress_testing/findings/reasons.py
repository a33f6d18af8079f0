"""The clauses that explain why an outage held money up or made it fail."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from chainsim.planning.money import Money
from chainsim.results.money.summary.obligations import Kind
from chainsim.results.money.summary.setback_values import Setback
from chainsim.results.story.business import NOUNS, counted
from chainsim.results.story.cost import ledger_reason
from chainsim.stress_testing.findings.remedies import HALT_US
from chainsim.stress_testing.findings.values import LargestHoldUp, Outage
from chainsim.text.prose import first_few, listed
from chainsim.text.quantities import long_duration, plural
from nodes.ledger.codes import E_FREE_BAL, E_FUNDS


def of_failure(setback: Setback, money: Money) -> list[str]:
    """Say who did not receive what, and why."""
    amount = money.spoken(setback.value, setback.asset)
    business = listed(
        first_few(
            counted(part.count, NOUNS[part.kind]) + (f" of {part.series}" if part.series else "")
            for part in setback.business
        )
    )
    payees = list(setback.payees.largest)
    if others := setback.payees.count - len(payees):
        payees.append(plural(others, "other"))
    if setback.result == "unsold":
        what = f"a face value of {amount} stayed unsold in {business}"
    elif payees:
        what = f"{listed(payees)} did not receive {amount} from {business}"
    else:
        what = f"{business} for {amount} did not settle"
    if setback.ground == "winners-missing":
        return [what, "bids that would have won did not arrive in time"]
    return [what, ledger_reason(money.settlements, setback), _knock_on(setback)]


def _knock_on(setback: Setback) -> str:
    """Link a lack of cash to the outage, if it hit other parties than the payers."""
    cause = setback.cause
    lacked_cash = setback.ground == "queued" or setback.code in (E_FUNDS, E_FREE_BAL)
    if not lacked_cash or cause is None or cause.kind != "absent":
        return ""
    if set(cause.parties) & set(setback.payers.largest):
        return ""
    return f"this is a knock-on effect of what {listed(first_few(cause.parties))} could not send"


def stop(outage: Outage) -> str:
    """Say for how long the ledger stopped."""
    if not outage.halt_us:
        return "the ledger keeps running"
    return f"the ledger stops for {long_duration(outage.halt_us)}"


def of_hold_up(finding: LargestHoldUp) -> str:
    """Say whether the ledger lost its quorum, or who could not send."""
    outage, quorum = finding.outage, finding.quorum
    if outage.halt_us and quorum.total - quorum.lost < quorum.needed:
        verb = "is" if quorum.lost == 1 else "are"
        where = f"in {outage.target}" if outage.is_city else "down"
        need = f"it needs {quorum.needed} of its {quorum.total} servers"
        return f"{stop(outage)}: {need}, and {quorum.lost} {verb} {where}"
    if outage.halt_us < HALT_US and outage.is_pair:
        # A setback names one sufficient cause, which would put the blame on one of the two.
        return "the ledger works, but neither of them can send instructions"
    causes = [setback.cause for setback in finding.setbacks if setback.cause]
    absent = [party for cause in causes if cause.kind == "absent" for party in cause.parties]
    if outage.halt_us < HALT_US and absent:
        return f"the ledger works, but {listed(first_few(absent))} can't send instructions"
    return stop(outage)


def main_business(setbacks: Sequence[Setback]) -> str:
    """Name a business in securities that makes up most of the affected value."""
    values = Counter[tuple[Kind, str]]()
    for setback in setbacks:
        for business in setback.business:
            values[business.kind, business.series] += business.value
    if len({setback.asset for setback in setbacks}) != 1 or not values:
        return ""
    (kind, series), value = values.most_common(1)[0]
    if not series or 2 * value <= values.total():
        return ""
    return f"most of the affected value is in {NOUNS[kind]}s of {series}"
