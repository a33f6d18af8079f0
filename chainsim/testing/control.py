"""``Cluster``: a simulated network that a test controls step by step.

Each operation takes effect at once and uses one microsecond of virtual time, so operations happen
in the order of the calls. ``run_for``, ``run_until``, ``settle`` and ``check`` advance time.

Each operation is also added to a scenario (the *recording*), so that a failed test can be saved and
run again. If the running simulation can't take an addition, it is rebuilt from the recording and
replayed to the present. This file has the operations that judge and save the run. Base classes add
those for time, faults, messages and requests. A *verb* is a party's action, such as ``pay``.
"""

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from chainsim.api.loading import Source
from chainsim.checks.base import format_exact_time
from chainsim.report.wording.outcome.complaints import complaints
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.named_checks import (
    limits_among,
    named_complaints,
    require_known,
    unjudged_complaints,
    unmet_limits,
)
from chainsim.results.values.summary import ExpectationLine
from chainsim.runs.assembly.settings import world_settings
from chainsim.runs.follow_ups.needs import NOTHING, Needs, for_figures
from chainsim.runs.live_business.recording import Recording
from chainsim.simulation.status import holds_requests
from chainsim.support.text.hints import raise_unknown_attribute
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.testing.arguments.durations import Duration
from chainsim.testing.arguments.predicates import Predicates, name_of, require_function
from chainsim.testing.arguments.transactions import Labels
from chainsim.testing.errors import WrongUse, as_wrong_use
from chainsim.testing.failure_reports import black_box, verdict
from chainsim.testing.false_passes import used_clusters
from chainsim.testing.false_passes.oversights import Oversight, Oversights, Review
from chainsim.testing.false_passes.refusals import UnreadRefusals
from chainsim.testing.false_passes.unfinished import Wait, claims_progress, provisionally
from chainsim.testing.operations.fault_operations import Injected
from chainsim.testing.operations.queries import Readings
from chainsim.testing.operations.request_operations import RequestOperations
from chainsim.testing.parties.session import Controls
from chainsim.testing.saved_scenario import save_scenario
from chainsim.testing.stepping.deceptions import (
    CHECKS_OF_RESULTS,
    NOBODY_DECEIVED,
    Deception,
    complaint,
    deceptions,
    without_deceptions,
)
from chainsim.testing.stepping.stepper import Stepper
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import ExpectMetric
from scenarios.values.client_ids import party_of
from scenarios.values.units import show_duration
from scenarios.verbs.table import VERBS

__all__ = ["CheckFailed", "Cluster", "ClusterFailure", "Duration", "Injected", "NotReached"]

_GROUPS: Final = {
    "business": ("party", "submit"),
    "faults": ("crash", "restart", "isolate", "partition", "byzantine", "twin", "fault", "heal"),
    "leaders": ("change_view",),
    "timers": ("timers", "fire"),
    "messages": ("drop", "delay", "hold", "mangle", "send", "craft"),
    "time": ("run", "run_for", "run_until", "settle"),
    "checks": ("always", "check", "reproduces", "result"),
    "state": dir(Readings),
}
"""The cluster's methods by topic, as listed in the error for a misspelt attribute."""


class ClusterFailure(AssertionError):
    """Base class of protocol failures; carries the ``cluster``, so that its run can be saved."""

    def __init__(self, message: str, cluster: Cluster) -> None:
        super().__init__(message)
        self.cluster = cluster


class CheckFailed(ClusterFailure):
    """Checks or an ``always`` predicate failed; the message gives each violation and its time."""


class NotReached(ClusterFailure):
    """A wait timed out, or a named check saw no block or event to judge; the message says why."""


class Cluster(RequestOperations):
    """A simulated network under a test's control; create one with ``chainsim.testing.cluster``."""

    _MEMOISES = False
    """Whether validators share the execution of each block, as in ``chainsim run``."""

    def __init__(
        self, scenario: Scenario, *, messages: bool = False, source: Source | None = None
    ) -> None:
        if scenario.skip_idle is None and world_settings(scenario).has_frequent_empty_blocks:
            scenario = replace(scenario, skip_idle=False)  # a test may wait for any round's votes
        self._recording = Recording(scenario)
        self._source = source
        self.has_ended = False
        """Whether ``run`` has run the scenario to its end."""
        self.cut_short = False
        """Whether a test time-out or Ctrl-C interrupted an operation."""
        self.has_failed_liveness = False
        """Whether the last ``check`` has found a violation of liveness."""
        self.has_deceived_client = False
        """Whether the last ``check`` has failed because a client believed a false result."""
        self.unmet_limits: dict[ExpectMetric, ExpectationLine] = {}
        """The limits that the last ``check`` found unmet, until the run continues."""
        self.failed_invariants = []
        """The names of the predicates of ``always`` that have failed."""
        self._failures_of_invariants: Final[list[str]] = []
        """A text "NAME at TIME" for each failed predicate, which goes into the saved scenario."""
        self._invariant_failed_us: int | None = None
        """The time of the first of those failures."""
        self._invariants = []
        self._predicates = Predicates()
        self._oversights = Oversights()
        self._stepper = Stepper(self._recording, messages=messages, memoise=self._MEMOISES)
        self._labels = Labels(self._stepper)
        self._controls = Controls(
            self._stepper,
            self._send,
            self._send_verb,
            lambda: self._recording.live.debts,
            self._entry_node,
            self._run_to_answer,
            lambda length_us: self._run(self.now_us + length_us),
            lambda: self._oversights.note_read(self._simulation.world),
            self._not_reached,
            UnreadRefusals(self._recording),
        )
        self._sessions = {}
        used_clusters.note(self)  # so that the cluster is examined when the test ends
        black_box.keep(self._recording, 0)  # a log that survives a crash of the test process

    if not TYPE_CHECKING:  # a type checker would accept every name

        def __getattr__(self, name: str) -> object:
            if name in VERBS:
                message = f"{name} is a verb of a party: call party(ID).{name}(...) on the cluster"
                raise AttributeError(message, name=name, obj=None)
            return raise_unknown_attribute(self, name, _GROUPS)

    # -- judging ----------------------------------------------------------------------

    def replica(self, node: str) -> Any:
        """A running validator's ``Node`` or replica; for an external protocol, a proxy
        with ``view``, ``executed`` and ``elected_leader``. Raises ``WrongUse``.

        Don't change or keep it: restarts replace it, and so does any operation that has to replay
        the run. On a new cluster, this call uses the first microsecond to start the nodes.

        Under PBFT and QBFT, its ``log`` maps the heights above the stable checkpoint to entries.
        Each has the ``view``, the ``phase`` (``empty``, ``pre-prepared``, ``prepared`` or
        ``committed``), the proposal's ``digest``, and the senders of matching ``prepares`` and
        ``commits``. A new view resets them. QBFT forgets ``prepares`` once it decides.
        """
        from chainsim.users_protocols.external.replica import ExternalReplica

        self._boot()
        validator = self._validator(node)
        if validator is None:
            raise WrongUse(f"{node} is down and has no replica; c.heights lists those that run")
        replica: object = validator.replica
        if isinstance(replica, ExternalReplica) and replica.node is not None:
            return replica.node
        return replica

    def always(self, predicate: Callable[[Cluster], object]) -> None:
        """Require ``predicate(cluster)`` now and after every later event.

        If it fails an assertion or returns a false value other than None, the running operation
        stops at the end of that microsecond and raises ``CheckFailed``. The predicate is then
        dropped. The saved scenario names it and the time, but can't evaluate it.
        """
        require_function(predicate)
        self._invariants.append(predicate)
        if self._stepper.now_us >= 0:
            self._predicates.ends_run(self._check_invariants)
            self._predicates.raise_error()

    def _breaks_invariant(self, now_us: int) -> bool:
        """Evaluate the ``always`` predicates after an event. True tells the simulation to stop."""
        if not self.has_ended:  # the saved scenario must keep its duration
            self._stepper.now_us = now_us
        return self._predicates.ends_run(self._check_invariants)

    def _check_invariants(self) -> None:
        for predicate in self._invariants:
            try:
                self._check_invariant(predicate)
            except BaseException as error:
                # Count only deliberate failures: ours, and ``pytest.fail``, whose exception is no
                # ``Exception``. An error such as a ``KeyError`` is a bug in the predicate.
                if isinstance(error, CheckFailed) or not isinstance(error, Exception):
                    name, when = name_of(predicate), self._moment()
                    if not self.failed_invariants:
                        self._invariant_failed_us = self._simulation.world.now_us
                    self.failed_invariants.append(name)
                    self._failures_of_invariants.append(f"{name} at {when}")
                raise

    def _check_invariant(self, predicate: Callable[[Cluster], object]) -> None:
        try:
            answer = self._predicates.answer(predicate, self)
        except AssertionError as error:
            raise self._violated(predicate, str(error) or "an assertion failed") from error
        if answer is not None and not answer:
            raise self._violated(predicate, f"it returned {answer!r}")

    def _violated(self, predicate: Callable[[Cluster], object], reason: str) -> CheckFailed:
        """Drop a failed predicate, and return the error to raise."""
        self._invariants.remove(predicate)
        failure = f"always: {name_of(predicate)} failed at {self._moment()}: {reason}"
        return CheckFailed(f"{failure}\n{verdict.standing(self._simulation.world)}", self)

    def _moment(self) -> str:
        return format_exact_time(self._simulation.context.clock, self._simulation.world.now_us)

    def _not_reached(self, what: str, within_us: int) -> NotReached:
        return NotReached(f"{what} within {show_duration(within_us)}: {self._stall()}", self)

    def _stall(self) -> str:
        """Describe where the validators stand, and why the network still has work."""
        where = verdict.standing(self._simulation.world)
        if self._simulation.world.skipper.is_suspended:
            where += "; idle time is being skipped (see skip_idle)"
        elif self._simulation.world.skipper.empty_blocks.is_running:
            where += "; the votes for empty blocks are not simulated (see skip_idle)"
        facts = verdict.describe_open_work(self._simulation, self._stepper.history.records)
        return "\n".join([where, *facts])

    def result(self) -> RunResult:
        """The run so far, with the verdicts of all checks. A failed check raises nothing, and time
        doesn't pass."""
        return self._oversights.watched(self._judge())

    def _judge(self, also: Needs = NOTHING, *, is_concluded: bool = False) -> RunResult:
        used_clusters.note(self)
        self._simulation.world.emit_fault_outcomes()
        try:
            with provisionally(self._simulation):
                result = self._simulation.finish("duration", also=also, is_concluded=is_concluded)
        except Exception:  # of a user's check or protocol
            self._stepper.has_raised = True
            raise
        self._oversights.result = result
        return result

    def check(self, *names: str, deceived: bool = False) -> RunResult:
        """Raise ``CheckFailed`` if one of the checks, groups of checks or limits ``names`` fails,
        as in ``check("safety", "longest outage <= 3s")``. Without names, all checks and the
        scenario's expectations apply, and an honest chain must have each result that a client
        believed. ``deceived=True`` requires a false one instead.

        To judge liveness or a limit, the cluster first runs on until nothing is outstanding. If an
        opaque protocol's laggard may be waiting for a new block, one transfer is submitted.
        Other names never move the clock. The run can continue afterwards.
        """
        base = self._recording.base
        with as_wrong_use():
            require_known(names, base)
        start_us = self._simulation.world.now_us
        wait = self._wait_for_progress(names, deceived=deceived)
        if wait.probe_clients and self._send_probe(wait.probe_clients):
            wait = self._wait_for_progress(names, deceived=deceived)
        # A scenario that tolerates violations of safety also tolerates false results.
        judges_results = deceived or (not names and base.expect.safety == "holds")
        false_results = self._wait_for_results(wait.patience_us) if judges_results else []
        has_booted = self._stepper.now_us >= 0
        needs = for_figures(limit.name for limit in limits_among(names, base))
        result = self._judge(needs, is_concluded=has_booted and wait.is_conclusive())
        self._oversights.note_seen(result.checks, names)
        errors = self._complaints(result, names, false_results, deceived=deceived)
        self.unmet_limits = unmet_limits(result, base, names)
        waited_us = self._simulation.world.now_us - start_us
        if wait.unserved:
            parties = join_with_and(first_few(wait.unserved))
            errors.append(f"liveness: a request of {parties} is still open: {self._stall()}")
        if wait.stuck:
            nodes = join_with_and(first_few(wait.stuck))
            errors.append(
                f"liveness: {nodes} did not catch up, although no rule withheld a message that was "
                f"needed for that: {self._stall()}"
            )
        self.has_deceived_client = bool(false_results) and not deceived
        self.has_failed_liveness = any(error.startswith("liveness") for error in errors)
        if self.has_failed_liveness:
            # A broken rule, such as an ignored timer, is not the effect of any fault.
            has_stalled = bool(wait.unserved or wait.stuck) or verdict.has_stall(result)
            may_be_meant = has_stalled and verdict.has_open_fault(self._simulation, self.records)
            errors += verdict.progress_notes(waited_us, may_be_meant=may_be_meant)
        if errors:
            raise CheckFailed(verdict.failure(result, errors, base), self)
        self._require_tested(names, result, deceived=deceived)
        verdict.warn_of_advice(result, names)
        return self._oversights.watched(result)

    def _wait_for_progress(self, names: Sequence[str], *, deceived: bool) -> Wait:
        """Run on for as long as ``check(*names)`` needs to judge its claims of progress."""
        operations = self._stepper.history.operation
        wait = Wait(names, self._simulation, self._recording, operations, self._oversights.required)
        if deceived:
            wait.may_fail = CHECKS_OF_RESULTS
        if claims_progress(names, self._recording.base.expect):
            while (until_us := wait.next_stop_us()) is not None:
                self._run_on(until_us, wait)
        return wait

    def _wait_for_results(self, patience_us: int) -> list[Deception]:
        """Return the false results. An entry node may answer before any honest validator has the
        block, so first run on while such a result can still come true."""
        start_us, limit_us = self.now_us, self.now_us + patience_us
        step_us = self._simulation.suite.cluster.bounds.repair_us
        found = deceptions(self._stepper)
        was_idle = False
        while found and not any(deception.is_refuted for deception in found):
            is_idle = self._is_settled() and not holds_requests(self._simulation.world)
            # A validator may learn of a block only from a periodic message, so wait a whole step.
            if (was_idle and is_idle) or self.has_ended or self.now_us >= limit_us:
                return found
            self._run(min(limit_us, self.now_us + step_us))
            was_idle = is_idle
            step_us *= 2
            # Under load, an entry node may always be ahead with some newer result.
            found = [one for one in deceptions(self._stepper) if one.answer.at_us <= start_us]
        return [deception for deception in found if deception.is_refuted]

    def _complaints(
        self, result: RunResult, names: Sequence[str], found: list[Deception], *, deceived: bool
    ) -> list[str]:
        """The failures of ``check(*names, deceived=deceived)``; ``found`` has the false results."""
        base = self._recording.base
        if deceived and (names or base.expect.safety == "holds"):
            result = replace(result, checks=tuple(without_deceptions(result.checks, found)))
        errors = named_complaints(result, base, names) if names else complaints(result, base.expect)
        if deceived and not found:
            errors.append(NOBODY_DECEIVED)
        elif found and not deceived:
            errors.append(complaint(found))
        return errors

    def _send_probe(self, clients: Sequence[str]) -> bool:
        """Cause a block with a transfer from one of ``clients``, and return whether that was
        possible. The recording has the transfer like any other, so a saved run repeats it."""
        for client in clients:
            with suppress(WrongUse):  # the party has no cash, or the scenario has ended
                self.submit(f"probe at {self.now_us} us", client=party_of(client))
                return True
        return False

    def _run_on(self, until_us: int, wait: Wait) -> None:
        """Run to ``until_us``, or else to the moment at which ``settle`` would return."""
        self._run(until_us, stop=None if self._is_settled() else self._is_settled)
        if self._is_settled():
            self._wait_for_disks(self.now_us + wait.patience_us)

    def _require_tested(self, names: Sequence[str], result: RunResult, *, deceived: bool) -> None:
        """Raise if a ``check(*names)`` without a failure has proved less than it claims. This never
        raises ``CheckFailed``, because a test may expect that error as the proof of a violation."""
        # Validators that were asked for a block for a whole time-out, and safely decided none, have
        # been tested. That is the counterpart of a test that shows a fork.
        state = self._simulation.suite.cluster
        has_waited = self.now_us >= state.requests.changed_us + state.bounds.timeout_us
        has_withstood = result.transactions.open and not result.chain and has_waited
        # A client can be deceived without any block.
        if not (has_withstood or deceived) and (
            unjudged := unjudged_complaints(names, result.checks)
        ):
            raise NotReached("\n".join(unjudged), self)
        if not claims_progress(names, self._recording.base.expect):
            return
        # A bare check of an idle network is a mistake only if the test's author wrote it. An async
        # test (``is_played``) ends with an automatic one.
        is_own_claim = not (names or self._simulation.measurement.is_played)
        has_progress = deceived or result.chain or any(self.views.values())
        # A network that has withstood the test's own messages has been tested without any block.
        is_idle = not (has_progress or self._has_sent_messages)
        if is_own_claim and is_idle and self._recording.base.expect.liveness == "recovers":
            raise WrongUse(
                "check() claims progress, but no block was decided: submit a request first, or "
                'name what to judge, as in check("safety")'
            )
        # A test is searched for unseen violations and idle faults at its end. A script has no such
        # end, so search now.
        if not used_clusters.is_test_running():
            review = self._review(is_over=False)
            if oversights := [*review.flaws, *review.idle]:
                raise WrongUse("\n".join(map(str, oversights)))

    def _review(self, *, is_over: bool = True) -> Review:
        """Return reasons why a passing test may have proved nothing, such as a violation that it
        never looked at, or a fault without effect. They fail the test when it ``is_over``."""
        if self._stepper.has_raised:
            return Review()  # the test has caught that error, and the run can't be judged
        with provisionally(self._simulation):
            review = self._oversights.review(self._simulation, self._recording)
        flaws = [*review.flaws, *self._faults_left_by_cancellation()]
        flaws += self._controls.refusals.unread(is_over=is_over)
        if self._invariants and self._stepper.now_us < 0:
            text = "always was never evaluated: let this cluster run"
            flaws.append(Oversight(self._oversights.created, text))
        sends = self._unread_sends.complaints(self._stepper.history.messages)
        return Review(flaws, [*review.faults, *sends])

    # -- saving -----------------------------------------------------------------------

    @property
    def scenario(self) -> Scenario:
        """A scenario that reproduces all operations and ends now. It also expects the limits and
        true results that the last ``check`` missed, and the check ``specification`` if that has
        failed."""
        scenario = self._recording.up_to(self.now_us)
        limits = dict.fromkeys((*scenario.expect.metric, *self.unmet_limits))
        expect = replace(scenario.expect, metric=tuple(limits))
        if expect.safety != self._recording.base.expect.safety:
            # The test has more Byzantine validators than the protocol tolerates. A fork fails the
            # test, so it must also fail the saved run, which could otherwise not be shrunk.
            expect = replace(expect, safety="holds", changed_by_hand=True)
        if self._stepper.has_left_specification():  # ``chainsim run`` checks it only on request
            expect = replace(expect, specification=True)
        if self._failures_of_invariants:
            failures, at_us = tuple(self._failures_of_invariants), self._invariant_failed_us
            expect = replace(expect, failed_invariants=failures, invariant_failed_at=at_us)
        if self.has_deceived_client:  # ``chainsim run`` would otherwise only warn
            expect = replace(expect, true_results=True)
        return replace(scenario, expect=expect)

    def reproduces(self) -> bool:
        """Whether running ``scenario`` gives this run's digest. It does, unless the test patched
        the code or changed the simulation directly."""
        again = Cluster(self.scenario)
        if self._stepper.now_us >= 0:  # else nothing has run here either
            again._run(self.now_us)
        if self.has_ended:
            again._simulation.world.close()
        used_clusters.forget(again)  # the copy is not the test's cluster
        used_clusters.note(self)
        black_box.keep(self._recording, self.now_us)
        return again.digest == self.digest

    def save(self, path: str | os.PathLike[str]) -> None:
        """Write ``scenario`` to a file for ``chainsim run`` or ``cluster(scenario=path).run()``.

        Raises ``Refused`` if that would replace the cluster's own scenario file, or a file that no
        cluster has saved, or that was edited since."""
        save_scenario(self.scenario, Path(path), self._source)
