"""Finds the order of an authority, such as a freeze or a seizure, that kept a payment or trade
from settling. The table of settlements shows that order as the reason for the failure.

For example, a regulator seizes 80 of the 100 in Bank A's account. Bank A then tries to pay 50, and
the ledger refuses for lack of funds. That error code doesn't mention the seizure. This module
remembers the seizure, sees that the 80 would have covered the missing 30, and blames the seizure.

An *order* is always an authority's order here, never an order to buy or sell. A *leg* is one
transfer within a settlement, such as the cash side of a trade. A *move* is an investor's change of
custodian: a new account is opened, and the holdings of the former accounts are transferred to it.
A freeze on a former account stops that transfer, and so also stops payments from the new account.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from itertools import chain, product
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money.books import Books
from chainsim.checks.money.eligibility import valid_claims
from chainsim.checks.money.holder_limits import check_holding_period, may_deliver
from chainsim.checks.results import transaction_body_of
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.rows.contracts import Obstacles
from chainsim.results.tables.settlements.rows.deals import leg_of
from chainsim.results.tables.settlements.rows.requested import changes_custodian, requested_movement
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
    """Records the orders that the ledger executes, and blames failed settlements on them.

    The caller first passes the scenario's transactions to ``follow_moves``, and then each of the
    ledger's receipts to ``on_receipt``. The ``with_…`` methods take a settlement (a ``Movement``,
    called ``row``), and return it with the order to blame in ``blocked_by``.
    """

    def __init__(self, books: Books) -> None:
        self._books: Final = books
        """A copy of the ledger's state, which the caller keeps up to date."""
        self._latest_orders: Final[dict[tuple[str, str], AuthorityOrder]] = {}
        """(transaction type, party or account) -> the latest order of that type against that party
        or account. The key (type, "") has the latest order of that type against anyone."""
        self._seized: Final = Counter[tuple[str, str]]()
        """(account, asset) -> the total amount that was seized."""
        self._refusal_causes: Final[dict[Digest | str, AuthorityOrder]] = {}
        """Request digest or trade id -> the order that made the ledger refuse it."""
        self.call_obstacles: Final[dict[Digest, Obstacles]] = {}
        """The digest of a refused call of a contract -> the orders that may have stopped it."""
        self._lockouts: Final[dict[str, AuthorityOrder]] = {}
        """Party -> the order that replaced the party's original key. The party's client still signs
        with the original key, so its requests fail."""
        self._revoked: Final[dict[tuple[str, str, str], AuthorityOrder]] = {}
        """Claim (see ``claims_needed``) -> the order that revoked it."""
        self._minting_bans: Final[dict[tuple[str, str], AuthorityOrder]] = {}
        """(party, currency) -> the order that revoked the party's right to mint that currency."""
        self._limit_orders: Final = defaultdict[str, dict[str, AuthorityOrder]](dict)
        """Series -> error code -> the order that set a limit on the series' holders, such as a cap
        on foreign ownership. The code is the one with which the ledger enforces that limit."""
        self._halts: Final = defaultdict[str, list[AuthorityOrder]](list)
        """Series -> all orders that halted its trading, including halts that were lifted."""
        self.restrictions_us: Final = defaultdict[str, list[int]](list)
        """Series -> the times at which its limits on holders were changed."""
        self._dvp_match_digests: Final = set[Digest]()
        self.planned_accounts: Final[dict[str, Account]] = {}
        """The new accounts of the scenario's moves by id, whether or not they are open yet."""
        self._former_accounts: Final = defaultdict[str, set[str]](set)
        """New account of a move -> the former accounts whose holdings are to reach it."""
        self._former_freezes: Final = defaultdict[str, dict[int, AuthorityOrder | None]](dict)
        """New account of a move -> time -> a freeze on one of the former accounts from that time
        on. None means that no former account is frozen."""

    def follow_moves(self, plan: Iterable[Submission]) -> None:
        """Record the new and former accounts of each move among the scenario's transactions.

        If an investor moves from account A to B and later to C, C has the former accounts A and B.
        """
        for step in plan:
            # Only a move's transactions have a ``lane``, which names the investor and the accounts.
            if step.lane and step.type == "ACCOUNT_OPEN":
                *old_ids, new_id = step.lane.accounts
                self.planned_accounts[new_id] = Account(
                    id=new_id, owner=step.lane.customer, custodian=step.party
                )
                for old_id in old_ids:
                    older_ids = self._former_accounts.get(old_id, ())
                    self._former_accounts[new_id] |= {old_id, *older_ids} - {new_id}

    @property
    def _has_orders(self) -> bool:
        """Whether there is any order to blame. Most runs have none, and skip the search."""
        books = self._books
        return bool(self._latest_orders or self._limit_orders or books.orders or books.full_freezes)

    def on_receipt(self, receipt: Receipt, request: Request, at_us: int) -> None:
        """Record an order that succeeded, or the order that made a transaction fail."""
        if receipt.code == codes.OK:
            if receipt.type == "SERIES_RESTRICT":
                self._note_limits(receipt, transaction_body_of(request), at_us)
            elif receipt.type in tx.RESTRAINTS:  # the types of transaction that are orders
                self._note_order(receipt, transaction_body_of(request))
            elif receipt.type == "CLAIM_ADD" and isinstance(
                claim := transaction_body_of(request), tx.ClaimAdd
            ):
                self._revoked.pop((claim.subject, claim.topic, claim.scope), None)
            elif receipt.type == "MINTER_AUTHORISE":
                if isinstance(grant := transaction_body_of(request), tx.MinterAuthorise):
                    self._minting_bans.pop((grant.party, grant.limit.asset), None)
            elif receipt.type == "DVP_MATCH":
                self._dvp_match_digests.add(request.digest)
            if receipt.type in ("FREEZE", "UNFREEZE"):
                self._note_freezes(at_us)
        elif self._has_orders:
            self._note_refusal(receipt, request)

    def _note_order(self, receipt: Receipt, body: tx.Body | None) -> None:
        # A move uses the same transaction as a seizure, but the owner loses nothing.
        if changes_custodian(self._books, body):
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
            # An order that restores the party's original key ends the lockout.
            self._lockouts.pop(target, None)
            parties = self._books.genesis.parties
            if any(party.id == target and party.public_key != body.public_key for party in parties):
                self._lockouts[target] = order
        self._latest_orders[receipt.type, target] = self._latest_orders[receipt.type, ""] = order

    def _note_limits(self, receipt: Receipt, body: tx.Body | None, at_us: int) -> None:
        if not isinstance(body, tx.SeriesRestrict):
            return
        self.restrictions_us[body.series].append(at_us)
        orders = self._limit_orders[body.series]
        for field, value in body.changes.items():
            if value is None:  # the order removes this limit
                orders.pop(LIMITS[field].code, None)
            else:
                orders[LIMITS[field].code] = AuthorityOrder(
                    receipt.type, receipt.client, body.series
                )

    def _note_freezes(self, at_us: int) -> None:
        """Record for each move whether a former account is frozen at ``at_us``, fully or partly."""
        # ``books.orders`` has the freezes of fixed amounts:
        # (account, asset) -> (authority, reference) -> amount.
        partial = {id_: orders for (id_, _), orders in self._books.orders.items() if orders}
        for id_, former in self._former_accounts.items():
            freezes: list[AuthorityOrder] = []
            for account in sorted(former):
                freezes += self._full_freezes(account)
                freezes += (AuthorityOrder("FREEZE", *key) for key in partial.get(account, ()))
            self._former_freezes[id_][at_us] = next(iter(freezes), None)

    def _note_refusal(self, receipt: Receipt, request: Request) -> None:
        """Find and record the order, if any, that made the ledger refuse a request.

        The search must happen at once, because the order may be lifted before the run ends.
        """
        if receipt.type == "CONTRACT_CALL":
            if receipt.code != codes.E_CONTRACT:  # With that code, the contract itself refused.
                self.call_obstacles[request.digest] = self._obstacles(receipt.code)
            return
        body = transaction_body_of(request)
        key: Digest | str = request.digest
        legs: list[Leg] = []
        if isinstance(body, tx.DvpAccept | tx.DvpMatch | tx.DvpSettle):
            # A trade takes several requests, so the cause is recorded under the trade's id.
            if trade := self._books.trades.get(body.id):
                key = trade.id
                legs = [leg_of(trade.payment), leg_of(trade.delivery)]
        elif isinstance(body, tx.Bid | tx.BidReveal | tx.Subscribe):
            # A bid transfers nothing yet. A leg of amount 0 has its accounts and series checked.
            legs = [Leg(body.cash_account, body.securities_account, self._series_of(body), 0)]
        elif row := requested_movement(self._books, body, 0):
            # Any other request for a settlement, such as a payment. Its time doesn't matter here.
            legs = [leg for account in row.amounts for leg in row.legs(account)]
        order = self._order_against(legs, receipt.code)
        # A ban on minting applies to the sender, so the search through the legs can't find it.
        if isinstance(body, tx.CashMint) and receipt.code in tx.RESTRAINTS["MINTER_REVOKE"].codes:
            order = self._minting_bans.get((receipt.client, body.amount.asset))
        if order:
            self._refusal_causes[key] = order

    def _obstacles(self, code: str) -> Obstacles:
        """Return all transfers that an order in force would refuse with ``code``.

        A refused call doesn't say what it was to move. So this tries each asset by itself, and with
        each account under an order as payer and as payee, for just more than the free balance.
        """
        books = self._books
        sides = [("", "")]
        for account in self._accounts_under_orders():
            sides += [(account, ""), ("", account)]
        obstacles = {}
        for (source, target), asset in product(
            sides, (*books.genesis.currencies, *books.securities)
        ):
            amount = books.balances.get((source, asset, "free"), 0) + 1
            if order := self._order_against([Leg(source, target, asset, amount)], code):
                obstacles[source, target, asset] = order
        return obstacles

    def _accounts_under_orders(self) -> Iterator[str]:
        """Yield the accounts that an order has named, or whose owner or custodian it has named."""
        books = self._books
        named = {target for _, target in self._latest_orders}
        named.update(subject for subject, _, _ in self._revoked)
        named.update(account for account, _ in books.orders)
        named.update(account or party for account, party in books.full_freezes)
        named.discard("")
        for account in books.accounts.values():
            if not named.isdisjoint((account.id, account.owner, account.custodian)):
                yield account.id

    def _series_of(self, bid: tx.Bid | tx.BidReveal | tx.Subscribe) -> str:
        """Return the id of the series that a bid is for; "" if its auction or offer is unknown."""
        books = self._books
        sale = (
            books.offers.get(bid.offer)
            if isinstance(bid, tx.Subscribe)
            else books.auctions.get(bid.auction)
        )
        return sale.security.terms.id if sale else ""

    def with_blocking_orders(self, row: Movement) -> Movement:
        """Return ``row`` with the orders that block it in the ledger's present state.

        This is for an obligation that the ledger has accepted, such as a queued payment from a
        frozen account. It is called when the obligation ends, or else at the end of the run.
        ``blocked_by`` has an entry for each blocked account, since a coupon pays many accounts.
        """
        # A row that has settled, or that was never meant to settle (is void), needs no reason.
        if not self._has_orders or row.settled_us is not None or row.is_void:
            return row
        code = row.ending.code if row.ending else ""
        # A debt, or a queued payment or trade, waits silently, so it can be blocked without a code.
        is_queued = row.kind in ("payment", "debt") or row.paid_by in self._dvp_match_digests
        orders = {}
        for account in row.amounts:
            order = None
            if row.ending and row.ending.kind == "overruled":
                # Another party's transaction cancelled the trade. In this case ``code`` is that
                # transaction's type, so blame the latest order of that type.
                order = self._latest_orders.get((code, ""))
            elif code or is_queued:
                order = self._order_against(row.legs(account), code)
            if order:
                orders[account] = order
        return replace(row, blocked_by=orders) if orders else row

    def with_refusal_cause(self, row: Movement) -> Movement:
        """Return ``row`` with the order that made one of its requests fail. Called after the run.

        Normally ``on_receipt`` has already found the order. In three other cases, it is inferred
        here: a halted series, a replaced key, and a freeze that prevented a move.
        """
        if row.settled_us is not None or row.blocked_by:
            return row
        # ``origin`` is the client's record of the request that was to create the settlement.
        # Without that record, ``opened_by`` gives the request's digest.
        origin = row.plan.origin
        order = self._refusal_causes.get(origin.digest if origin else row.opened_by)
        if row.kind == "trade":  # ``reference`` is the trade's id
            order = order or self._refusal_causes.get(row.reference)
        # The error code doesn't say which order halted the series, so name only a sole candidate.
        ending, halts = row.ending or row.plan.attempt, self._halts.get(row.series, [])
        if ending and ending.code == codes.E_HALTED and len(set(halts)) == 1:
            order = order or halts[0]
        # The request was sent (it has a digest), but may have been signed with a replaced key. Such
        # a request gets no result at all, or the code E_SIG if it was already in a block.
        if origin and origin.plan and origin.digest and origin.code in ("", codes.E_SIG):
            order = order or self._lockouts.get(origin.plan.party)
        if origin and origin.reason == codes.E_FROZEN and origin.refused_us:
            order = order or self._freeze_before_move(row, origin.refused_us)
        return replace(row, blocked_by=dict.fromkeys(row.amounts, order)) if order else row

    def _freeze_before_move(self, row: Movement, at_us: int) -> AuthorityOrder | None:
        """Return the freeze that was in force at ``at_us`` on a former account of the row's payer.

        For example, an investor is frozen before a move, so the new account is never opened. A
        later payment from the new account is then never sent, and has no receipt to explain it.
        """
        for leg in (leg for account in row.amounts for leg in row.legs(account)):
            freezes = self._former_freezes.get(leg.source, {})
            history = [order for since_us, order in freezes.items() if since_us <= at_us]
            if history and history[-1]:
                return history[-1]
        return None

    def _account(self, id_: str) -> Account | None:
        """Return an account of the ledger, or an account that a move has yet to open; else None."""
        planned = self.planned_accounts.get(id_)
        if planned and self._books.parties.keys() >= {planned.owner, planned.custodian}:
            return self._books.accounts.get(id_, planned)
        return self._books.accounts.get(id_)

    def _order_against(self, legs: Iterable[Leg], code: str) -> AuthorityOrder | None:
        """Return the first order that forbids one of the legs in the ledger's present state.

        ``code`` is the error with which the ledger refused the legs, or "" if they are just
        waiting. The order must fit that error. For example, if the payer is frozen but the error is
        E_HALTED, the result is the halt of the series and not the freeze.
        """
        for leg in legs:
            # The leg may use an account that a move has failed to open. The ledger reports the
            # unknown account before it looks at any order, so the order need not fit the error.
            new_ids = self.planned_accounts.keys() & {leg.source, leg.target}
            ignores_code = not code or any(id_ not in self._books.accounts for id_ in new_ids)
            for order in (
                *self._orders_on_funds(leg),
                *self._orders_on_status(leg),
                *self._orders_on_claims(leg),
            ):
                if order and (ignores_code or code in tx.RESTRAINTS[order.type].codes):
                    return order
            if order := self._limit_order(leg, code):
                return order
        return None

    def _limit_order(self, leg: Leg, code: str) -> AuthorityOrder | None:
        """Return the order that set a limit on holders which the leg would break, if any.

        Each limit has its own error code, so a refusal's ``code`` identifies the order. A trade
        that waits in the queue has no code, so the leg is tested against the limits instead.
        """
        orders = self._limit_orders.get(leg.asset)
        if not orders:
            return None
        if code:
            return orders.get(code)
        books = self._books
        security = books.securities[leg.asset]
        seller, buyer = books.accounts.get(leg.source), books.accounts.get(leg.target)
        # The test below tells only whether some limit is broken. If the series also has limits from
        # its original terms, the broken limit may not come from an order, so blame no order.
        if not (seller and buyer) or len(orders) < len(security.terms.rules.limits):
            return None
        objections = chain(
            may_deliver(books, security, seller.owner, buyer.owner, leg.amount),
            check_holding_period(books, security, seller.owner, leg.amount),
        )
        return next(iter(orders.values())) if next(objections, None) else None

    def _full_freezes(self, id_: str) -> Iterator[AuthorityOrder]:
        """Yield the orders that freeze the whole account ``id_``, or all its owner's accounts."""
        if account := self._account(id_):
            for target in ((account.id, ""), ("", account.owner)):
                for authority, reference in sorted(self._books.full_freezes.get(target, ())):
                    yield AuthorityOrder("FREEZE", authority, reference)

    def _orders_on_funds(self, leg: Leg) -> Iterator[AuthorityOrder]:
        """Yield the freezes and seizures that keep a leg's source account from paying.

        A freeze of the whole account always counts. An order that withholds a fixed amount counts
        only if the payment would succeed with that amount. Suppose that a payment lacks 30. A
        seizure of 80 is to blame, but a seizure of 10 is not. Several amounts are added up, and
        the order that brings the sum to 30 is blamed.
        """
        yield from self._full_freezes(leg.source)
        lacking = leg.amount - self._books.balances.get((leg.source, leg.asset, "free"), 0)
        for amount, order in self._withheld_funds(leg.source, leg.asset):
            if 0 < lacking <= amount:
                yield order
            lacking -= amount

    def _withheld_funds(self, source: str, asset: str) -> Iterator[tuple[int, AuthorityOrder]]:
        """Yield (amount, order) for the funds that orders withhold from the account ``source``.

        These include funds in the owner's former accounts, which a move would have brought along.
        """
        for id_ in (source, *sorted(self._former_accounts.get(source, ()))):
            if id_ != source and (freeze := next(self._full_freezes(id_), None)):
                yield self._books.balances.get((id_, asset, "free"), 0), freeze
            # The sum of the frozen amounts is attributed to the oldest of these freezes.
            if freezes := self._books.orders.get((id_, asset)):
                yield sum(freezes.values()), AuthorityOrder("FREEZE", *next(iter(freezes)))
            if seized := self._seized[id_, asset]:
                yield seized, self._latest_orders["FORCED_TRANSFER", id_]

    def _orders_on_status(self, leg: Leg) -> Iterator[AuthorityOrder | None]:
        """Yield the orders that stop a leg whatever the balances are. An item is None if no
        recorded order has caused the state that stops the leg."""
        books = self._books
        for account in filter(None, map(self._account, (leg.source, leg.target))):
            if account.owner in books.barred:
                yield self._latest_orders.get(("PARTY_BAR", account.owner))
            firm = books.keeper_of(account)  # the exchange whose licence covers the account
            if firm and firm.licence in LOST_LICENCES:
                yield self._latest_orders.get(("LICENCE_SET", firm.id))
        if books.paused_since_us is not None:
            yield self._latest_orders.get(("PAUSE", ""))
        if leg.asset in self._halts and books.securities[leg.asset].halted:
            yield self._halts[leg.asset][-1]

    def _orders_on_claims(self, leg: Leg) -> Iterator[AuthorityOrder]:
        books = self._books
        source, target = self._account(leg.source), self._account(leg.target)
        sender, receiver = (account.owner if account else "" for account in (source, target))
        security = books.securities.get(leg.asset)
        rules = security.terms.rules if security else None
        for claim in claims_needed(sender, receiver, leg, rules):
            owner, topic, _ = claim
            # The revocation is harmless if the party's own record marks its identity as verified.
            if claim not in self._revoked or (topic == IDENTITY and books.party(owner).verified):
                continue
            # It is also harmless if the party has the same claim from another issuer.
            if not valid_claims(books, *claim):
                yield self._revoked[claim]


def claims_needed(
    sender: str, receiver: str, leg: Leg, rules: Rules | None
) -> list[tuple[str, str, str]]:
    """Return the claims (attestations about parties) that the ledger requires for a leg.

    Each claim is (party, topic, scope), where the scope is a series, or "" for a general claim.
    ``rules`` are the transfer rules of the leg's series, or None for cash.
    """
    needed = [(sender, IDENTITY, ""), (receiver, IDENTITY, "")]
    if rules:
        needed += [(receiver, topic, "") for topic in rules.topics]
        if rules.approval and leg.amount:  # a bid has the amount 0, and needs no approval
            needed.append((sender, APPROVAL, leg.asset))
    return needed
