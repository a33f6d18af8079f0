"""Expands the verb ``issue``: into a mint, an auction with one bid, or an offer with one order.

A *verb* is one action in a scenario, here ``{ issue = "1000 USD BOND", to = "alice" }``, and its
*parts* are the transactions that carry it out. Cash and commodities are minted. A commodity may
first need the vault's *attestation* of its reserves, and a *fixing* (the day's official price).
Debt is sold, in an auction or in an *offer* at a fixed price.

Ledger roles: ``sbp`` is the central bank, ``dealer`` a bank and ``vasp`` an exchange. Names that
end in ``_e4`` are in ten-thousandths.
"""

import datetime
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from decimal import Decimal
from fractions import Fraction
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.pricing import PER_100_E4, UNIT_E4, round_half_up
from nodes.ledger.instruments.quotes import cost_of
from nodes.ledger.instruments.registry import auction_rules, awaits_coupon
from nodes.ledger.instruments.schedule import ex_coupons
from nodes.ledger.request_checks.access import access_row_for
from nodes.ledger.values.records import CENTRAL_BANK, EXCHANGE, MINISTRY, Account, Series
from scenarios.tables.genesis_spec import plain_role
from scenarios.values.units import show_duration
from scenarios.verbs.cash_accounts import CashAccounts
from scenarios.verbs.names import Names
from scenarios.verbs.parts import Part, authority
from scenarios.verbs.planned_terms import PlannedTerms, no_price_message
from scenarios.verbs.prices import MAX_COMMODITY_PRICE, in_e4, stated_price_e4
from scenarios.verbs.reports import Reports
from scenarios.verbs.spec import Need, Verb, VerbError
from scenarios.verbs.surroundings import Surroundings


class _Deposits:
    """The weights that issues add to the vault of one commodity, in order of time."""

    def __init__(self) -> None:
        self._times_us: Final[list[int]] = []
        self._weights: Final[list[int]] = []
        self._total = 0

    def add(self, at_us: int, weight: int) -> None:
        index = bisect_right(self._times_us, at_us)
        self._times_us.insert(index, at_us)
        self._weights.insert(index, weight)
        self._total += weight

    def weight_at(self, at_us: int) -> int:
        """The sum of the deposits up to and including ``at_us``."""
        # A list of verbs is planned in order of time, so only other lists have later deposits.
        return self._total - sum(self._weights[bisect_right(self._times_us, at_us) :])


class Issues:
    """Turns the ``issue`` verbs of one scenario into transactions, in the order of planning."""

    def __init__(
        self,
        surroundings: Surroundings,
        names: Names,
        cash_accounts: CashAccounts,
        reports: Reports,
        terms: PlannedTerms,
        notes: list[tuple[Verb, str]],
    ) -> None:
        """``surroundings`` describes the market and the other workloads. If a verb is carried out
        in a way that its author may not expect, a remark is appended to ``notes``."""
        self._surroundings: Final = surroundings
        self._days: Final = surroundings.days
        self._names: Final = names
        self._cash_accounts: Final = cash_accounts
        self.reports: Final = reports
        self._terms: Final = terms
        self._notes: Final = notes
        self._deposits: Final[dict[str, _Deposits]] = defaultdict(_Deposits)
        """Commodity series -> its issues so far."""
        self._prices: Final[dict[tuple[str, int], Decimal]] = {}
        """The price that verbs give to each commodity on each business day."""
        self._fixed_us: Final[dict[tuple[str, int], int]] = {}
        """(commodity, day) -> the time of the earliest verb that fixes that price. Verbs with
        ``wait = false`` don't count, because other verbs don't wait for them."""

    def foresee(self, verbs: Iterable[Verb]) -> None:
        """Record the deposits of verbs that are planned later, but may happen earlier. An
        attestation must cover all metal that was deposited up to its time."""
        references = set()
        for verb in verbs:
            if not verb.issue or verb.at is None or (verb.by, verb.reference) in references:
                continue
            if verb.reference:  # A verb that repeats a reference is a duplicate, and is skipped.
                references.add((verb.by, verb.reference))
            with suppress(VerbError):  # reported when the verb is planned
                money = self._names.money(verb.issue, "issue")
                self._deposits[money.asset].add(verb.at, money.amount)

    def issuer(self, verb: Verb) -> str:
        """The party in whose name a verb issues."""
        series = self._names.series.get(self._names.money(verb.subject, "issue").asset)
        if series is None or verb.by is not None:
            return authority(self._names, verb)
        return self._names.owner(series.issuer_account, "")

    def parts(self, verb: Verb, id_: str, at_us: int) -> list[Part]:
        """The transactions of an issue that is due at ``at_us``. Raises ``VerbError``."""
        money = self._names.money(verb.subject, "issue")
        account = self._names.account(str(verb.to), money.asset, "to")
        series = self._names.series.get(money.asset)
        if verb.pay_from is not None and (series is None or series.metal):
            problem = f"{money.asset} is issued without payment; remove `pay_from`"
            raise VerbError("pay_from", problem)
        if series is None:
            if (verb.price, verb.rate) != (None, None):
                problem = f"{money.asset} is issued without payment; remove price and rate"
                raise VerbError("", problem)
            return [Part(self.issuer(verb), tx.CashMint(account=account.id, amount=money))]
        issuer = self._names.owner(series.issuer_account, "")
        if series.is_token or self._names.roles[issuer] != MINISTRY:
            remedy = "mint it in a `call` of its contract, or give it as an opening balance"
            raise VerbError("issue", f"{series.id} is a token or has a private issuer; {remedy}")
        if not self._days.has_days:
            raise VerbError("", 'an issue needs a business day; add the workload { kind = "days" }')
        at_us = max(at_us, self._surroundings.first_issue_us)
        if series.metal:
            first, *rest = self._mint_parts(verb, money, account, at_us)
        elif self._is_auctioned(verb, self._in_force(series, at_us), account):
            first, *rest = self._auction_parts(verb, id_, money, account, at_us)
        else:
            first, *rest = self._offer_parts(verb, id_, money, account, at_us)
        if series.instrument == "bill" and self._is_at_par_by_default(verb, series, at_us):
            note = "sells the bill at face value; give a `price` below 100 for a discount"
            self._notes.append((verb, note))
        return [replace(first, at_us=at_us), *rest]

    def _in_force(self, series: Series, at_us: int) -> Series:
        return self._terms.in_force(series, self._terms.moment_of_verb(at_us))

    def _is_at_par_by_default(self, verb: Verb, series: Series, at_us: int) -> bool:
        if (verb.price, verb.rate) != (None, None) or series.id in self._surroundings.prices:
            return False
        return self._price_e4(verb, series, at_us) == PER_100_E4

    def _price_e4(self, verb: Verb, series: Series, at_us: int) -> int | None:
        """The price that an issue states, or else the current one, if there is one."""
        day = self._surroundings.date_at(at_us)
        if verb.price is None or isinstance(verb.price, str):
            current_e4 = self._terms.price_e4(series, self._terms.moment_of_verb(at_us), day)
        else:
            current_e4 = None
        if verb.price is not None:
            return stated_price_e4(verb.price, series, current_e4)
        return None if current_e4 is None else round_half_up(Fraction(current_e4))

    def _sender(self, verb: Verb, series: Series) -> str:
        """The sender of an issue. The central bank co-signs issues, so if it is the acting party,
        the series' issuer sends in its place."""
        party = self.issuer(verb)
        is_agent = party == self._names.with_role(CENTRAL_BANK)
        return self._names.owner(series.issuer_account, "") if is_agent else party

    # Commodities

    def _mint_parts(self, verb: Verb, goods: tx.Money, account: Account, at_us: int) -> list[Part]:
        """The mint of a commodity, after the proof of reserves and the fixing that it needs."""
        series = self._names.series[goods.asset]
        if verb.rate is not None:
            raise VerbError("rate", f"{series.id} bears no interest; remove rate")
        body = tx.CommodityMint(series=series.id, account=account.id, amount=goods.amount)
        mint = Part(self._sender(verb, series), body, (self._names.with_role(CENTRAL_BANK),))
        if report := self.reports.latest(series.id, at_us):
            parts = [*self._fixing_parts(verb, series, at_us), mint]
            if self._surroundings.today(report.at_us) < self._surroundings.today(at_us):
                # The ledger mints only against a recent statement of the vault.
                parts.insert(0, Part(report.vault, tx.VaultReport(series=series.id)))
            return parts
        # If a workload attests this series itself, a second attestation would overwrite that one.
        if series.id in self._surroundings.attested:
            return [*self._fixing_parts(verb, series, at_us), mint]
        vault = self._names.with_role("vault")
        fixing = self._fixing_parts(verb, series, at_us)
        self._deposits[series.id].add(at_us, goods.amount)
        # Attest all deposits so far. Redemptions are not deducted, because they might fail.
        weight = self._deposits[series.id].weight_at(at_us)
        attestation = tx.VaultAttest(series=series.id, bars=(tx.Bar(series.id, weight),))
        return [Part(vault, attestation), *fixing, mint]

    def _fixing_parts(self, verb: Verb, series: Series, at_us: int) -> list[Part]:
        """The transaction that fixes the day's price of a commodity, if the verb must send one. The
        ledger needs that price to check a mint against the cap on the value of all issues."""
        terms, surroundings = self._terms, self._surroundings
        moment = terms.moment_of_verb(at_us)
        if not terms.follows_market(series, moment.sent_us):
            return self._first_fixing_parts(verb, series, at_us)
        current = terms.repeated_fixing(series, moment)
        fixing = current if verb.price is None else terms.fixing(verb, series, moment)
        if fixing is None:
            terms.require_rate(series, moment)
            return []
        key = series.metal, surroundings.today(at_us)
        # The ledger accepts only a recent price, so the day's first issue fixes the current one
        # again. Later issues of the commodity wait for that one, unless they have `wait = false`.
        is_fixed = verb.wait is not False and self._fixed_us.get(key, at_us + 1) <= at_us
        if fixing == current and (is_fixed or surroundings.fixes_price(*key)):
            return []
        if verb.wait is not False and not is_fixed:
            self._fixed_us[key] = at_us
        return [Part(self._names.with_role(CENTRAL_BANK), fixing)]

    def _first_fixing_parts(self, verb: Verb, series: Series, at_us: int) -> list[Part]:
        """The same before version 13 of the ledger's rules, which take one price for each day."""
        day = self._surroundings.today(at_us)
        key, date = (series.metal, day), self._days.date_of(day)
        fixings, price = self._terms.fixings, verb.price
        if isinstance(price, str):
            raise VerbError("price", "a change of price needs rules version 13; give a price")
        if price is None and series.id in self._surroundings.prices:
            # The latest price is fixed again, because the ledger accepts only a recent one.
            usual = Decimal(fixings.usual_e4(series, at_us) or 0) / UNIT_E4
            price = self._prices.get(key, usual)
        if price is None:
            return []
        price_e4 = in_e4(price, "price", 0, MAX_COMMODITY_PRICE)
        if self._surroundings.fixes_price(series.metal, day):
            if verb.price is not None:
                note = f"ignores its `price`, because a workload prices {series.metal} on {date}"
                self._notes.append((verb, note))
            return []
        agent = self._names.with_role(CENTRAL_BANK)
        if (fixed := self._prices.setdefault(key, price)) != price:
            problem = f"a day has one price, and another issue values {series.metal} at {fixed}"
            raise VerbError("price", f"{problem} on {date}; give that price, or none")
        fixings.note(series.metal, at_us, price_e4)
        if verb.wait is not False:
            # Issues of one commodity wait for each other, so only the day's first fixes the price.
            if self._fixed_us.get(key, at_us + 1) <= at_us:
                return []
            self._fixed_us[key] = at_us
        return [Part(agent, tx.PriceFixing(date=date, metal=series.metal, price_e4=price_e4))]

    # Debt

    def _is_auctioned(self, verb: Verb, series: Series, account: Account) -> bool:
        """Whether debt is issued by an auction instead of an offer.

        An auction needs a bank as the buyer. It is chosen if the issue is quoted as a rate, which
        an offer can't be, or if the ledger's rules would make an offer wait for the next day.
        """
        rules = self._surroundings.genesis.rules
        is_bank = self._names.roles[account.owner] == "dealer"
        if not (is_bank and rules.settlement_days) or series.sealed:
            return False
        return not rules.direct_offers or verb.rate is not None or awaits_coupon(series)

    def _auction_parts(
        self, verb: Verb, id_: str, face: tx.Money, account: Account, at_us: int
    ) -> list[Part]:
        """An auction with the buyer as its only bidder: open, bid, close, allot and settle."""
        names = self._names
        series, size, agent = names.series[face.asset], face.amount, names.with_role(CENTRAL_BANK)
        if (sender := self._sender(verb, series)) != names.owner(series.issuer_account, ""):
            # The verb names a party that is not the issuer. Let that party send, so that the ledger
            # refuses it; the central bank would succeed.
            agent = sender
        rules = auction_rules(series)
        by_rate = rules.by_yield or awaits_coupon(self._in_force(series, at_us))
        quote_e4 = self._quote_e4(verb, series, at_us, by_rate=by_rate)
        opening = tx.AuctionOpen(id=id_, series=series.id, target=size, settlement_days=0)
        payer = self._cash_accounts.choose(verb, "to", series.currency, at_us)
        bid = tx.Bid(
            auction=id_,
            reference=1,
            amount=size,
            price_e4=None if by_rate else quote_e4,
            rate_e4=quote_e4 if by_rate else None,
            cash_account=payer.account,
            securities_account=account.id,
        )
        allotment = tx.Allotment(account.owner, bid.reference, size)
        settlement = tx.AuctionSettle(auction=id_)
        # ``undo`` cleans up if the verb fails. An auction can't be cancelled, so it is closed with
        # nothing sold.
        undo = (
            Part(agent, tx.AuctionClose(auction=id_, cutoff_e4=quote_e4, amount=0)),
            Part(agent, tx.AuctionAllot(auction=id_, allotments=())),
            Part(agent, settlement),
        )
        need = self._cost(self._in_force(series, at_us), bid, self._surroundings.date_at(at_us))
        fallback = payer.fallback(need.asset, need.amount) if need else None
        return [
            Part(agent, opening, undo=undo),
            Part(account.owner, bid, undo=undo, fallback=fallback),
            Part(agent, tx.AuctionClose(auction=id_, cutoff_e4=quote_e4, amount=size)),
            Part(agent, tx.AuctionAllot(auction=id_, allotments=(allotment,))),
            Part(agent, settlement, need=need),
        ]

    def _cost(self, series: Series, bid: tx.Bid, day: datetime.date) -> Need | None:
        """The cash that a bid pays on ``day``, under the terms that ``series`` has; None if the
        ledger would refuse it anyway."""
        price_e4: Fraction | int = bid.price_e4 or PER_100_E4
        if bid.rate_e4 is not None and auction_rules(series).by_yield:
            ex = ex_coupons(series, self._days.closed, day)
            try:
                price_e4 = bonds.price_at_yield_e4(series, day, bid.rate_e4, ex)
            except ValueError, ArithmeticError:
                return None
        elif bid.rate_e4 is not None:  # The bid sets the coupon, and pays its accrued interest.
            series = replace(series, coupon_e4=bid.rate_e4)
        genesis, closed = self._surroundings.genesis, self._days.closed
        return Need(bid.cash_account, *cost_of(genesis, closed, series, bid.amount, price_e4, day))

    def _offer_parts(
        self, verb: Verb, id_: str, face: tx.Money, account: Account, at_us: int
    ) -> list[Part]:
        """An offer with the buyer's one order: open, subscribe, close and settle."""
        names = self._names
        series, agent = names.series[face.asset], names.with_role(CENTRAL_BANK)
        rules = self._surroundings.genesis.rules
        subscribers = ("dealer", EXCHANGE) if rules.exchanges_subscribe else ("dealer",)
        role = names.roles[account.owner]
        if not account.custodian and role not in subscribers:
            problem = "debt is issued only to banks and to accounts with a custodian"
            remedy = f"give {account.id} a custodian, or issue to a bank that sells it on"
            if access_row_for("SUBSCRIBE", role) is None:  # A custodian would not help.
                problem = f"{account.owner}, with the role {plain_role(role)}, may not order debt"
                remedy = "name a bank, an exchange or an investor"
            raise VerbError("to", f"{problem}; {remedy}")
        if rules.direct_offers:
            settles_us, date = at_us, self._surroundings.date_at(at_us)
        else:
            settles_us, date = self._next_day(account, at_us)
        offer = tx.OfferOpen(
            id=id_,
            amount=face,
            price_e4=self._quote_e4(verb, series, at_us, by_rate=False),
            settlement_date=date,
            exchanges=self._distributors(account),
            direct=rules.direct_offers or UNSET,
        )
        payer = self._cash_accounts.choose(verb, "to", series.currency, at_us)
        order = tx.Subscribe(
            offer=id_,
            amount=face,
            cash_account=payer.account,
            securities_account=account.id,
        )
        moment = self._terms.moment_of_verb(at_us)
        cash = self._terms.cost(series, moment, face.amount, offer.price_e4, date)
        need = Need(order.cash_account, cash.asset, cash.amount)
        fallback = payer.fallback(cash.asset, cash.amount)
        settlement = tx.OfferSettle(offer=id_)
        # The settlement of a cancelled offer refunds its order.
        undo = (Part(agent, tx.OfferClose(offer=id_, cancel=True)), Part(agent, settlement))
        return [
            Part(self._sender(verb, series), offer, (agent,), undo=undo),
            Part(account.owner, order, undo=undo, need=need, fallback=fallback),
            Part(agent, tx.OfferClose(offer=id_), undo=undo),
            Part(agent, settlement, at_us=settles_us),
        ]

    def _distributors(self, account: Account) -> tuple[str, ...]:
        """Return the firms through which the offer takes orders: the buyer's custodian. A custodian
        whose role may not take orders is left out. The offer then still opens, and the ledger
        refuses the order instead, with a clearer reason."""
        roles = (
            (EXCHANGE, "dealer")
            if self._surroundings.genesis.rules.banks_subscribe
            else (EXCHANGE,)
        )
        keepers = self._names.keepers(account)
        return tuple(firm for firm in keepers if self._names.roles.get(firm) in roles)

    def _next_day(self, account: Account, at_us: int) -> tuple[int, datetime.date]:
        """The time and date at which an offer settles if it must wait for the next business day."""
        tomorrow = self._days.number_at(at_us) + 1
        settles_us = self._surroundings.ready_us(tomorrow)
        if not self._surroundings.opens(tomorrow):
            raise VerbError(
                "",
                f"an issue to {account.owner} settles on the next business day, at "
                f"{show_duration(settles_us)}, which the scenario never opens; raise duration, or "
                "set genesis.rules_version to 9 or later, under which it settles at once",
            )
        return settles_us, self._days.date_of(tomorrow)

    def _quote_e4(self, verb: Verb, series: Series, at_us: int, *, by_rate: bool) -> int:
        """The price or the rate of an issue of debt, in 10^-4."""
        field, other = ("rate", "price") if by_rate else ("price", "rate")
        quote = getattr(verb, field)
        if getattr(verb, other) is not None or (by_rate and quote is None):
            problem = f"this issue is quoted as a {field}; give `{field}` and no `{other}`"
            hint = '. Only banks bid in yields, for a series with terms.bids = "yield"'
            raise VerbError(field, problem if by_rate else problem + hint)
        if by_rate:
            return in_e4(quote, field, -100, 100)
        price_e4 = self._price_e4(verb, series, at_us)
        if price_e4 is None:  # Only governed debt can lack a price.
            raise VerbError("price", no_price_message(series, "`price`"))
        return price_e4
