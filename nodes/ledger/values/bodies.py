"""The base class of transaction bodies, and the types of their fields.

A *body* is the part of a transaction that is specific to its type, such as a transfer's accounts
and amount. Its upper-case class attributes describe the type to the code that plans scenarios and
words results. A *deal* is one piece of business, such as a trade, that may take several
transactions. A *leg* is one movement between two accounts.
"""

from typing import Annotated, ClassVar, Final, Literal, NamedTuple

import msgspec

from consensus.limits import MAX_COSIGNATURES
from nodes.ledger.values.records import MAX_AMOUNT
from nodes.ledger.versions import RULES_V1

Name = Annotated[str, msgspec.Meta(max_length=64)]
"""The id of an existing party, account, series or other object."""

NewName = Annotated[str, msgspec.Meta(max_length=64, pattern=r"^[A-Za-z0-9][A-Za-z0-9._/+-]*$")]
"""The id of an object that the transaction creates."""

Text = Annotated[str, msgspec.Meta(max_length=256)]
PublicKey = Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]
Digest = Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]
Amount = Annotated[int, msgspec.Meta(gt=0, le=MAX_AMOUNT)]
"""Minor units, above zero."""

Price = Annotated[int, msgspec.Meta(ge=0, le=10**9)]
"""A price per 100 of face, a percentage or an exchange rate, in units of 10^-4."""

MIN_YIELD_E4: Final = -990_000
Quote = Annotated[int, msgspec.Meta(ge=MIN_YIELD_E4, le=10**9)]
"""A price or a rate in an auction, in units of 10^-4. Only a yield may be negative."""

Index = Annotated[int, msgspec.Meta(ge=0, lt=2**31)]
TimeUs = Annotated[int, msgspec.Meta(ge=0, lt=2**62)]

Trait = Literal[
    "payment", "meets obligations", "queues", "cancels trades", "dated",
    "operator", "ruling", "routine", "daily", "sets key", "empowers", "neutral", "changes network",
]  # fmt: skip
"""A label that classifies a transaction type in plans and results. The ledger ignores it.

- payment: it requests a payment, whose value date is the day of the request.
- meets obligations: it pays coupons, redemptions, allotments or trades that already exist.
- queues: after it, the ledger settles by itself as soon as it may.
- cancels trades: it may cancel other parties' trades, listed as "dvp" in its receipt.
- dated: the ledger refuses it until a business day is open.
- operator: it is an operator's transaction, for which all later planned transactions wait. Types
  without this trait are business. A repayment of credit has it, because it frees securities in
  accounts that it doesn't name.
- ruling: its success is an event in the summary of a run.
- routine: it keeps the ledger going, and is no party's business.
- daily: an operator sends it on every business day, even if no party has any business.
- sets key: it gives a party its first key or a new one.
- empowers: it can give Byzantine parties further rights, or further targets.
- neutral: it affects a queued payment only through balances and the length of the queue.
- changes network: it can change the validators or their settings.
"""

DealKind = Literal[
    "transfer", "seizure", "mint", "burn", "credit", "repayment", "coupon", "redemption", "netting",
    "payment", "trade", "auction", "bid", "offer", "order", "call", "none",
]  # fmt: skip
"""The kinds in the first row are complete with one receipt. A "payment" waits in the queue."""
DealEffect = Literal["opens", "advances", "allots", "settles", "cancels", "expires"]


class DealStep(NamedTuple):
    """The part that an accepted transaction plays in a deal: it opens a trade, for example. The
    module ``deals`` uses this to follow each deal from receipt to receipt."""

    kind: DealKind
    effect: DealEffect
    id_field: str = ""
    """The body's field with the id of the deal or, for a bid or an order, of its sale."""


class Restraint(NamedTuple):
    """What an authority's order stops, for plans and results. The ledger and audit ignore it."""

    stops: Literal[
        "payer", "holding", "party", "firm", "claim", "key", "market", "series", "buyers", "minting"
    ]
    """The business that the order blocks:

    - payer: payments and deliveries from a party or an account.
    - holding: those that an account can't cover, once a part of its balance is frozen.
    - party: payments and deliveries from or to a party.
    - firm: those from or to an exchange or its customers.
    - claim: business for which a party needs a credential.
    - key: transactions that a party signs with its former key.
    - market: everything.
    - series: the transfers, trades, issues and buy-backs of one series.
    - buyers: the purchases that would exceed a limit on holders.
    - minting: a party's issues of a currency.
    """
    codes: tuple[str, ...] = ()
    """The codes with which the ledger then refuses that business. Limits have their own."""
    lifted_by: str = ""
    """The type that undoes the order, if any."""


class Money(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An amount, in minor units, of a currency or a security."""

    asset: Name
    amount: Amount


class Leg(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A payment or one side of a DvP: ``amount`` from ``source`` to ``target`` (accounts)."""

    source: Name
    target: Name
    amount: Money


class Approval(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One party's signature over ``approvals.approved_digest``."""

    party: Name
    public_key: PublicKey
    signature: Annotated[bytes, msgspec.Meta(max_length=64)]


class Approvals(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The signatures that approve one transaction, with their nonce and deadline."""

    nonce: Annotated[bytes, msgspec.Meta(min_length=16, max_length=16)]
    """Distinguishes transactions with equal content."""
    deadline_us: TimeUs
    """The last block time at which the transaction may execute."""
    signatures: Annotated[tuple[Approval, ...], msgspec.Meta(max_length=MAX_COSIGNATURES)] = ()


class Body(msgspec.Struct, frozen=True, kw_only=True, tag_field="type", forbid_unknown_fields=True):
    """Base class of the type-specific part of a transaction.

    A body is data only, because the audit imports it. Its module lists it in ``__all__`` and has
    its handler, a function ``(ctx, body)`` that ``request_execution.HANDLERS`` lists.
    """

    DEAL: ClassVar[DealStep | None]
    """The type's part in a deal; None if it has none. Every type must set this."""
    LINE: ClassVar[str]
    """The template that describes a transaction in words, such as ``"accept trade {id}"``.

    It begins with a verb that takes an "s" in the third person ("accepts"). ``{field}`` inserts a
    field of the body, and a part in brackets is left out unless its fields are set.
    ``{field:owner}`` inserts an account's owner, and ``{field:foreign}`` treats the sender's own
    account as unset. ``{currency:rate}`` inserts the exchange rate that a body fixes for it. Any
    other word after the colon is the noun for a count.
    """
    SINCE: ClassVar[int] = RULES_V1
    """The rules version that introduces the type."""
    TRAITS: ClassVar[tuple[Trait, ...]] = ()
    NOUN: ClassVar[str | None]
    """The type's name in summaries; None: they call it a request. Every type must set this."""
    RESTRAINT: ClassVar[Restraint | None]
    """What the type stops, if it is an authority's order; else None. Every type must set this."""
    EVENT: ClassVar[str] = ""
    """For the trait "ruling": what summaries call its success, if not ``NOUN``."""

    def legs(self) -> tuple[Leg, ...]:
        """The requested movements; none if the ledger's state decides them, as for a coupon.
        A mint's source and a burn's target are empty. The audit must not rely on this."""
        return ()

    def rules_needed(self) -> int:
        """The first rules version that can read this body; earlier ones refuse it with E_SCHEMA.

        A type that gains a field or a value overrides this to return the later version if the body
        uses it. Such a field defaults to ``msgspec.UNSET``, which keeps it out of the encoding.
        """
        return self.SINCE


class OneLeg(Body, frozen=True, kw_only=True):
    """Base class of the bodies that move one amount between two accounts."""

    source: Name
    target: Name
    amount: Money

    def legs(self) -> tuple[Leg, ...]:
        return (Leg(self.source, self.target, self.amount),)
