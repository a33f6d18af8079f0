"""``Cluster``: a simulated network that a test controls step by step.

Each operation takes effect at once and uses one microsecond of virtual time, so operations happen
in the order of the calls. ``run_for``, ``run_until`` and ``settle`` advance time.
"""

from __future__ import annotations

import os
import warnings
from collections.abc import Callable, Set
from functools import partial, wraps
from itertools import starmap
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from chainsim.api.attributes import refuse_unknown
from chainsim.checks.base import moment
from chainsim.protocols.external.replica import ExternalReplica
from chainsim.results.judging.complaints import complaints
from chainsim.results.judging.named import (
    named_complaints,
    unmet_limits,
    warn_if_missed,
    warn_if_unjudged,
)
from chainsim.results.run_result import RunResult
from chainsim.results.summary import ExpectationLine
from chainsim.results.transactions.request_log import Ticket
from chainsim.runs.recording import Recording, ended
from chainsim.runs.settings import world_settings
from chainsim.support.output_files import write_file
from chainsim.testing import black_box, verdict
from chainsim.testing.errors import WrongUse, as_wrong_use
from chainsim.testing.events import EVENTS, Watch
from chainsim.testing.faults import check_fault, read_fault, read_table
from chainsim.testing.orders import Labels, Order
from chainsim.testing.party import Controls, PartySession, SimulatedParty
from chainsim.testing.predicates import Predicates, name_of
from chainsim.testing.readings import Readings
from chainsim.testing.stepper import Stepper
from chainsim.trace.records import Record
from nodes.byzantine.users import Attack
from nodes.ledger.transactions import Transaction
from scenarios.errors import did_you_mean
from scenarios.expect_spec import ExpectMetric
from scenarios.faults import Fault
from scenarios.faults.membership import VERB_OF, verb_table
from scenarios.loader import resolved_toml
from scenarios.plan.node_names import NodeNames
from scenarios.schema import Scenario
from scenarios.units import UnitError, parse_duration, show_duration
from scenarios.verbs.spec import FIELDS, Verb

Duration = str | int
"""``"5s"``, ``"20ms"``, or whole microseconds."""

_GROUPS: Final = {
    "business": ("party", "submit"),
    "faults": ("crash", "restart", "isolate", "partition", "byzantine", "fault", "heal"),
    "messages": ("drop", "delay", "mangle"),
    "time": ("run", "run_for", "run_until", "settle"),
    "checks": ("always", "check", "reproduces", "result"),
    "state": dir(Readings),
}
"""The groups in which an error lists the attributes of a cluster."""


class ClusterFailure(AssertionError):
    """Base class of protocol failures; carries the ``cluster``, so that its run can be saved."""

    def __init__(self, message: str, cluster: Cluster) -> None:
        super().__init__(message)
        self.cluster = cluster


class CheckFailed(ClusterFailure):
    """Checks or an ``always`` predicate failed; the message gives each violation and its time."""


class NotReached(ClusterFailure):
    """A wait for the network timed out; the message gives the facts of the stall."""


class Injected:
    """A fault that a test injected."""

    def __init__(self, cluster: Cluster, index: int) -> None:
        self._cluster: Final = cluster
        self.index: Final = index
        """The fault's index in the scenario, as in trace records; -1 if it has become a verb."""

    def heal(self) -> None:
        """End the fault now; does nothing if it has already ended."""
        self._cluster.heal(self)


def _types_may_come_first(delay: Callable[..., Injected]) -> Callable[..., Injected]:
    """Let ``delay`` be called like ``drop``, although its released signature begins with ``by``."""

    @wraps(delay)
    def call(self: Cluster, *arguments: Any, **fields: Any) -> Injected:
        if "by" in fields:
            arguments = (fields.pop("by"), *arguments)
        return delay(self, *arguments, **fields)

    return call


class Cluster(Readings):
    """A simulated network under a test's control; create one with ``chainsim.testing.cluster``."""

    _MEMOISES = False
    """Whether validators share the execution of each block, as in ``chainsim run``."""

    def __init__(self, scenario: Scenario, *, messages: bool = False) -> None:
        if scenario.skip_idle is None and world_settings(scenario).has_frequent_empty_blocks:
            scenario = replace(scenario, skip_idle=False)  # a test may wait for any round's votes
        self._recording: Final = Recording(scenario)
        self.has_ended = False
        """Whether ``run`` has run the scenario to its end."""
        self.cut_short = False
        """Whether a test time-out or Ctrl-C interrupted an operation."""
        self.unmet_limits: dict[ExpectMetric, ExpectationLine] = {}
        """The limits that the last ``check`` found unmet, until the run continues."""
        self._invariants: Final[list[Callable[[Cluster], object]]] = []
        self._predicates: Final = Predicates()
        self._stepper = Stepper(self._recording, messages=messages, memoise=self._MEMOISES)
        self._labels = Labels(self._stepper)
        self._controls: Final = Controls(
            self._stepper,
            self._send,
            self._send_verb,
            self._run_to_answer,
            self.run_for,
            self._not_reached,
        )
        self._sessions: Final[dict[str, PartySession]] = {}
        black_box.keep(self, self._recording, 0)

    if not TYPE_CHECKING:  # a type checker would accept every name

        def __getattr__(self, name: str) -> object:
            if name in FIELDS:
                message = f"{name} is a verb of a party: call party(ID).{name}(...) on the cluster"
                raise AttributeError(message, name=name, obj=None)
            return refuse_unknown(self, name, _GROUPS)

    # -- work -------------------------------------------------------------------------

    def submit(self, *what: str | Order, client: str = "") -> None:
        """Submit each item from ``client`` (default: the first party with cash).

        A string is sent as a cash transfer with that label (see ``chainsim.testing.orders``).
        """
        self._predicates.refuse_operation()
        for label, order in self._labels.orders(what, client):
            self._labels.sent[self._add_step(order.client, order.transaction)] = label, order

    def party(self, id_: str, *, timeout: Duration = "30s") -> SimulatedParty:
        """A party, with the interface of ``chainsim.Party`` and the verbs."""
        return SimulatedParty(self._session(id_), duration_us(timeout))

    def _session(self, party: str) -> PartySession:
        with as_wrong_use():
            party = self._recording.live.planner.names.id_of(str(party))
        self._labels.check(party, "party")
        return self._sessions.setdefault(party, PartySession(self._controls, party))

    def _send(self, party: str, sent: Transaction, cosigners: tuple[str, ...]) -> Ticket:
        self._require_running()
        for cosigner in cosigners:
            self._labels.check(cosigner, "co-signer")
        if self._recording.changes_past(self._stepper.now_us + 1, party, sent):
            raise WrongUse(
                f"transactions were already sent that are planned without this {sent.type}: "
                "send it before them, or write it into the scenario"
            )
        return self._add_step(party, sent, cosigners)

    def _add_step(self, party: str, sent: Transaction, cosigners: tuple[str, ...] = ()) -> Ticket:
        self._check_not_attackers({party})
        at_us = self._stepper.now_us + 1
        if not self._recording.add_step(at_us, party, sent, cosigners):
            self._stepper.rebuild()
        self._run(at_us)
        return self._stepper.last_ticket(party)

    def _send_verb(self, verb: Verb) -> None:
        self._require_running()
        if verb.expel:
            verb = replace(verb, expel=self._id(verb.expel))
        senders = filter(None, (verb.from_, verb.by, None if verb.pay else verb.to))
        self._check_not_attackers(set(map(self._recording.live.planner.names.id_of, senders)))
        at_us = self._stepper.now_us + 1
        if not self._recording.add_verb(at_us, verb):
            self._stepper.rebuild()
        self._simulation.measurement.names = self._recording.live.planner.names
        if warning := self._recording.warning(self._recording.verbs[-1]):
            warnings.warn(warning, stacklevel=6)
        self._run(at_us)

    def _require_running(self) -> None:
        self._predicates.refuse_operation()
        if self.has_ended:
            raise WrongUse("run() has ended the scenario: use run_for or settle to go on sending")

    def _run_to_answer(self, until_us: int) -> None:
        """Run to ``until_us``, or until a client gets a result or gives a request up."""
        self._stepper.stops_at_answer = True
        try:
            self._run(until_us)
        finally:
            self._stepper.stops_at_answer = False

    # -- faults -----------------------------------------------------------------------

    def fault(self, kind: str, **fields: Any) -> Injected:
        """Inject a fault, given as in scenario files: ``c.fault("link", to="r1", loss=0.5)``.

        Without ``at`` or ``when`` it begins now; without ``for_`` or ``until`` it lasts until
        it is healed. ``add-validator``, ``remove-validator`` and ``revoke-licence`` begin the verbs
        ``admit`` (with ``at_once``), ``expel`` and ``revoke``, and don't heal. Raises ``WrongUse``.
        """
        if kind in VERB_OF:
            with as_wrong_use():
                table = verb_table(kind, NodeNames.of(self._recording.whole()).in_fault(fields))
                if "admit" in table:  # Protocols are tested with a member that starts behind.
                    table["at_once"] = True
                self._send_verb(read_table(Verb, table, kind))
            return Injected(self, -1)
        at_us = self._stepper.now_us + 1
        return self._inject(read_fault(self._recording.whole(), kind, fields, at_us))

    def schedule(self, *faults: Fault) -> None:
        """Add faults with their own start times, which must not be in the past."""
        for fault in faults:
            check_fault(self._recording.whole(), fault, self._stepper.now_us + 1)
        self._inject(*faults)

    def isolate(self, *nodes: str, **fields: Any) -> Injected:
        """Disconnect ``nodes`` from the network."""
        return self.fault("isolate", nodes=nodes, **fields)

    def partition(self, *groups: list[str] | tuple[str, ...], **fields: Any) -> Injected:
        """Cut the links between groups; unlisted validators form one more group."""
        return self.fault("partition", groups=groups, **fields)

    def crash(self, *nodes: str, **fields: Any) -> Injected:
        """Crash ``nodes``, which lose unsynced writes; ``mode="amnesia"`` erases their disks."""
        return self.fault("crash", nodes=nodes, **fields)

    def restart(self, *nodes: str, **fields: Any) -> Injected:
        """Restart ``nodes``: at once if they are down, otherwise after ``downtime``. Unlike
        ``crash``, this keeps unsynced writes."""
        return self.fault("restart", nodes=nodes, **fields)

    def drop(self, types: str | tuple[str, ...] = (), **fields: Any) -> Injected:
        """Drop messages of ``types``; filter with ``from_``, ``to``, ``view``, ``nth`` etc."""
        return self.fault("mangle", type=types, drop=True, **fields)

    @_types_may_come_first
    def delay(self, by: Duration, types: str | tuple[str, ...] = (), **fields: Any) -> Injected:
        """Add the delay ``by`` to messages of ``types``; filters are as in ``drop``.

        Write ``delay("commit", by="20ms")`` or ``delay("20ms", "commit")``.
        """
        return self.fault("mangle", type=types, delay=_text(by), **fields)

    def mangle(self, types: str | tuple[str, ...] = (), **fields: Any) -> Injected:
        """Drop, delay, duplicate, replay or corrupt the matching messages."""
        return self.fault("mangle", type=types, **fields)

    def byzantine(self, node: str, behaviour: str | type[Attack], **fields: Any) -> Injected:
        """Make a validator Byzantine; the checks exclude it for the entire run."""
        return self.fault("byzantine", node=node, behaviour=behaviour, **fields)

    def heal(self, *injected: Injected) -> None:
        """End the given faults, or by default all active ones, including crashes.

        Byzantine faults continue. Triggered and repeated faults keep their own timing.
        """
        self._predicates.refuse_operation()
        faults = self._recording.faults
        indices = [each.index for each in injected] or range(len(faults))
        now_us = self._stepper.now_us + 1
        healed = {index: ended(faults[index], now_us) for index in indices if index >= 0}
        changes = {index: fault for index, fault in healed.items() if fault is not None}
        scheduler = self._simulation.world.faults
        changes_past = any(starmap(scheduler.changes_targets, changes.items()))
        in_place = [self._recording.end_fault(index, fault) for index, fault in changes.items()]
        if not all(in_place):
            self._stepper.rebuild(changes_past=changes_past)
        if changes:
            self._run(now_us)

    def _inject(self, *faults: Fault) -> Injected:
        self._predicates.refuse_operation()
        next_us = self._stepper.now_us + 1
        known = self._recording.faults
        known.extend(faults)
        try:
            self._check_not_attackers(self._recording.senders())
        except WrongUse:
            del known[-len(faults) :]
            raise
        if all(map(self._simulation.can_add, faults)):
            self._simulation.world.add_faults(faults)
            self._simulation.judge_by(self._recording.whole())
        else:
            self._stepper.rebuild()
        if any(fault.begins_us() == next_us for fault in faults):
            self._run(next_us)
        return Injected(self, len(known) - 1)

    def _check_not_attackers(self, senders: Set[str]) -> None:
        """Raise ``WrongUse`` if one of the honest ``senders`` is also an attacking client."""
        both = sorted(senders & self._recording.attackers())
        if both:
            raise WrongUse(
                f'"{both[0]}" attacks, so it cannot also submit honest requests: use another party'
            )

    # -- time -------------------------------------------------------------------------

    def run_for(self, duration: Duration) -> None:
        """Advance virtual time by ``duration``."""
        self._run(self.now_us + duration_us(duration))

    def run_until(
        self,
        event: str | Callable[[Cluster], bool],
        *,
        node: str | None = None,
        view: int | None = None,
        sequence: int | None = None,
        count: int = 1,
        within: Duration = "60s",
    ) -> None:
        """Run to the end of the microsecond in which ``event`` next occurs for the ``count``-th
        time. ``event`` may be a predicate on the cluster, evaluated after each milestone.

        Raises ``NotReached`` after ``within``, ``WrongUse`` for unknown names.
        """
        self._predicates.refuse_operation()
        until_us = self.now_us + duration_us(within)
        watch: Callable[[Record], bool]
        if isinstance(event, str):
            events = (*EVENTS, *self._simulation.context.protocol.milestones)
            if event not in events:
                raise WrongUse(f'unknown event "{event}"{did_you_mean(event, events)}')
            if node is not None:
                node = self._host(node).id
            watch = Watch(event, node, view, sequence, count)
        else:
            _require_function(event)
            self._boot()
            if event(self):
                return
            watch = partial(self._meets, event)
        self._stepper.watch = watch
        try:
            self._run(until_us)
            is_reached = self._stepper.watch is None
        finally:
            self._stepper.watch = None
        if is_reached:
            return
        if isinstance(event, str):
            raise self._not_reached(f"{watch} wasn't reached", within)
        if not event(self):  # a replica may have changed since the last milestone
            raise self._not_reached("the condition wasn't reached", within)

    def _meets(self, condition: Callable[[Cluster], bool], record: Record) -> bool:
        self._stepper.now_us = max(self._stepper.now_us, record.at_us)
        return self._predicates.ends_run(partial(condition, self))

    def settle(self, within: Duration = "60s") -> None:
        """Runs until the network has no work left. Raises ``NotReached`` after ``within``."""
        world = self._simulation.world
        self._run(self.now_us + duration_us(within), stop=world.settled)
        if not world.settled():
            raise self._not_reached("the network didn't settle", within)

    def run(self) -> RunResult:
        """Runs to the end of the scenario, as the command line would."""
        self._run(self._recording.base.duration, stop=self._simulation.may_stop)
        self.has_ended = True
        result = self._simulation.conclude()
        self._predicates.raise_error()
        return result

    def _boot(self) -> None:
        """Start the nodes, unless an operation has done so."""
        if self._stepper.now_us < 0:
            self._run(0)

    def _run(self, until_us: int, stop: Callable[[], bool] | None = None) -> None:
        self._predicates.refuse_operation()
        self.unmet_limits = {}
        black_box.keep(self, self._recording, until_us)
        try:
            self._stepper.advance(
                until_us, stop, self._breaks_invariant if self._invariants else None
            )
        except BaseException as error:
            self.cut_short = isinstance(error, TimeoutError) or not isinstance(error, Exception)
            raise
        self._predicates.raise_error()

    def _not_reached(self, what: str, within: Duration) -> NotReached:
        where = verdict.standing(self._simulation.world)
        if self._simulation.world.skipper.is_suspended:
            where += "; idle time is being skipped (see skip_idle)"
        elif self._simulation.world.skipper.empty_blocks.is_running:
            where += "; the votes for empty blocks are not simulated (see skip_idle)"
        facts = verdict.open_work(self._simulation, self._stepper.history.records)
        return NotReached("\n".join([f"{what} within {_text(within)}: {where}", *facts]), self)

    # -- judging ----------------------------------------------------------------------

    def replica(self, node: str) -> Any:
        """A running validator's ``Node`` or replica; for an external protocol, a proxy
        with ``view``, ``executed`` and ``elected_leader``. Raises ``WrongUse``.

        Don't keep it: restarts replace it, and so do operations that replay the run, such as
        ``byzantine``. On a new cluster, this call uses the first microsecond to start the nodes.
        """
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
        dropped. It is not part of the saved scenario.
        """
        _require_function(predicate)
        self._invariants.append(predicate)
        if self._stepper.now_us >= 0:
            self._predicates.ends_run(self._check_invariants)
            self._predicates.raise_error()

    def _breaks_invariant(self, now_us: int) -> bool:
        if not self.has_ended:  # the saved scenario must keep its duration
            self._stepper.now_us = now_us
        return self._predicates.ends_run(self._check_invariants)

    def _check_invariants(self) -> None:
        for predicate in self._invariants:
            try:
                answer = predicate(self)
            except AssertionError as error:
                raise self._violated(predicate, str(error) or "an assertion failed") from error
            if answer is not None and not answer:
                raise self._violated(predicate, f"it returned {answer!r}")

    def _violated(self, predicate: Callable[[Cluster], object], reason: str) -> CheckFailed:
        self._invariants.remove(predicate)
        world = self._simulation.world
        when = moment(self._simulation.context.clock, world.now_us)
        failure = f"always: {name_of(predicate)} failed at {when}: {reason}"
        return CheckFailed(f"{failure}\n{verdict.standing(world)}", self)

    def result(self) -> RunResult:
        """The run so far, judged by all checks."""
        self._simulation.world.emit_fault_outcomes()
        return self._simulation.finish("duration")

    def check(self, *names: str) -> RunResult:
        """Raise ``CheckFailed`` if one of the checks, groups of checks or limits ``names`` fails,
        as in ``check("safety", "longest outage <= 3s")``.

        Without names, all checks and the scenario's expectations apply. The run can continue
        afterwards. A named or user's check that could judge nothing warns with ``NoVerdict``.
        """
        result, base = self.result(), self._recording.base
        with as_wrong_use():
            found = (
                named_complaints(result, base, names) if names else complaints(result, base.expect)
            )
        self.unmet_limits = unmet_limits(result, base, names)
        if found:
            raise CheckFailed(verdict.failure(result, found, base), self)
        warn_if_unjudged(names or base.expect.checks or (), result.checks)
        if not names:
            warn_if_missed(result.expectations)
        return result

    # -- saving -----------------------------------------------------------------------

    @property
    def scenario(self) -> Scenario:
        """A scenario that reproduces all operations, ends now, and expects ``unmet_limits``."""
        scenario = self._recording.up_to(self.now_us)
        limits = dict.fromkeys((*scenario.expect.metric, *self.unmet_limits))
        return replace(scenario, expect=replace(scenario.expect, metric=tuple(limits)))

    def reproduces(self) -> bool:
        """Whether running ``scenario`` gives this run's digest. It does, unless the test patched
        the code or changed the simulation directly."""
        again = Cluster(self.scenario)
        if self._stepper.now_us >= 0:  # else nothing has run here either
            again._run(self.now_us)
        if self.has_ended:
            again._simulation.world.close()
        return again.digest == self.digest

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes ``scenario`` to a file for ``chainsim run``."""
        write_file(Path(path), resolved_toml(self.scenario))


def _require_function(predicate: object) -> None:
    if not callable(predicate):
        raise WrongUse(f"expected a function such as lambda c: ..., got {predicate!r}")


def duration_us(duration: Duration) -> int:
    """Convert a duration to microseconds. Raises ``WrongUse``."""
    if isinstance(duration, int):
        return duration
    try:
        return parse_duration(str(duration))
    except UnitError as error:
        raise WrongUse(f"{error}, got {duration!r}") from None


def _text(duration: Duration) -> str:
    return show_duration(duration_us(duration))
