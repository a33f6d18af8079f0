"""An executor that uses only the dask workers whose source code matches this process.

``chainsim explore`` submits chunks of seeds to it. Workers that join later are verified first, and
the chunks of lost workers are resubmitted. Pending chunks fail with ``BrokenExecutor`` if the
scheduler or all workers are lost, or if a chunk kills more workers than ``allowed-failures``.
"""

from collections.abc import Callable, Mapping
from concurrent.futures import BrokenExecutor, Executor, Future
from itertools import count
from threading import Event, RLock, Thread
from typing import Any, Final

import msgspec

from chainsim.explore.sweep.cluster_code import Code, admitted, call_verified
from chainsim.support import wall_clock

POLL_S: Final = 1.0
"""The interval between polls of the worker list."""
WORKER_WAIT_S: Final = 15.0
"""Time to wait after the last worker is lost, since dask's nanny may restart it."""
ANSWER_S: Final = 60
"""The time-out for a reply from the scheduler."""


def start_workers_hint(address: str) -> str:
    """Return a hint with the shell command that starts dask workers for this scheduler."""
    return f"start workers with: dask worker {address} --nthreads 1"


class _Call(msgspec.Struct):
    """A call that is pending on the cluster."""

    arguments: tuple[Any, ...]
    """The function, followed by its arguments."""
    remote: Future[Any]
    workers: frozenset[str]
    """The workers that may run the call."""
    key: str
    """The name of this attempt's task on the scheduler."""
    earlier_deaths: int
    """The number of workers that died during earlier attempts."""


class ClusterWorkers(Executor):
    """An executor on those dask workers that have one thread and the same code."""

    def __init__(
        self,
        client: Any,
        address: str,
        workers: frozenset[str],
        code: Code,
        say: Callable[[str], None],
    ) -> None:
        self._client: Final = client
        self._address: Final = address
        self._code: Final = code
        self._say: Final = say
        self._executor: Final = client.get_executor(pure=False)  # results need no caching
        self._attempts: Final = count()
        self._workers = workers
        self._refused: set[str] = set()
        self._calls: dict[Future[Any], _Call] = {}
        """The future that ``submit`` returned -> its current attempt on the cluster."""
        self._broken = ""
        """The reason why the cluster is unusable; empty while it works."""
        self._lock: Final = RLock()
        self._end: Final = Event()
        self._watch: Final = Thread(target=self._monitor, name="cluster-workers", daemon=True)
        self._watch.start()

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Submit a chainsim function to the admitted workers, without keyword arguments."""
        assert not kwargs
        future: Future[Any] = Future()
        with self._lock:
            if self._broken:
                raise BrokenExecutor(self._broken)
            self._dispatch(future, (fn, *args))
        future.add_done_callback(self._drop_cancelled)
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._end.set()
        if wait:
            self._watch.join()

    def __exit__(self, kind: type[BaseException] | None, *details: Any) -> None:
        self.shutdown(wait=kind is not KeyboardInterrupt)

    def _dispatch(self, future: Future[Any], arguments: tuple[Any, ...], deaths: int = 0) -> None:
        key = f"chainsim-{self._client.id}-{next(self._attempts)}"
        try:
            remote = self._executor.submit(
                call_verified, self._code, *arguments, key=key, workers=sorted(self._workers)
            )
        except Exception as error:  # dask raises various types on a lost connection
            raise BrokenExecutor(self._fail_all(self._scheduler_gone_message())) from error
        self._calls[future] = _Call(arguments, remote, self._workers, key, deaths)
        remote.add_done_callback(lambda done: self._on_remote_done(future, done))

    def _on_remote_done(self, future: Future[Any], remote: Future[Any]) -> None:
        """Pass the result of the cluster's future on to the one that ``submit`` returned."""
        with self._lock:
            call = self._calls.get(future)
            if call is None or call.remote is not remote:
                return  # handed to others meanwhile
            if remote.cancelled():
                self._fail_all(self._scheduler_gone_message())
                return
            del self._calls[future]
        if not future.set_running_or_notify_cancel():
            return
        trouble = remote.exception()
        if trouble is not None:  # what the call itself raises comes as a value
            name = type(trouble).__name__
            future.set_exception(BrokenExecutor(f"{name}: {trouble}".splitlines()[0]))
            return
        value, raised = remote.result()
        if raised is None:
            future.set_result(value)
        else:
            future.set_exception(raised)

    def _drop_cancelled(self, future: Future[Any]) -> None:
        with self._lock:
            call = self._calls.pop(future, None) if future.cancelled() else None
        if call is not None:
            call.remote.cancel()

    def _fail_all(self, why: str) -> str:
        """Fail all pending and future calls with ``BrokenExecutor(why)``."""
        with self._lock:
            self._broken = self._broken or why
            calls, self._calls = self._calls, {}
        for future, call in calls.items():
            call.remote.cancel()
            if future.set_running_or_notify_cancel():
                future.set_exception(BrokenExecutor(self._broken))
        return self._broken

    def _scheduler_gone_message(self) -> str:
        return f"the scheduler at {self._address} is gone"

    def _monitor(self) -> None:
        """Poll the list of workers in a thread, until shutdown or the loss of the cluster."""
        seen_ns = wall_clock.now_ns()
        while not self._end.wait(POLL_S) and not self._broken:
            try:
                remote = self._client.nthreads(callback_timeout=ANSWER_S)
                self._update_workers(remote)
            except Exception:  # dask raises various types on a lost connection
                if not self._end.is_set():
                    self._fail_all(self._scheduler_gone_message())
                return
            if self._workers:
                seen_ns = wall_clock.now_ns()
            elif wall_clock.seconds_since(seen_ns) >= WORKER_WAIT_S:
                others = " that may run seeds" if remote else ""
                self._fail_all(f"no workers{others} are left; {start_workers_hint(self._address)}")

    def _update_workers(self, remote: Mapping[str, int]) -> None:
        """Verify new workers, and resubmit the calls whose workers are all gone. ``remote`` maps
        each worker to its threads."""
        known = self._workers | self._refused
        late = {worker: threads for worker, threads in remote.items() if worker not in known}
        newly_admitted, refused = admitted(self._client, late, self._code)
        for worker, why in refused.items():
            self._say(f"Worker {worker} came late and gets no seeds: it {why}.")
        self._refused = (self._refused | refused.keys()) & remote.keys()
        with self._lock:
            self._workers = (self._workers & remote.keys()) | newly_admitted
            if not self._workers:
                return
            lost = {f: call for f, call in self._calls.items() if not call.workers & self._workers}
        for future, call in lost.items():
            self._resubmit(future, call)

    def _resubmit(self, future: Future[Any], call: _Call) -> None:
        """Hand a call to the present workers, unless too many workers have died of it.

        Dask counts deaths for each task, and every attempt is a new task. So the counts are added
        up here. The lock must be free meanwhile, because dask's thread takes it in callbacks.
        """

        # A local function is pickled whole, so the scheduler doesn't need chainsim.
        def count_deaths(key: str, dask_scheduler: Any) -> tuple[int, int]:
            task = dask_scheduler.tasks.get(key)
            return task.suspicious if task else 0, dask_scheduler.allowed_failures

        deaths, allowed = self._client.run_on_scheduler(count_deaths, call.key)
        deaths += call.earlier_deaths
        with self._lock:
            if self._calls.get(future) is not call:
                return  # finished or cancelled meanwhile
            if deaths > allowed:
                self._fail_all(
                    f"{deaths} workers died of the same runs, which is more than dask's "
                    "allowed-failures; see the workers' logs, and check their memory"
                )
                return
            self._dispatch(future, call.arguments, deaths)
            call.remote.cancel()
