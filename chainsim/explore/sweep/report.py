"""The result of a sweep as plain values, which ``explore --json`` prints.

A sweep searches for failures: it runs one *base* scenario under many seeds, each with its own
random faults. Terms:

- A *strategy* is a method of choosing the faults, such as ``aimed`` or ``coverage``.
- Besides full simulations, a seed may make faster runs of a *ledger alone* (without a network) or
  of the *protocol alone* (without ledger and clients). The latter are also called *schedules*.
- A check *judges* a run if it reaches a verdict; it doesn't if nothing relevant happened.
- The *specification* is a model of PBFT's rules, with which each message of a run is compared.
- A *claim* is a promise that a user's protocol makes to the checks, such as one vote per round.
- The *journal* is the file from which an interrupted sweep resumes.
"""

import msgspec

from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.sweep.call_report import CallSearchReport
from chainsim.explore.sweep.changes import CHANGES
from chainsim.explore.sweep.coverage import CHANGE, EFFECT, FAULT, OWN_CHECK
from chainsim.explore.sweep.failures import Group
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import (
    PROPERTY_KINDS,
    Unspecified,
    property_kinds,
    why_unspecified,
)
from chainsim.explore.sweep.reach import Reach
from chainsim.explore.sweep.runner import Sweep, rounded_rate
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.explore.sweep.untried import (
    attacks_not_made,
    faults_not_drawn,
    features_ruled_out,
    never_claimed,
    never_seen,
    strategies_not_tried,
)
from chainsim.explore.sweep.worst import Worst
from chainsim.support.exit_codes import ExitCode, decisive_exit_code
from consensus.declaring.external import command_of
from scenarios.derived_facts import protocol_declaration


class SweepReport(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one sweep; ``explore --json`` prints one per combination of ``--vary``."""

    scenario: str
    """The name of the base scenario."""
    strategy: str
    """The value of ``--strategy``."""
    varied: dict[str, str]
    """The value of each path of ``--vary`` in this sweep."""
    first_seed: int
    """The first seed of the sweep."""
    runs: int
    """The number of finished seeds. A seed may make several runs."""
    failures: int
    """The number of failing seeds."""
    exit_code: int
    """The exit code that this sweep calls for."""
    digest: str
    """A hash of all run digests, in seed order."""
    groups: tuple[Group, ...]
    """The failures, grouped by their worst violation."""
    ungrouped: int = 0
    """A released field that is always 0, because every failure has a group."""
    coverage: dict[str, int]
    """For each event, the number of runs in which it happened."""
    never_seen: tuple[str, ...]
    """The coverage targets that no run reached, such as ``fault-on:client``, ``attack:censor``,
    ``option:gossip``, ``tx:REDEEM`` or ``field:BID.rate_e4``. With ``--worst``, the methods of
    attack that were not tried."""
    median_deliveries: int
    """The median number of messages that a run delivered."""
    seeds_per_s: float
    """Seeds per second of wall time."""
    seeds_per_core_s: float
    """Seeds per CPU second. On Linux, an external protocol's CPU time counts too."""
    deliveries_per_s: int
    """Delivered messages per second of wall time."""
    wall_s: float
    """The wall time of the sweep, in seconds."""
    resumed: int
    """Seeds taken from the journal of an earlier sweep."""
    interrupted: bool
    """Whether the sweep was interrupted."""
    states: int = 0
    """Different protocol states reached; counted by ``coverage`` only."""
    lost: str = ""
    """Why the executor stopped; empty if it didn't."""
    specification: bool = True
    """Whether PBFT's executable specification judged the runs, too."""
    failures_by_kind: dict[str, int] = {}
    """The number of seeds with a violation of each kind: error, safety, money, liveness. A seed can
    have several."""
    late: int = 0
    """The number of seeds that missed ``expect.within``."""
    late_seeds: tuple[int, ...] = ()
    """The first 20 of those seeds."""
    not_judged: tuple[str, ...] = ()
    """``safety`` and ``liveness``, if the base scenario expects or ignores their violation."""
    undecided_seeds: tuple[int, ...] = ()
    """The seeds that ended with unanswered requests and no verdict on liveness."""
    excluded_features: tuple[str, ...] = ()
    """The features of the ``market`` workload that genesis rules out, each with what it needs."""
    opaque: bool = False
    """Whether the protocol hides its messages, so that no specification can apply."""
    unjudged_by_kind: dict[str, int] = {}
    """The number of seeds in which no check of a kind reached a verdict: safety, money,
    liveness."""
    undecided_runs: tuple[str, ...] = ()
    """The run folders of the first three ``undecided_seeds``."""
    ledger_runs: int = 0
    """The number of runs on a ledger alone, without a network."""
    ledger_transactions: int = 0
    """The number of transactions in those runs."""
    worst: Worst | None = None
    """The result of ``--worst``."""
    property_kinds: tuple[str, ...] = PROPERTY_KINDS
    """The kinds of property that apply to the scenario."""
    stage_runs: int = 0
    """The number of runs of the strategy ``stages``."""
    aimed_runs: int = 0
    """The number of runs of the strategies ``aimed`` and ``locks`` together."""
    interrupted_seeds: tuple[int, ...] = ()
    """The seeds that ``--time`` or Ctrl-C ended before they were judged; no part of ``runs``."""
    seeds_left: int = 0
    """The number of seeds, begun or not, that have no result because ``--time`` was up."""
    strategies: dict[str, int] = {}
    """For each strategy, the number of seeds in which it ran."""
    strategies_not_tried: tuple[str, ...] = ()
    """The suitable strategies of a default sweep that no seed ran."""
    never_claimed: tuple[str, ...] = ()
    """The rules of claims that no run of a user's protocol reached. Few protocols need every
    rule."""
    attacks_not_made: dict[str, str] = {}
    """The attacks that could not be made on a user's protocol, and a user's own attacks that never
    changed a message, each with the reason."""
    schedules: int = 0
    """The number of runs of the protocol alone."""
    schedule_events: int = 0
    """The number of handlers that ran in them."""
    nothing_decided: bool = False
    """Whether no run decided anything and none failed, so that the sweep has tested nothing. It
    then exits with 1."""
    reach: Reach | None = None
    """The progress of the runs without a ledger, and the lines of the user's code that no run
    executed. None if the sweep recorded neither."""
    is_piped: bool = False
    """Whether the protocol is an external command."""
    own_checks: dict[str, int] = {}
    """For each of ``expect.checks``, the number of seeds in which it reached a verdict."""
    unspecified: Unspecified | None = None
    """Why the specification didn't judge the runs on a network: ``protocol``, ``subclass``,
    ``quorum`` or ``disabled``. None if it did, or if the strategy makes no such runs."""
    not_drawn: dict[str, str] = {}
    """The faults and options that the sweep's own settings rule out, each with the reason."""
    determinism_not_tested: str = ""
    """Why no new process repeated a run; empty if one did."""
    effective_faults: dict[str, int] = {}
    """For each kind of fault that began, the number of seeds in which it had an effect, such as a
    lost message. Runs of the protocol alone, and seeds resumed from 0.19.0 or earlier, don't
    count."""
    effective_changes: dict[str, int] = {}
    """For each kind of change of validators or settings, the number of seeds in which it came into
    force; empty if none did. ``new-limit-reached`` counts those in which a block then filled a
    changed limit."""
    call_search: CallSearchReport | None = None
    """The search of the contracts' calls; None if there was none."""
    seeds_skipped: bool = False
    """Whether no seed was begun, because of ``--seeds 0`` or because that search ended the
    command."""

    def ran_like(self, other: SweepReport) -> bool:
        """Whether two sweeps are known to have made the same runs."""
        # A run that raised an exception, or was given up, has no digest to compare.
        if not self.runs or self.failures_by_kind.get("error") or self.undecided_seeds:
            return False
        # The digest covers only major events, so the other messages are compared by their counts.
        return (
            self.digest == other.digest
            and self.coverage == other.coverage
            and self.median_deliveries == other.median_deliveries
        )

    @property
    def title(self) -> str:
        """The sweep's heading: its varied settings, or else the scenario's name."""
        varied = ", ".join(f"{path}={value}" for path, value in self.varied.items())
        return varied or self.scenario


def report(job: Job, first_seed: int, varied: dict[str, str], sweep: Sweep) -> SweepReport:
    """Build the serialisable report of a finished sweep."""
    seconds = max(1, sweep.wall_ns) / 1e9
    fresh_share = 1 - sweep.resumed / max(1, sweep.runs)  # runs from the journal took no time now
    expect = job.base.expect
    required = {"safety": expect.safety == "holds", "liveness": expect.liveness == "recovers"}
    return SweepReport(
        scenario=job.base.name,
        strategy=job.strategy,
        varied=varied,
        first_seed=first_seed,
        runs=sweep.runs,
        failures=sweep.failures,
        exit_code=int(exit_code(sweep)),
        digest=sweep.digest,
        groups=sweep.findings.ranked,
        coverage=dict(sorted(sweep.coverage.items())),
        never_seen=() if job.goal else never_seen(job, sweep.coverage),
        median_deliveries=sweep.median_deliveries,
        seeds_per_s=rounded_rate(sweep.runs * fresh_share / seconds),
        seeds_per_core_s=sweep.seeds_per_core_second,
        deliveries_per_s=int(sweep.deliveries * fresh_share / seconds),
        wall_s=round(sweep.wall_ns / 1e9, 3),
        resumed=sweep.resumed,
        interrupted=sweep.interrupted,
        interrupted_seeds=tuple(sweep.interrupted_seeds),
        seeds_left=sweep.seeds_left,
        states=sweep.states,
        lost=sweep.lost,
        specification=SPECIFICATION in job.further and STRATEGIES[job.strategy].has_network,
        failures_by_kind=dict(sorted(sweep.findings.kinds.items())),
        late=sweep.late,
        late_seeds=sweep.late_seeds,
        not_judged=tuple(name for name, judged in required.items() if not judged),
        undecided_seeds=tuple(sweep.undecided),
        excluded_features=features_ruled_out(job.base),
        opaque=protocol_declaration(job.base).opaque,
        unjudged_by_kind=dict(sorted(sweep.unjudged.items())),
        ledger_runs=sweep.ledger_runs,
        nothing_decided=sweep.nothing_decided,
        schedules=sweep.schedules,
        schedule_events=sweep.schedule_events,
        aimed_runs=sweep.aimed_runs,
        stage_runs=sweep.stage_runs,
        property_kinds=property_kinds(job.base),
        ledger_transactions=sweep.transactions,
        strategies=dict(sorted(sweep.strategies.items())),
        strategies_not_tried=strategies_not_tried(job, sweep),
        never_claimed=never_claimed(job, sweep),
        attacks_not_made=attacks_not_made(job, sweep),
        reach=sweep.reach if sweep.reach.runs or sweep.reach.watched_seeds else None,
        is_piped=command_of(job.base.consensus.protocol) is not None,
        own_checks={name: sweep.coverage[OWN_CHECK + name] for name in expect.checks or ()},
        unspecified=_why_no_specification(job),
        not_drawn=faults_not_drawn(job),
        determinism_not_tested=_why_not_repeated(job, sweep),
        effective_faults=_effective_faults(sweep),
        effective_changes=_effective_changes(sweep),
    )


def with_call_search(sweep: SweepReport, search: CallSearchReport | None) -> SweepReport:
    """Add the search of calls that preceded a sweep to its report, and to its exit code."""
    if search is None:
        return sweep
    codes = [search.exit_code(is_alone=sweep.seeds_skipped)]
    if not sweep.seeds_skipped:
        codes.append(ExitCode(sweep.exit_code))
    return msgspec.structs.replace(
        sweep,
        call_search=search,
        exit_code=int(decisive_exit_code(codes)),
        interrupted=sweep.interrupted or search.cut_short_by == "interrupt",
    )


def report_without_seeds(job: Job, varied: dict[str, str]) -> SweepReport:
    """Build the report of a sweep that ends with its search of calls."""
    return msgspec.structs.replace(
        report(job, 0, varied, Sweep()), seeds_skipped=True, never_seen=(), unspecified=None
    )


def _effective_faults(sweep: Sweep) -> dict[str, int]:
    """Count the seeds in which each kind of fault had an effect, in alphabetical order."""
    begun = sorted(name.removeprefix(FAULT) for name in sweep.coverage if name.startswith(FAULT))
    return {kind: sweep.coverage[EFFECT + kind] for kind in begun}


def _effective_changes(sweep: Sweep) -> dict[str, int]:
    """Count the seeds in which each kind of change came into force; empty if none did."""
    seeds = {change: sweep.coverage[CHANGE + change] for change in CHANGES}
    return seeds if any(seeds.values()) else {}


def _why_not_repeated(job: Job, sweep: Sweep) -> str:
    """Say why no run was repeated in a new process; empty if one was."""
    if job.digests and sweep.runs:  # ``--twice`` has repeated every seed
        return ""
    if not sweep.determinism_gaps:
        return "no run was repeated; `chainsim explore --twice` repeats every seed"
    # Each worker reports its reason, or "" if it did repeat a run. ``max`` prefers any reason.
    return max(sweep.determinism_gaps)


def _why_no_specification(job: Job) -> Unspecified | None:
    """Say why PBFT's specification didn't judge the runs; None if it did or had none to judge."""
    if SPECIFICATION in job.further or not STRATEGIES[job.strategy].has_network:
        return None
    return why_unspecified(job.base) or "disabled"


def exit_code(sweep: Sweep) -> ExitCode:
    """Return the exit code for a sweep's most severe result. It is 0 only if nothing failed and
    some run decided a block: a sweep without any decision has tested nothing."""
    kinds = sweep.findings.kinds
    codes = [] if sweep.runs and not sweep.nothing_decided else [ExitCode.EXPECTATION]
    if kinds.get("error"):
        codes.append(ExitCode.INTERNAL)
    if kinds.get("safety") or kinds.get("money"):
        codes.append(ExitCode.SAFETY)
    if kinds.get("liveness"):
        codes.append(ExitCode.LIVENESS)
    if sweep.lost:
        codes.append(ExitCode.INTERNAL)
    elif sweep.interrupted:
        codes.append(ExitCode.INTERRUPTED)
    return decisive_exit_code(codes)
