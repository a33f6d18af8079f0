"""The methods with which a test reads a validator's timers, and makes one expire early.

Firing a timer injects the fault ``fire-timer``, so it is part of the scenario that replays the
test.
"""

from collections.abc import Sequence
from typing import Any

from chainsim.testing.arguments.faults import flatten_arguments
from chainsim.testing.errors import WrongUse
from chainsim.testing.operations.message_rules import MessageRules


class TimerOperations(MessageRules):
    """Reads and fires the timers of the validators' replicas."""

    def timers(self, node: str) -> dict[str, int]:
        """A validator's running timers, as microseconds left by name, the soonest first."""
        self._boot()
        if self._validator(node) is None:
            return {}
        host, skipper = self._host(node), self._simulation.world.skipper
        left_us = {
            name: skipper.time_left_us(host, timer.key) + timer.further_us
            for name, timer in host.named_timers().items()
        }
        return dict(sorted(left_us.items(), key=lambda item: item[1]))

    def fire(self, nodes: str | Sequence[str], timer: str, **fields: Any) -> None:
        """Expire a running timer of one or several validators now, with the fault ``fire-timer``.
        Unless the fault is optional, it must be running at each, or the test fails."""
        self._begin_operation("fire")
        ids = flatten_arguments((nodes,))
        if not (fields.get("optional") or fields.keys() & {"at", "when"}):
            for node in ids:
                self._require_timer(node, timer)
        self.fault("fire-timer", nodes=(ids,), timer=timer, **fields)

    def _require_timer(self, node: str, timer: str) -> None:
        running = list(self.timers(node))
        if timer in running:
            return
        if self._validator(node) is None:
            raise WrongUse(f"{node} is down and has no timers; c.heights lists those that run")
        raise WrongUse(
            f'{node} has no running timer "{timer}"; running: {", ".join(running) or "none"}. '
            f'To wait for one, write c.run_until(lambda c: NAME in c.timers("{node}"))'
        )
