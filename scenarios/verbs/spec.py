"""The fields of a verb, and the combinations of them that are valid."""

from __future__ import annotations

from typing import Final, NamedTuple

import msgspec

from nodes.ledger.transactions import Reference
from scenarios.table import Table
from scenarios.units import Percent, Price, Time

ANY_CODE: Final = "any"
"""The ``expect_code`` that accepts every outcome."""

DEADLINE_US: Final = 24 * 3_600_000_000
"""The maximum wait of a verb for an absent party. It is fixed, because the duration of a run may
grow."""

FIELDS: Final[dict[str, tuple[tuple[str, ...], tuple[str, ...]]]] = {
    "issue": (("to",), ("by", "price", "rate", "reference")),
    "pay": (("from_", "to"), ("reference",)),
    "sell": (("from_", "to"), ("for_", "reference")),
    "redeem": (("from_",), ("by", "reference")),
    "freeze": ((), ("by", "reference")),
    "unfreeze": ((), ("by", "reference")),
}
"""The required and the optional fields of each verb, apart from those that all verbs have."""


class VerbError(ValueError):
    """A verb can't be planned. ``field`` is the key at fault; empty for the verb as a whole."""

    def __init__(self, field: str, message: str) -> None:
        super().__init__(message)
        self.field: Final = field


class Verb(Table, frozen=True, kw_only=True, rename={"from_": "from", "for_": "for"}):
    """One piece of business. It has exactly one of the six verbs."""

    at: Time | None = None
    """When the verb begins. Left out: after the verb above it, or early on the first day."""
    issue: str | None = None
    """The amount of a bond, bill, commodity or currency to create."""
    pay: str | None = None
    """The amount of any asset to transfer."""
    sell: str | None = None
    """The amount to deliver against payment."""
    redeem: str | None = None
    """The amount of a commodity or currency to withdraw from the ledger."""
    freeze: str | None = None
    """The party or account to freeze."""
    unfreeze: str | None = None
    """The party or account to release from a ``freeze``."""
    from_: str | None = None
    """The party or account that gives the amount."""
    to: str | None = None
    """The party or account that gets the amount."""
    for_: str | None = None
    """The cash that the buyer of a sale pays in all. Left out: the series' price, or from schema 6
    the face value of debt, with accrued interest."""
    price: Price | None = None
    """The clean price per 100 at which debt is issued. For a commodity, the value of one unit in
    the home currency, which counts towards the cap; nothing is paid. Left out: the series' price,
    or else the face value of debt."""
    rate: Percent | None = None
    """In place of ``price``, for a series that is bid in yields or coupon rates."""
    by: str | None = None
    """The authority that acts. Left out: the central bank, or the issuer of the series."""
    reference: Reference | None = None
    """The idempotency key of the verb: a repetition has the first outcome, and does nothing."""
    expect_code: str | None = None
    """The code with which the verb must fail, or ``any``. Left out: it must succeed."""
    wait: bool | None = None
    """As in a script. With ``false``, the verb's transactions wait only for one another."""
    origin: str | None = None
    """The file and line, for messages. The loader fills it in."""

    @property
    def kind(self) -> str:
        """The name of the verb. Raises ``VerbError`` unless exactly one is given."""
        given = [name for name in FIELDS if getattr(self, name) is not None]
        if len(given) != 1:
            raise VerbError("", f"expected exactly one of the verbs {', '.join(FIELDS)}")
        return given[0]

    @property
    def subject(self) -> str:
        """The amount, party or account that follows the verb."""
        return str(getattr(self, self.kind))

    def check_fields(self) -> None:
        """Raise ``VerbError`` if a field is missing, or would be ignored."""
        required, optional = FIELDS[self.kind]
        for name in ("from_", "to", "for_", "price", "rate", "by", "reference"):
            key, is_given = name.rstrip("_"), getattr(self, name) is not None
            if name in required and not is_given:
                raise VerbError(key, f"`{key}` is missing; expected a party or account")
            if is_given and name not in required + optional:
                known = ", ".join(field.rstrip("_") for field in required + optional)
                problem = f"{self.kind} takes no `{key}`, only {known}"
                if (self.kind, key) == ("freeze", "for"):
                    problem += "; end it with a later `unfreeze`"
                raise VerbError(key, problem)

    def __str__(self) -> str:
        parts = {self.kind: self.subject, "from": self.from_, "to": self.to, "for": self.for_}
        return " ".join(f"{word} {value}" for word, value in parts.items() if value)


class Need(NamedTuple):
    """The minor units that a transaction takes from the free balance of an account."""

    account: str
    asset: str
    amount: int


class PlannedVerb(msgspec.Struct, frozen=True, cache_hash=True):
    """Links the transactions of one verb, and tells their executor what it must know."""

    id: str
    """Unique within a run; also the id of the verb's auction, offer or trade on the ledger."""
    spec: Verb
    owner: str
    """The party in whose name the verb acts, and to which its reference belongs."""
    wait: bool | None
    """True for a strict verb, and False for one that waits for no other."""
    length: int = 1
    """The number of its transactions."""
    binding: int = 0
    """The number of transactions that must succeed before the deadline no longer ends the verb."""
    parties: tuple[str, ...] = ()
    """The parties that it names, apart from the authority that acts."""
    commodity: str = ""
    """The commodity that it issues, if any."""
    first: PlannedVerb | None = None
    """The earlier verb that has its reference. If there is one, this verb sends nothing."""
    is_conflict: bool = False
    """Whether that verb does other business, so that this one is no repetition of it."""
