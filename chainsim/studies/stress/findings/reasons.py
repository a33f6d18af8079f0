"""The clauses of a stress test's findings on why an outage delayed money or made it fail.

A ``Setback`` is a group of settlements that were delayed or failed for one reason. Its ``ground``
and ``code`` are the immediate reason, such as a lack of cash, and its ``cause`` is the root cause:

- The kind "outage" is a *halt* of the whole ledger.
- The kind "absent" means that some parties couldn't send, because they were down or the *entry
  node* that relays their requests was.

A *move* is a restart at a standby site, and a *hold-up* the most value that waits at one moment.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.report.wording.business import business_noun, counted
from chainsim.report.wording.settlements.grounds import ledger_reason
from chainsim.results.values.money.setbacks import Parties, Setback
from chainsim.results.wording.changes import brief_cause, entry_failure
from chainsim.studies.planning.money import Money
from chainsim.studies.stress.findings.remedies import HALT_US
from chainsim.studies.stress.findings.values import LargestHoldUp, Outage
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from nodes.ledger.values.codes import E_DEADLINE, E_FREE_BAL, E_FUNDS

MAX_NAMES: Final = 2
"""The number of banks or targets that a finding names. More are counted, and listed later."""


def few(names: Sequence[str], noun: str) -> str:
    """One or two names, or else their number: ``5 participants``."""
    return join_with_and(list(names)) if len(names) <= MAX_NAMES else plural(len(names), noun)


def _counted(parties: Parties) -> Parties:
    """The parties, with one phrase in place of many names."""
    if parties.count <= MAX_NAMES:
        return parties
    return Parties((plural(parties.count, "participant"),), 1)


def has_many_parties(setback: Setback) -> bool:
    """Whether a brief account of a failure counts some parties instead of naming them."""
    absent = absent_parties([setback])
    return max(setback.payers.count, setback.payees.count, len(absent)) > MAX_NAMES


def describe_failure(setback: Setback, money: Money, *, is_brief: bool = False) -> tuple[str, str]:
    """Describe a failure in two clauses: who did not receive what, and why (perhaps empty)."""
    link_to_outage = _explain_by_absence(setback, is_brief=is_brief) or _explain_by_outage(setback)
    if is_brief:
        setback = replace(setback, payers=_counted(setback.payers), payees=_counted(setback.payees))
        if lack := setback.lack:
            setback = replace(setback, lack=replace(lack, parties=_counted(lack.parties)))
    amount = money.spoken(setback.value, setback.asset)
    business = join_with_and(
        first_few(
            counted(part.count, business_noun(part)) + (f" of {part.series}" if part.series else "")
            for part in setback.business
        )
    )
    payees = list(setback.payees.largest)
    if others := setback.payees.count - len(payees):
        payees.append(plural(others, "other"))
    if setback.result == "unsold":
        what = f"a face value of {amount} stayed unsold in {business}"
    elif payees:
        what = f"{join_with_and(payees)} did not receive {amount} from {business}"
    else:
        what = f"{business} for {amount} did not settle"
    why = ledger_reason(money.settlements, setback)
    if setback.ground == "winners-missing":
        why = "bids that would have won did not arrive in time"
    return what, "; ".join(filter(None, (why, link_to_outage)))


def _explain_by_absence(setback: Setback, *, is_brief: bool) -> str:
    """Explain a failure by absent parties, where that isn't obvious: their entry node was down, or
    the payers lacked cash that these parties would have sent. Otherwise return ""."""
    cause = setback.cause
    if cause is None or cause.kind != "absent":
        return ""
    who = few(cause.parties, "participant") if is_brief else join_with_and(list(cause.parties))
    entry = f" while the {entry_failure(dict(cause.entry_nodes))}" if cause.entry_nodes else ""
    if _lacked_cash(setback) and set(cause.parties).isdisjoint(setback.payers.largest):
        return f"this is a knock-on effect of what {who} could not send{entry}"
    return f"{who} could not send{entry}" if entry else ""


def _explain_by_outage(setback: Setback) -> str:
    """Say that a lack of cash or a late instruction is due to the outage; "" for other failures.
    The ledger's own reason, such as "insufficient funds", would seem to blame the payer."""
    cause = setback.cause
    if cause and cause.move:
        return brief_cause(cause)
    is_halt = cause is not None and cause.kind == "outage"
    is_late = setback.code == E_DEADLINE or setback.ground == "not-received"
    if not _lacked_cash(setback) and not (is_late and is_halt):
        return ""
    if not is_halt:
        return "it does not fail without the outage"
    payer = "payer" if setback.payers.count == 1 else "payers"
    return f"it does not fail without the outage, so the cause is the halt and not the {payer}"


def _lacked_cash(setback: Setback) -> bool:
    """Whether the payer lacked cash: its payments stayed in the queue, or were refused for that."""
    return setback.ground == "queued" or setback.code in (E_FUNDS, E_FREE_BAL)


def stop(outage: Outage) -> str:
    """Say for how long the ledger stopped, or was out of every party's reach."""
    if not outage.halt_us:
        return "the ledger keeps running"
    length = long_duration(outage.halt_us)
    if outage.cut_off_by:
        return f"for {length}, {outage.cut_off_by}"
    end = ", until a standby site takes over" if outage.move_ends_halt else ""
    if outage.doubled_us:
        end = f", of which a doubled time-out takes {long_duration(outage.doubled_us)}"
    return f"the ledger stops for {length}{end}"


def explain_hold_up(finding: LargestHoldUp) -> str:
    """Explain a hold-up: the ledger lost its quorum or its leaders, or parties could not send."""
    outage, quorum = finding.outage, finding.quorum
    who_cannot_send = ""
    if absent := absent_parties(finding.setbacks):
        who = few(absent, "participant")
        who_cannot_send = f"{who} can't send instructions{_entry_failure_clause(finding.setbacks)}"
    if outage.move_ends_halt and who_cannot_send:
        # The halt is shorter than the outage, so it alone would not explain the wait.
        return f"{stop(outage)}, and {who_cannot_send}"
    if outage.halt_us and quorum.total - quorum.lost < quorum.needed:
        verb = "is" if quorum.lost == 1 else "are"
        where = f"in {outage.target}" if outage.is_city else "down"
        need = f"it needs {quorum.needed} of its {quorum.total} servers"
        return f"{stop(outage)}: {need}, and {quorum.lost} {verb} {where}"
    if outage.halt_us and quorum.loses_all_leaders:
        where = f"in {outage.target}" if outage.is_city else "down"
        return f"{stop(outage)}: every server that may lead it is {where}"
    if outage.is_pair:
        # The setbacks name only one of the two institutions that are down, which would be unfair.
        who_cannot_send = "neither of them can send instructions"
    if outage.halt_us >= HALT_US or not who_cannot_send:
        return stop(outage)
    # A move may explain why the money waits for less time than the outage lasts.
    move = "; a standby site takes over during the outage" if outage.has_moves else ""
    return f"the ledger works, but {who_cannot_send}{move}"


def absent_parties(setbacks: Sequence[Setback]) -> list[str]:
    """The parties whose absence caused these setbacks."""
    parties: list[str] = []
    for setback in setbacks:
        if setback.cause and setback.cause.kind == "absent":
            parties += setback.cause.parties
    return list(dict.fromkeys(parties))


def _entry_failure_clause(setbacks: Sequence[Setback]) -> str:
    """Continue "A and B can't send instructions" with the entry nodes that are to blame, if any."""
    states: dict[str, str] = {}
    behind_entry = []
    for setback in setbacks:
        if setback.cause and setback.cause.entry_nodes:
            states.update(setback.cause.entry_nodes)
            behind_entry.append(setback)
    if not states:
        return ""
    parties = absent_parties(behind_entry)
    failure = entry_failure(states, is_present=True)
    if len(parties) == len(absent_parties(setbacks)):
        return f", because {'their' if len(parties) > 1 else 'its'} {failure}"
    who = f"{len(parties):,} of them" if len(parties) > MAX_NAMES else join_with_and(parties)
    return f"; for {who}, the {failure}"


def main_business_clause(setbacks: Sequence[Setback]) -> str:
    """A clause on the kind of business and the security, such as coupons of one bond, that make up
    more than half of the affected value; "" if there is none."""
    values = Counter[tuple[str, str]]()
    for setback in setbacks:
        for business in setback.business:
            values[business_noun(business), business.series] += business.value
    if len({setback.asset for setback in setbacks}) != 1 or not values:
        return ""
    (noun, series), value = values.most_common(1)[0]
    if not series or 2 * value <= values.total():
        return ""
    return f"most of the affected value is in {noun}s of {series}"
