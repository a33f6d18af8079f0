"""The summary of a run as plain values, for ``summary.json``, ``--json`` and the terminal.

The field names are the contract of ``--json``; what is added to them goes at the end of a
struct. Times are microseconds of virtual time unless a name says otherwise.
"""

from __future__ import annotations

from typing import Final, Literal

import msgspec

from chainsim.results.run_folder import FORMAT
from chainsim.simulation.meter import ResourceUse
from chainsim.simulation.status import WorldKind
from chainsim.text.quantities import seconds
from consensus.protocol import DEFAULT

Ending = Literal["settled", "duration", "interrupted", "failed"]
"""Why a run ended: no work was left, its time was up, Ctrl-C, or a bug of ours."""

MOST_CLIENTS: Final = 10

IGNORED: Final = "ignore"
"""What ``expect.safety`` and ``expect.liveness`` say if neither outcome is asked for."""


class Messages(msgspec.Struct, frozen=True, kw_only=True):
    """Counted per receiver; ``by_type`` are those sent."""

    sent: int
    delivered: int
    dropped: int
    by_type: dict[str, int]


class Transactions(msgspec.Struct, frozen=True, kw_only=True):
    """``failed`` are final with another code than OK; ``by_code`` counts the final ones."""

    submitted: int
    final: int
    failed: int
    by_code: dict[str, int]
    offered: int = 0
    """What users wanted done by then; ``submitted`` of it were sent."""
    open: int = 0
    """Of those offered: whose users still wait."""
    without_result: dict[str, int] = {}
    """Of those offered: whose users will never hear, by reason (record ``refused``)."""


class Finality(msgspec.Struct, frozen=True, kw_only=True):
    """From the moment at which a request was due, by its plan, to f+1 equal replies: the time
    within which so many of those were final that had as much time; ``max`` is the longest wait,
    over or not. Time in which the client's own machine was down doesn't count. None if nothing
    became final."""

    p50: int | None = None
    p99: int | None = None
    max: int | None = None


class Wait(msgspec.Struct, frozen=True, kw_only=True):
    """How long requests were held up for one reason, in microseconds."""

    requests: int
    """How many."""
    p50: int
    max: int


class Load(msgspec.Struct, frozen=True, kw_only=True):
    """What users wanted beside what came of it. Rates are those between the first and the last
    such moment, or to the end if any is still to come, faults and pauses included; None of fewer
    than two."""

    offered_per_hour: int | None = None
    """By plan."""
    sent_per_hour: int | None = None
    final_per_hour: int | None = None
    waits_us: dict[str, Wait] = {}
    """By reason. Before a request is sent: client-down, request_window (as many of its client's
    are open as the ledger tells apart), client-cpu; then pool: until a batch holds it."""


class CheckLine(msgspec.Struct, frozen=True, kw_only=True):
    """A property and whether it holds. If it wasn't ``judged``, since the run gave it nothing to
    judge, ``ok`` is true and means nothing, and ``detail`` says why."""

    name: str
    kind: str
    ok: bool
    detail: str
    judged: bool = True
    categories: tuple[str, ...] = ()
    """The classes of its failures, where it tells several apart (``no-quorum``, ``starvation``)."""


class ExpectationLine(msgspec.Struct, frozen=True, kw_only=True):
    """A line of ``[expect]`` and whether it holds."""

    name: str
    ok: bool
    wanted: str
    got: str

    @property
    def asked(self) -> bool:
        """False of what the scenario ignores: ``got`` is told, and counts for nothing."""
        return self.wanted != IGNORED


class MisbehaviourLine(msgspec.Struct, frozen=True, kw_only=True):
    """Proven misbehaviour; ``evidence`` is a file in the run folder."""

    node: str
    kind: str
    evidence: str


class Figure(msgspec.Struct, frozen=True, kw_only=True):
    """One figure that the ledger computed, and the published one where there is one."""

    ours: str
    published: str | None = None

    @property
    def equal(self) -> bool | None:
        """Whether the two agree in every digit; None if nothing was published."""
        return None if self.published is None else self.ours == self.published


class AuctionRow(msgspec.Struct, frozen=True, kw_only=True):
    """One bid: who, how much at which price, what was allotted, and what follows from it."""

    bid: str
    bidder: str
    price: str
    amount: str
    allotted: str
    figures: dict[str, Figure]
    outcome: str = ""
    """bid, rejected, allotted, settled or lapsed."""
    reason: str = ""
    """Code for which it lapsed: E_FUNDS if the cash was missing."""


class Auction(msgspec.Struct, frozen=True, kw_only=True):
    """One auction's result; amounts in millions of the currency, as they are published."""

    series: str
    title: str
    state: str
    source: str
    """Whose figures are beside ours; empty if nobody's."""
    rows: tuple[AuctionRow, ...]
    totals: dict[str, str] = {}

    @property
    def compared(self) -> int:
        """How many figures have a published one beside them."""
        return sum(f.equal is not None for row in self.rows for f in row.figures.values())

    @property
    def differing(self) -> int:
        """How many of those differ."""
        return sum(f.equal is False for row in self.rows for f in row.figures.values())


class Settlement(msgspec.Struct, frozen=True, kw_only=True):
    """What the ledger settled: DvP instructions by state, and auctions."""

    dvp: dict[str, int] = {}
    auctions: tuple[Auction, ...] = ()
    market: dict[str, int] = {}
    """Measures of a market infrastructure (``market_measures``)."""


class Term(msgspec.Struct, frozen=True, kw_only=True):
    """A time with a seat in the committee: the first and the last height that it had a vote on;
    ``until_height`` is None if it has its seat at the end."""

    from_height: int
    until_height: int | None = None


class NodeLine(msgspec.Struct, frozen=True, kw_only=True):
    """Where somebody stands at the end who had a seat in the committee at any time."""

    id: str
    role: str
    city: str
    up: bool
    height: int
    view: int
    active: bool = True
    waits_for: str = ""
    terms: tuple[Term, ...] = ()

    @property
    def came_and_went(self) -> str:
        """When it joined or left, in words; empty if it had its seat all the time."""
        words = []
        for term in self.terms:
            if term.from_height > 1:
                words.append(f"joined at height {term.from_height}")
            if term.until_height is not None:
                words.append(f"left after height {term.until_height}")
        return ", ".join(words)


class FirstViolation(msgspec.Struct, frozen=True, kw_only=True):
    """The earliest breach; ``meaning`` is for people."""

    check: str
    at_us: int
    node: str
    height: int
    meaning: str


class FaultLine(msgspec.Struct, frozen=True, kw_only=True):
    """A fault as it acted; ``until_us`` is None if it never ended."""

    kind: str
    nodes: tuple[str, ...]
    from_us: int
    until_us: int | None = None
    index: int = 0
    """Its place among the scenario's faults."""
    groups: tuple[tuple[str, ...], ...] = ()
    """Of a partition: who was cut off from whom, as the scenario names them."""
    behaviour: str = ""
    """Of hostile nodes: what they did."""
    touched: dict[str, int] = {}
    """How much of what went otherwise because of it."""
    nothing: str = ""
    """Why it did nothing; empty if it did something."""
    began: bool = True
    """False if it never did; then both times are those of the run's end."""
    hostile: bool = False
    """Whether its nodes lie because of it, or lose what they acknowledged."""

    @property
    def who(self) -> str:
        """``a, b``, or of a partition ``a, b | c``."""
        return " | ".join(", ".join(group) for group in self.groups or (self.nodes,))

    @property
    def label(self) -> str:
        """``partition: a, b | c``, ``crash: mof``, ``byzantine (equivocate): sbp``."""
        kind = f"{self.kind} ({self.behaviour})" if self.behaviour else self.kind
        return f"{kind}: {self.who}" if self.who else kind

    @property
    def period(self) -> tuple[str, str]:
        """From when and until when, for people."""
        until = "the end" if self.until_us is None else seconds(self.until_us)
        return (seconds(self.from_us), until) if self.began else ("never", "")


class WatcherLine(msgspec.Struct, frozen=True, kw_only=True):
    """What a light observer had proven to it, up to ``height``; each thing counts once."""

    id: str
    height: int
    receipts: int
    balances: int
    committee_changes: int
    liars: tuple[str, ...] = ()
    """Validators that it caught with a wrong answer."""
    skipped: int = 0
    """Blocks that it believes without having seen their headers, and so their receipts."""
    stopped: str = ""
    """Why it went no further; empty if it did."""


class ClientLine(msgspec.Struct, frozen=True, kw_only=True):
    """How one client was served."""

    id: str
    offered: int
    """What its user wanted done."""
    open: int
    """Of that: what its user still waits for."""
    longest_us: int
    """The longest wait, over or not, as in ``Finality``."""


class Pace(msgspec.Struct, frozen=True, kw_only=True):
    """How well clients were served, of what the workload sends (not of what a fault sends)."""

    submitted: int
    final: int
    throughput_per_hour: int
    """Final transactions, from the first submission to the last that became final."""
    finality_us: Finality
    view_changes: int
    offered: int = 0
    """By plan: ``submitted`` of it were sent."""


class Baseline(msgspec.Struct, frozen=True, kw_only=True):
    """A run, and the same scenario and seed without its faults."""

    disturbed: Pace
    undisturbed: Pace
    digest: str
    """Of the undisturbed run."""


class RunSummary(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that a finished (or interrupted) run has to say."""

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
    """If the scenario asks for it (``expect.beside``)."""
    settling_us: int = 0
    """How long the run went on after its duration, to settle what was open. Of that time only
    safety, money and liveness are judged; all else is as it was at the end of the duration."""
    load: Load = Load()
    clients: tuple[ClientLine, ...] = ()
    """Those that waited longest, at most ``MOST_CLIENTS``, the longest wait first."""
    format: int = FORMAT
    """Of the run folder; summaries of the first releases have none, and are of format 1."""
    finality_over: tuple[str, ...] = ()
    """Those values of ``finality_us`` that are the longest wait so far, as too few requests were
    final: the true value is higher."""
    protocol: str = DEFAULT
    """``consensus.protocol`` of the scenario."""
    world: WorldKind = "simulated"
    resources: tuple[ResourceUse, ...] = ()
    """The load on CPUs, links and disks, settling time included; empty for real processes."""
    notes: tuple[str, ...] = ()
    """Facts that the checks add to the closing line, such as a long outage."""

    @property
    def effective_faults(self) -> list[FaultLine]:
        """Those that did something: pictures show no others."""
        return [fault for fault in self.faults if not fault.nothing]

    def waits(self) -> dict[str, str]:
        """What nodes wait for that aren't level or are between views; if the network stalls, what
        all of them wait for. By name."""
        top = max((node.height for node in self.nodes), default=0)
        stalls = any(check.kind == "liveness" and not check.ok for check in self.checks)
        return {
            node.id: node.waits_for
            for node in self.nodes
            if node.waits_for and (stalls or node.height < top or not node.active)
        }

    def finality(self, name: str) -> str:
        """A value of ``finality_us``, for people."""
        value = getattr(self.finality_us, name)
        return f"over {seconds(value)}" if name in self.finality_over else seconds(value)


def to_json(summary: RunSummary, *, indent: int = 0) -> str:
    """One JSON object, ending in a newline."""
    encoded = msgspec.json.encode(summary)
    return (msgspec.json.format(encoded, indent=indent) if indent else encoded).decode() + "\n"


def from_json(text: bytes) -> RunSummary:
    """Reads what ``to_json`` wrote. Raises ``msgspec.MsgspecError`` for anything else."""
    return msgspec.json.decode(text, type=RunSummary)
