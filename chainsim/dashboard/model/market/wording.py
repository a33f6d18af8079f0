"""Puts the items of the dashboard's market view into words, with the report's amounts and names.

An *item* is one entry in the view's lists. A payment, a trade or a coupon has ``rows``, one for
each settlement. An item that moves no value, such as a bid, has only a ``step``: a planned
transaction. A ``Market`` is the state of the market at the moment that is shown.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.dashboard.model.market.items import Item
from chainsim.dashboard.model.market.reader import Freeze, Market
from chainsim.dashboard.model.market.standing import State
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements import obligations as row_wording
from chainsim.results.figures.money.worst_rows import summarise
from chainsim.results.history.request_log import RequestRow
from chainsim.results.wording.settlements import LABELS as OUTCOME_LABELS
from chainsim.results.wording.settlements import on_time
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from chainsim.support.text.refusals import REFUSALS
from chainsim.support.text.scales import spoken
from chainsim.support.text.transactions import transaction_line
from nodes.ledger.transactions import NOUNS, ForcedTransfer, Transfer
from nodes.ledger.values.codes import E_CONTRACT, OK
from scenarios.plan.order import body_of
from scenarios.values.client_ids import party_of
from scenarios.verbs.spec import NEEDLESS

LABELS: Final[dict[State, str]] = {
    "overdue": "overdue",
    "failed": "failed",
    "blocked": "blocked",
    # "Held up" is avoided, because the report uses it only for delays that a fault caused.
    "held": "waiting",
    "late": "late",
    "on_time": "settled",
    "open": "open",
}
FREEZES: Final[dict[Freeze, str]] = {"account": "under a freeze", "amount": "partly frozen"}
"""The label of a party. "Frozen" alone is the word for a paused node."""


def harm(market: Market) -> str:
    """Sums up the value that is overdue, has failed, waits or was blocked; else empty."""
    states: list[State] = ["overdue", "failed", "held", "blocked"]
    amounts = {state: wording.in_assets(market.money, market.standing[state]) for state in states}
    return "; ".join(f"{amount} {LABELS[state]}" for state, amount in amounts.items() if amount)


def order_noun(types: Sequence[str]) -> str:
    """The word for orders of these types: a specific one, such as "freeze", for a single order."""
    return NOUNS.get(types[0], "order") if len(types) == 1 else "order"


def totals(market: Market, asset: str, *, is_exact: bool, with_open: bool = True) -> Iterator[str]:
    """Yields a phrase for each state that has settlements in an asset: ``2 late (5.00 EUR)``."""
    for state, sums in market.standing.items():
        if (part := sums.get(asset)) and (with_open or state != "open"):
            worth = wording.value(market.money, part, asset, is_exact=is_exact)
            label = on_time(market.money.details) if state == "on_time" else LABELS[state]
            yield f"{part.count:,} {label} ({worth})"


def subject(market: Market, item: Item) -> str:
    """Names an item: ``Bank A to Bank C``, ``auction pib-51`` or ``coupon 4 of PIB-5Y``."""
    if not item.rows:
        assert item.step is not None
        return _describe_step(market, item.step)
    row = item.rows[0]
    if row.is_urgent:
        return f"urgent, {_payers_to_payees(market, item)}"
    if row.kind in ("payment", "transfer"):
        return _payers_to_payees(market, item)
    if row.kind == "auction":
        return f"auction {row.reference} (face value)"
    if row.kind == "allotment" and row.reference in market.books.auctions:
        return f"auction {row.reference}"
    if row.kind == "debt" and row.settled_us is not None:
        return f"debt paid, {_payers_to_payees(market, item)}"
    if row.kind in ("trade", "mint", "burn", "seizure", "debt"):
        return f"{row.kind}, {_payers_to_payees(market, item)}"
    return row_wording.subject(summarise(item.rows, market.table.clock.day_us).totals[0])


def side_names(market: Market, item: Item, side: int) -> str:
    """Names an item's payers (side 0) or payees (side 1)."""
    accounts = [row.sides(account)[side] for row in item.rows for account in row.amounts]
    names = [market.name(market.table.owner(account)) for account in accounts]
    return names[0] if len(names) == 1 else join_with_and(first_few(names))


def _payers_to_payees(market: Market, item: Item) -> str:
    return " to ".join(filter(None, (side_names(market, item, 0), side_names(market, item, 1))))


def _describe_step(market: Market, step: RequestRow) -> str:
    sender = party_of(step.client)
    if step.plan is None:
        return f"{market.name(sender)} sends {step.type}"
    body, name = body_of(step.plan), market.name(sender)
    if step.plan.is_move and isinstance(body, Transfer | ForcedTransfer):
        # An investor's move to a new custodian takes the whole holding, so the plan has no amount.
        return f"move of {body.amount.asset} from {body.source} to {body.target}"
    return transaction_line(sender, body, market.subjects, is_accepted=step.succeeded, name=name)


def _is_vote_of_admission(step: RequestRow) -> bool:
    """Whether the step is the vote that adds a candidate to the validator set."""
    plan = step.plan
    return bool(plan and plan.verb and plan.verb.spec.admit and plan.type == "VALIDATOR_UPDATE")


def result(market: Market, item: Item) -> tuple[str, str]:
    """The (text, style) that tells how an item ended."""
    if not item.rows:
        assert item.step is not None
        if item.step.code == OK and not item.step.succeeded:  # the client's receipt was false
            return "not in the chain", "warn"
        if item.step.reason == NEEDLESS:
            return ("withdrawn" if _is_vote_of_admission(item.step) else "not needed"), "dim"
        if item.step.code == E_CONTRACT and item.step.detail:
            return f"refused by the contract: {sanitise_line(item.step.detail)}", "bad"
        reason = item.step.code or item.step.reason
        refusal = f"refused: {REFUSALS.get(reason, reason)}"
        return ("accepted", "ok") if item.step.succeeded else (refusal, "bad")
    row = item.rows[0]
    if row.settled_us is None:
        payers = f" for {side_names(market, item, 0)}" if row.kind == "allotment" else ""
        return (
            f"{OUTCOME_LABELS[row.outcome]}{payers}: {REFUSALS.get(row.reason, row.reason)}",
            "bad",
        )
    if row.outcome == "unplanned":
        return "sent by an attacker", "warn"
    if row.outcome == "late":
        return f"settled {long_duration(row.lateness.us)} late", "warn"
    if row.due.overtime:
        return "settled in the extended day", "warn"
    if row.is_delayed:
        return f"settled, delayed {long_duration(row.delay_us or 0)}", "warn"
    return "settled", "ok"


def describe_obstacle(market: Market, item: Item) -> str:
    """Says what a waiting item waits for, such as ``waits for Bank A (down)``."""
    step = item.step
    # Only a contract knows which call would pay a debt, so an attempt may well be under way.
    if item.rows and item.rows[0].kind == "debt":
        return "not paid"
    # If no transaction for the item is due yet, report the last attempt, if there was one.
    if step is None or step.due_us > market.table.until_us:
        attempt = item.rows[0].plan.attempt
        return (
            f"refused ({attempt.code})" if attempt and attempt.code else "no attempt is under way"
        )
    if item.is_queued:
        return f"queued until {side_names(market, item, 0)} can pay"
    if step.succeeded:
        return "accepted, not yet settled"
    if step.is_faked:
        return "falsely confirmed"
    if step.code == OK:
        return "not in the chain"
    if step.code or step.reason:
        return f"refused ({step.code or step.reason})"
    # The step has no result yet. Follow the steps that it waits for, to the first obstacle.
    for earlier in _awaited_steps(market, step):
        # A step can be blocked by its own client, or by another party's that it depends on.
        absent = "" if earlier.step is None else market.absent.get(earlier.step, "")
        for client in (earlier.client, absent):
            if (party := market.parties.get(client)) and party.absence:
                return f"waits for {market.name(party.id)} ({party.absence})"
        if earlier.offered_us is not None and earlier.open:
            return "waits for the validators"
        # ``admit`` names the node that a change of validators adds; it must sync before the vote.
        verb = earlier.plan and earlier.plan.verb
        if verb and verb.spec.admit in market.candidates:
            return f"waits for {verb.spec.admit} to catch up"
    return "waits for an earlier step"


def _awaited_steps(market: Market, step: RequestRow) -> Iterator[RequestRow]:
    """Yields an unfinished step, then the unfinished step that it waits for, and so on."""
    seen = set()
    while step.open and step.step not in seen:
        yield step
        seen.add(step.step)
        step = step if step.waited_for is None else market.steps.get(step.waited_for, step)


def open_sale_lines(market: Market) -> Iterator[str]:
    """Yields the state of each auction and offer that has opened and not yet settled."""
    decimals = market.table.decimals
    for id_, auction in market.books.auctions.items():
        if auction.status != "settled":
            target = spoken(auction.target, auction.opened.currency, decimals=decimals)
            bids = plural(len(auction.entries), "bid")
            yield f"auction {id_} is {auction.status}: {bids}, target {target}, due {auction.due}"
    for id_, offer in market.books.offers.items():
        if offer.status in ("OPEN", "CLOSED"):
            demand, size = (
                spoken(face, offer.opened.currency, decimals=decimals)
                for face in (offer.demand, offer.terms.amount.amount)
            )
            yield f"offer {id_} is {offer.status.lower()}: {demand} ordered of {size}"
