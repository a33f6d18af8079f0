"""Makes tables of planted bugs; some are edits of the source of a function, in memory."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from textwrap import dedent
from typing import Any

from chainsim.explore.mutants import Mutant
from chainsim.simulation.swaps import swapped

Edit = tuple[Any, str, str, str]
"""(owner, function, what its source says, what it says with the bug)."""
Planting = Callable[[], AbstractContextManager[None]]
Row = tuple[str, str, Planting | tuple[Edit, ...]]
"""(name, what it breaks, what plants it)."""


def table(first: int, rows: Iterable[Row], unseen: Mapping[str, str] = {}) -> dict[int, Mutant]:
    """Numbers the bugs from ``first`` on. ``unseen`` says, by name, why exploring doesn't find
    one."""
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


def _planting(name: str, edits: tuple[Edit, ...]) -> Planting:
    """What makes these edits, for the row of this name."""

    def plant() -> AbstractContextManager[None]:
        return swapped(*(_edited(*edit) for edit in edits))

    plant.__doc__ = name
    return plant


def _edited(owner: Any, name: str, right: str, wrong: str) -> tuple[Any, str, Any]:
    """The function stays the same object, which other modules import by name, and gets other
    code."""
    function = _plain(inspect.getattr_static(owner, name))
    source = dedent(inspect.getsource(function))
    assert source.count(right) == 1, f"{name} no longer says: {right}"
    names: dict[str, Any] = {}
    exec(source.replace(right, wrong), function.__globals__, names)
    return function, "__code__", _plain(names[name]).__code__


def _plain(known: Any) -> Any:
    """The function itself, also of a lazy attribute."""
    return getattr(known, "_compute", known)
