"""A counter in which a misspelt key doesn't pass for a count of zero.

A simulated cluster gives its counts to tests in this form. With a plain ``Counter``, an assertion
such as ``counts["comit"] == 0`` would always hold; here it raises ``WrongUse``.
"""

import operator
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from typing import Any

from chainsim.testing.errors import WrongUse
from consensus.declaring.lookup import PROTOCOLS, declaration_of
from scenarios.errors import did_you_mean


def _plain(operation: Callable[[Any, Any], Any]) -> Any:
    """Return a method that applies ``operation`` to a plain copy of the counter."""
    return lambda self, other: operation(Counter(self), other)


def _reflected(operation: Callable[[Any, Any], Any]) -> Any:
    """Like ``_plain``, for a counter that is the right operand."""
    return lambda self, other: operation(other, Counter(self))


class _Counts[K: str](Counter[K]):
    known: Collection[str] = ()
    """The valid keys, including those that have not been counted."""

    def __contains__(self, key: object) -> bool:
        if super().__contains__(key):
            return True
        # ``in`` and ``get`` may ask for another protocol's message, so that one test serves both.
        if key not in self.known and not _is_shipped_type(key):
            self._require_known(key)
        return False

    def __missing__(self, key: K) -> Any:
        self._require_known(key)
        return 0

    def get(self, key: K, default: Any = None) -> Any:
        return self[key] if key in self else default

    def _require_known(self, key: object) -> None:
        if self.known and key not in self.known:
            raise WrongUse(f'"{key}" is never counted here{did_you_mean(str(key), self.known)}')

    def __repr__(self) -> str:
        return repr(Counter(self))

    # The operators of ``Counter`` look up the keys of the other operand, which are no typos.
    __add__ = __iadd__ = _plain(operator.add)
    __sub__ = __isub__ = _plain(operator.sub)
    __or__ = __ior__ = _plain(operator.or_)
    __and__ = __iand__ = _plain(operator.and_)
    __radd__ = _reflected(operator.add)
    __rsub__ = _reflected(operator.sub)
    __ror__ = _reflected(operator.or_)
    __rand__ = _reflected(operator.and_)
    __eq__ = _plain(operator.eq)
    __le__ = _plain(operator.le)
    __ge__ = _plain(operator.ge)


def _is_shipped_type(key: object) -> bool:
    return any(key in declaration_of(name).types for name in PROTOCOLS)


def counts[K: str](values: Mapping[K, int], known: Collection[str]) -> Counter[K]:
    """Return a counter of ``values`` that refuses a missing key which is not among the valid keys
    ``known``. If ``known`` is empty, it accepts every key."""
    counter = _Counts(values)
    counter.known = known
    return counter
