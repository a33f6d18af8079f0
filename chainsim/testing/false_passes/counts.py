"""A counter in which a misspelt key doesn't pass for a count of zero."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping
from typing import Any, TypeVar

from chainsim.testing.false_passes.untested import warn_untested
from scenarios.errors import did_you_mean

K = TypeVar("K", bound=str)


class _Counts(Counter[K]):
    known: Collection[str] = ()

    def __contains__(self, key: object) -> bool:
        is_counted = super().__contains__(key)
        if self.known and not is_counted and key not in self.known:
            warn_untested(f'"{key}" is never counted here{did_you_mean(str(key), self.known)}')
        return is_counted

    def __missing__(self, key: K) -> Any:
        return self.get(key, 0)

    def get(self, key: K, default: Any = None) -> Any:
        return self[key] if key in self else default  # noqa: SIM401

    def __repr__(self) -> str:
        return repr(Counter(self))


def counts(values: Mapping[K, int], known: Collection[str]) -> Counter[K]:
    """A counter that warns of a key outside ``known``, unless that is empty."""
    counter = _Counts(values)
    counter.known = known
    return counter
