"""Makes the threads that use ``chainsim.Party`` take turns with a party's folder.

The folder has the party's keys and its record of submitted transactions (*intents*). It serves one
call, such as a payment or a query, at a time. Threads get it in order of arrival, and other
processes are refused meanwhile.

A waiting thread gives up if the network answers none of the calls ahead of it for ``timeout``. A
submission then returns a result whose ``code`` is None; any other call raises ``TimeoutError``.

A request that was sent but timed out stays pending, and blocks new submissions in every thread.
To unblock them, repeat the request with its reference (idempotency key), or call ``Party.wait()``.
That method must not return another thread's results, so each thread's last submission is kept here.
"""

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
        self._answers = 0  # counts the network's answers, to show that the queue still moves
        self._latest: list[Intent] = []
        """The last submission that any thread has recorded."""
        self._local: Final = threading.local()

    def own(self) -> LastSubmission:
        """Returns the calling thread's last submission."""
        submission: LastSubmission = vars(self._local).setdefault("last", LastSubmission())
        return submission

    @contextmanager
    def turn(self, timeout_us: int) -> Iterator[None]:
        """Waits for all earlier calls. Raises ``NoTurn`` if they get no answer in time."""
        entry = object()
        try:
            with self._changed:
                self._queue.append(entry)
                answers = self._answers
                while not self._changed.wait_for(lambda: self._queue[0] is entry, timeout_us / 1e6):
                    if answers == self._answers:
                        raise NoTurn("nothing was sent: another thread's call still has no answer")
                    answers = self._answers
            yield
        finally:
            with self._changed:
                self._queue.remove(entry)
                self._changed.notify_all()

    def count_answer(self, *_: object) -> None:
        """Notes that the network has answered a call, which gives the waiting threads more time."""
        self._answers += 1

    def choose_call(self, thread: LastSubmission, last: list[Intent], is_new: bool) -> list[Intent]:
        """Returns the submission whose results ``thread`` should wait for, normally its own.

        ``last`` is the latest submission recorded in the folder. ``is_new`` says that ``thread``
        has just made that submission.
        """
        if is_new:
            thread.intents = self._latest = last
            thread.unsent = None
        if last != self._latest:  # another program made it, perhaps before a crash
            return last
        return thread.intents or []


_TURNS: Final[dict[Path, Turns]] = {}


def turns_of(folder: Path) -> Turns:
    """Returns the queue that all ``Party`` objects of ``folder`` share."""
    return _TURNS.setdefault(folder.resolve(), Turns())
