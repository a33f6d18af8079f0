"""Finds the fields of a user's message class that have a literal or a fixed-length tuple as type.

Such hints, like ``Literal["vote"]`` and ``tuple[int, str]``, are called *exact* here. A simulated
attacker must respect them when it forges a message (see ``forging.py``).

Each annotation is evaluated by itself, because ``typing.get_type_hints`` fails for a whole class if
one name is local, or is imported only under ``TYPE_CHECKING``.
"""

import builtins
import sys
import typing
from annotationlib import Format, call_evaluate_function, get_annotations
from functools import cache
from typing import Annotated, Any, Final, ForwardRef, Literal, Union, get_args, get_origin

MAX_ALIASES: Final = 12
"""The maximum depth to which type aliases are unwrapped, since an alias may refer to itself."""


@cache
def exact_fields(kind: Any) -> tuple[str, ...]:
    """Return the fields of the class ``kind`` whose hint is exact, or is a union with such a
    hint."""
    is_exact = {}
    for owner in reversed(kind.__mro__):  # a subclass may annotate a field again
        names = _Names(owner)
        for field, hint in get_annotations(owner, format=Format.FORWARDREF).items():
            is_exact[field] = _is_exact(hint, names)
    return tuple(field for field in is_exact if is_exact[field])


class _Unknown:
    """A placeholder for an undefined name, so that the rest of its annotation can be evaluated."""

    def __getattr__(self, name: str) -> _Unknown:
        if name.startswith("_"):  # typing looks for such attributes
            raise AttributeError(name)
        return self

    def __getitem__(self, _arguments: object) -> _Unknown:
        return self

    def __call__(self, *_arguments: object, **_options: object) -> _Unknown:
        return self

    def __or__(self, other: Any) -> Any:
        return other

    __ror__ = __or__


class _Names(dict[str, Any]):
    """The names that the annotations of a class can use."""

    def __init__(self, owner: type) -> None:
        module = getattr(sys.modules.get(owner.__module__), "__dict__", {})
        # Even Literal may be imported only for type checkers. A field's default must not hide a
        # type of the same name, so the class's own names rank below those of its module.
        super().__init__({"typing": typing, **vars(typing), **vars(builtins)})
        self.update(vars(owner))
        self.update(module)

    def __missing__(self, _name: str) -> _Unknown:
        return _Unknown()


def _is_exact(hint: Any, names: _Names, depth: int = 0) -> bool:
    if depth > MAX_ALIASES:
        return False
    try:
        meanings = _unwrap_hint(hint, names)
    except Exception:  # an annotation may be any expression
        return False
    if meanings:
        return any(_is_exact(meaning, names, depth + 1) for meaning in meanings)
    origin = get_origin(hint)
    return origin is Literal or (origin is tuple and ... not in get_args(hint))


def _unwrap_hint(hint: Any, names: _Names) -> tuple[Any, ...]:
    """Unwrap a string annotation, union, alias or other wrapper by one level. Returns the types
    inside it, or () if ``hint`` is no wrapper."""
    if isinstance(hint, ForwardRef):
        return (_evaluate(hint, names),)
    if isinstance(hint, str):
        return (eval(hint, {}, names),)  # noqa: S307 (as typing.get_type_hints does)
    origin = get_origin(hint)
    if origin is Union:
        return get_args(hint)
    if origin in (Annotated, Final):
        return get_args(hint)[:1]
    if hasattr(hint, "__supertype__"):  # NewType
        return (hint.__supertype__,)
    if hasattr(hint, "evaluate_value"):  # type X = …, which is deferred too
        return (call_evaluate_function(hint.evaluate_value, Format.FORWARDREF),)
    return ()


def _evaluate(reference: ForwardRef, names: _Names) -> Any:
    """Evaluate a deferred annotation, taking each name that it lacks from ``names``. Its text alone
    won't do, because Python has put placeholders there for the parts that it could evaluate."""
    supplied: dict[str, Any] = {}
    while True:
        try:
            return reference.evaluate(locals=supplied)
        except NameError as error:
            if error.name is None or error.name in supplied:
                raise
            supplied[error.name] = names[error.name]
