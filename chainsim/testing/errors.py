"""The usage errors of the test kit. Failures of a protocol are in ``control``."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import ParamSpec, TypeVar

from chainsim.support.exit_codes import Refused
from chainsim.support.text.hints import explains_mistakes
from scenarios.verbs.spec import VerbError

P = ParamSpec("P")
T = TypeVar("T")


class WrongUse(ValueError, Refused):
    """A test called the kit with invalid arguments; the message gives the remedy."""


@contextmanager
def as_wrong_use() -> Iterator[None]:
    """Raises the errors of wrong input as ``WrongUse``."""
    try:
        yield
    except (Refused, VerbError) as error:
        raise WrongUse(str(error)) from None


class UnknownArgument(WrongUse, TypeError):
    """Also a ``TypeError``, which callers expect of an unknown keyword."""


def explains_unknown_arguments(create: Callable[P, T]) -> Callable[P, T]:
    """Makes a factory of clusters name ``settings`` too when it gets an unknown keyword."""
    advice = 'Give the fields of a scenario as settings={"consensus.window": 16}'
    return explains_mistakes(create, UnknownArgument, advice)


def ungrouped(error: BaseException) -> BaseException:
    """The only error in the exception groups of nurseries; several errors stay grouped."""
    while isinstance(error, BaseExceptionGroup) and len(error.exceptions) == 1:
        error = error.exceptions[0]
    return error
