"""The methods of ``Cluster`` that act on selected messages."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Any

from chainsim.testing.durations import Duration, duration_text
from chainsim.testing.fault_operations import FaultOperations, Injected


def _types_may_come_first(delay: Callable[..., Injected]) -> Callable[..., Injected]:
    """Let ``delay`` be called like ``drop``, although its released signature begins with ``by``."""

    @wraps(delay)
    def call(self: MessageRules, *arguments: Any, **fields: Any) -> Injected:
        if "by" in fields:
            arguments = (fields.pop("by"), *arguments)
        return delay(self, *arguments, **fields)

    return call


class MessageRules(FaultOperations):
    """Short forms of the fault ``mangle``."""

    def drop(self, types: str | tuple[str, ...] = (), **fields: Any) -> Injected:
        """Drop messages of ``types``; filter with ``from_``, ``to``, ``view``, ``nth`` etc."""
        return self.fault("mangle", type=types, drop=True, **fields)

    @_types_may_come_first
    def delay(self, by: Duration, types: str | tuple[str, ...] = (), **fields: Any) -> Injected:
        """Add the delay ``by`` to messages of ``types``; filters are as in ``drop``.

        Write ``delay("commit", by="20ms")`` or ``delay("20ms", "commit")``.
        """
        return self.fault("mangle", type=types, delay=duration_text(by), **fields)

    def mangle(self, types: str | tuple[str, ...] = (), **fields: Any) -> Injected:
        """Drop, delay, duplicate, replay or corrupt the matching messages."""
        return self.fault("mangle", type=types, **fields)
