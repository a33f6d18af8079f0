"""The records in the money checks' own model of the market (``books.py``).

The checks audit the ledger by keeping this model separately from it. The records describe trades,
queued payments, securities, auctions and fixed-price offers. A *series* is one bond, bill or
commodity token. A *market claim* is a coupon that a seller must pass to its buyer, because the
trade was due by the record date but settled later. Long lists of holders or orders are settled in
*pages*, one per transaction. *Rules versions* are the numbered upgrades of the ledger's rules.

Amounts are in minor units, and names ending in ``_e4`` are scaled by 10,000.
"""

from datetime import date
from fractions import Fraction
from typing import Literal, NamedTuple

import msgspec
from msgspec import field
from sortedcontainers import SortedDict, SortedSet

from chainsim.checks.money import terms
from chainsim.checks.money.census import Census
from chainsim.checks.money.wakeups import Holding, Position
from chainsim.checks.results import Numbers
from nodes.ledger.transactions import Bid, BidReveal, Leg, OfferOpen, PaymentQueue
from nodes.ledger.values.contract_records import Declared
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Series

type Orders = dict[tuple[str, str], int]
"""The freeze orders on one holding, oldest first: (authority, reference) -> frozen amount."""


class Earned(msgspec.Struct):
    """The coupons that one holding earned under one freeze order, and that are still frozen."""

    order: tuple[str, str]
    amount: int
    asset: str
    """The holding's series; its currency, once the series is redeemed."""


class DebtChange(NamedTuple):
    """Cash that the central bank lends into a bank's ``account``; negative for a repayment."""

    receipt: Receipt
    bank: str
    account: str
    currency: str
    amount: int


class Numbering(msgspec.Struct):
    """The request numbers that a party has used."""

    used: Numbers = field(default_factory=Numbers)
    highest: int = 0
    restarted: bool = False
    """Whether KEY_RECOVER restarted the party's request numbers."""


class Cum(NamedTuple):
    """The first coupon that a deal's buyer gets ("cum coupon"), fixed when the deal is agreed."""

    first: int
    """The number of that coupon."""
    binds: bool
    """Whether ``first`` is final. Rules versions 1 and 2 compute it again at settlement."""


class Income(NamedTuple):
    """One account's coupon or redemption, or a market claim that is paid in cash."""

    receipt: Receipt
    series: str
    number: int
    """The coupon's number; 0 for the redemption at maturity. A payment that a contract has declared
    has its ``coupon_number``."""
    payer: str
    """The issuer's account or, for a market claim, the seller's."""
    payee: str
    gross: int
    tax: int
    """The tax withheld; for a market claim, the tax that had been withheld from the seller."""
    is_claim: bool
    debited: str
    """The account that the cash leaves."""
    credited: str
    """The account that the cash enters: the owner's cash account, or else ``payee`` itself."""
    retained: int = 0
    """The frozen or reserved part of the net amount, which stays in the payee's own account."""
    units: int = 0
    """The amount of the series that a redemption takes."""


class Trade(msgspec.Struct):
    """A delivery-versus-payment trade that has not yet settled, expired or been cancelled."""

    id: str
    series: str
    proposer: str
    counterparty: str
    delivery: Leg
    payment: Leg
    deadline_us: int
    """The trade's deadline, on the clock of ``Books.clock_us``."""
    due: date | None
    accepted: bool = False
    claims: dict[int, int] = field(default_factory=dict)
    """Coupon number -> the amount that passes from seller to buyer at settlement."""
    face: int = 0
    """The face value sold. It stays if a redemption turns the ``delivery`` into cash."""
    cum: Cum | None = None
    accepted_on: date | None = None
    priced_on: date | None = None
    """The business day for which the scenario computed the price; None if that is unknown."""
    place: int = 0
    """The trade's position in the order of matching."""
    taken: tuple[tuple[date, int], ...] = ()
    """For a series that names a contract: (day, units) for each redemption that took units out of
    the delivery."""

    @property
    def legs(self) -> tuple[Leg, Leg]:
        return self.delivery, self.payment


class QueuedPayment(msgspec.Struct):
    """A payment that waits in the queue."""

    payer: str
    order: PaymentQueue
    since_us: int
    deadline_us: int | None
    """The payment's deadline, on the clock of ``Books.clock_us``."""
    place: int = 0
    """The payment's position in the order of arrival."""

    @property
    def position(self) -> Position:
        """The sort key in the queue: urgent payments first, then by arrival."""
        return 0 if self.order.urgent else 1, self.place

    @property
    def holding(self) -> Holding:
        return self.order.source, self.order.amount.asset


class DueCoupon(msgspec.Struct):
    """A coupon whose record date has passed, with that day's holdings and the payment progress."""

    number: int
    recorded: date
    held: dict[str, int]
    """Account -> its face value on the record date."""
    orders: dict[str, Orders]
    """Account -> the freeze orders on its holding on the record date."""
    claims: SortedDict[str, int]
    """Account -> the market claims that it receives, less those that it owes. Every account that
    may be due a payment has an entry."""
    declared: bool = False
    last: str = ""
    """The last account paid; pages follow the order of account ids."""
    is_over: bool = False
    is_inherited: bool = False
    """Whether the record date had passed when a recovery began this chain."""
    rate: Fraction | None = None
    """Set for an income that a contract has declared: the cash that a minor unit earns."""

    def has_paid(self, account: str) -> bool:
        return self.is_over or account <= self.last


class Redeeming(msgspec.Struct):
    """The progress of a declared redemption, between its first page and its last."""

    uncounted: dict[str, int]
    """Account -> its units that existed at the first page, and that no page has counted yet."""
    last: str = ""
    """The highest account that a page has covered."""


class Security(msgspec.Struct):
    """A series with its holders, coupons and backing."""

    terms: Series
    holders: SortedSet[str] = field(default_factory=SortedSet)
    coupons: dict[int, DueCoupon] = field(default_factory=dict)
    trades: dict[str, Trade] = field(default_factory=dict)
    """The live trades in the series."""
    buybacks: list[str] = field(default_factory=list)
    """The ids of the offers that buy the series back."""
    redeemed: bool = False
    vault: str = ""
    attested: date = date.min
    bars: tuple[str, ...] = ()
    metal: int = 0
    """The unencumbered fine weight in the vault, less withdrawals since it was attested."""
    shortfall: int = 0
    """The quantity of tokens for which the vault's last report showed no metal."""
    withdrawn: int = 0
    """The total that holders have withdrawn from the vault, counted from rules version 11 on."""
    counted_us: int = 0
    """The time of the last count that the vault reported."""
    halted: bool = False
    redemptions_stopped: bool = False
    """Whether the halt also forbids withdrawals from the vault."""
    census: Census | None = None
    """The owners of the series; None unless it has limits on holders."""
    holding_periods: dict[str, dict[date, int]] = field(default_factory=dict)
    """Minimum holding periods: investor -> the first day on which it may sell -> the amount."""
    declared: dict[int, Declared] = field(default_factory=dict)
    """All payments that the series' contract has declared, by their number."""
    unpaid: list[Declared] = field(default_factory=list)
    """The declared payments that are not complete, in the order of payment."""
    incomes: dict[int, DueCoupon] = field(default_factory=dict)
    """The declared incomes whose record date has passed, by their ``coupon_number``."""
    last_close: DueCoupon | None = None
    """The holdings when today began. Only a series that names a contract has them."""

    def recorded(self) -> list[DueCoupon]:
        """The coupons, and then the declared incomes, whose record date has passed."""
        return [*self.coupons.values(), *(income for _, income in sorted(self.incomes.items()))]


class BookEntry(msgspec.Struct):
    """A bid in an auction's book."""

    number: int
    dealer: str
    investor: str
    bid: Bid | BidReveal
    worth: int | None
    """The price or negated rate, so that higher is better; None if non-competitive."""
    allotted: int = 0


class Auction(msgspec.Struct):
    """An auction's terms, bids and progress."""

    security: Security
    target: int
    day: date
    due: date
    closes_us: int | None
    """The end of bidding, on the clock of ``Books.clock_us``."""
    by_rate: bool
    """Whether bids quote a rate instead of a price."""
    pricer: terms.Pricer
    """Converts prices and yields for the settlement date, with the coupons known at opening."""
    opened: Series
    """The series' terms when the auction opened."""
    cum: Cum
    status: str = "open"
    commitments: dict[tuple[str, int], bytes] = field(default_factory=dict)
    entries: dict[tuple[str, int], BookEntry] = field(default_factory=dict)
    """The bids by (dealer, reference), in order of arrival."""
    cutoff_e4: int = 0
    amount: int = 0
    average_e4: int = 0
    """The price at the weighted-average yield."""


class Placed(msgspec.Struct, gc=False):
    """An order in a fixed-price offer: face value, amount reserved, and the receiving account."""

    face: int
    asset: str
    reserved: int
    target: str


class Share(msgspec.Struct, gc=False):
    """The face value allotted to one order in a fixed-price offer, and its cost."""

    source: str
    target: str
    face: int
    cash: int | None
    reserved: int
    failure: Literal["cancelled", "lapsed", "overruled"] | None = None
    code: str = ""
    """The ledger's error code if the allotment lapsed, or the type of the authority's transaction
    (such as a freeze) that overruled the order."""


class Offer(msgspec.Struct):
    """A fixed-price sale or buy-back. ``orders`` has its unsettled orders, by the account in which
    their cash or securities are reserved."""

    terms: OfferOpen
    security: Security
    price: Fraction
    """The price of a minor unit of face value, with interest as known at the opening."""
    opened: Series
    """The series' terms when the offer opened."""
    cum: Cum
    status: str = "OPEN"
    orders: SortedDict[str, Placed] = field(default_factory=SortedDict)
    demand: int = 0
    """The face value of all orders."""
    served: int = 0
    """The face value of the orders that pages have dealt with so far."""
    was_closed: bool = False
    ended: list[Share] = field(default_factory=list)
    """Allotments that have settled or failed. The run's report collects them from here."""
    raised: set[str] | None = None
    """An oversubscribed offer scales all orders down; these accounts' shares are rounded up. None
    until the offer closes, and under rules before version 3."""
    whole: int | None = None
    """The total against which percentage limits on holdings are measured; computed on first use."""
    is_closed_abroad: bool = False
    """Whether an earlier page has ended the foreign allotments; see ``holder_limits.Issue``."""
