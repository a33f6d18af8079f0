"""Runs one scenario of a sweep with all checks, and reports the outcome.

A sweep (``chainsim explore``) runs a scenario under many seeds. One seed may make several runs:
full simulations, runs of a *ledger alone* (no network), and runs of the *protocol alone* (no ledger
or clients; a ``Kernel`` executes them). An ``Outcome`` sums them up, and a ``Found`` is one
violated check. A check is *unjudged* if the run had nothing for it to test.

``Node`` is the base class of users' protocols. Their *claims* are promises, such as one vote per
round, which a check verifies. The *specification* is a second implementation of PBFT, with which a
run can be compared.
"""

import sys
import traceback
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from hashlib import sha256
from pathlib import PurePath
from typing import Final, Literal

import msgspec

from chainsim._packages import PACKAGES
from chainsim.checks.base import Check, CheckResult, Finding, Stall
from chainsim.checks.safety.agreement import Agreement
from chainsim.checks.safety.claims import Claims
from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.generate.strategies.censorship import plans_authority_orders
from chainsim.explore.sweep.background import Background
from chainsim.explore.sweep.coverage import Coverage, own_verdicts
from chainsim.explore.sweep.effect import Effect, effect_of
from chainsim.explore.sweep.reach import Reach
from chainsim.explore.sweep.watchdog import watchdog
from chainsim.results.judging.expectations import tolerated
from chainsim.results.judging.outcome import is_undecided, name_selects_check
from chainsim.runs.build import Simulation, build
from chainsim.runs.follow_ups.baseline import shared_baseline
from chainsim.runs.follow_ups.needs import for_figures
from chainsim.runs.long_runs.progress_limit import NoProgress, with_progress_limit
from chainsim.runs.users_code.digest_guard import ForeignDigest
from chainsim.runs.users_code.lost_checks import lost_checks_note
from chainsim.runs.users_code.users_errors import error_origin
from chainsim.simulation.status import Progress, messages
from chainsim.support.guard import EndlessLoop
from chainsim.support.stopping import Abandoned, checkpoint
from chainsim.trace.recorder import Recorder
from chainsim.users_protocols.external import ChildFailure
from chainsim.users_protocols.external.session import Session
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.run import Finished, run_steps
from consensus.declaring.lookup import declaration_of
from consensus.errors import Nondeterminism, ReturnedValue
from scenarios.derived_facts import has_specification
from scenarios.loader import resolved_toml
from scenarios.market.genesis import has_assets
from scenarios.schema import Scenario
from scenarios.user_code.users_code import users_code

BROKEN: Final = "internal-error"
"""The check name reported when a run raises an exception."""

ENDLESS: Final = "endless-loop"
"""The category of a run that the watchdog ended."""

CHILD_FAILURE: Final = "child-failure"
"""The check name reported when the process of an external protocol fails."""

ALONE: Final = "protocol alone"
"""The entry of ``Outcome.kinds`` for a run of the protocol alone, which has no list of faults."""

LATE: Final = "late"
"""The category of a liveness finding that only misses the user's limit ``expect.within``."""
PROPERTY_KINDS: Final = ("safety", "money", "liveness")
SEVERITY: Final = {"error": 3, "safety": 2, "money": 2, "liveness": 1}
"""Ranks the kinds of violations as their exit codes are ranked."""
NONDETERMINISM: Final = "nondeterminism"
"""The category of the error that a contract has given two results for one call."""
DETAIL: Final = 1000
"""Maximum length of a violation's message, in characters."""
OTHERS: Final = 3
"""Maximum number of further findings that a violation carries."""
RECURSIVE: Final = 10
"""A line that occurs in a traceback more often than this is taken to be in an endless recursion."""


class NothingFails(Exception):
    """Raised when a failing run is required, as for shrinking, but the run passes or fails only
    checks other than the requested one."""


class Found(msgspec.Struct, frozen=True):
    """A violation: the check's name, its kind (safety, money, liveness, error) and its message."""

    check: str
    kind: str
    detail: str
    category: str = ""
    """A short label of the first failure, for grouping; for an exception, its type and line."""
    others: tuple[str, ...] = ()
    """The check's next few findings, which ``detail`` only counts."""
    stall: Stall | None = None
    """The diagnosis and facts of the first failure, if that is a lack of progress."""
    exception: str = ""
    """The type and line of a ``Node``'s exception."""
    seems_diskless: bool = False
    """A hint at the cause: an honest node restarted, but no node had saved anything to its disk."""
    needs_hash_seed: bool = False
    """Whether the remedy is a fixed ``PYTHONHASHSEED``, so that shrinking is of no use."""
    background: tuple[str, ...] = ()
    """Sentences on the epoch, a recent state transfer and a refused message; see ``Background``."""

    @property
    def is_late(self) -> bool:
        """Whether this violation is only a miss of the scenario's deadline, ``expect.within``."""
        return (self.kind, self.category) == ("liveness", LATE)

    def alike(self, other: Found) -> bool:
        """Whether two violations have the same check, category and exception."""
        is_same_class = (self.check, self.category) == (other.check, other.category)
        return is_same_class and self.exception == other.exception


class Outcome(msgspec.Struct, frozen=True, kw_only=True):
    """The result of running one seed's scenario, including the violations found."""

    seed: int
    digest: str = ""
    """The hash of the run's trace, or of the digests of all the seed's runs. Empty if the only run
    raised an exception."""
    found: tuple[Found, ...]
    """Unexpected violations, in check order, with a miss of ``expect.within`` last."""
    kinds: tuple[str, ...] = ()
    """Kinds of the scenario's faults, sorted; for Byzantine validators their behaviours."""
    validators: int = 0
    height: int = 0
    deliveries: int = 0
    coverage: tuple[str, ...] = ()
    scenario: str = ""
    """The scenario of a failure as TOML. Releases up to 0.16.0 left it empty if they could generate
    the scenario again from the seed."""
    undecided: bool = False
    """Whether the run reached its cap on messages with requests open and no liveness verdict."""
    unjudged: tuple[str, ...] = ()
    """The ``PROPERTY_KINDS`` of which no check reached a verdict; see ``_unjudged_kinds``."""
    ledger_runs: int = 0
    """The number of runs on a ledger alone that belong to the seed."""
    transactions: int = 0
    """The number of transactions that those runs executed."""
    ledger_only: bool = False
    """Whether the violations come from a run on a ledger alone."""
    effect: Effect | None = None
    """The value of the metric of ``explore --worst``, unless the run raised an exception."""
    stage_runs: int = 0
    """The number of the seed's runs by the strategy ``stages``, whose faults come in stages."""
    aimed_runs: int = 0
    """The number of the seed's runs whose faults were injected in reaction to messages."""
    states: tuple[int, ...] = ()
    """The protocol states that the run reached, if its strategy learns from them."""
    strategies: tuple[str, ...] = ()
    """The strategies that ran for a seed of the default sweep."""
    schedules: int = 0
    """The number of runs of the protocol alone that belong to the seed."""
    schedule_events: int = 0
    """The number of events that nodes handled in the runs of the protocol alone."""
    reach: Reach = Reach()
    """The progress that the runs of the protocol alone made."""
    events: int = 0
    """The simulated events of a single run, or the transactions of a ledger alone."""
    recorded_by: str = ""
    """For a failure that is read from a sweep's saved results: the chainsim version that found it.
    Empty once the failure has been reproduced."""
    is_unfit: bool = False
    """Whether the scenario's steps name something that the protocol never used."""

    @property
    def effect_if_passed(self) -> Effect | None:
        """The run's measured metric; None if it has a violation other than a missed deadline."""
        return self.effect if all(found.is_late for found in self.found) else None

    @property
    def worst(self) -> Found:
        """The run's first violation of the most severe kind. A broken claim takes precedence,
        because it is closer to the cause than the fork that follows from it."""
        return max(
            self.found,
            key=lambda violation: (SEVERITY[violation.kind], violation.check == Claims.name),
        )

    @property
    def key(self) -> tuple[str, ...]:
        """The grouping key: the worst violation's kind, check, category and exception."""
        first = self.worst
        return first.kind, first.check, first.category, first.exception

    def failure(self, check: str = "") -> Found:
        """Return the violation of ``check``, by default the worst one. Raises ``NothingFails``."""
        if not self.found:
            raise NothingFails(
                "it violates nothing beyond what its scenario expects "
                '(with expect.safety = "holds" and expect.liveness = "recovers" '
                "each violation counts)"
            )
        for found in (self.worst, *self.found):
            if not check or name_selects_check(check, found.check, found.kind):
                return found
        raise NothingFails(f"it violates {self.found[0].check}, not {check}")

    def fails_like(self, failure: Found) -> bool:
        """Whether the run has a violation that is ``alike`` to ``failure``."""
        return any(found.alike(failure) for found in self.found)


Runner = Callable[[Scenario], Outcome]
Listen = Callable[[Recorder], None]
Describe = Callable[[Finding], tuple[str, ...]]
Unspecified = Literal["protocol", "subclass", "quorum", "disabled"]
"""The reasons why a run can't be compared with the specification: the protocol isn't PBFT, is a
subclass that doesn't declare PBFT's rules, or has another quorum; or the user disabled the
check."""


def run_scenario(
    scenario: Scenario,
    *,
    memoise: bool = False,
    listen: Listen | None = None,
    further: tuple[str, ...] = (),
    begin: Callable[[Simulation], None] | None = None,
    metric: str = "",
    until_failed: str = "",
    progress: Callable[[Progress], None] = checkpoint,
    gives_up: bool = False,
) -> Outcome:
    """Run a scenario with all checks and return its outcome.

    An exception in the run becomes the first violation. Raises ``Abandoned`` after Ctrl-C or a
    deadline.

    - ``memoise`` saves time by executing each block once for all validators.
    - ``listen`` gets the trace recorder before the run, and ``begin`` may advance the simulation.
    - ``further`` names optional checks to enable, and ``metric`` a figure to measure.
    - ``until_failed`` names a check whose violation ends the run at once.
    - With ``gives_up``, a run that sends many messages without progress ends as undecided.
    """
    if scenario.schedule is not None:
        return outcome_of_steps(run_steps(scenario))
    kinds, validators = fault_kinds(scenario), len(scenario.validators)
    outcome = partial(Outcome, seed=scenario.seed, kinds=kinds, validators=validators)
    recorder = Recorder()
    if listen is not None:
        listen(recorder)
    simulation: Simulation | None = None
    coverage: Coverage | None = None
    background = Background(scenario, recorder)

    def violations(verdicts: Iterable[CheckResult]) -> tuple[Found, ...]:
        honest = simulation.suite.cluster.context.honest if simulation else set()
        return unexpected_violations(scenario, verdicts, partial(background.of, honest=honest))

    # A sweep judges no limit, so only its metric needs follow-ups. The run without faults also
    # shows the payments that slipped past an authority's order, such as a freeze, due to a fault.
    needs = for_figures([metric.partition(":")[0]])
    if metric and plans_authority_orders(scenario):
        needs |= {"baseline"}
    try:
        with watchdog(lambda: simulation and simulation.world.now_us):
            simulation = build(scenario, recorder, memoise=memoise, further=further, needs=needs)
            coverage = Coverage(scenario, recorder)
            if begin is not None:
                begin(simulation)
            watched = with_progress_limit(simulation, progress) if gives_up else progress
            result = simulation.run(watched, until_failed=until_failed, baseline=shared_baseline)
    except (Exception, Abandoned) as error:
        # The run ended early. Stop an external protocol's process, and keep what is known so far.
        if simulation is not None:
            simulation.release_child()
        if isinstance(error, Abandoned):
            raise
        seen: tuple[str, ...] = ()
        if simulation is not None and coverage is not None:  # count what preceded the exception
            counts = messages(simulation.world)
            seen = coverage.seen(counts, ())
            outcome = partial(outcome, deliveries=sum(counts.delivered.values()), coverage=seen)
            outcome = partial(outcome, events=simulation.world.events)
        # ``ForeignDigest``: the protocol decided a digest that belongs to no batch. The checks
        # mistake that for a fork, so their findings are dropped.
        is_misread = isinstance(error, ForeignDigest)
        try:
            before = () if simulation is None or is_misread else simulation.suite.so_far()
        except Exception as in_check:  # a user's check may raise on the records that it gets last
            return outcome(found=(broken(in_check, scenario),))
        if isinstance(error, NoProgress):
            assert simulation is not None
            so_far = list(_checks_judged_so_far(simulation))
            return outcome(
                found=violations(before),
                undecided=True,
                unjudged=_unjudged_kinds(scenario, so_far),
                coverage=seen + own_verdicts(scenario, so_far),
            )
        found = broken(error, scenario), *violations(before)
        return outcome(found=_with_disk_use(found, simulation.session if simulation else None))
    found = _with_disk_use(violations(result.checks), simulation.session)
    outcome = partial(outcome, events=simulation.world.events)
    simulation.discard()
    if result.nondeterminism:
        warning = f"; warning: {result.nondeterminism}"
        found = tuple(
            msgspec.structs.replace(violation, detail=violation.detail + warning)
            for violation in found
        )
    judged = [check for check in result.checks if check.judged]
    return outcome(
        digest=result.digest,
        found=found,
        height=result.height,
        deliveries=sum(result.messages.delivered.values()),
        coverage=coverage.seen(result.messages, result.checks) + own_verdicts(scenario, judged),
        undecided=is_undecided(result),
        unjudged=_unjudged_kinds(scenario, judged),
        effect=effect_of(result, metric) if metric else None,
    )


def outcome_of_steps(finished: Finished) -> Outcome:
    """The outcome of a run of the protocol alone."""
    kernel = finished.kernel
    checks = kernel.judge.results()
    errors = (broken(finished.error, kernel.scenario),) if finished.error else ()
    return Outcome(
        seed=kernel.scenario.seed,
        digest=finished.digest,
        found=_with_disk_use((*errors, *unexpected_violations(kernel.scenario, checks)), kernel),
        kinds=(ALONE,),
        validators=len(kernel.ids),
        height=len(kernel.log),
        deliveries=kernel.deliveries,
        coverage=tuple(f"claim:{rule}" for check in checks for rule in check.claim_rules),
        unjudged=_unjudged_kinds(kernel.scenario, (check for check in checks if check.judged)),
        is_unfit=bool(finished.unknown_names),
    )


def _with_disk_use(found: tuple[Found, ...], run: Session | Kernel | None) -> tuple[Found, ...]:
    """Mark the violations if a node restarted without having written anything to its disk."""
    if found and run is not None and run.seems_diskless:
        return tuple(msgspec.structs.replace(violation, seems_diskless=True) for violation in found)
    return found


def _unjudged_kinds(scenario: Scenario, judged: Iterable[Check | CheckResult]) -> tuple[str, ...]:
    """The kinds of property that the ``judged`` checks leave untested. Safety counts as tested only
    by the agreement check, because a protocol that does nothing passes the other safety checks."""
    tested = {
        check.kind for check in judged if check.kind != "safety" or check.name == Agreement.name
    }
    return tuple(kind for kind in property_kinds(scenario) if kind not in tested)


def _checks_judged_so_far(simulation: Simulation) -> Iterator[Check]:
    """The checks with a verdict on a run that was given up. Liveness has one only at the end."""
    for check in simulation.suite.checks:
        if check.kind != "liveness" and not check.unjudged():
            yield check


def with_seed_and_scenario(outcome: Outcome, seed: int, scenario: Scenario) -> Outcome:
    """Return the run's outcome with ``seed`` set and, unless it passed, its scenario as TOML."""
    toml = resolved_toml(scenario) if outcome.found or outcome.undecided else ""
    return msgspec.structs.replace(outcome, seed=seed, scenario=toml)


def of_series(outcomes: Sequence[Outcome], seed: int) -> Outcome:
    """The outcome of the last of a seed's runs, with the digest and coverage of them all."""
    unjudged = (kind for kind in PROPERTY_KINDS if all(kind in run.unjudged for run in outcomes))
    return msgspec.structs.replace(
        outcomes[-1],
        seed=seed,
        digest=sha256("".join(run.digest for run in outcomes).encode()).hexdigest(),
        coverage=tuple(sorted({name for run in outcomes for name in run.coverage})),
        unjudged=tuple(unjudged),
    )


def broken(error: Exception, scenario: Scenario) -> Found:
    """Describe an exception that ended a run as a violation."""
    if isinstance(error, ChildFailure):
        # A handler that hangs or exceeds a limit is stopped at an arbitrary line.
        cause = error.__cause__ if error.kind in ("panic", "misuse") else None
        exception = "" if cause is None else _error_location_in_node(cause)
        found = Found(CHILD_FAILURE, "error", str(error), error.kind, exception=exception)
        return msgspec.structs.replace(found, needs_hash_seed=error.needs_hash_seed)
    if isinstance(error, ForeignDigest | ReturnedValue):
        return Found(BROKEN, "error", str(error), category="interface")
    if isinstance(error, Nondeterminism):
        return Found(BROKEN, "error", str(error)[:DETAIL], category=NONDETERMINISM)
    # Unlike a protocol, a contract is not the evident subject of a sweep.
    origin, blame = error_origin(error, users_code(scenario)), ""
    if origin and origin.culprit.startswith("contract "):
        blame = f"The {origin.culprit} raised "
    if isinstance(error, EndlessLoop):
        # An error with a cause doesn't name its source line itself, so add that.
        detail = (
            f"{_error_location(error, scenario)}: {error}"
            if error.__cause__ or blame
            else str(error)
        )
        return Found(BROKEN, "error", (blame + detail)[:DETAIL], category=ENDLESS)
    place = _error_location(error, scenario)
    return Found(BROKEN, "error", f"{blame}{place}: {error}"[:DETAIL], category=place)


def unexpected_violations(
    scenario: Scenario, verdicts: Iterable[CheckResult], background_of: Describe = lambda _: ()
) -> tuple[Found, ...]:
    """Return the violations that the scenario doesn't expect, with missed deadlines last."""
    found = (
        violation
        for check in verdicts
        if not check.ok and check.kind != "coverage" and not tolerated(check, scenario.expect)
        for violation in _violations(check, background_of)
    )
    return tuple(sorted(found, key=lambda violation: violation.is_late))


def _violations(check: CheckResult, background_of: Describe) -> Iterator[Found]:
    """Yield at most two violations of a failed check: one missed deadline, one of another kind."""
    category = check.findings[0].category if check.findings else ""
    stall = check.findings[0].stall if check.findings else None
    # After a lack of progress (``stall``), more findings of the same category add nothing.
    distinct = [f for f in check.findings[1:] if not (stall and f.category == category)]
    others = tuple(str(finding)[:DETAIL] for finding in distinct[:OTHERS])
    background = background_of(check.findings[0]) if check.findings else ()
    detail = check.detail[:DETAIL]
    yield Found(check.name, check.kind, detail, category, others, stall, background=background)
    for finding in check.findings:
        if (finding.category == LATE) != (category == LATE):
            found = Found(check.name, check.kind, str(finding)[:DETAIL], finding.category)
            background = background_of(finding)
            yield msgspec.structs.replace(found, stall=finding.stall, background=background)
            return


def fault_kinds(scenario: Scenario) -> tuple[str, ...]:
    """Return a scenario's distinct fault kinds, naming Byzantine faults by their behaviour."""
    return tuple(sorted({getattr(fault, "behaviour", fault.kind) for fault in scenario.faults}))


def _error_location(error: Exception, scenario: Scenario) -> str:
    """The type of an exception, and its last line in the user's code, or else in any code."""
    last = traceback.extract_tb(error.__traceback__)[-1]
    function, file, line = last.name, last.filename, last.lineno
    if origin := error_origin(error, users_code(scenario)):
        _, function, file, line, _ = origin
    place = f"{function} ({PurePath(file).name}:{line})"
    return f"{type(error).__name__} in {place}"


def _error_location_in_node(error: BaseException) -> str:
    """The type of a ``Node``'s exception, and its last line in the node or a library that it wraps.
    Different bugs end in the same line of chainsim or of Python, so those lines don't count."""
    places = []
    for frame, line in traceback.walk_tb(error.__traceback__):
        module, file = frame.f_globals.get("__name__", ""), frame.f_code.co_filename
        package = module.partition(".")[0]
        is_ours = package in PACKAGES and not module.startswith("chainsim.examples.")
        if not (is_ours or package in sys.stdlib_module_names or file == "<string>"):
            places.append(f" in {frame.f_code.co_name} ({PurePath(file).name}:{line})")
    if isinstance(error, RecursionError):
        # Where the stack overflows is arbitrary, so pick a fixed line from the recursive cycle.
        places = sorted(place for place, calls in Counter(places).items() if calls > RECURSIVE)
    return type(error).__name__ + (places[-1] if places else "")


def property_kinds(scenario: Scenario) -> tuple[str, ...]:
    """The ``PROPERTY_KINDS`` that apply to a scenario."""
    return tuple(kind for kind in PROPERTY_KINDS if kind != "money" or has_assets(scenario))


def why_unspecified(scenario: Scenario) -> Unspecified | None:
    """Why the specification can't judge a scenario; None if it can."""
    if has_specification(scenario):
        return None
    protocol = scenario.consensus.protocol
    declared = declaration_of(protocol)
    if declared.specified and not declared.opaque:
        return "quorum"
    return "subclass" if lost_checks_note(protocol) else "protocol"


def judges(scenario: Scenario) -> tuple[str, ...]:
    """Return the optional checks for a sweep: the specification, if the protocol has one."""
    return () if why_unspecified(scenario) else (SPECIFICATION,)


def judges_of(scenario: Scenario, check: str) -> tuple[str, ...]:
    """Return the optional checks needed to reproduce a failure of ``check`` (empty: any check)."""
    return tuple(
        name for name in judges(scenario) if not check or name_selects_check(check, name, "safety")
    )
