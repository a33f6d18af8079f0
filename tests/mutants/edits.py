"""Builds mutant tables, including mutants that edit a function's source in memory."""

import inspect
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from functools import cached_property
from textwrap import dedent
from typing import Any

from chainsim.explore.mutants import Mutant
from chainsim.simulation.patching import swapped
from consensus.outcomes import Reason

Edit = tuple[Any, str, str, str]
"""(owner, function name, original source text, mutated source text)."""
Planting = Callable[[], AbstractContextManager[None]]
Row = tuple[str, str, Planting | tuple[Edit, ...]]
"""(mutant name, violated property, patch or source edits)."""


def table(first: int, rows: Iterable[Row], unseen: Mapping[str, str] = {}) -> dict[int, Mutant]:
    """Number the mutants from ``first``. ``unseen`` explains, by name, why exploring misses one."""
    return {
        number: Mutant(
            number=number,
            name=name,
            breaks=breaks,
            apply=_planting(name, how) if isinstance(how, tuple) else how,
            unseen=unseen.get(name, ""),
        )
        for number, (name, breaks, how) in enumerate(rows, first)
    }


def dropped_guard(owner: Any, name: str, refusal: str) -> Edit:
    """An edit that removes the one ledger refusal whose arguments start with ``refusal``."""
    return owner, name, f"raise Refused({refusal}", f"Refused({refusal}"


def as_flaw(is_valid: Callable[..., bool]) -> Callable[..., Reason | None]:
    """Turn a mutant's check into one that returns a flaw, as the replicas' own checks do."""
    return lambda *arguments: None if is_valid(*arguments) else Reason.TOO_FEW_VOTES


def _planting(name: str, edits: tuple[Edit, ...]) -> Planting:
    """Return a context manager factory that applies ``edits``."""

    def plant() -> AbstractContextManager[None]:
        return swapped(*(_edited(*edit) for edit in edits))

    plant.__doc__ = name
    return plant


def _edited(owner: Any, name: str, right: str, wrong: str) -> tuple[Any, str, Any]:
    """Return a swap of the function's ``__code__``, which also affects importers of its name."""
    function = _plain(inspect.getattr_static(owner, name))
    source = dedent(inspect.getsource(function))
    assert source.count(right) == 1, f"{name} no longer says: {right}"
    names: dict[str, Any] = {}
    exec(source.replace(right, wrong), function.__globals__, names)
    return function, "__code__", _plain(names[name]).__code__


def _plain(known: Any) -> Any:
    """Unwrap a cached property to its function; return any other function unchanged."""
    return known.func if isinstance(known, cached_property) else known
