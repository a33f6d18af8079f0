"""Says what business a run did: what settled, what the authorities did, and what was refused."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator
from typing import Final

from chainsim.results.fork.wording import scope
from chainsim.results.money.summary import wording
from chainsim.results.money.summary.obligations import Kind, Total
from chainsim.results.money.summary.row_wording import is_exchange
from chainsim.results.money.summary.setbacks import COLLECTIVE
from chainsim.results.money.summary.values import Settlements
from chainsim.results.summary import RunSummary
from chainsim.results.summary_parts.highlight_values import Highlights, VerbBusiness
from chainsim.support.text.prose import MAX_NAMED, first_few, listed
from chainsim.support.text.quantities import plural
from chainsim.support.text.refusals import refusal
from chainsim.support.text.scales import spoken
from nodes.ledger.conventions.currencies import COMMODITY_UNITS
from nodes.ledger.transactions import TRANSFERS
from nodes.ledger.values.codes import E_CAP, E_DUP, E_FREE_BAL, E_FUNDS, E_NONCE, E_STATE, OK
from scenarios.verbs.table import VERBS

MAX_REASONS: Final = 5

NOUNS: Final[dict[Kind, str]] = {
    "allotment": "sale",
    "auction": "auction",
    "refund": "refund",
    "trade": "trade",
    "coupon": "coupon",
    "claim": "coupon claim",
    "redemption": "redemption",
    "buy-back": "buy-back",
    "seizure": "seizure",
    "mint": "minting",
    "burn": "withdrawal",
    "payment": "queued payment",
    "transfer": "transfer",
}
"""The noun for each kind of business, in the order in which a sentence lists them."""
CASH_ISSUE: Final = "cash issue"

_ACTS: Final = {
    "RULES_UPGRADE": "rule upgrade",
    "HOLIDAYS_ADD": "holiday announcement",
    "FREEZE": "freeze",
    "UNFREEZE": "lifted freeze",
    "PAUSE": "market pause",
    "PARTY_BAR": "market ban",
    "KEY_RECOVER": "key replacement",
    "CLAIM_REVOKE": "revoked credential",
    "EVIDENCE": "misbehaviour report",
    "ASSET_REGISTER": "backing asset",
    "BID_COMMIT": "sealed bid",
    "BID_REVEAL": "revealed bid",
    "RATE_FIX": "floating-rate fixing",
    "VAULT_ATTEST": "vault attestation",
    "MINTER_REVOKE": "revoked minting right",
    "DVP_CANCEL": "cancelled trade",
    "PAYMENT_CANCEL": "cancelled payment",
}
"""The transactions that are worth telling although they settle nothing."""
_STEPS: Final = {
    **dict.fromkeys(TRANSFERS, "transfer"),
    "PAYMENT_QUEUE": "payment",
    "FREEZE": "freeze",
    "FORCED_TRANSFER": "seizure",
    "PARTY_BAR": "market ban",
    "BID": "bid",
    "BID_REVEAL": "revealed bid",
    "AUCTION_ALLOT": "allotment",
    "AUCTION_SETTLE": "auction settlement",
    "COMMODITY_MINT": "commodity minting",
    "COMMODITY_REDEEM": "commodity withdrawal",
    "DVP_PROPOSE": "trade",
    "DVP_SETTLE": "trade settlement",
    "VALIDATOR_UPDATE": "membership change",
}
_FITS: Final = {
    E_FREE_BAL: "had enough funds",
    E_FUNDS: "had enough funds",
    E_CAP: "fitted under a cap",
}
"""The refusals that depend on other business, and are no ban that a step could evade."""


def counted(count: int, noun: str) -> str:
    """``an auction`` or ``3 auctions``."""
    if count != 1:
        return plural(count, noun)
    return f"{'an' if noun[0] in 'aeiou' else 'a'} {noun}"


def noun_of(types: Iterable[str]) -> str:
    """The noun that some types of transaction share, or else ``request``."""
    nouns = {_STEPS.get(type_, "request") for type_ in types}
    return nouns.pop() if len(nouns) == 1 else "request"


def _steps(types: list[str], summary: RunSummary) -> str:
    """Count steps of these types, by their verb if they share a type that only one verb sent."""
    highlights = summary.highlights or Highlights()
    parts = [part for part in highlights.steps or () if {part.type} == set(types) and part.verb]
    count = sum(tally.count for tally in highlights.receipts if tally.type in types)
    if len({part.verb for part in parts}) == 1 and sum(part.count for part in parts) == count:
        return counted(len(types), VERBS[parts[0].verb].noun)
    return counted(len(types), noun_of(types))


def verb_noun(verbs: Container[VerbBusiness], kind: Kind, series: str, reference: str = "") -> str:
    """The noun of the verb that asked for some settlements; empty unless verbs asked for all."""
    is_verb = VerbBusiness(kind, series) in verbs or VerbBusiness(kind, series, reference) in verbs
    nouns = (verb.noun for verb in VERBS.values() if kind in verb.settlements)
    return next(nouns, "") if is_verb else ""


def settled(summary: RunSummary, *, is_doubtful: bool) -> Iterator[str]:
    """Yield clauses on what settled on time or, without settlements, on the requests."""
    money = summary.money
    work = summary.transactions
    if not money.totals and (offered := max(work.offered, work.submitted, work.final)):
        yield f"{work.final:,} of {plural(offered, 'request')} got a final answer"
    if not (count := money.count("on_time")):
        return
    totals = [total for total in money.details.totals if total.outcome == "on-time"]
    what = _deals(summary, totals)
    if rest := count - sum(total.count for total in totals):  # the summary keeps only so many
        what.append(plural(rest, "other item" if what else "item"))
    cash = {line.asset: line.on_time for line in money.totals if line.asset not in money.units}
    worth = wording.in_assets(money, cash) or wording.values(money, "on_time", wording.MAX_ASSETS)
    if any(cash.values()) and any(not total.currency for total in totals):
        worth += " in cash"
    elif count > 1 and any(it.kind in ("mint", "burn") or not it.currency for it in totals):
        worth = f"a turnover of {worth}"  # "in all" would read as the asset's supply
    elif count > 1:
        worth += " in all"
    doubt = "by a record that may not stand, " if is_doubtful else ""
    if summary.fork:
        doubt = f"{scope(summary.fork)}, "
    yield f"{doubt}{listed(what)} settled on time: {worth}"


def extended_sales(summary: RunSummary) -> Iterator[str]:
    """Yield clauses on the auctions and offers that stayed open after their planned close."""
    sales = summary.settlement
    clauses = [auction.extension for auction in sales.auctions if auction.extension]
    clauses += map(str, sales.extended_offers or ())
    yield from clauses[:MAX_NAMED]


def _deals(summary: RunSummary, totals: Iterable[Total]) -> list[str]:
    auctions = Counter(auction.series for auction in summary.settlement.auctions)
    every = summary.money.details.totals
    sales = {(it.series, it.reference) for it in every if it.kind in ("allotment", "auction")}
    offered = Counter(series for series, _ in sales) - auctions
    troubled = {
        ("allotment" if total.kind == "auction" else total.kind, total.series, total.reference)
        for total in every
        if total.outcome != "on-time"
    }
    highlights = summary.highlights or Highlights()
    # Every allotment of a sale can be on time although its step's buyer got too little.
    failed = highlights.failed_issues or ()
    troubled |= {("allotment", series, id_) for series, id_ in sales if id_ in failed}
    verbs = highlights.verb_business or ()
    deals = Counter[str]()
    for total in sorted(totals, key=lambda total: list(NOUNS).index(total.kind)):
        noun = NOUNS[total.kind]
        is_whole = total.kind in COLLECTIVE
        if is_whole and (total.kind, total.series, total.reference) in troubled:
            noun = "allotment" if total.kind == "allotment" else f"{noun} payment"
            is_whole = False
        elif verb := verb_noun(verbs, total.kind, total.series, total.reference):
            noun = CASH_ISSUE if total.kind == "mint" and total.currency else verb
            if total.kind in ("transfer", "burn") and not total.currency:
                noun = f"{'commodity' if total.unit in COMMODITY_UNITS else 'securities'} {verb}"
        elif total.kind == "allotment" and total.series not in offered:
            noun = "auction"
        elif is_exchange(total):
            noun = "currency exchange"
        elif total.unit in COMMODITY_UNITS:
            noun = f"commodity {noun}"
        elif total.kind in ("transfer", "burn") and not total.currency:
            noun = f"securities {noun}"
        deals[noun] += 1 if is_whole else total.count
    return [counted(count, noun) for noun, count in deals.items()]


def rulings(summary: RunSummary) -> Iterator[str]:
    """Yield clauses on the acts that settle nothing, and on the most frequent refusals."""
    highlights = summary.highlights or Highlights()
    done = Counter({tally.type: tally.count for tally in highlights.receipts if tally.code == OK})
    for tally in highlights.steps or ():
        if tally.code == OK and tally.verb not in ("freeze", "unfreeze"):
            done -= Counter({tally.type: tally.count})  # it only prepared what its verb asks for
    if acts := [counted(done[type_], noun) for type_, noun in _ACTS.items() if type_ in done]:
        yield f"the ledger recorded {listed(acts)}"
    yield from _effects(summary.money, highlights)
    yield from refusals(summary)


def _effects(money: Settlements, highlights: Highlights) -> Iterator[str]:
    """Yield clauses on the sizes of the authorities' acts, and on why trades were cancelled."""
    decimals = money.details.decimals
    frozen = [spoken(each.amount, each.asset, each.unit, decimals) for each in highlights.frozen]
    if frozen:
        yield f"orders for stated amounts froze {listed(first_few(frozen))}"
    seized = Counter[str]()
    for total in money.details.totals:
        if total.kind == "seizure" and total.outcome in ("on-time", "late"):
            seized[total.currency or total.series] += total.amount or total.quantity
    if seized and not money.details.totals_left_out:
        amounts = (wording.rounded(money, amount, asset) for asset, amount in seized.items())
        yield f"the authorities seized {listed(first_few(amounts))}"
    if moved := [counted(count, NOUNS[kind]) for kind, count in highlights.moved.items()]:
        yield f"the change of holidays moved {listed(moved)} to another business day"
    for code, count in list(highlights.abandoned.items())[:MAX_REASONS]:
        yield (
            f"{counted(count, 'trade')} could not settle because {refusal(code)}, "
            f"and {'was' if count == 1 else 'were'} then cancelled"
        )


def reversals(summary: RunSummary) -> Iterator[str]:
    """Yield clauses on the steps that only the run without faults refused, if all are on record."""
    changes = summary.changes
    if not changes or len(changes.receipts) < changes.receipt_count:
        return
    let_through: dict[str, list[str]] = {}
    for step in changes.receipts:
        if {step.disturbed, step.undisturbed} & {E_DUP, E_NONCE}:
            continue
        if step.disturbed == OK and step.undisturbed.startswith("E_"):
            let_through.setdefault(step.undisturbed, []).append(step.type)
    for code, types in list(let_through.items())[:MAX_REASONS]:
        what = _steps(types, summary)
        them = "it" if len(types) == 1 else "them"
        if code in _FITS:
            yield f"{what} {_FITS[code]} only with the faults"
            continue
        yield f"the ledger accepted {what} only with the faults"
        yield f"without the faults, the ledger refused {them} because {refusal(code)}"


def refusals(summary: RunSummary) -> Iterator[str]:
    """Yield clauses on the most frequent refusals. They name neither a time nor a party."""
    money, highlights = summary.money, summary.highlights or Highlights()
    # Workloads repeat steps to be safe, and a failed settlement has a sentence of its own.
    told = {E_DUP, E_NONCE, *(setback.code for setback in money.setbacks or ())}
    by_reason = defaultdict[tuple[str, str], Counter[str]](Counter)
    for tally in highlights.receipts:
        if tally.code.startswith("E_") and tally.code not in told:
            noun, rest = _STEPS.get(tally.type, "transaction"), tally.count
            for part in highlights.steps or ():
                if (part.type, part.code) == (tally.type, tally.code):
                    part_noun = VERBS[part.verb].noun if part.verb else noun
                    by_reason[tally.code, part.limit][part_noun] += part.count
                    rest -= part.count
            if rest > 0:
                by_reason[tally.code, ""][noun] += rest
    ranked = sorted(by_reason.items(), key=lambda entry: -entry[1].total())
    for number, ((code, limit), steps) in enumerate(ranked[:MAX_REASONS]):
        what = counted(steps.total(), next(iter(steps)) if len(steps) == 1 else "transaction")
        # E_STATE has too many meanings for one reason to be true.
        why = "" if code == E_STATE else f" because {refusal(code, limit=limit)}"
        yield f"{'it' if number else 'the ledger'} refused {what}{why}"
