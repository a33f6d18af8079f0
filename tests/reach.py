"""Makes a property test fail if too few of its examples get as far as its assertion.

A test that accepts a refusal, as in "is read correctly or refused", would otherwise pass if every
example were refused.
"""

from collections import Counter
from collections.abc import Callable
from functools import wraps

Test = Callable[..., None]

_counts: Counter[str] = Counter()


def reached(label: str) -> None:
    """Counts an example that has got to the place called ``label``."""
    _counts[label] += 1


def must_reach(**minimums: int) -> Callable[[Test], Test]:
    """A decorator, above ``given``, that requires a number of calls of ``reached`` for each label.

    Any edit may change Hypothesis's examples, so ask for well under half of the usual number.
    """

    def decorate(test: Test) -> Test:
        @wraps(test)
        def counted(*arguments: object, **fixtures: object) -> None:
            _counts.clear()
            test(*arguments, **fixtures)
            for label, minimum in minimums.items():
                count = _counts[label]
                assert count >= minimum, f"{label!r} was reached {count} times, not {minimum}"

        return counted

    return decorate
