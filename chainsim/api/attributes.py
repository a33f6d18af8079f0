"""Errors that name the right words when a user guesses an attribute or a keyword.

The decorator ``explains_mistakes`` marks the functions and the objects that users call. The values
that these hand out are many, and the simulator shares them. So they get their ``__getattr__`` only
after such a call, by their module, and the command line never pays for it.
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable, Mapping, Sequence
from functools import cache, wraps
from typing import Any, Final, TypeVar, cast

from chainsim._packages import PACKAGES
from scenarios.errors import by_group, nearest, typing_hint
from scenarios.verbs.table import BUSINESS, GOVERNANCE

_C = TypeVar("_C", bound=Callable[..., Any])

PARTY_GROUPS: Final = {
    "business": BUSINESS,
    "governance": GOVERNANCE,
    "transactions": ("submit", "submit_all", "send", "wait"),
    "queries": ("balance", "receipt", "statement"),
}
VALUE_MODULES: Final = (
    *("chainsim.chain.", "chainsim.checks.base", "chainsim.checks.context", "chainsim.results."),
    *("chainsim.explore.sweep.", "chainsim.processes.deployed.", "chainsim.studies."),
    *("chainsim.simulation.meter", "chainsim.simulation.status", "chainsim.support.text.moments"),
    *("chainsim.testing.messages", "chainsim.testing.orders", "chainsim.testing.statements"),
    *("chainsim.trace.records", "consensus.common.replica", "consensus.messages."),
    *("consensus.pbft.log", "consensus.records", "consensus.types"),
    *("nodes.block", "nodes.durable", "nodes.wal"),
    *("nodes.ledger.outcomes.", "nodes.ledger.values.receipts", "nodes.store_file"),
    *("scenarios.schema", "scenarios.user_code.users_checks"),
)
"""The prefixes of the modules whose structs and named tuples users get. A ``__getattr__`` slows
every read of an attribute under Python 3.11, so the inner state of a run has none."""
OTHER_VALUES: Final = ("AgreedChain", "Measures", "Replica")
"""The ordinary classes in these modules that users get too."""

_texts: Final[dict[tuple[type, str], str]] = {}
"""The errors so far, because the simulator often asks a value for an optional attribute."""
_seen_modules: Final[set[str]] = set()


def refuse_unknown(
    owner: object, name: str, groups: Mapping[str, Sequence[str]] | None = None
) -> object:
    """Implements ``__getattr__``: raises an ``AttributeError`` that lists the public attributes
    of ``owner``, in ``groups`` as far as those have them."""
    __tracebackhide__ = True
    if name.startswith("_") or hasattr(type(owner), name):
        # Python also comes here when a property fails, whose own error must not be hidden.
        return object.__getattribute__(owner, name)
    key = type(owner), name
    if key not in _texts:
        _texts[key] = _unknown_attribute(owner, name, groups or {})
    # Given the object, Python would add its own guess, such as `revoke` for `revive`.
    raise AttributeError(_texts[key], name=name, obj=None)


def _unknown_attribute(owner: object, name: str, groups: Mapping[str, Sequence[str]]) -> str:
    # A named tuple lists its fields, without the methods of every tuple.
    names = getattr(type(owner), "_fields", None) or dir(owner)
    public = [word for word in names if not word.startswith("_")]
    own = {title: [word for word in group if word in public] for title, group in groups.items()}
    own["other" if groups else "attributes"] = sorted(set(public).difference(*groups.values()))
    problem = f"{type(owner).__name__!r} object has no attribute {name!r}"
    return "\n  ".join([problem + typing_hint(name, public), *by_group(own)])


def explains_mistakes(target: _C) -> _C:
    """Make a function name its keywords when it gets an unknown one. For a class, do so for its
    constructor and public methods, and make it name its attributes too."""
    if not isinstance(target, type):
        return explaining_keywords(target, TypeError)
    for base in target.__mro__:
        if base.__module__.partition(".")[0] in PACKAGES:
            for name, method in list(vars(base).items()):
                is_public = name == "__init__" or not name.startswith("_")
                if is_public and inspect.isfunction(method) and not hasattr(method, "__wrapped__"):
                    setattr(base, name, explaining_keywords(method, TypeError))
    _explain_attributes(target)
    return cast(_C, target)


def explaining_keywords(function: _C, error: type[TypeError], advice: str = "") -> _C:
    """Wrap a function so that an unknown keyword raises ``error``, which ends with ``advice``."""

    def refuse_unknown_keywords(options: Mapping[str, object]) -> None:
        __tracebackhide__ = True
        for name in options:
            if (known := _keywords(function)) is not None and name not in known:
                problem = (
                    f'unknown argument "{name}" of {function.__name__}(){nearest(name, known)}'
                )
                takes = f"it takes: {', '.join(known) or 'no keywords'}"
                raise error("\n  ".join(filter(None, (problem, takes, advice))))

    def call(*arguments: object, **options: object) -> object:
        __tracebackhide__ = True
        refuse_unknown_keywords(options)
        try:
            return function(*arguments, **options)
        finally:
            _explain_new_values()

    async def call_async(*arguments: object, **options: object) -> object:
        __tracebackhide__ = True
        refuse_unknown_keywords(options)
        return await function(*arguments, **options)

    return cast(_C, wraps(function)(call_async if inspect.iscoroutinefunction(function) else call))


@cache
def _keywords(function: Callable[..., object]) -> tuple[str, ...] | None:
    """The keywords of a function; None if it takes any, and so checks them itself."""
    parameters = inspect.signature(function).parameters.values()
    if any(each.kind is each.VAR_KEYWORD for each in parameters):
        return None
    named = (it for it in parameters if it.kind in (it.POSITIONAL_OR_KEYWORD, it.KEYWORD_ONLY))
    return tuple(each.name for each in named if each.name != "self")


def _explain_new_values() -> None:
    """Give a ``__getattr__`` to the value classes of the modules that were loaded lately."""
    if len(sys.modules) == len(_seen_modules):
        return
    new_modules = sys.modules.keys() - _seen_modules
    _seen_modules.clear()
    _seen_modules.update(sys.modules)
    for module in new_modules:
        if module.startswith(VALUE_MODULES):
            for kind in list(vars(sys.modules[module]).values()):
                if isinstance(kind, type) and kind.__module__ == module and _is_value(kind):
                    _explain_attributes(kind)


def _is_value(kind: type) -> bool:
    has_fields = hasattr(kind, "__struct_fields__") or hasattr(kind, "_fields")
    return has_fields or kind.__name__ in OTHER_VALUES


def _explain_attributes(kind: type) -> None:
    if not hasattr(kind, "__getattr__"):
        kind.__getattr__ = refuse_unknown  # type: ignore[attr-defined]
