"""``Cluster``: a simulated network that a test controls step by step.

Each operation takes effect at once and uses one microsecond of virtual time, so operations happen
in the order of the calls. ``run_for``, ``run_until`` and ``settle`` advance time.
"""

from __future__ import annotations

from collections.abc import Callable, Set
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from chainsim.checks import CHECKS, ELECTIONS
from chainsim.output_files import write_file
from chainsim.results.complaints import complaints
from chainsim.results.run_result import RunResult
from chainsim.runs.build import build
from chainsim.runs.settings import world_settings
from chainsim.simulation.scheduler import END
from chainsim.testing import black_box, verdict
from chainsim.testing.errors import WrongUse
from chainsim.testing.events import EVENTS, Watch
from chainsim.testing.faults import check_fault, ended, read_fault
from chainsim.testing.history import History
from chainsim.testing.orders import Labels, Order
from chainsim.testing.readings import Readings
from chainsim.testing.recording import Recording
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import MILESTONES, MessageMoved, Record
from scenarios.errors import did_you_mean
from scenarios.faults import Fault
from scenarios.faults.client import ClientFault
from scenarios.loader import resolved_toml
from scenarios.plan.attackers import hostile_parties
from scenarios.schema import Scenario, client_id
from scenarios.units import UnitError, parse_duration, show_duration
from scenarios.workload.script import step

Duration = str | int
"""``"5s"``, ``"20ms"``, or whole microseconds."""


class ClusterFailure(AssertionError):
    """Base class of protocol failures; carries the ``cluster``, so that its run can be saved."""

    def __init__(self, message: str, cluster: Cluster) -> None:
        super().__init__(message)
        self.cluster = cluster


class CheckFailed(ClusterFailure):
    """Checks failed; the message has a line for each, with the time and node of the violation."""


class NotReached(ClusterFailure):
    """``run_until`` or ``settle`` timed out; the message gives each validator's height and view."""


class Injected:
    """A fault that a test injected."""

    def __init__(self, cluster: Cluster, index: int) -> None:
        self._cluster: Final = cluster
        self.index: Final = index
        """The fault's index in the scenario, as in trace records."""

    def heal(self) -> None:
        """End the fault now; does nothing if it has already ended."""
        self._cluster.heal(self)


class Cluster(Readings):
    """A simulated network under a test's control; create one with ``chainsim.testing.cluster``."""

    def __init__(self, scenario: Scenario, *, messages: bool = False) -> None:
        if scenario.skip_idle is None and world_settings(scenario).has_frequent_empty_blocks:
            scenario = replace(scenario, skip_idle=False)  # a test may wait for any round's votes
        self._recording: Final = Recording(scenario)
        self._messages: Final = messages
        self.has_ended = False
        """Whether ``run`` has run the scenario to its end."""
        self.cut_short = False
        """Whether a test time-out or Ctrl-C interrupted an operation."""
        self._now_us = -1
        self._watch: Callable[[Record], bool] | None = None
        self._build()
        self._planned: Final = self._simulation.plan
        self._labels = Labels(self._simulation.genesis)
        black_box.keep(self, self._recording, 0)

    # -- work -------------------------------------------------------------------------

    def submit(self, *what: str | Order, client: str = "") -> None:
        """Submit each item from ``client`` (default: the first party with cash).

        A string is sent as a cash transfer with that label (see ``chainsim.testing.orders``).
        """
        for order in self._labels.orders(what, client):
            self._check_not_attackers({order.client})
            at_us = self._now_us + 1
            sent = step(at_us, order.client, order.transaction)
            self._recording.steps.append(replace(sent, wait=False))
            node = client_id(order.client, self.nodes)
            if node in self._simulation.clients:
                self._simulation.world.submit(at_us, node, order.transaction.encode())
            else:
                self._rebuild()  # the recorded step gives the party a client
            self._run(at_us)

    # -- faults -----------------------------------------------------------------------

    def fault(self, kind: str, **fields: Any) -> Injected:
        """Inject a fault, given as in scenario files: ``c.fault("link", to="r1", loss=0.5)``.

        Without ``at`` or ``when`` it begins now; without ``for_`` or ``until`` it lasts until
        it is healed. Raises ``WrongUse``.
        """
        at_us = self._now_us + 1
        return self._inject(read_fault(self._recording.base, kind, fields, at_us))

    def schedule(self, *faults: Fault) -> None:
        """Add faults with their own start times, which must not be in the past."""
        for fault in faults:
            check_fault(self._recording.base, fault, self._now_us + 1)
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

    def delay(self, by: Duration, types: str | tuple[str, ...] = (), **fields: Any) -> Injected:
        """Add the delay ``by`` to messages of ``types``; filters are as in ``drop``."""
        return self.fault("mangle", type=types, delay=_text(by), **fields)

    def mangle(self, types: str | tuple[str, ...] = (), **fields: Any) -> Injected:
        """Drop, delay, duplicate, replay or corrupt the matching messages."""
        return self.fault("mangle", type=types, **fields)

    def byzantine(self, node: str, behaviour: str, **fields: Any) -> Injected:
        """Make a validator Byzantine; the checks exclude it for the entire run."""
        return self.fault("byzantine", node=node, behaviour=behaviour, **fields)

    def heal(self, *injected: Injected) -> None:
        """End the given faults, or by default all active ones, including crashes.

        Byzantine faults continue. Triggered and repeated faults keep their own timing.
        """
        faults = self._recording.faults
        indices = [each.index for each in injected] or range(len(faults))
        now_us = self._now_us + 1
        healed = {index: ended(faults[index], now_us) for index in indices}
        changes = {index: fault for index, fault in healed.items() if fault is not None}
        if changes:
            for index, fault in changes.items():
                faults[index] = fault
            self._rebuild()
            self._run(now_us)

    def _inject(self, *faults: Fault) -> Injected:
        next_us = self._now_us + 1
        known = self._recording.faults
        known.extend(faults)
        try:
            self._check_not_attackers(self._recording.senders(self._planned))
        except WrongUse:
            del known[-len(faults) :]
            raise
        if any(fault.makes_hostile() or isinstance(fault, ClientFault) for fault in faults):
            self._rebuild()  # the checks need the honest nodes before the run starts
        else:
            self._simulation.world.add_faults(faults)
        if any(fault.begins_us() == next_us for fault in faults):
            self._run(next_us)
        return Injected(self, len(known) - 1)

    def _check_not_attackers(self, senders: Set[str]) -> None:
        """Raise ``WrongUse`` if one of the honest ``senders`` is also an attacking client."""
        both = sorted(senders & hostile_parties(self._recording.whole()))
        if both:
            raise WrongUse(
                f'"{both[0]}" attacks, so it cannot also submit honest requests: use another party'
            )

    # -- time -------------------------------------------------------------------------

    def run_for(self, duration: Duration) -> None:
        """Advance virtual time by ``duration``."""
        self._run(max(self._now_us, 0) + _us(duration))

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
        watch: Callable[[Record], bool]
        if isinstance(event, str):
            if event not in EVENTS:
                raise WrongUse(f'unknown event "{event}"{did_you_mean(event, EVENTS)}')
            if node is not None:
                self._host(node)
            watch = Watch(event, node, view, sequence, count)
        elif event(self):
            return
        else:
            condition = event
            watch = lambda _record: condition(self)  # noqa: E731
        self._watch = watch
        self._run(max(self._now_us, 0) + _us(within))
        if self._watch is not None:
            self._watch = None
            what = str(watch) if isinstance(event, str) else "the condition"
            raise self._not_reached(f"{what} wasn't reached", within)

    def settle(self, within: Duration = "60s") -> None:
        """Runs until the network has no work left. Raises ``NotReached`` after ``within``."""
        world = self._simulation.world
        self._run(max(self._now_us, 0) + _us(within), stop=world.settled)
        if not world.settled():
            raise self._not_reached("the network didn't settle", within)

    def run(self) -> RunResult:
        """Runs to the end of the scenario, as the command line would."""
        self._run(self._recording.base.duration, stop=self._simulation.settled)
        self.has_ended = True
        return self._simulation.conclude()

    def _run(self, until_us: int, stop: Callable[[], bool] | None = None) -> None:
        black_box.keep(self, self._recording, until_us)
        world = self._simulation.world
        try:
            world.run(until_us, stop=stop)
        except BaseException as error:
            self._now_us = until_us  # so that the scenario reaches what went wrong
            self.cut_short = isinstance(error, TimeoutError) or not isinstance(error, Exception)
            raise
        self._now_us = world.now_us

    def _not_reached(self, what: str, within: Duration) -> NotReached:
        where = verdict.standing(self._simulation.world)
        if self._simulation.world.skipper.is_suspended:
            where += "; idle time is being skipped (see skip_idle)"
        elif self._simulation.world.skipper.empty_blocks.is_running:
            where += "; the votes for empty blocks are not simulated (see skip_idle)"
        return NotReached(f"{what} within {_text(within)}: {where}", self)

    # -- judging ----------------------------------------------------------------------

    def result(self) -> RunResult:
        """The run so far, judged by all checks."""
        self._simulation.world.emit_fault_outcomes()
        return self._simulation.finish("duration")

    def check(self, *names: str) -> RunResult:
        """Raise ``CheckFailed`` if one of the checks ``names`` fails.

        Without names, all checks and the scenario's expectations apply. The run can continue
        afterwards.
        """
        for name in names:
            if name not in CHECKS | ELECTIONS:
                raise WrongUse(f'unknown check "{name}"{did_you_mean(name, CHECKS | ELECTIONS)}')
        result = self.result()
        found = complaints(result, self._recording.base.expect, names)
        if found:
            raise CheckFailed("\n".join(found), self)
        return result

    # -- saving -----------------------------------------------------------------------

    @property
    def scenario(self) -> Scenario:
        """A scenario that reproduces all operations so far, and ends at the current time."""
        return self._recording.up_to(self.now_us, self._planned)

    def reproduces(self) -> bool:
        """Whether running ``scenario`` gives this run's digest. It does, unless the test patched
        the code or changed the simulation directly."""
        again = Cluster(self.scenario)
        if self._now_us >= 0:  # else nothing has run here either
            again._run(self.now_us)
        if self.has_ended:
            again._simulation.world.close()
        return again.digest == self.digest

    def save(self, path: Path) -> None:
        """Writes ``scenario`` to a file for ``chainsim run``."""
        write_file(path, resolved_toml(self.scenario))

    # -- internals--------------------------------------------------------------------

    def _build(self) -> None:
        recorder = Recorder()
        self._history = History()
        kinds: tuple[type[Record], ...] = MILESTONES
        if self._messages:
            kinds += (MessageMoved,)
        for kind in kinds:
            recorder.subscribe(kind, self._on_record)
        self._simulation = build(self._recording.whole(), recorder)

    def _rebuild(self) -> None:
        """Rebuild the simulation after its future faults have changed, and replay it up to now."""
        before, clients = self.digest, self._simulation.clients
        # A new fault makes the replay simulate the round that is being held back.
        holds_round = self._simulation.world.skipper.empty_blocks.is_running
        self._simulation.release_child()
        self._build()
        if self._now_us >= 0:
            self._simulation.world.run(self._now_us)
        has_new_client = self._simulation.clients != clients  # whose boot is in the digest
        assert self.digest == before or has_new_client or holds_round, "the replay diverged"

    def _on_record(self, record: Record) -> None:
        self._history.add(record)
        if self._watch is not None and self._watch(record):
            self._watch = None
            scheduler = self._simulation.world.scheduler
            scheduler.push(record.at_us, END, 1, scheduler.finish)


def _us(duration: Duration) -> int:
    if isinstance(duration, int):
        return duration
    try:
        return parse_duration(duration)
    except UnitError as error:
        raise WrongUse(f"{error}, got {duration!r}") from None


def _text(duration: Duration) -> str:
    return show_duration(_us(duration))
