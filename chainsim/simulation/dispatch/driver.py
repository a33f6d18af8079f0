"""Connects the dispatcher, which decides when planned transactions (steps) are sent, to a run.

The dispatcher is a pure state machine. ``drive`` hands it an event, and passes its effects to the
run's ``Outlet``. ``DispatchDriver`` is the outlet of a ``World``; it also turns trace records into
the dispatcher's events. A *verb* is a scenario's action of several steps, and a *candidate* is a
node that follows the chain until it becomes a validator.
"""

from collections.abc import Callable, Collection
from typing import Final, Protocol

from msgspec.structs import replace

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.dispatch.censored import Censored
from chainsim.simulation.dispatch.dispatcher import Dispatcher
from chainsim.simulation.dispatch.interface import (
    Alarm,
    Answer,
    Appended,
    Conditions,
    Due,
    EpochEntered,
    Event,
    Followed,
    GiveUp,
    Note,
    Submit,
    Withheld,
)
from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_run import VerbRun
from chainsim.trace.availability import Availability
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import AccessChanged, Executed, Installed, Offered, Reached, Record
from consensus.messages import Batch
from consensus.types import NodeId


def conditions_event(at_us: int, availability: Availability) -> Conditions:
    """The present state of the network, as the dispatcher's event."""
    can_serve = availability.voting.quorum_works and not availability.blocks_all
    return Conditions(at_us, can_serve, availability.impaired(), availability.offline)


class Outlet(Protocol):
    """The interface through which a run carries out its dispatcher's effects."""

    def submit(self, order: Submit, now_us: int, event_id: int, /) -> None: ...

    def give_up(self, order: GiveUp, now_us: int, event_id: int, /) -> None: ...

    def set_alarm(self, alarm: Alarm, /) -> None: ...

    def withhold(self, client: NodeId, now_us: int, /) -> None: ...

    def report(self, run: VerbRun, /) -> None: ...

    def note(self, record: Note, /) -> None: ...


def drive(dispatcher: Dispatcher, outlet: Outlet, event: Event, event_id: int = 0) -> None:
    """Pass an event to a dispatcher, and its effects to ``outlet``, in their order.
    ``event_id`` is the event's id in the run's scheduler, if it has one."""
    for effect in dispatcher.handle(event):
        if isinstance(effect, Submit):
            outlet.submit(effect, event.at_us, event_id)
        elif isinstance(effect, Alarm):
            outlet.set_alarm(effect)
        elif isinstance(effect, Withheld):
            outlet.withhold(effect.client, event.at_us)
        elif isinstance(effect, GiveUp):
            outlet.give_up(effect, event.at_us, event_id)
        elif isinstance(effect, VerbRun):
            outlet.report(effect)
        else:
            outlet.note(effect)


class DispatchDriver:
    """Runs a world's dispatcher on its scheduler, as its ``Outlet``, until the world is closed."""

    def __init__(self, world: Cluster) -> None:
        self._world: Final = world
        self._dispatcher = Dispatcher(world.settings)
        self._availability: Availability | None = None
        self._honest: Collection[NodeId] = ()
        self._censored: Censored | None = None
        self._block_limit: Callable[[Batch, int], str] = lambda _batch, _height: ""
        self._on_withheld: Callable[[int, NodeId], None] = lambda _now_us, _client: None
        self._planned = self._height = 0
        self._candidates: Final[set[NodeId]] = set()
        self.on_due: Callable[[int, DispatchStep], None] = lambda _now_us, _step: None
        """Called before the dispatcher sees a step, to start the nodes that the step needs."""
        self.on_access: Callable[[AccessChanged], None] = lambda _change: None
        """Called to make the validators begin or cease to give blocks to a candidate."""
        self.on_verb: Callable[[VerbRun], None] = lambda _run: None
        """Called when a verb has begun or ended, or its clean-up has."""

    @property
    def unsent(self) -> int:
        """The number of steps that are still to be handed to their clients."""
        return 0 if self._world.closed else self._planned + self._dispatcher.held

    def follow_ledger(
        self, dispatcher: Dispatcher, honest: Collection[NodeId], recorder: Recorder
    ) -> None:
        """Use ``dispatcher``, and show it the blocks of the ``honest`` nodes and the epochs of all.
        Call it before the run, and after ``keep_order``."""
        self._dispatcher = dispatcher
        self._honest = honest
        recorder.subscribe(Executed, self.on_executed)
        recorder.subscribe(Installed, self.on_height)
        recorder.subscribe(Reached, self._on_epoch, ("epoch-entered",))

    def keep_order(
        self,
        availability: Availability,
        censored: Censored,
        recorder: Recorder,
        block_limit: Callable[[Batch, int], str],
        on_withheld: Callable[[int, NodeId], None],
    ) -> None:
        """Also report the state of the network to the dispatcher. It needs that to decide whether a
        step should go on waiting for an earlier one.

        Call this before the run. ``block_limit`` names the limit that a full block has reached.
        ``on_withheld`` is called when a step stays unsent because its client is offline.
        """
        self._block_limit, self._on_withheld = block_limit, on_withheld
        self._availability = availability
        self._censored = censored
        availability.subscribe(recorder, self._on_record)

    def add(self, step: DispatchStep) -> None:
        """Schedule a planned transaction. Steps that may wait must be added in the plan's order."""
        self._planned += 1
        self._world.scheduler.push_far(step.plan.at_us, self._on_due, step)

    def handle(self, event: Event, event_id: int = 0) -> None:
        """Pass an event to the dispatcher, and carry out the effects."""
        if self._world.closed:
            return
        drive(self._dispatcher, self, event, event_id)
        if self._censored and isinstance(event, Answer) and self._censored.on_answer(event):
            self._report_conditions(event.at_us)

    # The methods of ``Outlet``: send a step or give it up, wake the dispatcher later, report a step
    # that an offline client can't send, report a verb's progress, and write a trace record.

    def submit(self, order: Submit, now_us: int, event_id: int) -> None:
        host = self._world.network.hosts[order.client]
        host.submit(now_us, event_id, (order.operation, order.cosigners, order.via))

    def give_up(self, order: GiveUp, now_us: int, event_id: int) -> None:
        self._world.network.hosts[order.client].give_up(now_us, event_id, order.number)

    def set_alarm(self, alarm: Alarm) -> None:
        self._world.scheduler.push_far(alarm.at_us, self._on_alarm, alarm)

    def withhold(self, client: NodeId, now_us: int) -> None:
        self._on_withheld(now_us, client)

    def report(self, run: VerbRun) -> None:
        self.on_verb(run)

    def note(self, record: Note) -> None:
        if self._censored and isinstance(record, Offered):
            self._censored.on_offered(record)
        elif isinstance(record, AccessChanged):
            if record.granted:
                self._candidates.add(record.node)
            else:
                self._candidates.remove(record.node)
            self.on_access(record)
        self._world.recorder.note(record)

    def on_executed(self, record: Executed) -> None:
        """Show the dispatcher each block once, when an honest validator first executes it."""
        if record.sequence > self._height and record.block and record.node in self._honest:
            self._height = record.sequence
            is_full = bool(self._block_limit(record.block.batch, record.sequence))
            self.handle(Appended(record.at_us, record.block, is_full))
        self.on_height(record)

    def on_height(self, record: Executed | Installed) -> None:
        """Show the dispatcher the progress of a candidate."""
        if record.node in self._candidates:
            self.handle(Followed(record.at_us, record.node, record.sequence))

    def _on_epoch(self, record: Reached) -> None:
        self.handle(EpochEntered(record.at_us, record.node, record.sequence))

    def _on_due(self, now_us: int, event_id: int, step: DispatchStep) -> None:
        self._world.scheduler.bring_near(event_id)  # required after ``push_far``
        self._planned -= 1
        if not self._world.closed:
            self.on_due(now_us, step)
        self.handle(Due(now_us, step), event_id)

    def _on_alarm(self, now_us: int, event_id: int, alarm: Alarm) -> None:
        self._world.scheduler.bring_near(event_id)
        self.handle(alarm, event_id)

    def _on_record(self, record: Record) -> None:
        availability = self._availability
        assert availability is not None
        assert self._censored is not None
        if availability.follow(record):
            self._censored.on_conditions()
            self._report_conditions(record.at_us)

    def _report_conditions(self, at_us: int) -> None:
        """Tell the dispatcher the state of the network, including which clients are censored."""
        assert self._availability is not None
        assert self._censored is not None
        conditions = conditions_event(at_us, self._availability)
        if censored := self._censored.clients:
            conditions = replace(conditions, censored=censored)
        if self._censored.has_seen_attack:
            conditions = replace(conditions, doubts_receipts=True)
        if conditions.censored and self._availability.voting.working:
            # A censored request keeps the validators changing leaders, which is no outage.
            conditions = replace(conditions, can_serve=not self._availability.blocks_all)
        self.handle(conditions)
