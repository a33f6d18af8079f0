"""Finds the lines of a user's ``Node`` class that some runs never execute."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from types import CodeType, FrameType
from typing import Any, Final

from chainsim.external.node import Node


class NodeLines:
    """The lines of each method of a ``Node`` class, less those that were traced."""

    def __init__(self, node_class: type) -> None:
        self._methods: Final[dict[str, set[int]]] = {}
        self._lines_of: Final[dict[CodeType, set[int]]] = {}
        """The remaining lines of a method, under its own code and all code that is nested in it."""
        self._overridden: Final[dict[str, int]] = {}
        """The first line of each method that a subclass has replaced."""
        owners = [owner for owner in node_class.__mro__ if owner not in Node.__mro__]
        for owner in owners:
            for name, member in vars(owner).items():
                is_overridden = inspect.getattr_static(node_class, name) is not member
                self._add(member, is_overridden)
        self._files: Final = {code.co_filename for code in self._lines_of}

    def _add(self, member: Any, is_overridden: bool) -> None:
        function = inspect.unwrap(getattr(member, "fget", member))
        if not inspect.isfunction(function):
            return
        outer = function.__code__
        name = f"{Path(outer.co_filename).name}:{function.__qualname__}"
        lines = self._methods.setdefault(name, set())
        for code in _with_nested(outer):
            self._lines_of[code] = lines
            lines.update(line for _, _, line in code.co_lines() if line)
        if is_overridden:
            self._overridden[name] = outer.co_firstlineno

    def trace(self, run: Callable[[], object]) -> bool:
        """Call ``run`` and strike off the lines that it executes. Return False if that failed,
        because a debugger or a coverage tool needs the interpreter's only tracer."""
        if sys.gettrace() is not None:
            return False
        tracer = self._on_call
        sys.settrace(tracer)
        try:
            run()
        finally:
            is_complete = sys.gettrace() is tracer  # a breakpoint in the node takes over
            if is_complete:
                sys.settrace(None)
        return is_complete

    def _on_call(self, frame: FrameType, _event: str, _argument: object) -> Any:
        code = frame.f_code
        lines = self._lines_of.get(code) if code.co_filename in self._files else None
        if not lines:  # a method without remaining lines runs at full speed
            return None

        def on_line(frame: FrameType, _event: str, _argument: object) -> Any:
            lines.discard(frame.f_lineno)
            return on_line

        lines.discard(code.co_firstlineno)
        return on_line

    def unexecuted(self) -> dict[str, tuple[int, ...]]:
        """The remaining lines of each ``FILE:METHOD``. An overridden method is dead code, and is
        left out, unless it was called through ``super``."""
        return {
            name: tuple(sorted(lines))
            for name, lines in self._methods.items()
            if self._overridden.get(name) not in lines
        }


def _with_nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _with_nested(constant)
