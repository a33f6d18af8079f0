"""The ``trades`` workload: banks and investors trade at random, at about the market prices.

A *series* is a bond, bill or commodity. Each trade is a delivery versus payment (DvP) in three
transactions: proposal, acceptance and settlement. The plan is made before the run, so ``_Market``
keeps its own books of what each trader can afford.

*Verbs* are the scenario's one-line actions, such as ``pay``. The verb ``move`` takes an investor's
holdings to a new custodian, and so to a new account. A *typed* step is one that a user entered
during a live session. Prices with ``_e4`` are in ten-thousandths.
"""

import datetime
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import suppress
from heapq import heappop, heappush
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.schedule import redemption_day
from nodes.ledger.values.codes import OK
from nodes.ledger.values.records import EXCHANGE, Series
from scenarios.errors import ScenarioError, did_you_mean
from scenarios.support.rng import Stream
from scenarios.syntax.conversion import is_fully_converted
from scenarios.values.derived_ids import fitted_id
from scenarios.values.units import Duration
from scenarios.verbs.names import Names
from scenarios.verbs.planned_rates import Moment
from scenarios.verbs.planned_terms import no_price_message
from scenarios.verbs.price_day import with_price_day
from scenarios.verbs.spec import DEADLINE_US, VerbError
from scenarios.workload.base import Context, Ordering, Submission
from scenarios.workload.script import Script
from scenarios.workload.steady import Steady
from scenarios.workload.verbs import Verbs, planner_after, surroundings_of

MAX_PERCENT: Final = 5
"""A trade takes at most this share of the seller's holding, or of the buyer's cash."""
SPREAD: Final = 200
"""A price differs from that of its series by at most one part in this many: 0.5 %."""
DRAWS: Final = 20
"""The number of attempts to draw an affordable trade for one time slot, before it is skipped."""
MOVE_US: Final = 5_000_000
"""An investor doesn't trade for this long after a `move`, which may not have completed yet."""

Holding = tuple[str, str]
"""(account, asset)."""


class Trades(Steady, frozen=True, kw_only=True, tag="trades"):
    """Random trades in all series, at a steady rate: a short form of ``dvp``.

    Banks, licensed exchanges and their investors trade up to 5 % of a holding, within 0.5 % of the
    current price, plus accrued interest. A commodity trades only once it has a price.
    Traders spend only what the genesis, verbs and
    earlier trades give them, and keep what verbs and scripts will take. Other workloads are not
    counted, and a trade that fails can make a later one fail. A trade expires after 24 hours.
    Several such workloads must follow each other in time.

    The trades ignore limits on holders, so the ledger refuses some. Those settlements are void, and
    fail no expectation.
    """

    NEEDS_DAYS = False
    SKIPS = True  # a trade is left out if no buyer has the cash

    step: Duration = 500_000
    """The time from proposal to acceptance, and from there to settlement."""
    without: tuple[str, ...] | None = None
    """The parties that don't trade."""

    @property
    def each(self) -> int:
        """The number of transactions in each trade."""
        return 3

    @property
    def lasts_us(self) -> int:
        return 2 * self.step

    @property
    def last_step_us(self) -> int:
        return (self.each - 1) * self.step

    def submissions(self, context: Context) -> Iterator[Submission]:
        market = _market_before(context)
        steps = sorted(self.steps_in(context, market), key=lambda step: step.at_us)
        if any(isinstance(later, Trades) for later in context.workloads[context.index + 1 :]):
            context.markets[context.index] = market
        return iter(steps)

    def steps_in(self, context: Context, market: _Market) -> Iterator[Submission]:
        """Yield the three transactions of each trade, and book the trade in ``market``."""
        market.open(context.stream("trades"), self.without or ())
        surroundings = surroundings_of(context)
        for count, at_us in enumerate(self.arrival_times(context), 1):
            settles_us = at_us + self.lasts_us
            # A trade that the end of the run cuts short would look like a failure.
            if settles_us + self.step > context.duration_us:
                return
            if (deal := market.draw(at_us, settles_us)) is None:
                continue
            delivery, payment = (market.after_moves(leg, at_us) for leg in deal)
            seller, buyer = market.owner(delivery.source), market.owner(payment.source)
            id_ = fitted_id(delivery.amount.asset, f"/{context.index}/{count}")
            proposal = tx.DvpPropose(
                id=id_,
                counterparty=buyer,
                delivery=delivery,
                payment=payment,
                deadline_us=at_us + DEADLINE_US,
            )
            # Accrued interest is priced for the day of settlement, which decides who gets a coupon.
            proposal, day = with_price_day(surroundings, proposal, settles_us, lead_us=self.step)
            yield replace(Submission.of(at_us, seller, proposal), priced_on=day)
            yield Submission.of(at_us + self.step, buyer, tx.DvpAccept(id=id_))
            yield Submission.of(settles_us, buyer, tx.DvpSettle(id=id_))

    def ordering(self, context: Context) -> Ordering:
        return "overlapping"

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        yield from self.period_problems(context)
        loads = [
            load
            for load in context.workloads
            if isinstance(load, Trades) and is_fully_converted(load)
        ]
        if any(earlier.stop > later.start for earlier, later in pairwise(loads)):
            problem = "two `trades` workloads would sell the same holdings"
            yield ScenarioError("", f"{problem}; start each after the `stop` of the one above")
        parties = [party.id for party in context.genesis.parties]
        for id_ in self.without or ():
            if id_ not in parties:
                yield ScenarioError("without", f'unknown party "{id_}"{did_you_mean(id_, parties)}')
        if len(set(traders_of(context)).difference(self.without or ())) < 2:
            who = "banks, licensed exchanges or their investors"
            yield ScenarioError("", f"trades need at least two {who}, each with an account")
        if not _has_priced_series(context):
            problem = "trades need a bond, a bill, or a commodity with a `price`"
            if governed := [series for series in context.genesis.series if series.contract]:
                problem = no_price_message(governed[0], "")
            yield ScenarioError("", problem)


def _market_before(context: Context) -> _Market:
    """The market with the trades of all workloads before that of ``context``."""
    before = enumerate(context.workloads[: context.index])
    earlier = {index: load for index, load in before if isinstance(load, Trades)}
    if earlier and isinstance(market := context.markets.pop(max(earlier), None), _Market):
        return market
    market = _Market(context)
    for index, load in earlier.items():  # Replay it, so that ``market`` books its trades.
        list(load.steps_in(replace(context, index=index), market))
    return market


class _Market:
    """The holdings that the traders may spend, as the planned time passes."""

    def __init__(self, context: Context) -> None:
        self._days: Final = context.planned_days or context.timetable(0)
        self._names: Final = Names(context.genesis)
        planner = planner_after(context, len(context.workloads))
        self._planned: Final = planner.names
        """Resolves names to accounts, taking moves into account. ``_names`` and the books below
        ignore moves: they keep each holding under its account in the genesis."""
        self._traders: Final = traders_of(context)
        self._terms: Final = planner.terms
        self._traded: Final = dict.fromkeys(_traded_series(context))
        self._tradable_on: Final[dict[str, datetime.date]] = {}
        """For each series, the last day on which it was found tradable."""
        self._free: Final[Counter[Holding]] = Counter()
        """The minor units that each holding may still spend."""
        self._holders: Final[dict[str, list[str]]] = defaultdict(list)
        """For each series, the traders' accounts that have held it."""
        self._known: Final[set[Holding]] = set()
        """The holdings that ``_holders`` lists already."""
        traders = set(self._traders)
        self._accounts: Final = {
            account.id for account in context.genesis.accounts if account.owner in traders
        }
        self._credits: Final[list[tuple[int, Holding, int]]] = []
        """A heap of (time, holding, amount) for the amounts that are still to arrive."""
        for balance in context.genesis.balances:
            if balance.partition == "free":
                self._credit((balance.account, balance.asset), balance.amount)
        for at_us, (account, asset), change in _planned_changes(context):
            holding, party = (account, asset), account.partition("/")[0]
            # If the party has moved to this account, book the change under its original one.
            if party in traders and account == self._planned.home(party, at_us):
                with suppress(VerbError):  # A party with several accounts doesn't trade anyway.
                    holding = self._names.account(party, asset, "").id, asset
            if change < 0:  # Reserve a planned debit from the start, so that no trade spends it.
                self._free[holding] += change
            else:
                heappush(self._credits, (at_us, holding, change))

    def open(self, stream: Stream, without: tuple[str, ...]) -> None:
        """Begin the trades of a workload, which has its own stream and leaves out some parties."""
        self._stream, self._without = stream, without

    def owner(self, account: str) -> str:
        return self._planned.owner(account, "")

    def after_moves(self, leg: tx.Leg, at_us: int) -> tx.Leg:
        """Redirects a leg to the accounts that its parties use at a time, after any moves."""
        source = self._planned.home(self.owner(leg.source), at_us) or leg.source
        target = self._planned.home(self.owner(leg.target), at_us) or leg.target
        return tx.Leg(source, target, leg.amount)

    def _credit(self, holding: Holding, amount: int) -> None:
        self._free[holding] += amount
        account, asset = holding
        if asset in self._traded and account in self._accounts and holding not in self._known:
            self._known.add(holding)
            self._holders[asset].append(account)

    def draw(self, at_us: int, settles_us: int) -> tuple[tx.Leg, tx.Leg] | None:
        """The delivery and the payment of a trade that both sides can afford, if one is found."""
        # First credit what has arrived by now.
        while self._credits and self._credits[0][0] < at_us:
            self._credit(*heappop(self._credits)[1:])
        day = self._days.date_at(settles_us)
        held = [self._names.series[id_] for id_ in self._traded if self._holders[id_]]
        choices = [series for series in held if self._is_tradable(series, day, at_us)]
        for _ in range(DRAWS if choices else 0):
            deal = self._try_draw_trade(self._stream.pick(choices), day, at_us)
            parties = (self.owner(leg.source) for leg in deal or ())
            if deal and not any(self._is_moving(party, at_us, settles_us) for party in parties):
                # The payer's side is debited at once, and the receiver credited only at settlement.
                for leg in deal:
                    asset, amount = leg.amount.asset, leg.amount.amount
                    self._free[leg.source, asset] -= amount
                    heappush(self._credits, (settles_us, (leg.target, asset), amount))
                return deal
        return None

    def _is_moving(self, party: str, at_us: int, settles_us: int) -> bool:
        """Whether a party moves during a trade, or just before. A move that a user types after the
        trade has begun doesn't count, because the plan could not know of it."""
        names = self._planned
        if not (moves := names.moves(party, settles_us)):
            return False
        known = [move for move in moves if move.at_us <= at_us or not move.is_typed]
        return names.home(party, at_us - MOVE_US) != names.custody(party, known).home

    def _is_tradable(self, series: Series, day: datetime.date, at_us: int) -> bool:
        """Whether a series can be traded on ``day``: once it has a price, and if it is debt,
        until it matures."""
        if self._tradable_on.get(series.id) == day:
            return True
        is_tradable = True
        if not series.metal:
            is_tradable = day < min(series.maturity_date, redemption_day(series, self._days.closed))
        if is_tradable and (series.metal or series.contract):
            is_tradable = self._terms.price_e4(series, Moment.at(at_us), day) is not None
        if is_tradable:
            self._tradable_on[series.id] = day
        return is_tradable

    def _try_draw_trade(
        self, series: Series, day: datetime.date, at_us: int
    ) -> tuple[tx.Leg, tx.Leg] | None:
        """Draws one random trade, as (delivery, payment); None if it is not possible."""
        stream, names, moment = self._stream, self._names, Moment.at(at_us)
        source, buyer = stream.pick(self._holders[series.id]), stream.pick(self._traders)
        usual_e4 = round(self._terms.price_e4(series, moment, day) or 0)
        price_e4 = stream.between(usual_e4 - usual_e4 // SPREAD, usual_e4 + usual_e4 // SPREAD)
        percent = stream.between(1, MAX_PERCENT)
        seller = self.owner(source)
        if buyer == seller or buyer in self._without or seller in self._without:
            return None
        is_governed_debt = series.contract and not series.metal
        if is_governed_debt and self.owner(series.issuer_account) in (seller, buyer):
            return None  # An issuer trades its own debt only through its contract.

        def cost_of(units: int) -> tx.Money:
            return self._terms.cost(series, moment, units * series.denomination, price_e4, day)

        owned = self._free[source, series.id] // series.denomination
        units = max(1, owned * percent // 100)
        cash = cost_of(units)
        try:
            target = names.account(buyer, series.id, "").id
            payer = names.usual_cash_account(buyer, cash.asset, "").id
            payee = names.usual_cash_account(source, cash.asset, "").id
        except VerbError:  # A party has several accounts, and none of them is the usual one.
            return None
        funds = self._free[payer, cash.asset]
        # Shrink the trade if it takes more than the drawn percentage of the buyer's cash.
        if cash.amount > (budget := max(0, funds) * percent // 100):
            units = max(1, units * budget // cash.amount)
            cash = cost_of(units)
        if units > owned or not 0 < cash.amount <= funds:
            return None
        goods = tx.Money(series.id, units * series.denomination)
        return tx.Leg(source, target, goods), tx.Leg(payer, payee, cash)


def traders_of(context: Context) -> list[str]:
    """The parties that have an account, and that the ledger lets trade from the start."""
    genesis = context.genesis
    parties = {party.id: party for party in genesis.parties}
    owners = {account.owner for account in genesis.accounts} - context.excluded_parties
    traders = []
    for party in genesis.parties:
        # An investor may trade if its custodian may: a bank (dealer), or a licensed exchange
        # (vasp).
        firm = parties.get(party.custodian, party) if party.role == "investor" else party
        may_trade = firm.role == "dealer" or (firm.role == EXCHANGE and firm.licence == "LICENSED")
        if may_trade and party.verified and party.id in owners and not party.contract:
            traders.append(party.id)
    return traders


def _traded_series(context: Context) -> Iterator[str]:
    """Yield the ids of the series of the genesis that may be traded. Before version 13 of the
    ledger's rules, a commodity needs a price of its own for that."""
    for series in context.genesis.series:
        if not series.metal or series.id in context.prices or context.genesis.rules.market_prices:
            yield series.id


def _has_priced_series(context: Context) -> bool:
    """Whether any series that may be traded has a price by the end of the run."""
    traded = set(_traded_series(context))
    candidates = [series for series in context.genesis.series if series.id in traded]
    ungoverned = (series for series in candidates if not series.contract)
    if any(not series.metal or series.id in context.prices for series in ungoverned):
        return True
    terms, end = (
        planner_after(context, len(context.workloads)).terms,
        Moment.at(context.duration_us),
    )
    return any(terms.price_e4(series, end, series.issue_date) for series in candidates)


def _planned_changes(context: Context) -> Iterator[tuple[int, Holding, int]]:
    """Yield (time, holding, change) for the balance changes that verbs and scripts have planned.

    All debits count. A credit counts only if it comes from a verb that is expected to succeed, and
    only from the time of that verb's last transaction.
    """
    for index, workload in enumerate(context.workloads):
        if not isinstance(workload, Verbs | Script) or not is_fully_converted(workload):
            continue
        steps = list(workload.submissions(replace(context, index=index)))
        ends_us = {step.verb: step.at_us for step in steps}
        series_of: dict[str, str] = {}
        for step in steps:
            transaction = tx.decode(step.operation)
            if transaction is None or step.expect_code not in ("", OK) or step.is_move:
                continue
            if step.is_typed:  # The trades were planned before anybody typed it.
                continue
            is_certain = step.verb is not None and step.verb.spec.expect_code in (None, OK)
            # `need` is a debit that the transaction's body doesn't state.
            if step.need:
                yield step.at_us, (step.need.account, step.need.asset), -step.need.amount
            for holding, change in _holding_changes(transaction.body, series_of):
                if change < 0 or is_certain:
                    yield ends_us[step.verb], holding, change


def _holding_changes(body: tx.Body, series_of: dict[str, str]) -> Iterator[tuple[Holding, int]]:
    """The changes of holdings that a body states. ``series_of`` collects each auction's series."""
    match body:
        case tx.ForcedTransfer() | tx.CommodityRedeem() | tx.SecuritiesCancel():
            pass  # Counting their legs would change the trades that existing scenarios draw.
        case _ if legs := body.legs():
            for leg in legs:
                if leg.source:
                    yield (leg.source, leg.amount.asset), -leg.amount.amount
                if leg.target:
                    yield (leg.target, leg.amount.asset), leg.amount.amount
        case tx.AuctionOpen():
            series_of[body.id] = body.series
        case tx.Bid() if body.auction in series_of:
            yield (body.securities_account, series_of[body.auction]), body.amount
        case tx.Subscribe():
            yield (body.securities_account, body.amount.asset), body.amount.amount
