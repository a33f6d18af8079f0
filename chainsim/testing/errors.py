"""The usage error and the warning of the test kit. Failures of a protocol are in ``control``."""

from collections.abc import Iterator
from contextlib import contextmanager

from chainsim.exit_codes import Refused
from scenarios.verbs.spec import VerbError


class WrongUse(ValueError, Refused):
    """A test called the kit with invalid arguments; the message gives the remedy."""


@contextmanager
def as_wrong_use() -> Iterator[None]:
    """Raises the errors of wrong input as ``WrongUse``."""
    try:
        yield
    except (Refused, VerbError) as error:
        raise WrongUse(str(error)) from None


class NoVerdict(UserWarning):
    """A check that a test named could judge nothing, so its passing proves nothing."""


def ungrouped(error: BaseException) -> BaseException:
    """The only error in the exception groups of nurseries; several errors stay grouped."""
    while isinstance(error, BaseExceptionGroup) and len(error.exceptions) == 1:
        error = error.exceptions[0]
    return error
