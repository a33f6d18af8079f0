"""Finds the *order* of an authority, such as a freeze or a seizure, that keeps a settlement from
happening, so that the table of settlements can name it as the reason.

The ledger's error code doesn't suffice: a barred party is refused like an unknown one, seized cash
is simply missing, and a queued payment waits without any refusal. So this module looks at
``Books``, the checks' copy of the ledger's state. It does so when a settlement (a ``row``) is
refused or ends, and at the end of the run if it still waits.

A *leg* is one transfer within a settlement, such as a trade's cash. A *claim* is an attestation
about a party, such as its verified identity, which an authority can revoke. A *move* is an
investor's change of custodian. The scenario uses the new account after a move, so an order that
keeps the holdings in the former account also blocks settlements on the new one.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money.books import Books
from chainsim.checks.money.eligibility import valid_claims
from chainsim.checks.money.holder_limits import may_part_with, may_pass
from chainsim.checks.results import body_in
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.rows.deals import leg_of
from chainsim.results.tables.settlements.rows.requested import changes_custodian, row_of
from chainsim.results.values.money.orders import AuthorityOrder
from consensus.messages import Request
from consensus.types import Digest
from nodes.ledger import transactions as tx
from nodes.ledger.compliance.claims import APPROVAL, IDENTITY
from nodes.ledger.values import codes
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import LIMITS, LOST_LICENCES, Account, Rules
from scenarios.workload import Submission


class Blocking:
    """Follows the orders on a chain, and sets ``Movement.blocked_by``."""

    def __init__(self, books: Books) -> None:
        self._books: Final = books
        self._latest: Final[dict[tuple[str, str], AuthorityOrder]] = {}
        """(transaction type, party or account) -> the latest such order. The key (type, "") has the
        latest order of that type against anyone."""
        self._seized: Final = Counter[tuple[str, str]]()
        """The amounts taken from each (account, asset)."""
        self._refused: Final[dict[Digest | str, AuthorityOrder]] = {}
        """Request digest or trade id -> the order because of which the ledger refused it."""
        self._lockouts: Final[dict[str, AuthorityOrder]] = {}
        """Party -> the order that replaced its original key. The party's client still signs with
        the old key, and so is locked out."""
        self._revoked: Final[dict[tuple[str, str, str], AuthorityOrder]] = {}
        """The latest revocation by (subject, topic, scope), unless the claim was made again."""
        self._minting_bans: Final[dict[tuple[str, str], AuthorityOrder]] = {}
        """The latest revocation of a minter's authority, by party and currency, unless renewed."""
        self._limits: Final = defaultdict[str, dict[str, AuthorityOrder]](dict)
        """Series -> error code of a limit on holders -> the order that set that limit."""
        self._halts: Final = defaultdict[str, list[AuthorityOrder]](list)
        """By series: all its halts, including those that were lifted."""
        self.restrictions_us: Final = defaultdict[str, list[int]](list)
        """By series: when its limits on holders were changed."""
        self._matches: Final = set[Digest]()
        """The requests that put a trade into the queue."""
        self.planned_accounts: Final[dict[str, Account]] = {}
        """The accounts that moves are to open."""
        self._former: Final = defaultdict[str, set[str]](set)
        """New account of a move -> the former accounts whose holdings are to reach it."""
        self._former_freezes: Final = defaultdict[str, dict[int, AuthorityOrder | None]](dict)
        """New account of a move -> time -> the freeze that is in force on one of the former
        accounts from that time on, or None."""

    def follow_moves(self, plan: Iterable[Submission]) -> None:
        """Note the moves of a plan, before the first receipt."""
        for step in plan:
            if step.lane and step.type == "ACCOUNT_OPEN":
                *sources, id_ = step.lane.accounts
                self.planned_accounts[id_] = Account(
                    id=id_, owner=step.lane.customer, custodian=step.party
                )
                for source in sources:
                    self._former[id_] |= {source, *self._former.get(source, ())} - {id_}

    @property
    def _has_orders(self) -> bool:
        return bool(self._latest or self._limits or self._books.orders or self._books.full_freezes)

    def on_receipt(self, receipt: Receipt, request: Request, at_us: int) -> None:
        """Note an order, or a refusal that an order explains."""
        if receipt.code == codes.OK:
            if receipt.type == "SERIES_RESTRICT":
                self._note_limits(receipt, body_in(request), at_us)
            elif receipt.type in tx.RESTRAINTS:
                self._note_order(receipt, body_in(request))
            elif receipt.type == "CLAIM_ADD" and isinstance(claim := body_in(request), tx.ClaimAdd):
                self._revoked.pop((claim.subject, claim.topic, claim.scope), None)
            elif receipt.type == "MINTER_AUTHORISE":
                if isinstance(grant := body_in(request), tx.MinterAuthorise):
                    self._minting_bans.pop((grant.party, grant.limit.asset), None)
            elif receipt.type == "DVP_MATCH":
                self._matches.add(request.digest)
            if receipt.type in ("FREEZE", "UNFREEZE"):
                self._note_freezes(at_us)
        elif self._has_orders:
            self._note_refusal(receipt, request)

    def _note_order(self, receipt: Receipt, body: tx.Body | None) -> None:
        if changes_custodian(self._books, body):  # a move is a forced transfer, but no seizure
            return
        order = AuthorityOrder(receipt.type, receipt.client, getattr(body, "order", ""))
        target = getattr(body, "party", "")
        if isinstance(body, tx.ForcedTransfer):
            target = body.source
            self._seized[target, body.amount.asset] += body.amount.amount
        elif isinstance(body, tx.ClaimRevoke):
            self._revoked[body.subject, body.topic, body.scope] = order
        elif isinstance(body, tx.MinterRevoke):
            self._minting_bans[target, body.currency] = order
        elif isinstance(body, tx.SeriesHalt):
            order = replace(order, reference=body.series)
            self._halts[body.series].append(order)
        elif isinstance(body, tx.KeyRecover):
            self._lockouts.pop(target, None)
            parties = self._books.genesis.parties
            if any(party.id == target and party.public_key != body.public_key for party in parties):
                self._lockouts[target] = order
        self._latest[receipt.type, target] = self._latest[receipt.type, ""] = order

    def _note_limits(self, receipt: Receipt, body: tx.Body | None, at_us: int) -> None:
        if not isinstance(body, tx.SeriesRestrict):
            return
        self.restrictions_us[body.series].append(at_us)
        orders = self._limits[body.series]
        for field, value in body.changes.items():
            if value is None:
                orders.pop(LIMITS[field].code, None)
            else:
                orders[LIMITS[field].code] = AuthorityOrder(
                    receipt.type, receipt.client, body.series
                )

    def _note_freezes(self, at_us: int) -> None:
        """Note for each move whether one of its former accounts is now frozen, fully or in part."""
        in_part = {id_: orders for (id_, _), orders in self._books.orders.items() if orders}
        for id_, former in self._former.items():
            freezes: list[AuthorityOrder] = []
            for account in sorted(former):
                freezes += self._full_freezes(account)
                freezes += (AuthorityOrder("FREEZE", *key) for key in in_part.get(account, ()))
            self._former_freezes[id_][at_us] = next(iter(freezes), None)

    def _note_refusal(self, receipt: Receipt, request: Request) -> None:
        body = body_in(request)
        key: Digest | str = request.digest
        legs: list[Leg] = []
        if isinstance(body, tx.DvpAccept | tx.DvpMatch | tx.DvpSettle):
            if trade := self._books.trades.get(body.id):
                key = trade.id
                legs = [leg_of(trade.payment), leg_of(trade.delivery)]
        elif isinstance(body, tx.Bid | tx.BidReveal | tx.Subscribe):
            legs = [Leg(body.cash_account, body.securities_account, self._series_of(body), 0)]
        elif row := row_of(self._books, body, 0):
            legs = [leg for account in row.amounts for leg in row.legs(account)]
        order = self._order_against(legs, receipt.code)
        if isinstance(body, tx.CashMint) and receipt.code in tx.RESTRAINTS["MINTER_REVOKE"].codes:
            order = self._minting_bans.get((receipt.client, body.amount.asset))
        if order:
            self._refused[key] = order

    def _series_of(self, bid: tx.Bid | tx.BidReveal | tx.Subscribe) -> str:
        books = self._books
        sale = (
            books.offers.get(bid.offer)
            if isinstance(bid, tx.Subscribe)
            else books.auctions.get(bid.auction)
        )
        return sale.security.terms.id if sale else ""

    def on_ledger(self, row: Movement) -> Movement:
        """Returns ``row`` with ``blocked_by`` set from the ledger's present state. Called when an
        obligation ends, and for one that still waits."""
        if not self._has_orders or row.settled_us is not None or row.is_void:
            return row
        code = row.ending.code if row.ending else ""
        # The ledger settles queued payments and trades by itself, so they wait without a refusal.
        is_queued = row.kind == "payment" or row.paid_by in self._matches
        orders = {}
        for account in row.amounts:
            order = None
            if row.ending and row.ending.kind == "overruled":
                order = self._latest.get((code, ""))
            elif code or is_queued:
                order = self._order_against(row.legs(account), code)
            if order:
                orders[account] = order
        return replace(row, blocked_by=orders) if orders else row

    def refused(self, row: Movement) -> Movement:
        """Returns ``row`` with ``blocked_by`` set if an order made the ledger refuse its request
        or, for a trade, one of its later transactions."""
        if row.settled_us is not None or row.blocked_by:
            return row
        origin = row.plan.origin
        order = self._refused.get(origin.digest if origin else row.opened_by)
        if row.kind == "trade":
            order = order or self._refused.get(row.reference)
        # For a sale, only the error code is known. So name the halt only if the series had no
        # other.
        ending, halts = row.ending or row.plan.attempt, self._halts.get(row.series, [])
        if ending and ending.code == codes.E_HALTED and len(set(halts)) == 1:
            order = order or halts[0]
        # A request signed with a replaced key gets no result, or E_SIG if it was already in a
        # block.
        if origin and origin.plan and origin.digest and origin.code in ("", codes.E_SIG):
            order = order or self._lockouts.get(origin.plan.party)
        if origin and origin.reason == codes.E_FROZEN and origin.refused_us:
            order = order or self._freeze_before_move(row, origin.refused_us)
        return replace(row, blocked_by=dict.fromkeys(row.amounts, order)) if order else row

    def _freeze_before_move(self, row: Movement, at_us: int) -> AuthorityOrder | None:
        """Returns the freeze that was in force at ``at_us`` on a former account of the row's payer.

        No receipt shows this case: a frozen investor gets no new account, so the transactions for
        that account are never sent.
        """
        for leg in (leg for account in row.amounts for leg in row.legs(account)):
            freezes = self._former_freezes.get(leg.source, {})
            earlier = [order for since_us, order in freezes.items() if since_us <= at_us]
            if earlier and earlier[-1]:
                return earlier[-1]
        return None

    def _account(self, id_: str) -> Account | None:
        """Returns an account of the ledger, or one that a move has yet to open. The latter counts
        only if its owner and custodian are registered."""
        planned = self.planned_accounts.get(id_)
        if planned and self._books.parties.keys() >= {planned.owner, planned.custodian}:
            return self._books.accounts.get(id_, planned)
        return self._books.accounts.get(id_)

    def _order_against(self, legs: Iterable[Leg], code: str) -> AuthorityOrder | None:
        """Returns the first order that now forbids one of the legs. If the ledger has refused them
        with ``code``, only an order that can cause this code counts."""
        for leg in legs:
            # The ledger refuses an unopened account before it looks at orders. The code then says
            # nothing about them, so any order counts.
            planned = self.planned_accounts.keys() & {leg.source, leg.target}
            is_hidden = not self._books.accounts.keys() >= planned
            for order in (*self._on_funds(leg), *self._on_parties(leg), *self._on_claims(leg)):
                if order and (is_hidden or not code or code in tx.RESTRAINTS[order.type].codes):
                    return order
            if order := self._limit_on(leg, code):
                return order
        return None

    def _limit_on(self, leg: Leg, code: str) -> AuthorityOrder | None:
        """Returns the order that set a limit on holders which the leg would exceed, if any."""
        orders = self._limits.get(leg.asset)
        if not orders:
            return None
        if code:
            return orders.get(code)
        books = self._books
        security = books.securities[leg.asset]
        seller, buyer = books.accounts.get(leg.source), books.accounts.get(leg.target)
        # A queued trade has no code that names the limit. If some limits come from the series'
        # original terms and not from orders, one of those may be the obstacle, so name no order.
        if not (seller and buyer) or len(orders) < len(security.terms.rules.limits):
            return None
        objections = chain(
            may_pass(books, security, seller.owner, buyer.owner, leg.amount),
            may_part_with(books, security, seller.owner, leg.amount),
        )
        return next(iter(orders.values())) if next(objections, None) else None

    def _full_freezes(self, id_: str) -> Iterator[AuthorityOrder]:
        if account := self._account(id_):
            for target in ((account.id, ""), ("", account.owner)):
                for freeze in sorted(self._books.full_freezes.get(target, ())):
                    yield AuthorityOrder("FREEZE", *freeze)

    def _on_funds(self, leg: Leg) -> Iterator[AuthorityOrder]:
        """Yield the freezes and seizures that keep a leg's source from paying."""
        yield from self._full_freezes(leg.source)
        # A partial freeze or a seizure is to blame only if its amount would have filled the gap.
        lacking = leg.amount - self._books.balances.get((leg.source, leg.asset, "free"), 0)
        for amount, order in self._kept_back(leg.source, leg.asset):
            if 0 < lacking <= amount:
                yield order
            lacking -= amount

    def _kept_back(self, source: str, asset: str) -> Iterator[tuple[int, AuthorityOrder]]:
        """Yield (amount, order) for what is frozen in or was seized from an account, and from the
        accounts that its owner has moved from."""
        for id_ in (source, *sorted(self._former.get(source, ()))):
            if id_ != source and (freeze := next(self._full_freezes(id_), None)):
                yield self._books.balances.get((id_, asset, "free"), 0), freeze
            if freezes := self._books.orders.get((id_, asset)):
                yield sum(freezes.values()), AuthorityOrder("FREEZE", *next(iter(freezes)))
            if seized := self._seized[id_, asset]:
                yield seized, self._latest["FORCED_TRANSFER", id_]

    def _on_parties(self, leg: Leg) -> Iterator[AuthorityOrder | None]:
        """Yield the orders that stop a leg by barring an owner, taking a custodian's licence,
        pausing the ledger or halting the series. Yield None if the order itself was not seen."""
        books = self._books
        for account in filter(None, map(self._account, (leg.source, leg.target))):
            if account.owner in books.barred:
                yield self._latest.get(("PARTY_BAR", account.owner))
            firm = books.keeper_of(account)
            if firm and firm.licence in LOST_LICENCES:
                yield self._latest.get(("LICENCE_SET", firm.id))
        if books.paused_since_us is not None:
            yield self._latest.get(("PAUSE", ""))
        if leg.asset in self._halts and books.securities[leg.asset].halted:
            yield self._halts[leg.asset][-1]

    def _on_claims(self, leg: Leg) -> Iterator[AuthorityOrder]:
        """Yield the orders that revoked a claim which the leg needs, unless the party has a valid
        claim of that kind from another issuer."""
        books = self._books
        source, target = self._account(leg.source), self._account(leg.target)
        giver, taker = (account.owner if account else "" for account in (source, target))
        security = books.securities.get(leg.asset)
        for claim in claims_needed(giver, taker, leg, security.terms.rules if security else None):
            owner, topic, _ = claim
            if claim not in self._revoked or (topic == IDENTITY and books.party(owner).verified):
                continue
            if not valid_claims(books, *claim):
                yield self._revoked[claim]


def claims_needed(
    giver: str, taker: str, leg: Leg, rules: Rules | None
) -> list[tuple[str, str, str]]:
    """(subject, topic, scope) of the claims that a leg between two owners needs."""
    needed = [(giver, IDENTITY, ""), (taker, IDENTITY, "")]
    if rules:
        needed += [(taker, topic, "") for topic in rules.topics]
        if rules.approval and leg.amount:  # a bid needs none
            needed.append((giver, APPROVAL, leg.asset))
    return needed
