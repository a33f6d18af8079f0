"""Connects the dispatcher to a world, simulated or real: feeds it events, performs its effects."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.dispatch.dispatcher import Dispatcher
from chainsim.simulation.dispatch.interface import (
    Alarm,
    Appended,
    Conditions,
    Due,
    Event,
    Submit,
    Withheld,
)
from chainsim.simulation.dispatch.steps import Step
from chainsim.trace.availability import Availability
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Record
from consensus.messages import Batch
from consensus.types import NodeId


def conditions_of(at_us: int, availability: Availability) -> Conditions:
    """The present state of the network, as the dispatcher's event."""
    can_serve = availability.quorum_works and not availability.blocks_all
    return Conditions(at_us, can_serve, availability.impaired(), availability.offline)


class DispatchDriver:
    """Runs a world's dispatcher on its scheduler, until the world is closed."""

    def __init__(self, world: Cluster) -> None:
        self._world: Final = world
        self._dispatcher = Dispatcher(world.settings)
        self._availability: Availability | None = None
        self._block_limit: Callable[[Batch], str] = lambda _batch: ""
        self._on_withheld: Callable[[int, NodeId], None] = lambda _now_us, _client: None
        self._planned = self._height = 0

    @property
    def unsent(self) -> int:
        """The number of steps that are still to be handed to their clients."""
        return 0 if self._world.closed else self._planned + self._dispatcher.held

    def keep_order(
        self,
        dispatcher: Dispatcher,
        availability: Availability,
        recorder: Recorder,
        block_limit: Callable[[Batch], str],
        on_withheld: Callable[[int, NodeId], None],
    ) -> None:
        """Use ``dispatcher`` for a plan with ordered steps, and tell it what ``recorder`` shows of
        the network and the ledger. Call it before the run. ``block_limit`` names the limit that a
        full block has reached, and ``on_withheld`` learns when an offline client holds a step."""
        self._block_limit, self._on_withheld = block_limit, on_withheld
        self._dispatcher, self._availability = dispatcher, availability
        availability.subscribe(recorder, self._on_record)

    def add(self, step: Step) -> None:
        """Schedule a planned transaction. Steps that may wait must be added in the plan's order."""
        self._planned += 1
        self._world.scheduler.push_far(step.plan.at_us, self._on_due, step)

    def handle(self, event: Event, event_id: int = 0) -> None:
        """Pass an event to the dispatcher, and carry out the effects."""
        world = self._world
        for effect in () if world.closed else self._dispatcher.handle(event):
            if isinstance(effect, Submit):
                order = effect.operation, effect.cosigners
                world.network.hosts[effect.client].submit(event.at_us, event_id, order)
            elif isinstance(effect, Alarm):
                world.scheduler.push_far(effect.at_us, self._on_alarm, effect)
            elif isinstance(effect, Withheld):
                self._on_withheld(event.at_us, effect.client)
            else:
                world.recorder.note(effect)

    def on_executed(self, record: Executed) -> None:
        """Show the dispatcher each block once, when an honest validator first executes it."""
        honest = self._availability.honest if self._availability else ()
        if record.sequence > self._height and record.block and record.node in honest:
            self._height = record.sequence
            is_full = bool(self._block_limit(record.block.batch))
            self.handle(Appended(record.at_us, record.block, is_full))

    def _on_due(self, now_us: int, event_id: int, step: Step) -> None:
        self._world.scheduler.bring_near(event_id)
        self._planned -= 1
        self.handle(Due(now_us, step), event_id)

    def _on_alarm(self, now_us: int, event_id: int, alarm: Alarm) -> None:
        self._world.scheduler.bring_near(event_id)
        self.handle(alarm, event_id)

    def _on_record(self, record: Record) -> None:
        availability = self._availability
        assert availability is not None
        if availability.follow(record):
            self.handle(conditions_of(record.at_us, availability))
        if isinstance(record, Executed):
            self.on_executed(record)
