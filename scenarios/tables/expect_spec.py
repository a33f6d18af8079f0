"""The ``[expect]`` section of a scenario: assertions about the outcome of a run.

The manual is generated from the docstrings of the fields.
"""

from typing import Final, Literal

from scenarios.tables.contract_bound import is_contract_figure
from scenarios.tables.metrics import METRICS
from scenarios.tables.table import Count, Name, Role, Table
from scenarios.values.units import Duration, Money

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
"""Events that ``expect.sometimes`` accepts; ``chainsim.checks.sometimes`` detects them."""

MILESTONES: Final = (
    "pre-prepare-accepted",
    "prepared",
    "committed",
    "leader-elected",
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
"""Protocol, host and light-observer milestones that ``expect.sometimes`` also accepts."""

Group = Literal[Role, "city", "owner"]
"""The validators of a role, or those of any one city or owner."""


class ExpectReceipts(Table, frozen=True, kw_only=True):
    """Exactly ``count``, or from ``min`` to ``max``, receipts of ``tx`` carry ``code``."""

    tx: str
    """The transaction type, for instance TRANSFER."""
    code: str = "OK"
    """The receipt code: OK, or an E_ code of docs/fields/transactions.md."""
    sender: str | None = None
    """Only transactions of this party."""
    count: Count | None = None
    """The exact number of receipts."""
    min: Count | None = None
    """The minimum number of receipts."""
    max: Count | None = None
    """The maximum number of receipts."""


class ExpectBalance(Table, frozen=True, kw_only=True):
    """The expected balance of an account at the end of the run."""

    account: str
    """An account's id, like exchange-a/cash. A party's id means the account that a verb would use
    at the end, plus what its moves left behind. An unopened account meets no balance while its
    owner has holdings elsewhere."""
    amount: Money
    """The expected amount, with its currency or series."""
    partition: Literal["free", "reserved", "frozen", "pledged"] = "free"
    """The balance's part: free, reserved for a settlement, frozen by an order, or pledged."""


class ExpectMetric(Table, frozen=True, kw_only=True):
    """A comparison of one of the run's metrics with ``value``."""

    name: str
    """The figure's name or label; docs/reference/figures.md lists all. That of a contract is
    ``CONTRACT.FIGURE``."""
    op: Literal["==", "!=", "<", "<=", ">", ">="] = "=="
    """The comparison, with the measured value on the left."""
    value: int | str
    """A number, or a quantity with its unit (``"2s"``, ``"99.9%"``, ``"100.00 EUR"``)."""

    @property
    def is_of_contract(self) -> bool:
        """Whether the figure is a contract's, and so is not in ``METRICS``."""
        return is_contract_figure(self.name)


class Expect(Table, frozen=True, kw_only=True):
    """Assertions about the run. The run fails if any of them is not met."""

    safety: Literal["holds", "violated", "ignore"] = "holds"
    """``violated`` is for a control run with more than f Byzantine validators, in which a safety
    property must break. ``ignore`` accepts either outcome; the summary shows the checks' findings.
    """
    liveness: Literal["recovers", "stalls", "ignore"] = "recovers"
    """``recovers``: all submitted transactions are final ``within`` a time after the last fault
    ends. ``stalls``: the network must stop making progress. ``ignore``: either is accepted."""
    within: Duration | None = None
    """The deadline for ``recovers``, from the last fault. Left out: only the progress bound
    applies, which grows with time-outs and measured delays."""
    min_height: Count | None = None
    """The minimum chain height at the end."""
    max_view_changes: Count | None = None
    """The maximum number of views entered after the first."""
    finality_p99: Duration | None = None
    """99 % of the transactions are final within this time."""
    culprits: tuple[Name, ...] | None = None
    """Misbehaviour is proven against exactly these validators. Those that only a fork's
    investigation finds may be omitted."""
    sometimes: tuple[str, ...] = ()
    """Events and fault kinds, such as ``"view-change"``, that must occur at least once, to rule out
    a vacuous pass."""
    halt_alone_never: tuple[Group, ...] = ()
    """Roles, such as ``exchange``, whose validators can't halt the network by themselves; ``city``
    stands for every city, and ``owner`` for every owner. With n validators and a quorum of Q, it
    fails if one group ever has more than n - Q, enough to halt the chain by silence. It passes with
    a warning if a group may hold the lead. It counts validators only: the absence of the central
    bank's client also stops the service, because no day opens."""
    fork_alone_never: tuple[Group, ...] | None = None
    """Roles whose validators can't fork the network by themselves; ``city`` stands for every city,
    and ``owner`` for every owner. It fails if one group has at least 2Q - n validators. If the
    protocol tolerates only crashes, as Raft does, one validator is enough."""
    max_downtime_per_year: Duration | None = None
    """The most expected downtime, as ``chainsim seats`` computes it from ``[reliability]``. It
    fails if the yearly downtime of the initial ``validators``, or the top of its confidence
    interval, exceeds the limit. It also fails if no validator has failure times, or if only a lower
    bound is known. Under QBFT, the row ``degraded per year`` counts too, because a dead validator
    stops the service at each of its turns."""
    beside: Literal["undisturbed"] | None = None
    """``undisturbed`` runs the scenario a second time, with the same seed and without its faults.
    The summary shows both and lists what the faults changed, and the ``beside_`` figures come from
    the second run. A limit on a figure that needs that run implies it, and so does an attack
    with ``on_propose``."""
    receipts: tuple[ExpectReceipts, ...] = ()
    """Expected numbers of receipts, by transaction type and result code."""
    balance: tuple[ExpectBalance, ...] = ()
    """Expected balances after the last agreed block."""
    metric: tuple[ExpectMetric, ...] = ()
    """Limits on figures, each as a table or as text like ``"longest outage <= 3s"``."""
    checks: tuple[str, ...] | None = None
    """Your own checks, as ``module:Class``. A failure of one is a violation of safety."""
    specification: bool | None = None
    """Whether a simulated run is also checked against PBFT's specification, as with ``--spec``. The
    test kit writes it into a saved run in which that check failed."""
    refusals: Literal["named", "scripts", "report", "ignore"] = "scripts"
    """Refused transactions that neither ``expect_code`` nor ``expect.receipts`` expects. ``named``:
    each fails the run, and so does a script's step that gets no receipt. ``scripts``: likewise, but
    those of ``log``, ``transfers``, ``dvp`` and ``trades`` are only listed. ``report``: those of a
    ``script`` are only listed too. ``ignore``: all are allowed, and none is listed."""
    obligations: Literal["on-time", "paid"] | None = None
    """``on-time``: no settlement, not even a plain transfer, may be unpaid, failed or late.
    ``paid``: all obligations that became binding on the ledger must settle, though perhaps late.
    Left out: they are reported, and don't fail the run."""
    changed_by_hand: bool | None = None
    """Written after an option such as ``--fault``, a typed command or a test. The scenario may then
    have more Byzantine validators than the protocol tolerates, or be saved while a step is open."""
    states_recovery: bool | None = None
    """Written if the file or ``--set`` itself states ``liveness = "recovers"``. Unlike the default,
    that also fails if liveness gets no verdict."""
    failed_invariants: tuple[str, ...] | None = None
    """Written by the test kit: each predicate of ``always`` that failed in the test that saved this
    run, with the time. Only that test can evaluate it, so a run names it with the verdict ``!``."""
    invariant_failed_at: Duration | None = None
    """Written by the test kit: the time of the first of ``failed_invariants``, which the run's
    timeline marks."""
    true_results: bool | None = None
    """Whether ``client-history`` also fails for a false result of an entry node or a diverged
    validator, or one that no honest validator ever executes. The test kit writes it into a saved
    run in which a client was deceived."""

    @property
    def limited_figures(self) -> tuple[str, ...]:
        """The names of the figures that have a limit."""
        fields = {
            "height": self.min_height,
            "view_changes": self.max_view_changes,
            "finality_p99": self.finality_p99,
        }
        names = [limit.name for limit in self.metric]
        names += (name for name, bound in fields.items() if bound is not None)
        return tuple(dict.fromkeys(names))

    @property
    def compares(self) -> bool:
        """Whether the run is compared with the same run without faults."""
        metrics = (METRICS[limit.name] for limit in self.metric if not limit.is_of_contract)
        return self.beside is not None or any(metric.needs_baseline for metric in metrics)
