"""Expands verbs into ordinary transactions, with their times, accounts and co-signers."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from contextlib import suppress
from decimal import Decimal
from typing import Final, NamedTuple

from msgspec import UNSET

from nodes.ledger import transactions as tx
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.records import Account, Series
from scenarios.errors import did_you_mean, quoted
from scenarios.units import UnitError, show_duration, ten_thousandths
from scenarios.verbs.names import Names
from scenarios.verbs.spec import ANY_CODE, PlannedVerb, Verb, VerbError
from scenarios.workload.base import HOUR_US, Context, Submission
from scenarios.workload.bodies import CODES
from scenarios.workload.days import Days
from scenarios.workload.market import Market
from scenarios.workload.script import ORDERINGS

PAR: Final = Decimal(100)
FIXINGS_US: Final = 1_500_000
"""The time after a day's opening by which workloads have fixed its rates and prices."""
TRADE_LIFE_US: Final = 24 * HOUR_US
"""The time from a sale to its deadline. It can't depend on the run's duration, which may grow."""
FREEZE_ORDER: Final = "freeze"
"""The order reference of every freeze, by which ``unfreeze`` finds it."""


class _Part(NamedTuple):
    """One transaction of a verb."""

    sender: str
    body: tx.AnyBody
    cosigners: tuple[str, ...] = ()
    not_before_us: int = 0


class Planner:
    """Plans the verbs of one run. A verb depends only on those that were planned before it, so one
    that is added to a running simulation gets the same transactions as it does in a file."""

    def __init__(self, context: Context) -> None:
        self._context: Final = context
        self.names: Final = Names(
            context.genesis, (definition.series for definition in context.definitions().values())
        )
        self._days: Final = context.planned_days or context.timetable(0)
        self._attested: Final = [id_ for load in context.workloads for id_ in load.attested()]
        self._deposits: Final[dict[str, list[tuple[int, int]]]] = defaultdict(list)
        """By commodity series: the time and the weight of each issue so far."""
        self._counts: Final[Counter[str]] = Counter()
        self._postponed_us = 0
        """When an issue begins that had to wait for the first day; later verbs stay behind it."""
        self._taken_us: Final[dict[int, int]] = {}
        """For each time that an ordered transaction has, a later one that may be free."""
        self._delivered_us: Final[dict[tuple[str, str], int]] = {}
        """By account and series: when its first offer without an ``at`` settles."""
        self.notes: Final[list[tuple[Verb, str]]] = []
        """The choices that the author of a verb may not expect."""

    def foresee(self, verbs: Iterable[Verb]) -> None:
        """Make attestations cover the metal of verbs that begin earlier, but are planned later."""
        for verb in verbs:
            if verb.issue and verb.at is not None:
                with suppress(VerbError):  # reported when the verb is planned
                    money = self.names.money(verb.issue, "issue")
                    self._deposits[money.asset].append((verb.at, money.amount))

    def ready_us(self, day: int) -> int:
        """When business can begin on the business day with this number."""
        start_us, length_us = self._days.span_us(day)
        hours = self._context.hours
        return max(start_us + min(FIXINGS_US, length_us // 2), hours.of_day(day)[0] if hours else 0)

    def plan(self, verb: Verb, default_us: int = 0) -> list[Submission]:
        """The transactions of a verb in order, from its ``at`` or else from ``default_us``.
        Raises ``VerbError``, and then plans later verbs as if it had not been called."""
        verb.check_fields()
        code = "" if verb.expect_code in (None, ANY_CODE) else str(verb.expect_code)
        if code and code not in CODES:
            raise VerbError(
                "expect_code", f"unknown code {quoted(code)}{did_you_mean(code, CODES)}"
            )
        at_us = default_us if verb.at is None else verb.at
        planned = PlannedVerb(f"{verb.kind}-{self._counts[verb.kind] + 1}", verb)
        parts = self._parts(planned, at_us)
        self._counts[verb.kind] += 1
        # Without a time, only the order of the list says when the verb is meant.
        wait = True if verb.at is None and verb.wait is None else verb.wait
        if wait is not False:
            if parts[0].not_before_us > at_us:
                self._postponed_us = parts[0].not_before_us
            at_us = max(at_us, self._postponed_us)
            at_us = self._after_delivery_us(verb, at_us)
        submissions = []
        for part in parts:
            at_us = max(at_us, part.not_before_us)
            if wait is not False:
                at_us = self._take_instant(at_us)
            operation = tx.Transaction(part.body, reference=verb.reference or UNSET).encode()
            submissions.append(
                Submission(
                    at_us,
                    part.sender,
                    tx.TYPES[type(part.body)],
                    operation,
                    tuple(party for party in part.cosigners if party != part.sender),
                    expect_code=code,
                    ordering=ORDERINGS[wait],
                    verb=planned,
                )
            )
            at_us += 1
        return submissions

    def _after_delivery_us(self, verb: Verb, at_us: int) -> int:
        """When a verb can begin, if it spends what an issue without a time has yet to deliver."""
        if not (self._delivered_us and verb.from_) or verb.expect_code:
            return at_us
        asset = self.names.money(verb.subject, verb.kind).asset
        due_us = self._delivered_us.get((self.names.account(verb.from_, asset, "").id, asset), 0)
        if due_us > at_us:
            note = f"waits until {show_duration(due_us)}, when the issue of {asset} settles"
            self.notes.append((verb, note))
        return max(at_us, due_us)

    def _take_instant(self, from_us: int) -> int:
        """Reserve the first free microsecond, because ordered steps of one instant would race."""
        at_us = from_us
        while at_us in self._taken_us:
            at_us = self._taken_us[at_us]
        self._taken_us[from_us] = self._taken_us[at_us] = at_us + 1
        return at_us

    def _parts(self, planned: PlannedVerb, at_us: int) -> list[_Part]:
        verb = planned.spec
        match verb.kind:
            case "pay":
                return [_Part(*self.names.transfer(verb.subject, str(verb.from_), str(verb.to)))]
            case "sell":
                return self._sell(verb, planned.id, at_us)
            case "issue":
                return self._issue(verb, planned.id, at_us)
            case "redeem":
                return [self._redeem(verb)]
        order = tx.FreezeOrder if verb.kind == "freeze" else tx.UnfreezeOrder
        if self.names.owner(verb.subject, verb.kind) == verb.subject:
            return [_Part(self._authority(verb), order(party=verb.subject, order=FREEZE_ORDER))]
        return [_Part(self._authority(verb), order(account=verb.subject, order=FREEZE_ORDER))]

    def _authority(self, verb: Verb, role: str = "sbp") -> str:
        return self.names.with_role(role) if verb.by is None else self.names.owner(verb.by, "by")

    def _issuer(self, verb: Verb, series: Series) -> str:
        """The sender of an issue. The central bank co-signs it, so it acts through the issuer."""
        party = self.names.owner(verb.by or series.issuer_account, "by")
        is_agent = party == self.names.with_role("sbp")
        return self.names.owner(series.issuer_account, "") if is_agent else party

    def _sell(self, verb: Verb, id_: str, at_us: int) -> list[_Part]:
        names = self.names
        goods, cash = names.money(verb.subject, "sell"), names.money(str(verb.for_), "for")
        if cash.asset in names.series or cash.asset == goods.asset:
            raise VerbError("for", "expected cash, and in another currency if cash is sold")
        source = names.account(str(verb.from_), goods.asset, "from")
        target = names.account(str(verb.to), goods.asset, "to")
        payer = names.cash_account(str(verb.to), cash.asset, "to")
        payee = names.cash_account(str(verb.from_), cash.asset, "from")
        proposal = tx.DvpPropose(
            id=id_,
            counterparty=target.owner,
            delivery=tx.Leg(source.id, target.id, goods),
            payment=tx.Leg(payer.id, payee.id, cash),
            deadline_us=at_us + TRADE_LIFE_US,
        )
        return [
            _Part(source.owner, proposal),
            _Part(target.owner, tx.DvpAccept(id=id_)),
            _Part(source.owner, tx.DvpSettle(id=id_)),
        ]

    def _redeem(self, verb: Verb) -> _Part:
        money = self.names.money(verb.subject, "redeem")
        account = self.names.account(str(verb.from_), money.asset, "from")
        series = self.names.series.get(money.asset)
        if series is None:
            burn = tx.CashBurn(account=account.id, amount=money)
            return _Part(self._authority(verb), burn, (account.owner,))
        if not series.metal:
            problem = f"{series.id} is repaid to all its holders on {series.maturity_date}"
            raise VerbError(
                "redeem", f'{problem}; use the workload {{ kind = "coupons" }} for that'
            )
        body = tx.CommodityRedeem(series=series.id, account=account.id, amount=money.amount)
        return _Part(account.owner, body, (self._authority(verb, "vault"),))

    def _issue(self, verb: Verb, id_: str, at_us: int) -> list[_Part]:
        money = self.names.money(verb.subject, "issue")
        account = self.names.account(str(verb.to), money.asset, "to")
        series = self.names.series.get(money.asset)
        if (series is None or series.metal) and (verb.price, verb.rate) != (None, None):
            raise VerbError("", f"{money.asset} is issued without payment; remove price and rate")
        if series is None:
            return [_Part(self._authority(verb), tx.CashMint(account=account.id, amount=money))]
        if not self._days.has_days:
            raise VerbError("", 'an issue needs a business day; add the workload { kind = "days" }')
        at_us = max(at_us, min(self._days.openings_us[0] + FIXINGS_US, self.ready_us(0)))
        if series.metal:
            first, *rest = self._mint(verb, money, account, at_us)
        elif self._can_bid(series, account):
            first, *rest = self._auction(verb, id_, money, account)
        else:
            first, *rest = self._offer(verb, id_, money, account, at_us)
        if series.instrument == "bill" and (verb.price, verb.rate) == (None, None):
            note = "sells the bill at face value; give a `price` below 100 for a discount"
            self.notes.append((verb, note))
        return [first._replace(not_before_us=at_us), *rest]

    def _mint(self, verb: Verb, metal: tx.Money, account: Account, at_us: int) -> list[_Part]:
        series = self.names.series[metal.asset]
        body = tx.CommodityMint(series=series.id, account=account.id, amount=metal.amount)
        mint = _Part(self._issuer(verb, series), body, (self.names.with_role("sbp"),))
        if series.id in self._attested:  # Another attestation would replace the scenario's own.
            return [mint]
        vault = self.names.with_role("vault")
        self._deposits[series.id].append((at_us, metal.amount))
        # Redemptions are not deducted: if one fails, its tokens must still be covered.
        weight = sum(units for since_us, units in self._deposits[series.id] if since_us <= at_us)
        bars = (tx.Bar(series.id, weight),)
        return [_Part(vault, tx.VaultAttest(series=series.id, bars=bars)), mint]

    def _can_bid(self, series: Series, account: Account) -> bool:
        """Whether debt can be issued by an auction, which, unlike an offer, settles at once."""
        is_bank = self.names.roles[account.owner] == "dealer"
        return is_bank and not series.sealed and self._context.genesis.rules.settlement_days

    def _auction(self, verb: Verb, id_: str, face: tx.Money, account: Account) -> list[_Part]:
        series, size, agent = (
            self.names.series[face.asset],
            face.amount,
            self.names.with_role("sbp"),
        )
        if (sender := self._issuer(verb, series)) != self.names.owner(series.issuer_account, ""):
            agent = sender  # the central bank acts only for the issuer, so the ledger refuses this
        rules = auction_rules(series)
        by_rate = rules.by_yield or (rules.sets_coupon and not series.coupon_e4)
        quote_e4 = _quote_e4(verb, by_rate=by_rate)
        bid = tx.Bid(
            auction=id_,
            reference=1,
            amount=size,
            price_e4=None if by_rate else quote_e4,
            rate_e4=quote_e4 if by_rate else None,
            cash_account=self.names.cash_account(str(verb.to), series.currency, "to").id,
            securities_account=account.id,
        )
        allotment = tx.Allotment(account.owner, bid.reference, size)
        return [
            _Part(agent, tx.AuctionOpen(id=id_, series=series.id, target=size, settlement_days=0)),
            _Part(account.owner, bid),
            _Part(agent, tx.AuctionClose(auction=id_, cutoff_e4=quote_e4, amount=size)),
            _Part(agent, tx.AuctionAllot(auction=id_, allotments=(allotment,))),
            _Part(agent, tx.AuctionSettle(auction=id_)),
        ]

    def _opens(self, day: int) -> bool:
        """Whether a workload opens the business day with this number."""
        in_run = day < self._days.count_before(self._context.duration_us)
        return day < len(self._days.openings_us) or any(
            in_run and (isinstance(load, Market) or load.count is None or day < load.count)
            for load in self._context.workloads
            if isinstance(load, Days | Market)
        )

    def _offer(
        self, verb: Verb, id_: str, face: tx.Money, account: Account, at_us: int
    ) -> list[_Part]:
        series, agent = self.names.series[face.asset], self.names.with_role("sbp")
        if not account.custodian and self.names.roles[account.owner] != "dealer":
            raise VerbError(
                "to",
                f"debt is issued only to banks and to accounts with a custodian; give {account.id} "
                "a custodian, or issue to a bank that sells it on",
            )
        tomorrow = self._days.number_at(at_us) + 1
        if not self._opens(tomorrow):
            raise VerbError(
                "",
                f"an issue to {account.owner} settles on the next business day, at "
                f"{show_duration(self.ready_us(tomorrow))}, which the scenario never opens; raise "
                'duration, set a short calendar.day like "20s", or issue to a bank',
            )
        if verb.at is None:
            self._delivered_us.setdefault((account.id, series.id), self.ready_us(tomorrow))
        offer = tx.OfferOpen(
            id=id_,
            amount=face,
            price_e4=_quote_e4(verb, by_rate=False),
            settlement_date=self._days.date_of(tomorrow),
        )
        order = tx.Subscribe(
            offer=id_,
            amount=face,
            cash_account=self.names.cash_account(str(verb.to), series.currency, "to").id,
            securities_account=account.id,
        )
        return [
            _Part(self._issuer(verb, series), offer, (agent,)),
            _Part(account.owner, order),
            _Part(agent, tx.OfferClose(offer=id_)),
            _Part(agent, tx.OfferSettle(offer=id_), not_before_us=self.ready_us(tomorrow)),
        ]


def _quote_e4(verb: Verb, *, by_rate: bool) -> int:
    """The price or the rate of an issue of debt, in 10^-4."""
    field, other = ("rate", "price") if by_rate else ("price", "rate")
    quote = getattr(verb, field)
    if getattr(verb, other) is not None or (by_rate and quote is None):
        problem = f"this issue is quoted as a {field}; give `{field}` and no `{other}`"
        hint = '. Only banks bid in yields, for a series with terms.bids = "yield"'
        raise VerbError(field, problem if by_rate else problem + hint)
    if quote is None:
        quote = PAR
    low, high = (-100, 100) if by_rate else (0, 1000)
    try:
        quote_e4 = ten_thousandths(quote)
    except UnitError as error:
        raise VerbError(field, str(error)) from None
    if not low < quote <= high:
        raise VerbError(field, f"expected a {field} above {low} and at most {high}")
    return quote_e4
