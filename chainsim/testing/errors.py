"""The errors for a test that calls the test kit (``chainsim.testing``) wrongly.

The errors for a protocol that fails a test are in ``chainsim.testing.control``.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from chainsim.support.exit_codes import Refused
from chainsim.support.text.hints import public_function
from scenarios.verbs.spec import VerbError


class WrongUse(ValueError, Refused):
    """A test called the kit with invalid arguments; the message gives the remedy."""


@contextmanager
def as_wrong_use() -> Iterator[None]:
    """Convert the errors with which the rest of chainsim refuses bad input to ``WrongUse``."""
    try:
        yield
    except (Refused, VerbError) as error:
        raise WrongUse(str(error)) from None


class UnknownArgument(WrongUse, TypeError):
    """A call has an unknown keyword. This is also a ``TypeError``, as is usual in Python."""


def explains_unknown_arguments[**P, T](create: Callable[P, T]) -> Callable[P, T]:
    """Decorate a function that creates clusters, so that its error for an unknown keyword also
    points to the argument ``settings``."""
    advice = 'Give the fields of a scenario as settings={"consensus.window": 16}'
    return public_function(create, UnknownArgument, advice)


def unwrap_exception_group(error: BaseException) -> BaseException:
    """Unwrap exception groups that hold a single error, such as those of trio's nurseries."""
    while isinstance(error, BaseExceptionGroup) and len(error.exceptions) == 1:
        error = error.exceptions[0]
    return error
