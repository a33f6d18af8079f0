"""Adds the valid names to the error that a user gets for an unknown attribute or keyword argument,
or for a truth value that an object lacks. Since all calls of a user's program pass through here,
this module also shields chainsim from that program's decimal context.

Only the objects of the Python API and of the test kit (``chainsim.testing``) give such hints. The
simulator's internal objects don't, because a ``__getattr__`` can slow every read of an attribute.
Nor do the classes that users subclass, since users choose their attributes.

``__tracebackhide__`` makes pytest leave a function out of its tracebacks.
"""

import inspect
from collections.abc import Callable, Mapping, Sequence
from functools import cache, cached_property, wraps
from typing import TYPE_CHECKING, Any, ClassVar, Final, cast

from consensus.support.decimals import standard_context
from scenarios.errors import lines_by_group, typo_hint

_CALLED_BY_PYTHON: Final = ("__init__", "__repr__", "__str__", "_repr_html_")
"""The methods that are public although their names begin with an underscore."""


class GivesHints:
    """Base class of objects that list their attributes when asked for an unknown one, and whose
    constructor and public methods list their keywords likewise. Those methods, and public
    properties, compute in a standard decimal context. A subclass may map names that users guess to
    advice, in ``_ADVICE``."""

    __slots__ = ()  # so that a struct can inherit from it

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        if not cls.__module__.startswith("chainsim."):
            return  # a user's subclass stays as it was written
        for name, member in list(vars(cls).items()):
            if name.startswith("_") and name not in _CALLED_BY_PYTHON:
                continue
            if inspect.isfunction(member):
                setattr(cls, name, public_function(member))
            elif isinstance(member, property) and member.fget is not None:
                setattr(cls, name, member.getter(public_function(member.fget)))
            elif isinstance(member, cached_property):
                member.func = public_function(member.func)

    if not TYPE_CHECKING:  # a type checker would accept every name

        def __getattr__(self, name: str) -> object:
            __tracebackhide__ = True
            # A user's subclass may list a mixin with its own ``__getattr__`` after this class.
            if of_mixin := getattr(super(), "__getattr__", None):
                return of_mixin(name)
            return raise_unknown_attribute(self, name)


class HasNoTruthValue:
    """Base class of a report on a transaction, of which ``if`` could be asking either whether it
    exists, or whether the transaction succeeded."""

    __slots__ = ()
    _WHAT_TO_TEST: ClassVar[str]

    def __bool__(self) -> bool:
        __tracebackhide__ = True
        raise TypeError(
            f"a {type(self).__name__} is neither true nor false, because it may report a "
            f"transaction that failed. Test {self._WHAT_TO_TEST}"
        )


def raise_unknown_attribute(
    owner: object, name: str, groups: Mapping[str, Sequence[str]] | None = None
) -> object:
    """Implements ``__getattr__``: raises an ``AttributeError`` that lists the public attributes
    of ``owner``. ``groups`` maps headings to attribute names; the rest is listed under "other"."""
    __tracebackhide__ = True
    if name.startswith("_") or hasattr(type(owner), name):
        # Python also comes here when a property fails, whose own error must not be hidden.
        return object.__getattribute__(owner, name)
    # Given the object, Python would add its own guess, such as `revoke` for `revive`.
    raise AttributeError(_unknown_attribute(owner, name, groups or {}), name=name, obj=None)


def _unknown_attribute(owner: object, name: str, groups: Mapping[str, Sequence[str]]) -> str:
    # A named tuple lists its fields, without the methods of every tuple.
    names = getattr(type(owner), "_fields", None) or dir(owner)
    public = [word for word in names if not word.startswith("_")]
    sections = {
        title: [word for word in group if word in public] for title, group in groups.items()
    }
    sections["other" if groups else "attributes"] = sorted(set(public).difference(*groups.values()))
    problem = f"{type(owner).__name__!r} object has no attribute {name!r}"
    advice = getattr(type(owner), "_ADVICE", {}).get(name)
    hint = f"; {advice}" if advice else typo_hint(name, public)
    return "\n  ".join([problem + hint, *lines_by_group(sections)])


def public_function[C: Callable[..., Any]](
    function: C, error: type[TypeError] = TypeError, advice: str = ""
) -> C:
    """Wrap a function that users call. It computes in a standard decimal context. An unknown
    keyword raises ``error``, which lists the function's keywords and ends with ``advice``."""

    def refuse_unknown_keywords(options: Mapping[str, object]) -> None:
        __tracebackhide__ = True
        for name in options:
            if (known := _keywords(function)) is not None and name not in known:
                problem = (
                    f'unknown argument "{name}" of {function.__name__}(){typo_hint(name, known)}'
                )
                takes = f"it takes: {', '.join(known) or 'no keywords'}"
                raise error("\n  ".join(filter(None, (problem, takes, advice))))

    def call(*arguments: object, **options: object) -> object:
        __tracebackhide__ = True
        refuse_unknown_keywords(options)
        try:
            with standard_context():
                return function(*arguments, **options)
        except TypeError as wrong:
            _add_parameters(wrong, function)
            raise

    async def call_async(*arguments: object, **options: object) -> object:
        __tracebackhide__ = True
        refuse_unknown_keywords(options)
        with standard_context():
            return await function(*arguments, **options)

    return cast(C, wraps(function)(call_async if inspect.iscoroutinefunction(function) else call))


def _add_parameters(error: TypeError, function: Callable[..., object]) -> None:
    """List a function's keywords in Python's error about the number of its arguments."""
    # Such an error arises before the function has a frame.
    is_of_call = error.__traceback__ is not None and error.__traceback__.tb_next is None
    if is_of_call and (known := _keywords(function)):
        error.args = (f"{error}\n  it takes: {', '.join(f'{name}=' for name in known)}",)
    elif is_of_call and function.__doc__:
        error.args = (f"{error}\n  {function.__doc__.splitlines()[0]}",)


@cache
def _keywords(function: Callable[..., object]) -> tuple[str, ...] | None:
    """The keywords of a function; None if it takes any, and so checks them itself."""
    parameters = inspect.signature(function).parameters.values()
    if any(parameter.kind is parameter.VAR_KEYWORD for parameter in parameters):
        return None
    kinds = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)
    return tuple(param.name for param in parameters if param.kind in kinds and param.name != "self")
