"""The summary of a run as plain values, for ``summary.json``, ``--json`` and the terminal.

The field names are the contract of ``--json``; what is added to them goes at the end of a
struct. Times are microseconds of virtual time unless a name says otherwise.
"""

from __future__ import annotations

from typing import Any, Final, Literal, get_args

import msgspec

from chainsim.checks.base import Stall
from chainsim.results.changes.values import Changes
from chainsim.results.measured import Measured, worth_showing
from chainsim.results.obligations.values import Obligations, ValueDate
from chainsim.results.outcome_values import Outcome
from chainsim.results.run_folder import FORMAT
from chainsim.results.service.periods import OUTAGE_STATES, Service
from chainsim.results.settlement_values import Settlement
from chainsim.results.settlements.values import Settlements, of_obligations
from chainsim.simulation.meter import ResourceUse
from chainsim.simulation.status import WorldKind
from chainsim.text.json_input import decode_json
from chainsim.text.moments import Clock
from chainsim.text.names import shown_node
from chainsim.text.quantities import percent, seconds
from consensus.protocol import DEFAULT
from scenarios.metrics import METRICS
from scenarios.units import PPM

Ending = Literal["settled", "duration", "interrupted", "failed"]
"""Why a run ended: no work was left, its time was up, Ctrl-C, or an internal error."""

Subject = Literal[
    "safety",
    "liveness",
    "min_height",
    "max_view_changes",
    "finality_p99",
    "obligations",
    "culprits",
    "sometimes",
    "halt_alone_never",
    "fork_alone_never",
    "max_downtime_per_year",
    "receipts",
    "balance",
    "metric",
    "step",
    "refusals",
]
"""The key of ``[expect]`` from which an expectation comes; ``step`` for an ``expect_code``."""
OF_WORKLOAD: Final[tuple[Subject, ...]] = ("step", "refusals")

MAX_CLIENTS: Final = 10

IGNORED: Final = "ignore"
"""The value of ``expect.safety`` or ``expect.liveness`` that accepts either outcome."""


class Messages(msgspec.Struct, frozen=True, kw_only=True):
    """Message counts, one per receiver; ``by_type`` counts sent messages."""

    sent: int
    delivered: int
    dropped: int
    by_type: dict[str, int]


class Transactions(msgspec.Struct, frozen=True, kw_only=True):
    """Transaction counts: ``failed`` counts final refusals, ``by_code`` all final results."""

    submitted: int
    final: int
    failed: int
    by_code: dict[str, int]
    offered: int = 0
    """Requests that were due by the end of the run, sent or not."""
    open: int = 0
    """Offered requests that still await a result."""
    without_result: dict[str, int] = {}
    """Offered requests that will never get a result, by reason."""
    executed_without_result: int | msgspec.UnsetType = msgspec.UNSET
    """The number of requests in ``without_result`` that were nevertheless executed."""
    held: int = 0
    """Open requests that still wait for an earlier step of the plan."""

    @property
    def dropped(self) -> int:
        """The requests that their clients gave up, and that are in no block."""
        return sum(self.without_result.values()) - (self.executed_without_result or 0)

    @property
    def repeats(self) -> int:
        """Final requests that only repeated the result of an earlier one with their reference."""
        return self.by_code.get("REPEAT", 0)


class Finality(msgspec.Struct, frozen=True, kw_only=True):
    """Statistics of the time to finality, in microseconds; None if no request was measured."""

    p50: int | None = None
    p99: int | None = None
    max: int | None = None
    mean: int | None = None
    """The mean time to finality; None while requests are open."""


class Wait(msgspec.Struct, frozen=True, kw_only=True):
    """The number of requests delayed for one reason, and their delays in microseconds."""

    requests: int
    p50: int
    max: int


class Load(msgspec.Struct, frozen=True, kw_only=True):
    """Hourly rates of offered, sent and final requests; None with fewer than two requests."""

    offered_per_hour: int | None = None
    sent_per_hour: int | None = None
    final_per_hour: int | None = None
    waits_us: dict[str, Wait] = {}
    """Delays by reason: client-down, request_window, client-cpu, and pool (sent, not proposed)."""


class FindingLine(msgspec.Struct, frozen=True, kw_only=True):
    """One violation of a check; ``text`` includes its time and place."""

    at_us: int
    node: str
    height: int
    category: str
    text: str
    stall: Stall | None = None
    """The structured details of a finding about missing progress; None for other findings."""


class CheckLine(msgspec.Struct, frozen=True, kw_only=True):
    """A check's verdict. Unless ``judged``, ``ok`` is vacuously true and ``detail`` says why."""

    name: str
    kind: str
    ok: bool
    detail: str
    judged: bool = True
    categories: tuple[str, ...] = ()
    """The categories of the check's failures, such as ``no-quorum``."""
    applicable: bool = True
    """False if the property means nothing for the protocol; it is then not ``judged`` either."""
    findings: tuple[FindingLine, ...] = ()
    """A bounded selection of the violations that prefers distinct ones."""
    findings_omitted: int = 0
    """The number of violations that ``findings`` leaves out."""
    doubt: str = ""
    """A warning that the run's closing line shows first, although the check passes."""
    repair: str | msgspec.UnsetType = msgspec.UNSET
    reverted: bool | msgspec.UnsetType = msgspec.UNSET

    @property
    def abstention(self) -> str:
        """The label for a check without a verdict: not judged, or not applicable."""
        return "not judged" if self.applicable else "not applicable"


class Shown(msgspec.Struct, frozen=True):
    """The two sides of an expectation as people read them, with separators and units."""

    wanted: str
    got: str


class ExpectationLine(msgspec.Struct, frozen=True, kw_only=True):
    """One expectation of the scenario and whether it was met."""

    name: str
    ok: bool
    wanted: str
    got: str
    applicable: bool = True
    """False if the protocol doesn't show what is expected; ``ok`` is then vacuously true."""
    subject: Subject | None = None
    readable: Shown | msgspec.UnsetType = msgspec.UNSET
    """Set where it differs from ``wanted`` and ``got``, which are in a scenario's notation."""

    @property
    def shown(self) -> Shown:
        """What was wanted and what the run gave, for people."""
        return self.readable or Shown(self.wanted, self.got)

    @property
    def asked(self) -> bool:
        """Whether the expectation counts: False if it is ignored or not applicable."""
        return self.applicable and self.wanted != IGNORED


class MisbehaviourLine(msgspec.Struct, frozen=True, kw_only=True):
    """Proven misbehaviour; ``evidence`` is a file in the run folder."""

    node: str
    kind: str
    evidence: str


class Term(msgspec.Struct, frozen=True, kw_only=True):
    """The heights during which a node was a validator; ``until_height`` is None if it still is."""

    from_height: int
    until_height: int | None = None


class NodeLine(msgspec.Struct, frozen=True, kw_only=True):
    """The final state of a validator, past or present, or of a full observer."""

    id: str
    role: str
    city: str
    up: bool
    height: int
    view: int
    active: bool = True
    waits_for: str = ""
    terms: tuple[Term, ...] = ()
    untraced: bool | msgspec.UnsetType = msgspec.UNSET
    """True if no trace shows the node's final state; ``up`` is then false, and means nothing."""
    standing: str | msgspec.UnsetType = msgspec.UNSET
    """Why a deployed node need not follow the chain: "stopped" or "not admitted"."""
    name: str = ""
    """The full name, if the scenario gives one."""

    @property
    def removed(self) -> bool:
        return bool(self.terms) and self.terms[-1].until_height is not None

    @property
    def came_and_went(self) -> str:
        """Text saying when the validator joined or left; empty if it did neither."""
        words = []
        for term in self.terms:
            if term.from_height > 1:
                words.append(f"joined at height {term.from_height}")
            if term.until_height is not None:
                words.append(f"left after height {term.until_height}")
        return ", ".join(words)


class ClaimLine(msgspec.Struct, frozen=True):
    """One of two claims that contradict each other; ``value`` is JSON text."""

    node: str
    at_us: int
    key: str
    value: str


class FirstViolation(msgspec.Struct, frozen=True, kw_only=True):
    """The earliest violation of a run; ``meaning`` explains it in plain words."""

    check: str
    at_us: int
    node: str
    height: int
    meaning: str
    stall: Stall | None = None
    claims: tuple[ClaimLine, ...] = ()


class FaultLine(msgspec.Struct, frozen=True, kw_only=True):
    """One active period of a fault; ``until_us`` is None if it never ended."""

    kind: str
    nodes: tuple[str, ...]
    from_us: int
    until_us: int | None = None
    index: int = 0
    """The index in the scenario's faults."""
    groups: tuple[tuple[str, ...], ...] = ()
    """The sides of a partition, as the scenario names them."""
    behaviour: str = ""
    touched: dict[str, int] = {}
    """Counts of the fault's effects, by kind."""
    nothing: str = ""
    """The reason why the fault had no effect; empty if it had one."""
    began: bool = True
    """False if the fault never started; both times are then the run's end."""
    hostile: bool = False
    """Whether the fault makes its nodes count as Byzantine."""
    targets: tuple[str, ...] = ()
    """The nodes as the scenario selects them, such as ``city:Manila``."""
    note: str = ""
    """Why the fault lasts longer than the scenario says."""

    @property
    def places(self) -> tuple[str, ...]:
        """The cities that the fault hits, if the scenario selects its nodes by city alone."""
        selected = [target.partition(":") for target in self.targets]
        by_city = all(kind == "city" and city for kind, _, city in selected)
        return tuple(city for _, _, city in selected) if by_city and not self.groups else ()

    @property
    def sides(self) -> list[list[str]]:
        """The names of the affected nodes or cities; of each side, for a partition."""
        return [[*map(shown_node, side)] for side in self.groups or (self.places or self.nodes,)]

    @property
    def who(self) -> str:
        """The affected nodes: ``a, b``, or ``a, b | c`` for a partition."""
        return " | ".join(map(", ".join, self.sides))

    @property
    def label(self) -> str:
        """The fault's display label, such as ``crash: mof`` or ``byzantine (equivocate): sbp``."""
        kind = f"{self.kind} ({self.behaviour})" if self.behaviour else self.kind
        return f"{kind}: {self.who}" if self.who else kind

    def period(self, clock: Clock) -> tuple[str, str]:
        """The start and end, formatted for display."""
        until = "the end" if self.until_us is None else clock.at(self.until_us)
        return (clock.at(self.from_us), until) if self.began else ("never", "")


class WatcherLine(msgspec.Struct, frozen=True, kw_only=True):
    """Counts of the distinct proofs that a light observer verified up to ``height``."""

    id: str
    height: int
    receipts: int
    balances: int
    committee_changes: int
    liars: tuple[str, ...] = ()
    """Validators that sent the observer an invalid answer."""
    skipped: int = 0
    """Blocks whose headers and receipts the observer did not see."""
    stopped: str = ""
    """The reason why the observer stopped; empty if it didn't."""


class ClientLine(msgspec.Struct, frozen=True, kw_only=True):
    """One client's counts of offered and open requests, and its longest wait."""

    id: str
    offered: int
    open: int
    longest_us: int
    """The longest wait, finished or not, with nothing left out."""


class Pace(msgspec.Struct, frozen=True, kw_only=True):
    """Throughput and latency of the workload's requests, excluding those that faults send."""

    submitted: int
    final: int
    throughput_per_hour: int
    """The hourly rate of final transactions, from the first submission to the last result."""
    finality_us: Finality
    view_changes: int
    offered: int = 0
    """Requests that were due, sent or not."""
    finality_over: tuple[str, ...] = ()
    """The fields of ``finality_us`` that are only lower bounds."""

    def finality(self, name: str) -> str:
        """The latency statistic ``name``, such as p99, as text."""
        value = getattr(self.finality_us, name)
        figure = Measured(f"finality_{name}", value, name in self.finality_over)
        return seconds(None) if value is None else str(figure)


class Baseline(msgspec.Struct, frozen=True, kw_only=True):
    """A comparison of a run with the same scenario and seed without faults."""

    disturbed: Pace
    undisturbed: Pace
    digest: str
    """The digest of the fault-free run."""
    changes: Changes | None = None
    """The balances and receipts that differ; None without assets, and up to release 0.4.0."""


class RunSummary(msgspec.Struct, frozen=True, kw_only=True):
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
    """Every known figure, by its name in ``scenarios.metrics``; empty up to release 0.3.0."""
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
    def measured(self) -> dict[str, Measured]:
        """The figures as they were recorded, in the order of their declaration."""
        bounds = {*self.at_least, *(f"finality_{name}" for name in self.finality_over)}
        bounds |= {"longest_recovery"} if "unrecovered" in self.settlement.market else set()
        found = {}
        for name, metric in METRICS.items():
            value: Any = self
            for step in (metric.field or f"figures.{name}").split("."):
                value = value.get(step) if isinstance(value, dict) else getattr(value, step)
            if value is not None:
                found[name] = Measured(name, value, name in bounds)
        if self.transactions.offered < self.transactions.submitted:  # not recorded at first
            del found["transactions_offered"]
        return found

    def shown(self, place: Literal["label", "row", "plain"]) -> list[Measured]:
        """The figures worth displaying whose metric has a label in the field ``place``."""
        return [it for it in worth_showing(self.measured) if getattr(it.metric, place)]

    @property
    def effective_faults(self) -> list[FaultLine]:
        """The faults that had an effect; charts show only these."""
        return [fault for fault in self.faults if not fault.nothing]

    @property
    def ends_stalled(self) -> bool:
        """Whether liveness is violated, and the measured run ends in an outage."""
        fails = any(check.kind == "liveness" and not check.ok for check in self.checks)
        return fails and any(it.state in OUTAGE_STATES for it in self.service.periods[-1:])

    def waits(self) -> dict[str, str]:
        """Describe what each lagging or view-changing node waits for; in a stall, every node."""
        top = max((node.height for node in self.nodes), default=0)
        return {
            node.id: node.waits_for
            for node in self.nodes
            if node.waits_for and (self.ends_stalled or node.height < top or not node.active)
        }

    def finality(self, name: str) -> str:
        """The latency statistic ``name``, such as p99, as text."""
        return str(self.measured.get(f"finality_{name}") or seconds(None))


def to_json(summary: RunSummary, *, indent: int = 0) -> str:
    """Serialises the summary as one JSON object, ending in a newline."""
    encoded = msgspec.json.encode(summary)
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
