"""Random choices for a *directed run*, which steers a consensus protocol towards a fork."""

from collections.abc import Callable, Sequence
from typing import Any, Final

from scenarios.support.rng import Stream


class Choices:
    """A stream of random numbers, with odds in percent."""

    def __init__(self, stream: Stream) -> None:
        self._stream: Final = stream
        self.pick: Final = stream.pick
        self.sample: Final = stream.sample
        self.between: Final = stream.between

    def chance(self, percent: int) -> bool:
        return self._stream.below(100) < percent

    def shuffled[T](self, items: Sequence[T]) -> list[T]:
        return self.sample(items, len(items))

    def best_of[T](self, items: Sequence[T], draws: int, rank: Callable[[T], Any]) -> T:
        """Draw ``draws`` items and return the one of the highest rank. More draws add more bias."""
        return max([self.pick(items) for _ in range(draws)], key=rank)
