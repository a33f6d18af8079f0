"""The workers of a cluster that may run seeds: those with the same code as this process.

Workers come and go during a sweep. Who comes late is looked at before it gets anything, and chunks
whose workers are all gone are handed to others. If nobody is left, or the scheduler is gone, every
chunk under way ends with ``BrokenExecutor``, whose message says what happened.
"""

from __future__ import annotations

import traceback
from collections.abc import Callable, Mapping
from concurrent.futures import BrokenExecutor, Executor, Future
from functools import cache
from hashlib import sha256
from pathlib import Path
from threading import Event, RLock, Thread
from typing import Any, Final

import msgspec

from chainsim import wall_clock

PACKAGES: Final = ("chainsim", "consensus", "nodes", "scenarios")
LOOK_S: Final = 1.0
"""Between two looks at who is there."""
PATIENCE_S: Final = 15.0
"""For how long a sweep waits for a worker if none is left: a nanny starts a dead one again."""
ANSWER_S: Final = 60
"""What a scheduler may take to answer."""


def start_line(address: str) -> str:
    """How workers are started."""
    return f"start workers with: dask worker {address} --nthreads 1"


def admitted(client: Any, threads: Mapping[str, int]) -> tuple[frozenset[str], dict[str, str]]:
    """Of workers with so many threads each: those that may run seeds, and why others may not."""
    # A planted bug is in all threads of a process, and threads don't make Python quicker.
    refused = {worker: "has more than one thread" for worker, n in threads.items() if n > 1}
    asked = [worker for worker in threads if worker not in refused]
    fingerprints = client.run(fingerprint, workers=asked, on_error="return") if asked else {}
    for worker, code in fingerprints.items():
        if isinstance(code, OSError):
            continue  # gone again
        if isinstance(code, Exception):
            refused[worker] = f"can't import chainsim ({type(code).__name__}: {code})"
        elif code != fingerprint():
            refused[worker] = "has another version of chainsim: seeds would be other runs there"
    good = (worker for worker, code in fingerprints.items() if code == fingerprint())
    return frozenset(good), refused


@cache
def fingerprint() -> str:
    """SHA-256 over the sources of the four packages."""
    root = Path(__file__).resolve().parents[3]
    digest = sha256()
    for package in PACKAGES:
        for path in sorted((root / package).rglob("*.py")):
            digest.update(path.relative_to(root).as_posix().encode())
            digest.update(path.read_bytes())
    return digest.hexdigest()


class _Call(msgspec.Struct):
    """A chunk under way."""

    arguments: tuple[Any, ...]
    """With its function."""
    there: Future[Any]
    workers: frozenset[str]
    """Who may run it."""


class ClusterWorkers(Executor):
    """Runs calls on ``workers`` and on those that come later and are admitted."""

    def __init__(
        self, client: Any, address: str, workers: frozenset[str], say: Callable[[str], None]
    ) -> None:
        self._client: Final = client
        self._address: Final = address
        self._say: Final = say
        self._executor: Final = client.get_executor(pure=False)  # nobody need remember a result
        self._workers = workers
        self._refused: set[str] = set()
        self._calls: dict[Future[Any], _Call] = {}
        self._broken = ""
        self._lock: Final = RLock()
        self._end: Final = Event()
        self._watch: Final = Thread(target=self._watching, name="cluster-workers", daemon=True)
        self._watch.start()

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """``fn`` is a function of chainsim, without named arguments."""
        assert not kwargs
        future: Future[Any] = Future()
        with self._lock:
            if self._broken:
                raise BrokenExecutor(self._broken)
            self._hand_out(future, (fn, *args))
        future.add_done_callback(self._drop_cancelled)
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stops looking after the cluster; what is under way is given up."""
        self._end.set()
        if wait:
            self._watch.join()

    def __exit__(self, kind: type[BaseException] | None, *details: Any) -> None:
        self.shutdown(wait=kind is not KeyboardInterrupt)

    def _hand_out(self, future: Future[Any], arguments: tuple[Any, ...]) -> None:
        try:
            there = self._executor.submit(_checked, fingerprint(), *arguments,
                                          workers=sorted(self._workers))  # fmt: skip
        except Exception as error:  # the client's own, of a connection that is lost
            raise BrokenExecutor(self._break_up(self._no_scheduler())) from error
        self._calls[future] = _Call(arguments, there, self._workers)
        there.add_done_callback(lambda done: self._done(future, done))

    def _done(self, future: Future[Any], there: Future[Any]) -> None:
        with self._lock:
            call = self._calls.get(future)
            if call is None or call.there is not there:
                return  # handed to others meanwhile
            if there.cancelled():
                self._break_up(self._no_scheduler())
                return
            del self._calls[future]
        if not future.set_running_or_notify_cancel():
            return
        trouble = there.exception()
        if trouble is not None:  # what the call itself raises comes as a value
            name = type(trouble).__name__
            future.set_exception(BrokenExecutor(f"{name}: {trouble}".splitlines()[0]))
            return
        value, raised = there.result()
        if raised is None:
            future.set_result(value)
        else:
            future.set_exception(raised)

    def _drop_cancelled(self, future: Future[Any]) -> None:
        with self._lock:
            call = self._calls.pop(future, None) if future.cancelled() else None
        if call is not None:
            call.there.cancel()

    def _break_up(self, why: str) -> str:
        """Every call under way ends with ``why``, and later ones at once."""
        with self._lock:
            self._broken = self._broken or why
            calls, self._calls = self._calls, {}
        for future, call in calls.items():
            call.there.cancel()
            if future.set_running_or_notify_cancel():
                future.set_exception(BrokenExecutor(self._broken))
        return self._broken

    def _no_scheduler(self) -> str:
        return f"the scheduler at {self._address} is gone"

    # -- who is there --------------------------------------------------------------------

    def _watching(self) -> None:
        seen_ns = wall_clock.now_ns()
        while not self._end.wait(LOOK_S) and not self._broken:
            try:
                there = self._client.nthreads(callback_timeout=ANSWER_S)
                self._look(there)
            except Exception:  # the client's own, of a connection that is lost
                if not self._end.is_set():
                    self._break_up(self._no_scheduler())
                return
            if self._workers:
                seen_ns = wall_clock.now_ns()
            elif wall_clock.seconds_since(seen_ns) >= PATIENCE_S:
                others = " that may run seeds" if there else ""
                self._break_up(f"no workers{others} are left; {start_line(self._address)}")

    def _look(self, there: Mapping[str, int]) -> None:
        known = self._workers | self._refused
        late = {worker: threads for worker, threads in there.items() if worker not in known}
        more, refused = admitted(self._client, late)
        for worker, why in refused.items():
            self._say(f"Worker {worker} came late and gets no seeds: it {why}.")
        self._refused = (self._refused | refused.keys()) & there.keys()
        with self._lock:
            self._workers = (self._workers & there.keys()) | more
            if not self._workers:
                return
            lost = [f for f, call in self._calls.items() if not call.workers & self._workers]
            for future in lost:
                before = self._calls[future]
                self._hand_out(future, before.arguments)
                before.there.cancel()


def _checked(code: str, fn: Callable[..., Any], *args: Any) -> tuple[Any, Exception | None]:
    """Runs on a worker: what ``fn`` returns, or what it raises."""
    if fingerprint() != code:
        raise RuntimeError("a worker was started again with another version of chainsim")
    try:
        return fn(*args), None
    except Exception as error:
        error.add_note(traceback.format_exc())  # which doesn't travel with it
        return None, error
