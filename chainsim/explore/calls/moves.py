"""The steps of a sequence that the search of calls draws.

A *move* is an *action* after a wait. Each action stands for one verb of a scenario, which its
docstring gives, so that a sequence can be written down and run with consensus.
"""

from decimal import Decimal
from typing import Final

from msgspec import Struct

from nodes.ledger.contracts.money import Money

TRAVEL_DATA: Final = "search"
"""The ``travel_data`` of each call and transfer, so that the travel rule refuses none."""
SEIZURE_ORDER: Final = "seizure"
"""The ``order`` of each seizure. It differs from that of a freeze, so it executes none."""


class Call(Struct, frozen=True):
    """``{ call = "contract.method(arguments)", by, cosigner }``"""

    contract: str
    method: str
    arguments: dict[str, object]
    """Values that ``call_text`` can write: a record is a dict, and any other collection a list."""
    by: str
    cosigner: str | None = None


class Transfer(Struct, frozen=True):
    """``{ pay = amount, from = source, to = target }``, between two accounts."""

    amount: Money
    source: str
    target: str


class Freeze(Struct, frozen=True):
    """``{ freeze = subject, amount }``, or ``unfreeze`` if it ``is_lifted``."""

    subject: str
    """A party; with an ``amount``, an account."""
    amount: Money | None = None
    is_lifted: bool = False


class Seizure(Struct, frozen=True):
    """``{ seize = amount, from = source, to = target, order }``, between two accounts."""

    amount: Money
    source: str
    target: str


class Halt(Struct, frozen=True):
    """``{ halt = series }``, or ``resume`` if it ``is_lifted``."""

    series: str
    is_lifted: bool = False


class Fixing(Struct, frozen=True):
    """``{ fix = series, price }``"""

    series: str
    price: Decimal
    """As the verb takes it: per 100 for debt, and otherwise per unit."""


type Action = Call | Transfer | Freeze | Seizure | Halt | Fixing


class Move(Struct, frozen=True):
    """One step of a sequence."""

    action: Action
    wait_us: int = 0
    """The time that passes before it, beyond the start's usual ``pace_us`` between two moves."""
