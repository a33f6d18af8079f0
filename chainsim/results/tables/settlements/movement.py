"""The rows of the table of settlements, which lists every payment and delivery of a run with its
deadline and outcome. Amounts are in minor units, and times in microseconds since the run began.

A ``Movement`` groups the rows that have the same payer or payee: a coupon is one movement, with a
row for each holder's account. Most methods therefore take the ``account`` that selects a row.
Movements are first collected from the chain, and then *judged* against their deadlines.

The *plan* is the list of transactions (*steps*) that the scenario sends. A *verb* is an action of
several steps, such as ``issue``. A *void* row was never meant to settle, and so is no failure.
"""

import datetime
from collections.abc import Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.values.changes import Cause
from chainsim.results.values.money.ending import Ending
from chainsim.results.values.money.obligations import BREACHES, Comparison, Deadline, Kind, Outcome
from chainsim.results.values.money.orders import AuthorityOrder
from chainsim.results.values.money.valuation import Valuation
from consensus.types import Digest
from nodes.ledger.values.codes import E_CAP
from nodes.ledger.values.records import LIMITS

_EMPTY: Final[Mapping[str, Any]] = MappingProxyType({})
"""A default that all movements share, since a run may have a million."""
_OF_WHOLE_SERIES: Final = (E_CAP, *(limit.code for limit in LIMITS.values() if limit.is_joint))
"""The codes with which the ledger refuses a transaction that exceeds a limit on a whole series,
such as its maximum size, rather than a limit on one holder."""


class Leg(NamedTuple):
    """An amount that moves between two accounts. An empty source creates it, and an empty target
    destroys it."""

    source: str
    target: str
    asset: str
    amount: int


class Goods(msgspec.Struct, frozen=True, gc=False):
    """The securities, metal or second currency that a movement delivers."""

    quantities: Mapping[str, int] = _EMPTY
    unit: str = ""
    """The currency of the face value, a commodity's unit, or the currency an exchange delivers."""
    legs: Mapping[str, Leg] = _EMPTY
    """Explicit deliveries by account. For other rows, ``Movement.delivery`` derives them."""


class Payout(msgspec.Struct, frozen=True, gc=False):
    """The destinations of the gross cash of a coupon or redemption, by holder's account."""

    tax_account: str = ""
    taxes: Mapping[str, int] = _EMPTY
    cash_accounts: Mapping[str, str] = _EMPTY
    """Holder's account -> the account that receives its cash, where the two differ."""
    retained: Mapping[str, int] = _EMPTY
    """Holder's account -> the part of its cash that is frozen or reserved, and so stays in that
    account instead of going to the one in ``cash_accounts``."""


class Overtime(NamedTuple):
    """The period after the market's regular closing time. If the opening hours are extended, a
    movement that was due at the close and settles in this period is still on time."""

    close_us: int
    limit_us: int
    """Midnight, or the movement's own deadline if that is earlier."""


class Due(msgspec.Struct, frozen=True, gc=False):
    """The limits on when a movement must settle."""

    date: datetime.date | None = None
    at_us: int | None = None
    """The stated deadline; after judging, the earliest of all deadlines. None if none is known."""
    requested_us: int | None = None
    """The time at which a payment was requested. It is due by the end of that day."""
    agreed_us: int | None = None
    """The time at which a trade without a settlement date was to be agreed. It is due that day."""
    overtime: Overtime | None = None
    """Set by judging, if the movement was due at the market's close and was still open then."""
    is_moved: bool = False
    """Whether a holiday that was announced during the run changed the date."""
    deadline: Deadline | None = None
    """Set by judging: which kind of deadline came first; None if the movement has none."""


class Plan(msgspec.Struct, frozen=True, gc=False):
    """Links a movement to the requests and planned steps that were to bring it about."""

    origin: RequestRow | None = None
    """The request or planned step that creates the movement: a payment, a proposal or a bid."""
    step: int | None = None
    """The position in the plan of the step that was to settle it."""
    at_us: int | None = None
    """When the scenario planned to settle it."""
    attempt: RequestRow | None = None
    """A failed attempt to settle: the step that the ledger refused because of a limit on issuance,
    or else the first step that failed to pay."""
    refused_agreement: RequestRow | None = None
    """For a trade that was never agreed: the agreeing step, if the ledger refused it."""
    step_start_us: int = 0
    """For a verb without a planned time (``at``): the time from which its delay is measured."""
    source: str = ""
    """For a sale by an ``issue`` verb, which may have no ``origin``: the verb's position in the
    scenario."""
    order: RequestRow | None = None
    """The buyer's SUBSCRIBE in an ``issue`` verb, if the verb has one."""

    @property
    def start_us(self) -> int | None:
        """The time from which a delay counts. Waiting for earlier verbs is not a delay."""
        return None if self.at_us is None else max(self.at_us, self.step_start_us)

    def settling_request(self, steps: Sequence[RequestRow]) -> RequestRow | None:
        """Returns the step that was to settle the movement, or else its ``origin``."""
        return self.origin if self.step is None else steps[self.step]


class Lateness(msgspec.Struct, frozen=True, gc=False):
    """The time from the due time until settlement or, if unpaid, until the end of the run."""

    us: int = 0
    business_us: int = 0
    """The part of ``us`` that lies outside weekends and holidays."""


class Movement(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A movement of value between one account and one or more others, such as a payment, or a
    coupon that is owed to many holders. Each key of ``amounts`` is a row of the table."""

    kind: Kind
    series: str = ""
    reference: str = ""
    """The coupon's number, or the id of the auction, offer, trade, queued payment or contract. The
    payments that a contract declares for a series are D1, D2 and so on."""
    debtor: str = ""
    """The account that pays in all rows."""
    creditor: str = ""
    """The account that is paid in all rows. If this is set, ``debtor`` is not."""
    amounts: Mapping[str, int | None]
    """The cash, keyed by the counterparty's account; None for an amount that is not known yet."""
    currency: str
    """Empty if securities or metal move without cash."""
    goods: Goods = Goods()
    payout: Payout = Payout()
    is_owed: bool = True
    """Whether the rows are obligations; a transfer or a bid is only requested."""
    is_binding: bool = True
    """False for an obligation that the scenario planned, but that never arose on the ledger."""
    is_of_contract: bool = False
    """Whether a user's contract made the movement. One request can make many of those."""
    is_declared: bool = False
    """Whether the contract of a series declared this coupon or redemption, in ``opened_by``."""
    is_bid: bool = False
    """Whether an allotment is for a bid in an auction, as opposed to an order in an offer."""
    is_urgent: bool = False
    """Whether this is a queued payment that goes before its payer's ordinary ones."""
    due: Due = Due()
    ending: Ending | None = None
    """None while the movement can still settle."""
    opened_by: Digest = b""
    """The digest of the executed request that created the movement."""
    paid_by: Digest = b""
    """The request that paid the obligation, or that put it into the queue."""
    plan: Plan = Plan()
    outcome: Outcome = "open"
    lateness: Lateness = Lateness()
    is_delayed: bool = False
    """Whether the rows settled by their deadline, but noticeably later than planned."""
    blocked_by: Mapping[str, AuthorityOrder] = _EMPTY
    """The authority's order, such as a freeze, that kept each row from settling."""
    comparisons: Mapping[str, Comparison] = _EMPTY
    """By account: how a row compares with the same run without faults, if the scenario asks for
    that run (``expect.beside``). Only rows that differ, are late or failed have an entry."""
    cause: Cause | None = None
    """The reason for the outcome, such as a change of custodian or an absent party, if that is
    evident from this run alone."""

    @property
    def ended_us(self) -> int | None:
        return self.ending.at_us if self.ending else None

    @property
    def settled_us(self) -> int | None:
        """When the value moved; None if it has not."""
        return self.ending.at_us if self.ending and self.ending.kind == "settled" else None

    @property
    def is_void(self) -> bool:
        return self.ending is not None and self.ending.is_void

    @property
    def is_routine_refund(self) -> bool:
        """Whether the rows are refunds that are neither late nor failed. These only free the
        buyers' own cash, so totals of value leave them out."""
        return self.kind == "refund" and self.outcome not in BREACHES

    @property
    def changes_cash_supply(self) -> bool:
        """Whether the rows issue new cash, or withdraw cash. No party pays another with them, so
        they are no settled value."""
        return self.kind in ("mint", "burn") and bool(self.currency)

    @property
    def is_value_due(self) -> bool:
        """Whether the rows count in the value that was due. Refunds and changes of the cash supply
        count only if they are late or fail."""
        return self.outcome in BREACHES or not (self.kind == "refund" or self.changes_cash_supply)

    @property
    def delay_us(self) -> int | None:
        """The time from the planned settlement to the actual one."""
        settled_us, planned_us = self.settled_us, self.plan.start_us
        return None if settled_us is None or planned_us is None else max(0, settled_us - planned_us)

    @property
    def reason(self) -> str:
        """Why the rows did not settle: the ending's reason, or the code of a refused attempt."""
        if self.ending:
            return self.ending.reason
        refused = self.plan.refused_agreement or self.plan.attempt
        return refused.code if refused and self.outcome == "unpaid" else ""

    @property
    def asset(self) -> str:
        """The asset in which ``value`` counts: the currency or, without cash, the series."""
        return self.currency or self.series

    def excused(self, excuse: Ending | None) -> Movement:
        """Returns the movement with the void ending ``excuse``, so that it counts as no failure. A
        movement that has settled or is void already is returned unchanged."""
        if excuse is None or self.settled_us is not None or self.is_void:
            return self
        return replace(self, ending=replace(excuse, at_us=self.ended_us))

    def value(self, account: str) -> int | None:
        """The gross cash of a row or, without cash, the quantity that it delivers."""
        return self.amounts[account] if self.currency else self.goods.quantities[account]

    def sides(self, account: str) -> tuple[str, str]:
        """Returns (debtor, creditor) of a row. For a coupon or redemption, the creditor is the
        account that receives the holder's cash."""
        if account in self.payout.cash_accounts:
            return self.debtor, self.payout.cash_accounts[account]
        return (account, self.creditor) if self.creditor else (self.debtor, account)

    def responsible(self, account: str) -> str:
        """Returns the account that counts as the row's payer in the totals, normally its debtor.

        If a sale of new securities was late or failed because of a limit on the whole series, the
        buyer is not at fault, so the issuer's account is returned."""
        debtor, creditor = self.sides(account)
        if self.kind not in ("allotment", "auction") or self.outcome not in BREACHES:
            return debtor
        ending, attempt = self.ending, self.plan.attempt
        has_own_reason = ending and (not self.is_owed or ending.kind in ("lapsed", "overruled"))
        codes = ending and ending.code, attempt and not has_own_reason and attempt.code
        return creditor if any(code in _OF_WHOLE_SERIES for code in codes) else debtor

    def accounts(self, account: str) -> tuple[str, str]:
        """(source, target) of a row's value. A refund only releases the holder's own cash."""
        return (account, account) if self.kind == "refund" else self.sides(account)

    def delivery(self, account: str) -> Leg | None:
        """The securities, metal or second currency that a row moves."""
        if leg := self.goods.legs.get(account):
            return leg
        if self.kind == "redemption":
            # Only a declared redemption can pay another amount than the face value that it takes.
            units = self.goods.quantities.get(account, self.amounts[account] or 0)
            return Leg(account, "", self.series, units)
        if not (quantity := self.goods.quantities.get(account)):
            return None
        if self.kind == "allotment":
            return Leg("", account, self.series, quantity)
        if self.kind == "buy-back":
            return Leg(account, "", self.series, quantity)
        return Leg(*self.sides(account), self.series, quantity)

    def by_asset(
        self, account: str, minor: int | None, valuation: Valuation
    ) -> list[tuple[str, int | None]]:
        """Returns the (asset, amount) pairs that a row worth ``minor`` adds to totals by asset.

        An exchange of two currencies normally adds only one side, since totals convert both into
        one unit and would count it twice. It adds both sides if no exchange rate is known."""
        amounts = [(self.asset, minor)]
        if self.kind == "trade" and self.series in valuation.currencies:
            leg = self.goods.legs[account]
            if valuation.unit_of(leg.asset) != valuation.unit_of(self.asset):
                amounts.append((leg.asset, leg.amount))
        return amounts

    def legs(self, account: str) -> Iterator[Leg]:
        """Yield the cash, the delivery and the tax of a row."""
        if cash := self.amounts[account]:
            yield Leg(*self.accounts(account), self.currency, cash)
        if self.series and (delivery := self.delivery(account)):
            yield delivery
        yield from self.deductions(account)

    def deductions(self, account: str) -> Iterator[Leg]:
        """Yield the parts of a row's gross cash that don't stay in the account that is paid."""
        paid = self.payout.cash_accounts.get(account, account)
        if tax := self.payout.taxes.get(account):
            yield Leg(paid, self.payout.tax_account, self.currency, tax)
        if retained := self.payout.retained.get(account):
            yield Leg(paid, account, self.currency, retained)
