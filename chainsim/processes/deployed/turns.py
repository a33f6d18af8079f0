"""Lets the threads of one process share a party's folder, which serves one call at a time.

Calls use the folder in order of arrival. Other processes are refused meanwhile.

If the party gets no answer for a whole ``timeout``, a waiting submission returns a result whose
``code`` is None, and other calls raise ``TimeoutError``. While a request that timed out is pending,
new ones are refused in every thread, until it is repeated with its reference. ``wait()`` also ends
that state, but never returns another thread's results.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from chainsim.processes.deployed.intents import Intent, Result


class NoTurn(TimeoutError):
    """A call timed out behind the calls of other threads, and sent nothing."""


class LastSubmission:
    """The latest submission of one thread."""

    intents: list[Intent] | None = None
    unsent: list[Result] | None = None
    """The results of a submission that got no turn, and so is not recorded in the folder."""


class Turns:
    """The queue of threads for one folder, and the last submission of each thread."""

    def __init__(self) -> None:
        self._changed: Final = threading.Condition()
        self._queue: Final[list[object]] = []
        self._answers = 0
        self._latest: list[Intent] = []
        """The last submission that any thread has recorded."""
        self._local: Final = threading.local()

    def own(self) -> LastSubmission:
        """The record of the calling thread."""
        own: LastSubmission = vars(self._local).setdefault("last", LastSubmission())
        return own

    @contextmanager
    def turn(self, timeout_us: int) -> Iterator[None]:
        """Waits for all earlier calls. Raises ``NoTurn`` if they get no answer in a time-out."""
        place = object()
        try:
            with self._changed:
                self._queue.append(place)
                answers = self._answers
                while not self._changed.wait_for(lambda: self._queue[0] is place, timeout_us / 1e6):
                    if answers == self._answers:
                        raise NoTurn("nothing was sent: another thread's call still has no answer")
                    answers = self._answers
            yield
        finally:
            with self._changed:
                self._queue.remove(place)
                self._changed.notify_all()

    def count_answer(self, *_: object) -> None:
        """Gives the waiting threads more time: a long queue that moves is no outage."""
        self._answers += 1

    def choose_call(self, own: LastSubmission, last: list[Intent], is_new: bool) -> list[Intent]:
        """The submission that a thread awaits, given the ``last`` one in the folder."""
        if is_new:
            own.intents = self._latest = last
            own.unsent = None
        if last != self._latest:  # another program made it, perhaps before a crash
            return last
        return own.intents or []


_TURNS: Final[dict[Path, Turns]] = {}


def turns_of(folder: Path) -> Turns:
    """The queue that all ``Party`` objects of ``folder`` share."""
    return _TURNS.setdefault(folder.resolve(), Turns())
