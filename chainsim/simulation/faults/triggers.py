"""Matches the events of a run against the triggers (``when``) of its faults.

A trigger such as "the third time that the primary sends a COMMIT" names an event, filters and a
count. The fault scheduler passes each event here, and starts or ends the faults that fire.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.selectors import Selection
from chainsim.simulation.faults.windows import Planned
from chainsim.simulation.host import SimHost
from consensus.messages import Message
from scenarios.faults.base import SENT


class Triggers:
    """Counts the events that each fault waits for. The scheduler acts on those that fire."""

    def __init__(self, world: Cluster) -> None:
        self._world = world
        self.awaited: Final[dict[str, list[Planned]]] = {}
        """The faults that wait for each trigger event. Hosts report only the events listed here."""

    def add(self, planned: Planned, event: str) -> None:
        self.awaited.setdefault(event, []).append(planned)

    def listen_for(self, events: Iterable[str]) -> None:
        """Have hosts report these events, even if no fault waits for them."""
        for event in events:
            self.awaited.setdefault(event, [])

    def is_waiting(self) -> bool:
        """Whether any trigger has not fired yet."""
        return any(planned.is_waiting for faults in self.awaited.values() for planned in faults)

    def on_idle_events(self) -> list[Planned]:
        """The faults that count messages or timers, which occur in idle time too."""
        return [*self.awaited.get(SENT, ()), *self.awaited.get("timer-fired", ())]

    def fired(
        self,
        now_us: int,
        event: str,
        host: SimHost,
        view: int | None,
        sequence: int | None,
        message: Message | None,
    ) -> Iterator[Planned]:
        """Count ``event`` at ``host``, and yield each fault whose count it completes.

        The caller acts on each fault before the next is matched, as that can change what a
        selector such as ``primary`` means.
        """
        for planned in self.awaited.get(event, ()):
            when = planned.fault.when
            assert when is not None
            if planned.matches == when.count or not self._matches(planned, host, view, sequence):
                continue
            if message is not None and when.type and not message.is_of((when.type,)):
                continue
            if when.since is not None and now_us < when.since:
                continue
            planned.matches += 1
            if planned.matches == when.count:
                yield planned

    def _matches(
        self, planned: Planned, host: SimHost, view: int | None, sequence: int | None
    ) -> bool:
        when = planned.fault.when
        assert when is not None
        if when.view is not None and view != when.view:
            return False
        if when.sequence is not None and sequence != when.sequence:
            # A trigger on a height also fires at any greater height.
            below = sequence is None or sequence < when.sequence
            if below or when.event != "height":
                return False
        if when.node is None:
            return True
        return host in Selection(self._world, planned.name).one(when.node)
