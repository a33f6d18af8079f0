"""Stops a contract that reads the computer's clock.

Other nondeterminism shows when a call is executed twice. But two executions in one simulation would
agree on the date or the second, unlike those of real validators or of a later verification.

Python reports each call that a contract's own functions make (PEP 669), and is told not to report
a harmless one again. So this costs nothing after the first execution.
"""

import inspect
import sys
from collections.abc import Iterator
from types import CodeType, FunctionType
from typing import Final

from nodes.ledger.contracts.contract import Contract

TOOL: Final = 4
"""An id of ``sys.monitoring`` that is not reserved for debuggers, profilers or coverage."""
_CLOCKS: Final = frozenset(
    ("time", "time_ns", "date.today", "datetime.today", "datetime.now", "datetime.utcnow")
)
"""The qualified names of the built-in functions that tell the date or the time of day."""


def forbid_clocks(kind: type[Contract]) -> None:
    """Make the methods of a contract, and the functions of its module that they name, raise
    ``RuntimeError`` where they would read a clock."""
    if sys.monitoring.get_tool(TOOL) is None:
        sys.monitoring.use_tool_id(TOOL, __name__)
        sys.monitoring.register_callback(TOOL, sys.monitoring.events.CALL, _on_call)
    if sys.monitoring.get_tool(TOOL) == __name__:
        for code in _code_of(kind):
            sys.monitoring.set_local_events(TOOL, code, sys.monitoring.events.CALL)


def _on_call(_code: CodeType, _offset: int, function: object, _argument: object) -> object:
    if inspect.isbuiltin(function) and function.__qualname__ in _CLOCKS:
        problem = f"{function.__qualname__}() reads the real clock, and is nondeterministic"
        raise RuntimeError(f"{problem}; use self.now or self.today")
    return sys.monitoring.DISABLE


def _code_of(kind: type[Contract]) -> Iterator[CodeType]:
    classes = (base for base in kind.__mro__ if base not in Contract.__mro__)
    waiting = [member for base in classes for member in vars(base).values()]
    seen = set()
    while waiting:
        member = waiting.pop()
        function = member.fget if isinstance(member, property) else inspect.unwrap(member)
        if not isinstance(function, FunctionType) or function in seen:
            continue
        seen.add(function)
        for code in _with_nested(function.__code__):
            yield code
            for named in map(function.__globals__.get, code.co_names):
                if isinstance(named, FunctionType) and named.__module__ == function.__module__:
                    waiting.append(named)


def _with_nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _with_nested(constant)
