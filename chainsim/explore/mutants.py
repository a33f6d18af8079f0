"""Loads tables of mutants (deliberate bugs) and applies one to the running process.

Mutants test the search for failures (``chainsim explore``): it should detect each of them.

A mutant is a context manager that swaps functions in memory and puts them back; no file is
edited. Mutants live outside the packages (``tests.mutants`` by default), in a module with a table
``MUTANTS: dict[int, Mutant]``, and are named by module and number so that workers can apply them.
"""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from importlib import import_module
from typing import Final

import msgspec

from chainsim.support.exit_codes import Refused

MODULE: Final = "tests.mutants"
TABLE: Final = "MUTANTS"
BASE: Final = "explore-base"
"""The default base scenario for detecting a mutant."""


class NoMutants(Refused):
    """The module can't be loaded or holds no mutants; the message says which and why."""


class Mutant(msgspec.Struct, frozen=True, kw_only=True):
    """A deliberate bug that exploring should detect."""

    number: int
    name: str
    breaks: str
    """The property that the mutant should violate, such as agreement."""
    apply: Callable[[], AbstractContextManager[None]] | None = None
    """Returns the context manager that swaps the code; None if the mutant can't be applied."""
    base: str = BASE
    """The name of the built-in scenario to which the search adds its random faults."""
    note: str = ""
    """The reason why the mutant can't be applied, or other safeguards that it disables."""
    unseen: str = ""
    """The reason why exploring misses the mutant, if known."""


class Planted(msgspec.Struct, frozen=True):
    """A picklable reference to a deliberate bug (mutant), by which worker processes load it."""

    module: str
    number: int


def load(module: str = MODULE) -> dict[int, Mutant]:
    """The mutants of a module, in order of their numbers. Raises ``NoMutants``."""
    try:
        table = getattr(import_module(module), TABLE, None)
    except ImportError as error:
        raise NoMutants(
            f"can't import {module}: {error}; mutants come with the sources, not with an "
            "installed chainsim: run from the root of a checkout"
        ) from None
    if not isinstance(table, dict) or not table:
        raise NoMutants(f"{module} has no table {TABLE}")
    return {number: table[number] for number in sorted(table)}


@contextmanager
def planted(reference: Planted | None) -> Iterator[None]:
    """Apply a mutant for the duration of the context; None leaves the code unchanged."""
    if reference is None:
        yield
        return
    mutant = load(reference.module)[reference.number]
    assert mutant.apply is not None, f"mutant {reference.number} isn't applicable"
    with mutant.apply():
        yield
