"""The summary of a run as plain values, for ``summary.json``, ``--json`` and the terminal.

The field names are the contract of ``--json``; what is added to them goes at the end of a
struct. Times are microseconds of virtual time unless a name says otherwise.
"""

from __future__ import annotations

from typing import Any, Literal, get_args

import msgspec

from chainsim.results.storage.run_folder import FORMAT
from chainsim.results.values.changes import Changes
from chainsim.results.values.checks import (
    IGNORED,
    OF_WORKLOAD,
    CheckLine,
    ClaimLine,
    ExpectationLine,
    FindingLine,
    FirstViolation,
    MisbehaviourLine,
    Shown,
    Subject,
)
from chainsim.results.values.fork import Fork, all_culprits
from chainsim.results.values.highlights import (
    Divergence,
    HeldBack,
    Highlights,
    OrderFate,
    Unserved,
)
from chainsim.results.values.measured import Measured, worth_showing
from chainsim.results.values.money.figures import money_figure
from chainsim.results.values.money.market import Settlement
from chainsim.results.values.money.obligations import Obligations, ValueDate
from chainsim.results.values.money.totals import Settlements, of_obligations
from chainsim.results.values.nodes import FaultLine, NodeLine, Term, WatcherLine
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.schedule import ScheduleRun
from chainsim.results.values.service.periods import OUTAGE_STATES, Service
from chainsim.results.values.work import (
    MAX_CLIENTS,
    ClientLine,
    Finality,
    Load,
    Messages,
    Pace,
    Transactions,
    Wait,
)
from chainsim.simulation.meter import ResourceUse
from chainsim.simulation.status import WorldKind
from chainsim.support.text.json_input import decode_json
from chainsim.support.text.moments import Clock
from chainsim.support.text.quantities import percent, seconds
from chainsim.trace.unsafe_quorum import UnsafeQuorum
from consensus.protocol import DEFAULT
from consensus.rejections import Rejection
from scenarios.tables.metrics import METRICS
from scenarios.values.units import PPM

__all__ = [
    "IGNORED",
    "MAX_CLIENTS",
    "OF_WORKLOAD",
    "Baseline",
    "CheckLine",
    "ClaimLine",
    "ClientLine",
    "Ending",
    "ExpectationLine",
    "FaultLine",
    "Finality",
    "FindingLine",
    "FirstViolation",
    "Load",
    "Messages",
    "MisbehaviourLine",
    "NodeLine",
    "Pace",
    "RunSummary",
    "Shown",
    "Subject",
    "Term",
    "Transactions",
    "Wait",
    "WatcherLine",
    "fork_first",
    "from_json",
    "to_json",
]

Ending = Literal["settled", "duration", "interrupted", "failed"]
"""Why a run ended: no work was left, its time was up, Ctrl-C, or an internal error."""


class Baseline(msgspec.Struct, frozen=True, kw_only=True):
    """A comparison of a run with the same scenario and seed without faults."""

    disturbed: Pace
    undisturbed: Pace
    digest: str
    """The digest of the fault-free run."""
    changes: Changes | None = None
    """The balances and receipts that differ; None without assets, and up to release 0.4.0."""


class RunSummary(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The summary of a finished or interrupted run, as stored in ``summary.json``."""

    scenario: str
    seed: int
    digest: str
    ok: bool
    exit_code: int
    virtual_time_us: int
    wall_s: float
    height: int
    views: dict[str, int]
    view_changes: int
    messages: Messages
    transactions: Transactions
    finality_us: Finality
    checks: tuple[CheckLine, ...]
    expectations: tuple[ExpectationLine, ...]
    misbehaviour: tuple[MisbehaviourLine, ...]
    state_root: str
    settlement: Settlement
    run_dir: str
    version: str
    title: str = ""
    ended: Ending = "settled"
    nodes: tuple[NodeLine, ...] = ()
    faults: tuple[FaultLine, ...] = ()
    first_violation: FirstViolation | None = None
    finality_stages_us: dict[str, int] = {}
    """Medians of the steps of an ordered transaction, in their order."""
    watchers: tuple[WatcherLine, ...] = ()
    beside: Baseline | None = None
    """The comparison with a fault-free run, if ``expect.beside`` is set."""
    settling_us: int = 0
    """Time run past the duration, during which only safety, money and liveness are checked."""
    load: Load = Load()
    clients: tuple[ClientLine, ...] = ()
    """Up to ``MAX_CLIENTS`` clients, the longest wait first."""
    format: int = FORMAT
    """The run folder's format version; a summary without one has format 1."""
    finality_over: tuple[str, ...] = ()
    """The fields of ``finality_us`` that are only lower bounds, because requests are open."""
    protocol: str = DEFAULT
    world: WorldKind = "simulated"
    resources: tuple[ResourceUse, ...] = ()
    """The load on CPUs, links and disks, settling time included; empty for real processes."""
    notes: tuple[str, ...] = ()
    """Facts that the checks add to the closing line, such as a long outage."""
    service: Service = Service()
    """The service timeline; empty in a summary of release 0.2.0 or earlier."""
    view_changes_attempted: int = 0
    """The views that any validator tried to change to, including those that nobody entered."""
    rules_version: int = 1
    """The version of the ledger's rules in the chain's genesis."""
    figures: dict[str, int] = {}
    """Every known figure, by its name in ``scenarios.tables.metrics``; empty up to 0.3.0."""
    at_least: tuple[str, ...] = ()
    """The figures that are only lower bounds."""
    observers: tuple[NodeLine, ...] = ()
    """The full observers that were never validators."""
    clock: Clock = Clock()
    """The business days, from which outputs take dates and clock times."""
    outcome: Outcome | None = None
    """The verdict, stored for programs. Outputs call ``outcome_of``, which handles older runs."""
    warnings: tuple[str, ...] = ()
    """Warnings about the scenario's data files."""
    has_assets: bool = True
    """False if the ledger can hold no money or securities; outputs then don't mention them."""
    settlements: Settlements | None = None
    """The totals of the table of settlements. Outputs read ``money``, which handles older runs."""
    party_names: dict[str, str] = {}
    """By id, the names that a party's derived id doesn't spell, such as those in other scripts."""
    highlights: Highlights | None = None
    """Further events for the run's story; None up to release 0.7.0."""
    schedule: ScheduleRun | msgspec.UnsetType = msgspec.UNSET
    """Only in a run of the protocol alone, which has no transactions or ledger."""
    fork: Fork | msgspec.UnsetType | None = msgspec.UNSET
    """None unless honest validators executed conflicting blocks; unset up to release 0.9.0, and in
    a run of the protocol alone."""
    code: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    """The fingerprint of each user's class; unset without any, and up to release 0.11.0."""
    hash_seed: int | msgspec.UnsetType = msgspec.UNSET
    """``PYTHONHASHSEED``, if it was fixed in a run of a ``Node`` or an external process."""
    rejected: dict[Rejection, int] | msgspec.UnsetType = msgspec.UNSET
    """The forgeries that nodes rejected, by reason; unset if they were not counted: up to release
    0.11.0, with real processes, and under a user's protocol."""
    unsafe_quorum: UnsafeQuorum | msgspec.UnsetType = msgspec.UNSET
    """Set only if ``consensus.quorum`` was too small for one of the run's validator sets."""

    @property
    def has_unrecorded_fork(self) -> bool:
        """Whether the run ended with a fork, but its release did not record the branches."""
        is_split = any(it.name == "agreement" and not (it.ok or it.repair) for it in self.checks)
        # A run of the protocol alone has no ledgers, so no release records branches for it.
        return is_split and self.fork is msgspec.UNSET and not self.schedule

    @property
    def byzantine(self) -> set[str]:
        """The nodes that count as Byzantine at any time of the run."""
        if self.schedule:
            return set(self.schedule.byzantine)
        return {node for fault in self.faults if fault.hostile for node in fault.nodes}

    @property
    def culprits(self) -> tuple[str, ...]:
        """The validators against which the run recorded signed proof."""
        proven = [*(self.highlights or Highlights()).culprits]
        proven += (line.node for line in self.misbehaviour)
        return all_culprits(proven, self.fork or None)

    @property
    def divergences(self) -> tuple[Divergence, ...]:
        return (self.highlights and self.highlights.divergences) or ()

    @property
    def held_back(self) -> HeldBack | None:
        return (self.highlights and self.highlights.held_back) or None

    @property
    def order_fates(self) -> tuple[OrderFate, ...]:
        return (self.highlights and self.highlights.order_fates) or ()

    @property
    def unserved(self) -> tuple[Unserved, ...]:
        return (self.highlights and self.highlights.unserved) or ()

    @property
    def is_cut_short(self) -> bool:
        """Whether the run stopped before its end, so that more could still have happened."""
        return self.ended in ("interrupted", "failed")

    @property
    def shows_places(self) -> bool:
        """Whether tables show roles and cities; they don't if all nodes are plain and alike."""
        return self.has_assets or len({(node.role, node.city) for node in self.nodes}) > 1

    @property
    def obligations(self) -> Obligations:
        return self.settlement.obligations

    @property
    def value_date(self) -> ValueDate:
        return self.settlement.value_date

    @property
    def money(self) -> Settlements:
        """What was due and what became of it; up to release 0.5.0, only for obligations."""
        return self.settlements or of_obligations(self.obligations)

    @property
    def changes(self) -> Changes | None:
        """The differences from the run without faults; None if the runs were not compared."""
        return self.beside.changes if self.beside and self.faults else None

    @property
    def throughput_ratio(self) -> str:
        """The throughput against that of the run without faults, as text. Early releases stored
        only the two rounded rates."""
        share = self.figures.get("beside_throughput_ppm")
        if share is None and (it := self.beside):
            return percent(it.disturbed.throughput_per_hour, it.undisturbed.throughput_per_hour)
        return percent(share, PPM)

    @property
    def throughput_remark(self) -> str:
        """``throughput_ratio`` beside the two rates. In real days it is not their ratio."""
        ratio, it = self.throughput_ratio, self.beside
        if not (it and self.clock.is_real):
            return ratio
        of_rates = percent(it.disturbed.throughput_per_hour, it.undisturbed.throughput_per_hour)
        return ratio if ratio == of_rates else f"{ratio} final on the day"

    @property
    def measured(self) -> dict[str, Measured]:
        """The figures as they were recorded, in the order of their declaration."""
        bounds = {*self.at_least, *(f"finality_{name}" for name in self.finality_over)}
        bounds |= {"longest_recovery"} if "unrecovered" in self.settlement.market else set()
        found = {}
        for name, metric in METRICS.items():
            if metric.per_asset:
                if self.settlements and (figure := money_figure(name, self.settlements)):
                    found[name] = figure
                continue
            value: Any = self
            for step in (metric.field or f"figures.{name}").split("."):
                value = value.get(step) if isinstance(value, dict) else getattr(value, step)
            if value is not None:
                found[name] = Measured(name, value, name in bounds)
        if self.transactions.offered < self.transactions.submitted:  # not recorded at first
            del found["transactions_offered"]
        return found

    def shown(self, place: Literal["is_listed", "row", "plain"]) -> list[Measured]:
        """The figures worth displaying whose metric sets the field ``place``."""
        return [it for it in worth_showing(self.measured) if getattr(it.metric, place)]

    @property
    def effective_faults(self) -> list[FaultLine]:
        """The faults that had an effect, as they were carried out; charts show only these."""
        return [fault.as_carried_out() for fault in self.faults if not fault.no_effect]

    @property
    def ends_stalled(self) -> bool:
        """Whether liveness is violated, and the measured run ends in an outage."""
        fails = any(check.kind == "liveness" and not check.ok for check in self.checks)
        return fails and any(it.state in OUTAGE_STATES for it in self.service.periods[-1:])

    def waits(self) -> dict[str, str]:
        """Describe what each lagging or view-changing node waits for; in a stall, every node."""
        return {
            node.id: node.waits_for
            for node in self.nodes
            if node.waits_for and (self.ends_stalled or node.lag(self.nodes) or not node.active)
        }

    def is_muted(self, node: NodeLine) -> bool:
        """Whether a present validator has noticed a miscalculation, and was not repaired since."""
        return node.id in self.muted and node in self.nodes and not node.removed

    @property
    def muted(self) -> tuple[str, ...]:
        """The nodes that a noticed miscalculation bars from voting at the end."""
        if self.service.voters:
            return self.service.voters.muted
        return tuple(line.node for line in self.divergences if line.noticed_us is not None)

    def finality(self, name: str) -> str:
        """The latency statistic ``name``, such as p99, as text."""
        return str(self.measured.get(f"finality_{name}") or seconds(None))


def fork_first(summary: RunSummary) -> object:
    """The summary for a JSON encoder. A fork comes before all other fields."""
    return {"fork": None, **msgspec.to_builtins(summary)} if summary.fork else summary


def to_json(summary: RunSummary, *, indent: int = 0) -> str:
    """Serialises the summary as one JSON object, ending in a newline."""
    encoded = msgspec.json.encode(fork_first(summary))
    return (msgspec.json.format(encoded, indent=indent) if indent else encoded).decode() + "\n"


def from_json(text: bytes) -> RunSummary:
    """Parses a summary written by ``to_json``. Raises ``msgspec.MsgspecError`` if it is invalid."""
    summary = decode_json(text, RunSummary)
    lines = tuple(map(_with_subject, summary.expectations))
    return msgspec.structs.replace(summary, expectations=lines)


def _with_subject(line: ExpectationLine) -> ExpectationLine:
    """Fill in an expectation's ``subject`` from its name, for summaries up to release 0.3.0."""
    word = line.name.partition(" ")[0]
    other: Subject = "step" if "." in word else "refusals"
    subject = next((it for it in get_args(Subject) if it == word), other)
    return msgspec.structs.replace(line, subject=line.subject or subject)
