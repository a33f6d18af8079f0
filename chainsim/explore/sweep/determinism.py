"""Runs every seed twice (``explore --twice``), to find code that isn't deterministic.

Seeds are run in batches (``Chunk``), and each run yields a digest, the hash of its trace. The
second time, the seeds of a batch run in reverse order, in another process and with another
PYTHONHASHSEED, unless the protocol may rely on a fixed one. So the digests differ if a run depends
on the order of a set, an earlier run, a clock or an address.
"""

from collections.abc import Callable
from concurrent.futures import Executor, Future
from typing import Any, Final

import msgspec

from chainsim.explore.sweep.chunks import Chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import Found, Outcome

CHECK: Final = "determinism"
"""The check name reported when two runs of one seed have different digests."""
DETAIL: Final = "run a second time, in another process, the seed gave another digest"
ADVICE: Final = (
    "Look for loops over sets, clocks, unseeded randomness and state that runs share. "
    "Then repeat this sweep with --twice. A Node may loop over sets if PYTHONHASHSEED is fixed."
)


class Twice(Executor):
    """An executor that runs each batch of seeds twice, and fails seeds whose digests differ."""

    def __init__(self, first: Executor, second: Executor) -> None:
        self._first: Final = first
        self._second: Final = second

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Submit a ``run_chunk`` call to both executors, in opposite seed orders."""
        job, *rest = args
        assert isinstance(job, Job)
        once = msgspec.structs.replace(job, digests=True)
        # The repeat keeps all checks. A seed stops at its first failing run, so without them it
        # could make more runs, and get another digest.
        again = msgspec.structs.replace(once, backwards=True, stop_on_failure=False)
        # Submit the repeat first, because an in-process first executor blocks in ``submit``.
        second = self._second.submit(fn, again, *rest, **kwargs)
        return _Both(self._first.submit(fn, once, *rest, **kwargs), second)


class _Both(Future[Any]):
    """A future that is done when both executions of a batch of seeds are."""

    def __init__(self, first: Future[Chunk], second: Future[Chunk]) -> None:
        super().__init__()
        self._pair: Final = (first, second)
        self._left = 2
        for future in self._pair:
            future.add_done_callback(self._on_one_done)

    def cancel(self) -> bool:
        """Cancel both executions of the batch; False if they have already begun."""
        first, second = self._pair
        if not second.cancel():
            return False
        done = super().cancel()  # first, to release the waiters
        first.cancel()
        return done

    def _on_one_done(self, _future: Future[Chunk]) -> None:
        with self._condition:
            self._left -= 1
            if self._left:
                return
        if self.cancelled():
            return
        try:
            first, second = (future.result() for future in self._pair)
        except BaseException as error:
            self.set_exception(error)
        else:
            self.set_result(with_digest_mismatches(first, second))


def with_digest_mismatches(first: Chunk, second: Chunk) -> Chunk:
    """Return the first of two runs of the same seeds, failing the seeds whose digests differ."""
    pairs = zip(first.digests, second.digests, strict=False)
    differing = [seed for seed, (one, other) in enumerate(pairs, first.first) if one != other]
    if not differing:
        return first
    failing = sorted({*first.failing, *differing})
    known = {outcome.seed: outcome for outcome in first.outcomes}
    for seed in differing:
        outcome = known.get(seed, Outcome(seed=seed, found=()))
        found = (Found(CHECK, "error", DETAIL), *outcome.found)
        known[seed] = msgspec.structs.replace(outcome, found=found)
    kept = tuple(known[seed] for seed in failing)
    return msgspec.structs.replace(
        first, failing=tuple(failing), failures=len(failing), outcomes=kept
    )
