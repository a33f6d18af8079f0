"""The simulator's only source of randomness: named streams that derive from a run's seed.

A stream is ``random.Random`` seeded with an integer from SHA-256 of (seed, name), of which only
``getrandbits`` is used: the rest of that module isn't promised to be stable across versions
of Python. Tests compare its output with stored values. Streams of different names are
independent: drawing more from one shifts no other.
"""

import random
from collections.abc import Callable, MutableSequence, Sequence
from hashlib import sha256

PPM = 1_000_000


def derive_bytes(seed: int, name: str, size: int = 32) -> bytes:
    """Derive ``size`` (at most 32) bytes from ``seed`` and ``name``, for keys and salts."""
    if not 0 < size <= 32:
        raise ValueError("size must be from 1 to 32")
    return sha256(b"chainsim/derive/%d/%s" % (seed, name.encode())).digest()[:size]


def _random_bit_source(seed: int, name: str) -> Callable[[int], int]:
    material = sha256(b"chainsim/stream/%d/%s" % (seed, name.encode())).digest()
    return random.Random(int.from_bytes(material, "big")).getrandbits


class Stream:
    """A deterministic stream of random integers, identified by seed and name."""

    def __init__(self, seed: int, name: str) -> None:
        self._bits = _random_bit_source(seed, name)

    def reseed(self, seed: int, name: str) -> None:
        """Reset the stream to the initial state of ``Stream(seed, name)``."""
        self._bits = _random_bit_source(seed, name)

    def bits(self, count: int) -> int:
        return self._bits(count)

    def below(self, limit: int) -> int:
        """A uniform integer from 0 to ``limit - 1``. Raises ``ValueError`` unless ``limit`` > 0."""
        if limit <= 0:
            raise ValueError("limit must be above zero")
        width = (limit - 1).bit_length()
        if not width:
            return 0
        while True:  # rejection, as a remainder would favour small values
            value = self._bits(width)
            if value < limit:
                return value

    def between(self, low: int, high: int) -> int:
        """A uniform integer from ``low`` to ``high`` inclusive."""
        return low + self.below(high - low + 1)

    def chance(self, ppm: int) -> bool:
        """True with a probability of ``ppm`` parts per million."""
        return self.below(PPM) < ppm

    def pick[T](self, items: Sequence[T]) -> T:
        """A uniformly chosen item. Raises ``ValueError`` if ``items`` is empty."""
        return items[self.below(len(items))]

    def shuffle[T](self, items: MutableSequence[T]) -> None:
        for last in range(len(items) - 1, 0, -1):
            other = self.below(last + 1)
            items[last], items[other] = items[other], items[last]

    def sample[T](self, items: Sequence[T], count: int) -> list[T]:
        """Up to ``count`` items, drawn without replacement."""
        pool = list(items)
        self.shuffle(pool)
        return pool[:count]


def python_random(stream: Stream) -> random.Random:
    """Python's own generator, seeded from ``stream``, for a user's code that expects one."""
    return random.Random(stream.bits(256))
