"""The fields of ``[expect]``: what must come of a run."""

from __future__ import annotations

from typing import Final, Literal

from scenarios.table import Count, Name, Role, Table
from scenarios.units import Duration, Money

SOMETIMES: Final = (
    "view-change",
    "checkpoint",
    "state-transfer",
    "timeout",
    "crash",
    "restart",
    "block",
    "null-request",
    "retransmission",
    "misbehaviour",
)
"""What ``expect.sometimes`` can name (chainsim.checks.sometimes knows each of them) …"""

MILESTONES: Final = (
    "pre-prepare-accepted",
    "prepared",
    "committed",
    "checkpoint-stable",
    "view-change-started",
    "new-view-entered",
    "epoch-entered",
    "halted",
    "disk-repaired",
    "state-piece-refused",
    "committee-followed",
    "liar-caught",
    "observer-stopped",
)
"""… besides these milestones of the protocol, of the machine and of light observers, and the kinds
of faults."""


class ExpectReceipts(Table, frozen=True, kw_only=True):
    """Exactly ``count``, or from ``min`` to ``max``, receipts of ``tx`` carry ``code``."""

    tx: str
    """The transaction type, for instance TRANSFER."""
    code: str = "OK"
    """The receipt code: OK, or an E_ code of docs/reference/ledger.md."""
    sender: str | None = None
    """Only transactions of this party."""
    count: Count | None = None
    """Exactly so many receipts."""
    min: Count | None = None
    """At least so many receipts."""
    max: Count | None = None
    """At most so many receipts."""


class ExpectBalance(Table, frozen=True, kw_only=True):
    """What an account holds at the end."""

    account: str
    """The account, for instance exchange-a/cash."""
    amount: Money
    """What it must hold, with its currency or series."""
    partition: Literal["free", "reserved", "frozen"] = "free"
    """Which part of the balance: free, reserved for a settlement, or frozen by an order."""


class ExpectMetric(Table, frozen=True, kw_only=True):
    """A number of the summary compared with ``value``."""

    name: str
    """The metric; docs/guides/scenarios.md lists all."""
    op: Literal["==", "!=", "<", "<=", ">", ">="] = "=="
    """How the measured value must compare with ``value``."""
    value: int | str
    """A number, or a quantity with its unit (``"2s"``)."""


class Expect(Table, frozen=True, kw_only=True):
    """What must come of the run; each line can fail."""

    safety: Literal["holds", "violated", "ignore"] = "holds"
    """``violated`` is for a control run with more than f hostile validators: then a property must
    break. ``ignore`` accepts either outcome; the summary shows what the checks found."""
    liveness: Literal["recovers", "stalls", "ignore"] = "recovers"
    """``recovers``: everything submitted is final ``within`` a time after the last fault ends.
    ``stalls``: the network must stand still. ``ignore``: either is fine."""
    within: Duration | None = None
    """The time for ``recovers``. Left out: a bound that follows from the time-outs, and that the
    result shows."""
    min_height: Count | None = None
    """The chain has at least so many blocks at the end."""
    max_view_changes: Count | None = None
    """At most so many views were entered after the first."""
    finality_p99: Duration | None = None
    """99 % of the transactions are final within this time."""
    culprits: tuple[Name, ...] | None = None
    """Misbehaviour is proven against exactly these validators."""
    sometimes: tuple[str, ...] = ()
    """Events and kinds of faults that must have happened; without them the run shows nothing."""
    halt_alone_never: tuple[Role, ...] = ()
    """Roles whose validators can't halt the network by themselves."""
    beside: Literal["undisturbed"] | None = None
    """``undisturbed`` runs the scenario a second time without its faults, and shows both in the
    summary."""
    receipts: tuple[ExpectReceipts, ...] = ()
    """How many receipts of a type and code there must be."""
    balance: tuple[ExpectBalance, ...] = ()
    """What accounts must hold at the end."""
    metric: tuple[ExpectMetric, ...] = ()
    """What measured values must be."""
    refusals: Literal["report", "named", "ignore"] = "report"
    """What a refusal means whose code the scenario doesn't name. ``report``: it is listed, and
    fails the run unless it is of a script, transfers or trades. ``named``: each fails the run.
    ``ignore``: none is listed."""
