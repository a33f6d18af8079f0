"""The summary of a run as plain values, for ``summary.json``, ``--json`` and the terminal.

The field names are the contract of ``--json``, so new fields go at the end of a struct, and
summaries of earlier releases must still load. Times are microseconds of virtual time unless a name
says otherwise.

A *figure* is a named measurement, such as ``uptime_ppm``. A *step* is a planned transaction, and
an *order* is an authority's ruling, such as a freeze. A *run of the protocol alone* has no ledger
and no clients. A struct whose name ends in ``Line`` is one row of a list in the summary.
"""

from typing import Any, Literal, get_args

import msgspec

from chainsim.checks.contract_figure import ContractFigure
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
from chainsim.results.values.money.totals import Settlements, totals_from_obligations
from chainsim.results.values.nodes import FaultLine, NodeLine, Term, WatcherLine
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.reserves import Shortfall
from chainsim.results.values.schedule import ScheduleRun
from chainsim.results.values.service.periods import OUTAGE_STATES, Service
from chainsim.results.values.settings_changes import SettingsChange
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
from consensus.accountability.rejections import Rejection
from consensus.declaring.lookup import DEFAULT
from scenarios.tables.metrics import LOAD_PERCENTILES, METRICS, OF_SERVICE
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
    "from_json",
    "summary_with_fork_first",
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
    """The scenario's name."""
    seed: int
    """The seed of the run."""
    digest: str
    """The SHA-256 hash of the trace."""
    ok: bool
    """Whether the exit code is 0."""
    exit_code: int
    """The exit code of the process."""
    virtual_time_us: int
    """When the run ended."""
    wall_s: float
    """The wall time in seconds. Only this and ``run_dir`` differ between equal runs."""
    height: int
    """The height of the agreed chain."""
    views: dict[str, int]
    """The view of each validator, by its ``id``."""
    view_changes: int
    """The number of new views that at least one validator entered."""
    messages: Messages
    """``sent``, ``delivered``, ``dropped`` (per receiver), and the sent messages ``by_type``; a
    message that arrives twice is delivered twice."""
    transactions: Transactions
    """The counts of transactions."""
    finality_us: Finality
    """The figures ``finality_p50``, ``finality_p99``, ``finality_max`` and ``finality_mean`` as
    ``p50``, ``p99``, ``max`` and ``mean``; None if unknown."""
    checks: tuple[CheckLine, ...]
    """The verdict of each check."""
    expectations: tuple[ExpectationLine, ...]
    """The result of each expectation."""
    misbehaviour: tuple[MisbehaviourLine, ...]
    """For each proven case: ``node``, ``kind``, and the ``evidence`` file."""
    state_root: str
    """The hash of the ledger's state after the last agreed block."""
    settlement: Settlement
    """Trades, auctions, obligations and queues, and the measures of the market."""
    run_dir: str
    """The run folder; if its path is absolute, the file stores only the folder's name."""
    version: str
    """The version of chainsim."""
    title: str = ""
    """The scenario's title."""
    ended: Ending = "settled"
    """``settled`` (no work left), ``duration``, ``interrupted`` or ``failed``."""
    nodes: tuple[NodeLine, ...] = ()
    """Each node that was ever a validator."""
    faults: tuple[FaultLine, ...] = ()
    """Each period of a fault."""
    first_violation: FirstViolation | None = None
    """The earliest violation; None if all holds."""
    finality_stages_us: dict[str, int] = {}
    """The median time of each stage on a request's way to finality, in their order. The full
    summary prints them in the row *median steps*. Their sum can differ from the median finality."""
    watchers: tuple[WatcherLine, ...] = ()
    """What each light observer verified."""
    beside: Baseline | None = None
    """None unless the scenario has ``expect.beside``. Compares this run (``disturbed``) with the
    same run without faults (``undisturbed``, with its ``digest``): ``offered``, ``submitted``,
    ``final``, ``throughput_per_hour``, ``finality_us`` and ``view_changes``, for the transactions
    of the workload. With assets, ``changes`` has what the faults changed."""
    settling_us: int = 0
    """How long the run continued after ``duration``, so that open requests could finish. Only
    safety, money and liveness are checked in that time."""
    load: Load = Load()
    """The rates of requests, their waits, and the outcome of each workload that has a rate."""
    clients: tuple[ClientLine, ...] = ()
    """The ten clients that waited longest: ``id``, requests ``offered`` and still ``open``, and the
    longest wait, including the client's downtime (``longest_us``)."""
    format: int = FORMAT
    """The run folder's format version; a summary without one has format 1."""
    finality_over: tuple[str, ...] = ()
    """The fields of ``finality_us`` that are only lower bounds, because requests are open."""
    protocol: str = DEFAULT
    """The consensus protocol, as the scenario names it."""
    world: WorldKind = "simulated"
    """``simulated``, or ``processes`` of a real network."""
    resources: tuple[ResourceUse, ...] = ()
    """For each ``node`` and ``resource`` (``cpu``, ``link``, ``disk``; ``downlink`` if it has a
    limit): the busy share ``busy_ppm``, the longest queueing delay ``max_wait_us``, and the busy
    time while saturated, ``saturated_us``. The lists ``busy_series_ppm`` and ``wait_series_us``
    give the busy share and longest delay for each interval of ``window_us``. All cover the time
    until the simulation stopped, which is before ``virtual_time_us`` if no work was left. Empty for
    real processes."""
    notes: tuple[str, ...] = ()
    """Remarks that are printed with the verdict, such as a long outage or too short a time-out."""
    service: Service = Service()
    """The service timeline. Up to release 0.2.0, it is empty."""
    view_changes_attempted: int = 0
    """The views that any validator tried to change to, including those that nobody entered."""
    rules_version: int = 1
    """The version of the ledger's rules in the chain's genesis."""
    figures: dict[str, int] = {}
    """Every known figure, by its name. Up to release 0.3.0, it is empty."""
    at_least: tuple[str, ...] = ()
    """The figures that are only lower bounds."""
    observers: tuple[NodeLine, ...] = ()
    """Like ``nodes``, for the full observers that were never validators."""
    clock: Clock = Clock()
    """The calendar: the ``first`` date, the day's length ``day_us``, the ``closed`` dates, the
    ``weekend`` (0 is Monday), and the times at which business days open (``openings_us``)."""
    # To read the verdict, call ``outcome_of``: it also works for older runs, which lack this field.
    outcome: Outcome | None = None
    """The verdict, stored for programs."""
    warnings: tuple[str, ...] = ()
    """Doubts about the scenario's data files, or about the steps of its schedule."""
    has_assets: bool = True
    """False if the ledger can hold no money or securities; outputs then don't mention them. Such a
    run skips the checks of the kind ``money``, including their audit of changes to the validator
    set."""
    # To read the totals, use ``money``: it also works for older runs, which lack this field.
    settlements: Settlements | None = None
    """The totals of the table of settlements. Fields that end in ``at_least`` mark lower bounds,
    and a field that would be empty may be absent."""
    party_names: dict[str, str] = {}
    """The names of parties by id, only where the id has lost letters of the name, as with other
    scripts."""
    highlights: Highlights | None = None
    """The events from which the summary's text is written. Among them are ``receipts`` by type and
    code, ``acts`` (authorities' orders, refused transactions, changes of custodian, and allotments
    cancelled at a limit), the limits on holders that the run ends above (``above_limits``),
    ``reconfigurations``, ``withdrawn_admissions``, ``licence_changes``, the final ``custody`` of
    suspended and revoked exchanges, the holdings that are stranded only because of faults
    (``stranded_by_faults``), what new custodians have ``taken_over``, site switches (``moves``),
    ``unserved`` parties and ``divergences``. ``membership_votes`` has the changes that Byzantine
    validators opposed or had to sign, and ``shortfalls`` the periods in which a vault's stock
    didn't cover its tokens. ``unplanned`` has the coupons and redemptions that fell due only
    because ``--fault`` lengthened the run. ``settings_changes`` has each change of the consensus
    ``settings``: when it took effect (``at_us``; null if never), the ``waits`` and ``stops``
    ``before`` and ``after`` it, and the waits ``spanning`` it. ``above_cap`` says when the
    tokens' market value exceeded the cap, when it peaked, where it ended, and its ``causes``.
    ``chainsim/results/values/highlights.py`` describes them all. Up to release 0.7.0, it is
    None."""
    schedule: ScheduleRun | msgspec.UnsetType = msgspec.UNSET
    """Only in a run of the protocol alone, which has no transactions and stores no blocks.
    ``steps`` counts the schedule's steps, ``skipped`` counts the impossible ones, and
    ``first_skipped`` is the position of the first of these. ``byzantine`` lists the Byzantine
    nodes. ``has_decided`` says whether every honest node decided a new index after the steps.
    ``account`` lists what each node did."""
    fork: Fork | msgspec.UnsetType | None = msgspec.UNSET
    """None unless honest validators executed conflicting blocks; unset in a run of the protocol
    alone. In JSON, a fork is the first field. Up to release 0.9.0, it is unset."""
    code: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    """A hash of the code of each class that the user supplied; unset without any. Up to release
    0.11.0, it is unset."""
    hash_seed: int | msgspec.UnsetType = msgspec.UNSET
    """``PYTHONHASHSEED``, if it was fixed in a run of a ``Node`` or an external process."""
    rejected: dict[Rejection, int] | msgspec.UnsetType = msgspec.UNSET
    """The forgeries that nodes rejected, by reason; unset if they were not counted: with real
    processes, and under a user's protocol. Up to release 0.11.0, it is unset."""
    unsafe_quorum: UnsafeQuorum | msgspec.UnsetType = msgspec.UNSET
    """Set only if ``consensus.quorum`` was too small for one of the run's validator sets. It has
    the ``setting``, the number of ``validators``, the ``votes`` that decide, and the votes
    ``needed`` for safety."""
    leaders: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """The ids that ``consensus.leaders`` stands for at the start, in the order of their turns;
    unset without that list. While none of them is a validator (see ``service.voters``), any
    validator may lead."""
    contract_figures: dict[str, ContractFigure] | msgspec.UnsetType = msgspec.UNSET
    """The contracts' figures, by names of the form ``CONTRACT.FIGURE``; unset without any. Each has
    its ``kind`` (``money``, ``duration`` or ``number``), ``unit``, the ``asset`` of money, the
    ``value`` at the end, and a ``history`` of at most about 200 pairs of time and value. A value is
    an exact decimal string, of major units or microseconds, or null if nothing was measured."""

    @property
    def has_unrecorded_fork(self) -> bool:
        """Whether the run ended with a fork, but its release did not record the branches."""
        is_split = any(
            check.name == "agreement" and not (check.ok or check.repair) for check in self.checks
        )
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
    def has_untested_order(self) -> bool:
        """Whether a fault delayed an authority's order so that the run didn't test it as planned.
        For example, a payment ran before a late freeze, or was refused only because the simulator
        held it back until the freeze arrived."""
        return self.held_back is not None and self.held_back.leaves_order_untested

    @property
    def order_fates(self) -> tuple[OrderFate, ...]:
        return (self.highlights and self.highlights.order_fates) or ()

    @property
    def shortfalls(self) -> tuple[Shortfall, ...]:
        return (self.highlights and self.highlights.shortfalls) or ()

    @property
    def settings_changes(self) -> tuple[SettingsChange, ...]:
        return (self.highlights and self.highlights.settings_changes) or ()

    @property
    def unserved(self) -> tuple[Unserved, ...]:
        return (self.highlights and self.highlights.unserved) or ()

    @property
    def is_cut_short(self) -> bool:
        """Whether the run stopped before its end, so that more could still have happened."""
        return self.ended in ("interrupted", "failed")

    @property
    def shows_places(self) -> bool:
        """Whether tables show roles and cities. They don't if the ledger has no assets and all
        nodes have the same role and city."""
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
        return self.settlements or totals_from_obligations(self.obligations)

    @property
    def changes(self) -> Changes | None:
        """The differences from the run without faults; None if the runs were not compared."""
        return self.beside.changes if self.beside and self.faults else None

    @property
    def throughput_ratio(self) -> str:
        """The throughput against that of the run without faults, as text. Early releases stored
        only the two rounded rates."""
        share = self.figures.get("beside_throughput_ppm")
        if share is None and (baseline := self.beside):
            return percent(
                baseline.disturbed.throughput_per_hour, baseline.undisturbed.throughput_per_hour
            )
        return percent(share, PPM)

    @property
    def throughput_remark(self) -> str:
        """``throughput_ratio``, to be printed next to the two rates.

        With 24-hour days, the ratio counts only transactions that became final on their own day.
        If that differs from the ratio of the two rates, the text says so.
        """
        ratio, baseline = self.throughput_ratio, self.beside
        if not (baseline and self.clock.is_real):
            return ratio
        of_rates = percent(
            baseline.disturbed.throughput_per_hour, baseline.undisturbed.throughput_per_hour
        )
        return ratio if ratio == of_rates else f"{ratio} final on the day"

    @property
    def measured(self) -> dict[str, Measured]:
        """The figures as they were recorded, in the order of their declaration."""
        bounds = {*self.at_least, *(f"finality_{name}" for name in self.finality_over)}
        bounds |= {"longest_recovery"} if "unrecovered" in self.settlement.market else set()
        figures = {}
        for name, metric in METRICS.items():
            if metric.per_asset:
                if self.settlements and (figure := money_figure(name, self.settlements)):
                    figures[name] = figure
                continue
            value: Any = self
            for step in (metric.field or f"figures.{name}").split("."):
                value = value.get(step) if isinstance(value, dict) else getattr(value, step)
            if value is not None:
                figures[name] = Measured(name, value, name in bounds)
        # Early releases didn't record the offered transactions, so the count is too low to be true.
        if self.transactions.offered < self.transactions.submitted:
            del figures["transactions_offered"]
        return figures

    @property
    def displayed(self) -> dict[str, Measured]:
        """``measured``, but without the load's percentiles if the run had no steady load. They then
        serve only limits, and their labels would mislead."""
        hidden = () if self.load.steady else LOAD_PERCENTILES.values()
        return {name: figure for name, figure in self.measured.items() if name not in hidden}

    def shown(self, place: Literal["is_listed", "row", "plain"]) -> list[Measured]:
        """The figures to display in one part of the output. ``place`` is "is_listed" for full
        lists, "row" for the summary and dashboard, or "plain" for non-technical text."""
        return [figure for figure in worth_showing(self.displayed) if getattr(figure.metric, place)]

    @property
    def effective_faults(self) -> list[FaultLine]:
        """The faults that had an effect, as they were carried out."""
        return [fault.as_carried_out() for fault in self.faults if not fault.no_effect]

    def service_note(self, figure: str) -> str:
        """The words to append to a ``figure`` of the service that no probe has measured, so that
        it has only the outages that the run's requests met; else empty."""
        is_unprobed = not self.service.probe and any(fault.began for fault in self.faults)
        is_known = figure in OF_SERVICE and figure in self.measured
        return " (as met by requests)" if is_unprobed and is_known else ""

    @property
    def ends_stalled(self) -> bool:
        """Whether liveness is violated, and the measured run ends in an outage."""
        fails = any(check.kind == "liveness" and not check.ok for check in self.checks)
        return fails and any(period.state in OUTAGE_STATES for period in self.service.periods[-1:])

    def waits(self) -> dict[str, str]:
        """Describe what each lagging or view-changing node waits for; in a stall, every node."""
        return {
            node.id: node.waits_for
            for node in self.nodes
            if node.waits_for and (self.ends_stalled or node.lag(self.nodes) or not node.active)
        }

    def is_muted(self, node: NodeLine) -> bool:
        """Whether a current validator has stopped voting because it noticed that it had computed a
        wrong state, and has not been repaired."""
        return node.id in self.muted and node in self.nodes and not node.removed

    @property
    def muted(self) -> tuple[str, ...]:
        """The nodes that don't vote at the end, because they noticed that their state is wrong."""
        if self.service.voters:
            return self.service.voters.muted
        return tuple(line.node for line in self.divergences if line.noticed_us is not None)

    def finality(self, name: str) -> str:
        """The latency statistic ``name``, such as p99, as text."""
        return str(self.measured.get(f"finality_{name}") or seconds(None))


def summary_with_fork_first(summary: RunSummary) -> object:
    """The summary for a JSON encoder. A fork comes before all other fields."""
    return {"fork": None, **msgspec.to_builtins(summary)} if summary.fork else summary


def to_json(summary: RunSummary, *, indent: int = 0) -> str:
    """Serialises the summary as one JSON object, ending in a newline."""
    encoded = msgspec.json.encode(summary_with_fork_first(summary))
    return (msgspec.json.format(encoded, indent=indent) if indent else encoded).decode() + "\n"


def from_json(text: bytes) -> RunSummary:
    """Parses a summary written by ``to_json``. Raises ``msgspec.MsgspecError`` if it is invalid."""
    return _migrated(decode_json(text, RunSummary))


def _migrated(summary: RunSummary) -> RunSummary:
    """Brings the summary of an earlier release into today's form."""
    # Up to release 0.19.0, a note repeated the detail of a liveness check without a verdict.
    notes = tuple(note for note in summary.notes if not note.startswith("liveness is not judged: "))
    lines = tuple(map(_migrated_expectation, summary.expectations))
    return msgspec.structs.replace(summary, notes=notes, expectations=lines)


def _migrated_expectation(line: ExpectationLine) -> ExpectationLine:
    """Fills in what earlier releases stored only in an expectation's name: its ``subject`` (up to
    0.3.0) and its ``figure`` (up to 0.19.0)."""
    word, _, rest = line.name.partition(" ")
    other: Subject = "step" if "." in word else "refusals"
    subject = line.subject or next((known for known in get_args(Subject) if known == word), other)
    figure = rest if subject == "metric" else msgspec.UNSET
    return msgspec.structs.replace(line, subject=subject, figure=line.figure or figure)
