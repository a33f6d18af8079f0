"""The fields of the ``[genesis]`` section: a shipped genesis, then changes by id.

Every field that a shipped genesis may already give is optional here; ``scenarios.genesis``
lays the sections over each other and makes the ledger's ``Genesis`` of the result.
"""

from __future__ import annotations

import datetime
from decimal import Decimal
from typing import Annotated, Final, Literal, get_args

import msgspec

from nodes.ledger.records import InstrumentName, Licence
from nodes.ledger.records import Role as LedgerRole
from scenarios.table import Table
from scenarios.units import Money, takes_file

LEDGER_ROLES: Final[tuple[str, ...]] = get_args(LedgerRole)

PARTY_ROLES: Final[dict[str, str]] = {
    **{role: role for role in LEDGER_ROLES},
    "ministry": "mof",
    "central-bank": "sbp",
    "licensor": "pvara",
    "registrar": "secp",
    "exchange": "vasp",
    "bank": "dealer",
}
"""What may be written as a party's role -> its ledger role: the validator roles mean theirs."""

PartyId = Annotated[
    str,
    msgspec.Meta(
        pattern="^[a-z0-9]+(-[a-z0-9]+)*$",
        max_length=64,
        description="an id of lower-case letters, digits and single hyphens",
    ),
]
AccountId = Annotated[
    str,
    msgspec.Meta(
        pattern="^[a-z0-9]+([/-][a-z0-9]+)*$",
        max_length=128,
        description='an account id, like "exchange-a/cash"',
    ),
]
Country = Annotated[str, msgspec.Meta(pattern="^[A-Z]{2}$", description="two capital letters")]


class PartySpec(Table, frozen=True, kw_only=True):
    """A party of the ledger. Left-out fields keep what ``include`` says of the same id."""

    id: PartyId
    """Its id on the ledger; that of its validator, if it has one."""
    role: str | None = None
    """mof, sbp, pvara, secp, vasp, dealer, vault or investor; or the role of its validator
    (ministry, central-bank, exchange …)."""
    name: str | None = None
    """What it is called in full."""
    city: str | None = None
    """Where its client runs. Left out: its validator's city, else karachi."""
    licence: Licence | None = None
    """Of an exchange: how far it is licensed at the start."""
    custodian: PartyId | None = None
    """Of an investor: the exchange or dealer that registered it."""
    lei: str | None = None
    """Its legal entity identifier, with valid check digits."""
    country: Country | None = None
    """Where it is resident; the rules of a series may depend on it."""
    verified: bool | None = None
    """Whether its identity is verified."""
    goaml: bool | None = None
    """Of an exchange: whether it is registered with goAML."""
    incorporated: bool | None = None
    """Of an exchange: whether its subsidiary is incorporated."""


class AccountSpec(Table, frozen=True, kw_only=True):
    """An account with what it holds at the start (``balance`` replaces the included one)."""

    id: AccountId
    """Its id, for instance exchange-a/cash."""
    owner: PartyId | None = None
    """The party that owns it."""
    custodian: PartyId | None = None
    """Of a client's account: the exchange or dealer that keeps it."""
    balance: tuple[Money, ...] | None = None
    """What it holds at the start; replaces what an included account holds."""


class BalanceSpec(Table, frozen=True, kw_only=True):
    """What an account holds at the start, one asset a row: all of it, whatever ``include`` says."""

    account: AccountId
    """The account: one of genesis, or a new one."""
    amount: Money
    """How much of what."""
    owner: PartyId | None = None
    """Of a new account. Left out: the party before its "/"."""
    custodian: PartyId | None = None
    """Of a new account: who keeps it."""


class CrowdSpec(Table, frozen=True, kw_only=True):
    """Many equal accounts of one owner, ``ID/00001`` and so on: a custodian's pseudonyms."""

    id: PartyId
    """The accounts are called ID/00001 and so on."""
    owner: PartyId | None = None
    """The party that owns all of them."""
    custodian: PartyId | None = None
    """The exchange or dealer that keeps them."""
    count: Annotated[int, msgspec.Meta(ge=1, le=100_000)] | None = None
    """How many accounts there are."""
    balance: tuple[Money, ...] | None = None
    """What each of them holds."""


class RulesSpec(Table, frozen=True, kw_only=True):
    """Compliance modules of a series; what is left out asks for nothing."""

    countries: tuple[Country, ...] = ()
    """The countries from which holders may come."""
    topics: tuple[str, ...] = ()
    """The claims that holders need."""
    max_balance: Money | None = None
    """The most that one identity may hold, over all its accounts."""
    supply_limit: Money | None = None
    """The most that may be outstanding."""
    window_days: Annotated[int, msgspec.Meta(ge=1, le=366)] | None = None
    """The length of the window for ``window_limit``, in days."""
    window_limit: Money | None = None
    """The most that a holder may send within the window."""
    approval: bool = False
    """Whether each transfer uses up an approval: a claim that names series and amount."""


class SeriesSpec(Table, frozen=True, kw_only=True):
    """A series of government securities that exists at the start."""

    id: str
    """Its id, for instance PIB-3Y-20AUG2023."""
    instrument: InstrumentName | None = None
    """mtb (treasury bill), pib (bond), sukuk, or commodity."""
    issue_date: datetime.date | None = None
    """When it was issued; interest runs from here."""
    maturity_date: datetime.date | None = None
    """When it is redeemed; metal has none."""
    denomination: Money | None = None
    """Quantities are multiples of this."""
    issuer_account: AccountId | None = None
    """The account that pays coupons and redemptions."""
    currency: str | None = None
    """What it is paid in."""
    coupon: Decimal | None = None
    """Percent a year, for instance 7.00."""
    isin: str | None = None
    """Its ISIN, with a valid check digit."""
    name: str | None = None
    """What it is called in full."""
    pkr_per_usd: Decimal | None = None
    """The exchange rate at which holdings at the start count towards the programme. Left out: the
    series was issued outside the programme."""
    rules: RulesSpec | None = None
    """Who may hold and send it."""
    underlying: str | None = None
    """Of a sukuk: the asset that backs it."""
    sealed: bool | None = None
    """Whether bids in its auctions are sealed."""
    metal: str | None = None
    """Of a commodity: which metal it is."""


class AssetSpec(Table, frozen=True, kw_only=True):
    """A federal asset that is registered at the start."""

    id: str
    """Its id."""
    title: str | None = None
    """What it is."""
    value: Money | None = None
    """What it is worth: at most this much sukuk may be outstanding against it."""


class FxSpec(Table, frozen=True, kw_only=True):
    """A rate fixed before the chain began."""

    date: datetime.date
    """The business date of the rate."""
    pkr_per_usd: Decimal
    """Rupees for a US dollar."""


class PolicySpec(Table, frozen=True, kw_only=True):
    """Choices where the public record is silent; what is left out keeps its default."""

    programme_cap: Money | None = None
    """The most that may be outstanding in the programme, at the exchange rates of the issues."""
    request_window: Annotated[int, msgspec.Meta(ge=1, le=10_000)] | None = None
    """How many request numbers of a party may be open at once."""
    fx_max_age_business_days: Annotated[int, msgspec.Meta(ge=0, le=366)] | None = None
    """How old an exchange rate (or price of metal) may be at an issue."""
    attestation_max_age_business_days: Annotated[int, msgspec.Meta(ge=0, le=366)] | None = None
    """How old an attestation may be when metal is minted."""
    custody_states: tuple[Licence, ...] | None = None
    """The licence states in which an exchange may take in client assets."""
    suspended_settlement: Literal["settle", "cancel"] | None = None
    """What becomes of instructions that were fully reserved before a suspension."""
    travel_rule_threshold: Money | None = None
    """From this amount on, cash between two exchanges needs a travel-rule hash."""
    pro_rata_step: Money | None = None
    """The step of allotments at the cut-off."""
    ncb_share: Decimal | None = None
    """The ceiling of a non-competitive bid, in percent of the target."""
    ncb_floor: Money | None = None
    """That ceiling is at least this."""
    ncb_limit: Money | None = None
    """That ceiling is at most this."""
    claim_topics: dict[str, tuple[str, ...]] | None = None
    """For each topic, whose claims are trusted, by ledger role or party id; replaces the
    default."""
    forced_transfer_exceeds: tuple[Literal["limits", "pause"], ...] | None = None
    """What doesn't hold an ordered transfer up: the rules of a series for its holders, a pause."""
    deadlines_while_paused: Literal["run", "stop"] | None = None
    """Whether a pause uses up the time of trades and auction windows."""


class GenesisSpec(Table, frozen=True, kw_only=True):
    """What the ledger holds before the first block."""

    include: str = "cash"
    """A shipped genesis to start from: ``cash``, ``market`` or ``sovereign``. ``none`` starts from
    nothing. What follows overrides it, by id."""
    calendar: Annotated[str | tuple[datetime.date, ...] | None, takes_file("calendar")] = None
    """A shipped list of bank holidays, by its name; or your own."""
    currencies: tuple[str, ...] | None = None
    """The currencies of the ledger."""
    regulations_commenced: bool | None = None
    """Whether exchanges can apply for licences from the start."""
    parties: tuple[PartySpec, ...] = ()
    """Parties to add or change."""
    accounts: tuple[AccountSpec, ...] = ()
    """Accounts to add or change."""
    crowds: tuple[CrowdSpec, ...] = ()
    """Many equal accounts at once."""
    series: tuple[SeriesSpec, ...] = ()
    """Securities to add or change."""
    assets: tuple[AssetSpec, ...] = ()
    """Federal assets that can back a sukuk."""
    fx: tuple[FxSpec, ...] = ()
    """Exchange rates from before the first day."""
    policies: PolicySpec = PolicySpec()
    """Rules where the public record is silent: docs/reference/ledger.md."""
    balances: Annotated[tuple[BalanceSpec, ...], takes_file("balances")] = ()
    """Opening balances as a list."""
