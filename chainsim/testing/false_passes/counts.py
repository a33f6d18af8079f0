"""A counter in which a misspelt key doesn't pass for a count of zero.

A simulated cluster gives its counts to tests in this form. With a plain ``Counter``, an assertion
such as ``counts["comit"] == 0`` would always hold; here it gets a warning.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping
from typing import Any, TypeVar

from chainsim.testing.false_passes.untested import warn_untested
from scenarios.errors import did_you_mean

K = TypeVar("K", bound=str)


class _Counts(Counter[K]):
    known: Collection[str] = ()
    """The valid keys, including those that have not been counted."""

    def __contains__(self, key: object) -> bool:
        is_counted = super().__contains__(key)
        if self.known and not is_counted and key not in self.known:
            warn_untested(f'"{key}" is never counted here{did_you_mean(str(key), self.known)}')
        return is_counted

    def __missing__(self, key: K) -> Any:
        # Lookups go through ``in``, so that all of them give its warning.
        return self.get(key, 0)

    def get(self, key: K, default: Any = None) -> Any:
        return self[key] if key in self else default  # noqa: SIM401

    def __repr__(self) -> str:
        return repr(Counter(self))


def counts(values: Mapping[K, int], known: Collection[str]) -> Counter[K]:
    """Return a counter of ``values`` that warns when a missing key is not among the valid keys
    ``known``. If ``known`` is empty, it never warns."""
    counter = _Counts(values)
    counter.known = known
    return counter
