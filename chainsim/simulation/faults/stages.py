"""Runs a ``stage`` fault: one phase of a script that steers a protocol by closing network links.

A series of stages can force a rare order of events, such as "let one leader be elected, and cut it
off after one write". Each stage closes the links of some validators. It may then wait for a *cue*:
an election or a decision. After that, it can allow the validators a number of *steps* (disk
writes) each, before it closes the links to them too.
"""

from collections.abc import Callable, Iterable
from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.environment import STEPPED
from chainsim.simulation.faults.selectors import Selection
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.host import SimHost
from consensus.declaration import LEADER_ELECTED
from scenarios.faults.primitives import Gate

CUES: Final = {LEADER_ELECTED: "election", "new-view-entered": "election", "committed": "decision"}
"""Maps the events that replicas report to the ``cue`` values that a stage can wait for."""


class Cues:
    """Recognises the elections and decisions that ``stage`` faults wait for. Only the first
    validator to reach a term or log index counts, because the others merely repeat it later."""

    def __init__(self) -> None:
        self._seen: Final[set[tuple[str, int | None, int | None]]] = set()

    def of(self, event: str, view: int | None, sequence: int | None) -> str:
        """Classify an event as a new "election" or "decision"; empty if it is neither."""
        cue = CUES.get(event, "")
        key = cue, None if cue == "decision" else view, sequence
        if not cue or key in self._seen:
            return ""
        self._seen.add(key)
        return cue


class ActiveStage:
    """Tracks the links that an active ``stage`` fault has closed.

    ``window`` is the fault's period of activity, and its ``Gate`` has the stage's settings.
    ``on_closed`` is called after more links were closed, and ``on_cue`` with the time at which the
    stage should end.
    """

    def __init__(
        self,
        world: Cluster,
        window: Window,
        on_closed: Callable[[int, Window], None],
        on_cue: Callable[[Window, int], None],
    ) -> None:
        self._world: Final = world
        self._window: Final = window
        self._on_closed: Final = on_closed
        self._on_cue: Final = on_cue
        [gate] = window.of(Gate)
        self._gate: Final = gate
        self._cues_left = gate.count
        self._steps_left: dict[int, int] = {}
        """Host index -> the disk writes that the validator may still make before it is cut off."""
        validators = world.validators
        window.links = []
        window.touched.why = gate.IDLE  # the explanation to give if the fault has no effect
        if gate.direction != "in":
            self._close(window.hosts, validators)
        if gate.direction != "out":
            self._close(validators, window.hosts)
        if not gate.requests:
            self._close([host for host in world.hosts[1:] if host.kind == "client"], validators)
        if gate.cue is None:
            self._limit_steps()

    def happened(self, now_us: int, event: str, host: SimHost) -> None:
        """Count a validator's disk write, or an event that the stage waits for."""
        if event == STEPPED and host.instance in self._steps_left:
            self._steps_left[host.instance] -= 1
            if not self._steps_left[host.instance]:
                self._close(self._world.validators, (host,))
                self._on_closed(now_us, self._window)
        elif event == self._gate.cue:
            self._cues_left -= 1
            if not self._cues_left:
                self._limit_steps()
                self._on_closed(now_us, self._window)
                self._on_cue(self._window, now_us + self._gate.linger_us)

    def _limit_steps(self) -> None:
        """Start counting disk writes for the validators that the stage doesn't spare."""
        world, steps = self._world, self._gate.steps
        if steps is None:
            return
        spared = Selection(world, self._window.planned.name).hosts(self._gate.spared)
        limited = [validator for validator in world.validators if validator not in spared]
        if steps:
            self._steps_left = {host.instance: steps for host in limited}
        else:
            self._close(world.validators, limited)

    def _close(self, senders: Iterable[SimHost], receivers: Iterable[SimHost]) -> None:
        """Add the links from ``senders`` to ``receivers`` to those that the fault blocks."""
        [(_, rule)], links = self._window.rules, self._window.links
        assert links is not None
        links += [
            (sender.instance, receiver.instance, rule)
            for sender in senders
            for receiver in receivers
            if sender is not receiver
        ]
