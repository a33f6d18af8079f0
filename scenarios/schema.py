"""The shape of a scenario file: immutable structs, one for each table.

What is said here of a field is what ``chainsim schema`` prints and what the loader checks.
Durations are integer microseconds, probabilities parts per million (see ``scenarios.units``).
The structs hold values that were checked one by one; that they fit together (names that
exist, a window of two checkpoints) is the business of ``scenarios.loader``.
"""

from __future__ import annotations

import datetime
from collections.abc import Collection
from decimal import Decimal
from typing import Annotated, Any, Literal

import msgspec

from consensus.protocol import DEFAULT
from scenarios.expect_spec import Expect
from scenarios.explore_spec import Explore
from scenarios.faults import Fault
from scenarios.genesis_spec import GenesisSpec
from scenarios.syntax.conversion import entries, whole
from scenarios.table import Name, Positive, Role, Table
from scenarios.units import (
    Bandwidth,
    Duration,
    Probability,
    takes_file,
)
from scenarios.workload import Workload


class Calendar(Table, frozen=True, kw_only=True):
    """Business time."""

    start: datetime.date | None = None
    """Business date of the first DAY_OPEN. Left out: 2026-01-05, or, if the calendar of genesis
    lacks that year, the first business day that it has after the last exchange rate of genesis."""
    day: Duration = 20_000_000
    """Virtual time of one business day. Market measures are scaled by it."""


class Consensus(Table, frozen=True, kw_only=True):
    """The protocol and its tuning; the same for all validators."""

    protocol: str = DEFAULT
    """``pbft``, or a protocol of your own as ``package.module:Name``."""
    block_max_txs: Positive = 200
    """The most transactions in one block."""
    block_interval: Duration = 100_000
    """The shortest time between two proposals of a primary, unless a block is full. A longer one
    gives fewer and larger blocks."""
    checkpoint_interval: Positive = 10
    """K: validators take a checkpoint every so many blocks."""
    window: Positive = 20
    """L: how many blocks may be in progress above the last checkpoint; at least twice
    ``checkpoint_interval``."""
    request_timeout: Duration = 2_000_000
    """How long a request may wait for its execution before validators replace the primary. A client
    sends a request again after the same time."""
    view_change_timeout: Duration = 2_000_000
    """How long a new view may take until it executes a request, before validators go to the next
    one. It doubles with each view that fails."""
    status_interval: Duration = 1_000_000
    """How often a validator that lacks messages says so, and asks again; above twice the largest
    round trip."""
    signatures: Literal["ed25519", "fast"] = "ed25519"
    """``ed25519``, or ``fast``: a keyed hash that nobody inside the simulation can forge. Runs are
    quicker, and the charged CPU time is the same."""
    tuning: dict[str, Any] | None = None
    """Settings that only this protocol has, if it declares any. PBFT has none."""


class ConstantLatency(Table, frozen=True, kw_only=True, tag_field="kind", tag="constant"):
    """Every message takes ``value`` one way."""

    value: Duration
    """How long each message takes, one way."""


class UniformLatency(Table, frozen=True, kw_only=True, tag_field="kind", tag="uniform"):
    """Evenly between ``low`` and ``high``, one way."""

    low: Duration
    """The shortest latency, one way."""
    high: Duration
    """The longest latency, one way."""


class NormalLatency(Table, frozen=True, kw_only=True, tag_field="kind", tag="normal"):
    """Normal with ``mean`` and ``deviation``, one way; never below zero."""

    mean: Duration
    """The mean latency, one way."""
    deviation: Duration
    """Its standard deviation."""


class LognormalLatency(Table, frozen=True, kw_only=True, tag_field="kind", tag="lognormal"):
    """Log-normal with ``median`` and 99th percentile ``p99``, one way."""

    median: Duration
    """The median latency, one way."""
    p99: Duration
    """Its 99th percentile."""


class ExponentialLatency(Table, frozen=True, kw_only=True, tag_field="kind", tag="exponential"):
    """``floor`` plus an exponential with ``mean``, one way."""

    mean: Duration
    """The mean of what is added to ``floor``."""
    floor: Duration = 0
    """The shortest latency, one way."""


class LatencyPair(Table, frozen=True, kw_only=True, rename={"from_": "from"}):
    """A latency from one city to another."""

    from_: str
    """The sender's city."""
    to: str
    """The receiver's city."""
    ms: Decimal
    """Milliseconds."""


class MatrixLatency(Table, frozen=True, kw_only=True, tag_field="kind", tag="matrix"):
    """Latencies between cities. A pair that is given in one direction only holds in both."""

    measured: Literal["one-way", "round-trip"]
    """What the times are of."""
    pairs: tuple[LatencyPair, ...]
    """Every two cities."""


Latency = (
    ConstantLatency
    | UniformLatency
    | NormalLatency
    | LognormalLatency
    | ExponentialLatency
    | MatrixLatency
)


class Network(Table, frozen=True, kw_only=True):
    """Links between all nodes; faults change single ones."""

    latency: Annotated[str | Latency, takes_file("latency")] = "pakistan-gulf"
    """A shipped matrix of cities by its name, or a table with a ``kind`` of distribution."""
    jitter: Probability = 100_000
    """How much a message is delayed beyond its latency: this share of the latency, times an
    exponential draw."""
    loss: Probability = 0
    """The share of messages that are lost."""
    duplicate: Probability = 0
    """The share of messages that arrive twice."""
    reorder: Probability = 0
    """The share of messages that take a second latency, so that later ones overtake them."""
    bandwidth: Bandwidth = 100_000_000
    """Of each sender's network card: its messages leave one after the other."""


class Cpu(Table, frozen=True, kw_only=True):
    """Modelled cost of work, charged in virtual time."""

    sign: Duration = 60
    """CPU time of one signature."""
    verify: Duration = 150
    """CPU time to verify one signature."""
    execute: Duration = 20
    """CPU time to execute one transaction."""


class Disk(Table, frozen=True, kw_only=True):
    """Modelled disk."""

    fsync: Duration = 2000
    """How long one fsync takes."""
    rewrite_after: Positive = 512
    """How many blocks and transactions a validator appends to its file of blocks before it compacts
    the file, at the next stable checkpoint."""


class Validator(Table, frozen=True, kw_only=True):
    """One validator; several of one file share nothing but the network."""

    id: Name
    """Its name in the scenario, the summary and the trace."""
    name: str = ""
    """What it is called in full, for people."""
    role: Role = "other"
    """Which institution it is. Faults (``role:exchange``) and ``halt_alone_never`` refer to it."""
    city: str = "islamabad"
    """Where it runs: latencies of a city matrix depend on it."""
    owner: str = ""
    """Who controls it, if several validators have one owner: ``chainsim seats`` counts them."""


class Observer(Validator, frozen=True, kw_only=True):
    """A node without a vote: it executes all that validators do, or (``light``) nothing."""

    light: bool = False
    """It executes nothing and keeps no ledger; it accepts only what is proven to it, and can never
    become a validator."""
    watch: tuple[str, ...] = ()
    """Of a light observer: the accounts and parties whose balances and receipts it asks for."""
    max_age: Duration = 1_209_600_000_000
    """Of a light observer: the oldest checkpoint from which it continues."""


class Scenario(Table, frozen=True, kw_only=True):
    """A whole scenario file."""

    schema: Literal[1] = 1
    """The version of this format."""
    name: Name
    """Names the scenario, and the folder of its runs."""
    title: str = ""
    """One line that says what happens."""
    description: str = ""
    """What the scenario shows, and why it matters."""
    tags: tuple[Name, ...] = ()
    """Words by which ``chainsim list --tag`` finds it."""
    seed: Annotated[int, msgspec.Meta(ge=0, le=2**63 - 1)] = 1
    """All chance in a run follows from it: one seed, one execution."""
    duration: Duration
    """Virtual time at which the run ends at the latest. It ends sooner once all work is done."""
    calendar: Calendar = Calendar()
    """Business time."""
    consensus: Consensus = Consensus()
    """The protocol and its settings."""
    network: Network = Network()
    """The links between all nodes. Faults change single ones."""
    cpu: Cpu = Cpu()
    """Modelled costs of CPU work."""
    disk: Disk = Disk()
    """The modelled disk."""
    validators: tuple[Validator, ...]
    """Who validates, in the order in which they become primary; or a number."""
    cities: tuple[str, ...] = ()
    """Where validators run that name no city: the first in the first one, and so on, in turn. Left
    out: in islamabad."""
    observers: tuple[Observer, ...] = ()
    """Nodes that follow the chain without a vote. ``add-validator`` can make one a validator,
    unless it is a light one."""
    genesis: GenesisSpec = GenesisSpec()
    """What the ledger holds before the first block."""
    workload: tuple[Workload, ...] = ()
    """What clients do."""
    faults: tuple[Fault, ...] = ()
    """What goes wrong."""
    expect: Expect = Expect()
    """The expected outcome of the run."""
    explore: Explore | None = None
    """The faults that ``chainsim explore`` draws in addition to ``faults``."""


def seats(scenario: Scenario) -> list[Validator]:
    """The validators whose tables could be read (all of them, of a scenario that loaded)."""
    validators = entries("validators", scenario.validators, Validator)
    return [validator for _, validator in validators if whole(validator.id)]


def followers(scenario: Scenario) -> list[Observer]:
    """The observers that execute everything, of those whose tables could be read."""
    observers = entries("observers", scenario.observers, Observer)
    return [o for _, o in observers if whole(o.id) and o.light is not True]


def light_observers(scenario: Scenario) -> list[Observer]:
    """The observers that execute nothing, of those whose tables could be read."""
    observers = entries("observers", scenario.observers, Observer)
    return [o for _, o in observers if whole(o.id) and o.light is True]


def ledger_nodes(scenario: Scenario) -> list[Validator]:
    """All who keep the ledger: validators in proposer order, then observers (no light ones)."""
    return [*seats(scenario), *followers(scenario)]


def selected(scenario: Scenario, selector: str) -> list[str] | None:
    """Those of ``ledger_nodes`` that a fault's selector is sure to mean; None: the run decides."""
    kind, _, value = selector.partition(":")
    if selector == "primary" or (kind == "random" and value):
        return None
    if kind in ("role", "city") and value:
        return [node.id for node in ledger_nodes(scenario) if getattr(node, kind) == value]
    return [node.id for node in ledger_nodes(scenario) if node.id == selector]


def client_id(party: str, validators: Collection[str]) -> str:
    """The node that speaks for a party: of one that is a validator too, its desk."""
    return f"{party}.desk" if party in validators else party
