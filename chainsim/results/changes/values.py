"""The differences between a run and the same run without faults, as the summary stores them."""

from __future__ import annotations

from typing import Final, Literal

import msgspec

Kind = Literal["deadline", "absent", "race", "unfinished", "fault", "unknown"]
"""The reason for a difference.

- deadline: a step, a trade or a queued payment missed its deadline.
- absent: a party was absent, and the others went on without it.
- race: steps that have no order among themselves were executed in another one.
- unfinished: a step or a deal was not completed by the end of the run.
- fault: a fault sent transactions of its own, as the revocation of a licence does.
- unknown: none of these explains it.
"""
MAX_CAUSES: Final = 4
MAX_ROWS: Final = 200
"""The number of rows of each list that a summary keeps."""


class Cause(msgspec.Struct, frozen=True):
    """The event to which a difference goes back."""

    kind: Kind
    party: str = ""
    """The absent party, or else the sender of the step with which the differences began."""
    type: str = ""
    """The transaction type of that party's step."""


class ChangedReceipt(msgspec.Struct, frozen=True, kw_only=True):
    """A step that has another result, or that moved other amounts."""

    party: str
    type: str
    source: str
    """The place in the scenario that plans it."""
    planned_us: int
    undisturbed: str
    """Its code without faults; empty if it was not executed. A trade or a queued payment that the
    ledger ends in either run has a row of its own: ``settled``, ``expired``, ``cancelled`` or ``not
    settled``."""
    disturbed: str
    """Its code in this run, in the same form. If both are equal, the amounts differ."""
    cause: Cause


class ChangedBalance(msgspec.Struct, frozen=True, kw_only=True):
    """A final balance that differs; amounts are in minor units."""

    party: str
    account: str
    asset: str
    partition: str
    undisturbed: int
    disturbed: int
    causes: tuple[Cause, ...]
    """By the size of their effects, at most ``MAX_CAUSES``."""


class Cost(msgspec.Struct, frozen=True, kw_only=True):
    """The effect of the faults on one party's holdings of one asset, in minor units."""

    party: str
    asset: str
    difference: int = 0
    """Its holdings at the end, less those without faults, over all accounts and partitions."""
    delayed: int = 0
    """The amount that it received in both runs, but later in this one."""
    longest_delay_us: int = 0


class Changes(msgspec.Struct, frozen=True, kw_only=True):
    """All that differs from the run without faults. Each list has at most ``MAX_ROWS`` rows."""

    receipts: tuple[ChangedReceipt, ...] = ()
    """In the order of the plan."""
    balances: tuple[ChangedBalance, ...] = ()
    """The largest differences of each asset first."""
    costs: tuple[Cost, ...] = ()
    """The largest of each asset first."""
    by_cause: dict[Kind, int] = {}
    """The number of all receipts that differ."""
    balance_count: int = 0
    cost_count: int = 0
    units: dict[str, str] = {}
    """For each series in the lists: the currency of its face value, or fine ounces."""
    decimals: dict[str, int] = {}
    """The decimal places of the chain's tokens."""

    @property
    def receipt_count(self) -> int:
        return sum(self.by_cause.values())
