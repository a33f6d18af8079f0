"""Gives the reason that a run recorded for failed or late settlements, for its summary.

A ``Setback`` is a group of such settlements with the same result and reason. The reason is an
authority's order (such as a freeze), a refusal by the ledger (a code that begins with ``E_``), or
another *ground*, which is a key of ``GROUNDS``. A *step* is an action that the scenario plans.
"""

from typing import Final

from chainsim.report.wording.settlements.obligations import LIMITS
from chainsim.results.values.money.setbacks import Ground, Lack, Parties, Setback
from chainsim.results.values.money.totals import Settlements
from chainsim.support.text.prose import join_with_and
from chainsim.support.text.quantities import plural
from chainsim.support.text.refusals import refusal
from chainsim.support.text.scales import spoken
from nodes.client import KEY_REPLACED
from nodes.ledger.values.codes import E_CAP, E_CONTRACT, E_FREE_BAL, E_FROZEN, E_FUNDS, E_NOT_DUE

GROUNDS: Final[dict[Ground, str]] = {
    "no-step": "the scenario has no step that pays this",
    "planned-late": "the scenario plans this only after the deadline",
    "not-sent": "it was never sent, because an earlier step had failed",
    "given-up": "the sender gave up the request",
    "expired": "the deadline passed before settlement",
    "expired-unagreed": "the deadline passed before the ledger had both sides' instructions",
    "overruled": "an order of an authority cancelled this",
    "missed-offer": "the offer had closed",
    "no-bid-accepted": "no bid was accepted",
    "winners-missing": "winning bids were missing",
    "written-off": "the contract wrote it off unpaid",
}
TWO_SIDED: Final = ("trade", "buy-back")
"""The kinds of settlement in which the payee must deliver too, so that either side may fail."""


def ledger_reason(money: Settlements, *group: Setback) -> str:
    """Returns a clause on the reason that the setbacks share; empty if none is recorded."""
    setback = group[0]
    if setback.order:
        return f"the ledger enforced {setback.order}"
    payers = _parties([member.payers for member in group])
    if setback.ground == "queued":
        end = ", until it expired" if setback.result == "failed" else ""
        return f"it waited in the ledger's queue for {payers} to have the cash{end}"
    kinds = {business.kind for member in group for business in member.business}
    if setback.ground == "no-step" and kinds & {"coupon", "redemption"}:
        return f'{GROUNDS["no-step"]}, which is the job of a "coupons" workload'
    if (setback.ground, setback.code) == ("overruled", "REDEEM"):
        return "the series was redeemed before the trade could settle"
    if setback.code == KEY_REPLACED:
        return "the sender's key had been replaced"
    if not setback.code.startswith("E_"):
        return GROUNDS.get(setback.ground, "")
    why = refusal(setback.code)
    if setback.code == E_CONTRACT:
        return why
    if setback.limit:
        why = f"{LIMITS[setback.limit]} would have been exceeded"
    elif setback.code == E_FROZEN and payers and kinds <= {"coupon", "redemption"}:
        # Freezing a holder doesn't stop a coupon or redemption, which then arrives as frozen cash.
        # So the freeze must be on the payer, or on an amount of its cash.
        why = f"the cash of the issuer, {payers}, was frozen"
    elif setback.code == E_CAP and kinds == {"allotment"}:
        why = "a cap on issuance would have been exceeded"
    elif all(member.lack for member in group):
        why = _lack_clause(money, [member.lack for member in group if member.lack])
    elif setback.code in (E_FREE_BAL, E_FUNDS) and payers and kinds.isdisjoint(TWO_SIDED):
        # A bid that lapses has no refusal of its own, and older releases recorded no lack.
        why = f"{payers} lacked the {'holdings' if setback.asset in money.units else 'cash'}"
    has_settled = setback.result in ("late", "later", "delayed")
    # A refusal for being too early doesn't explain why a settlement was late.
    if has_settled and setback.code == E_NOT_DUE:
        return ""
    if all(member.lacks_retry for member in group):
        why += (
            "; the cash was there later, but a refused payment is sent again only as often as "
            '"attempts" of a "coupons" workload says'
        )
    return f"the ledger {'at first ' if has_settled else ''}refused it because {why}"


def _lack_clause(money: Settlements, lacks: list[Lack]) -> str:
    """Says who lacked what and, for a single refusal, how much."""
    who, lack = _parties([lack.parties for lack in lacks]), lacks[0]
    if any(not other.asset or other.asset != lack.asset for other in lacks):
        return f"the balances of {who} were too low"
    if len(lacks) > 1 or lack.needed is None:
        return f"{who} had too little {lack.asset}"
    words = spoken(lack.needed - (lack.free or 0), lack.asset, lack.unit, money.details.decimals)
    return f"{who} had less than {words} free" if lack.free is None else f"{who} lacked {words}"


def _parties(groups: list[Parties]) -> str:
    """Lists the largest parties of the groups by name, and counts the rest."""
    words = list(dict.fromkeys(party for parties in groups for party in parties.largest))
    if rest := sum(parties.count - len(parties.largest) for parties in groups):
        if len(groups) > 1:  # an unnamed party may be in several groups, so a sum could be wrong
            return "several parties"
        words.append(plural(rest, "other"))
    return join_with_and(words)
