"""Measure at which places ``explore explore-money`` sees the ledger's guards both pass and refuse.

Only executed blocks count, not the trials with which the search chooses its transactions. With
``--drop``, each guard is then switched off at one place at a time, in a few of the runs in which it
refused there, to learn whether a check notices. If the transactions are still refused, that says
nothing about the audit.

The list of places comes from the source, so many can never refuse: an account doesn't vanish
between two steps, and a matched trade repeats tests that it has just passed. Others are rarely or
never reached: invalid sealed bids, invalid envelopes of a rules upgrade, and a seller who can't
pass on a coupon. Refusals that end no ``if`` are not counted, and the time includes observing.
"""

import argparse
import gc
import inspect
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from hashlib import sha256
from itertools import count
from types import FrameType
from typing import Any, Final
from unittest.mock import patch

from chainsim.explore.sweep.ledger_run import MARKET_RUNS, run_on_ledger
from chainsim.explore.sweep.outcome import Outcome, run_scenario
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.explore.sweep.strategy_mix import parts_of
from chainsim.support import wall_clock
from consensus.encoding import encode
from nodes.ledger.execution import Ledger
from nodes.ledger.values.codes import OK
from tools.mutation import patching
from tools.mutation.measure import Result, job_of
from tools.mutation.places import Place, places

type Run = Callable[[], Outcome]

NOTICED: Final = "noticed"
UNNOTICED: Final = "unnoticed"
MASKED: Final = "masked"
"""Dropping the guard changed nothing, because another guard refused instead."""


class Observer(patching.Probes):
    """Notes the answers of the guards at each place. It patches the ledger of this process."""

    def __init__(self) -> None:
        super().__init__()
        self.passed: Final[set[Place]] = set()
        self.refused: Final[defaultdict[Place, dict[Run, None]]] = defaultdict(dict)
        self._guards: Final = list(dict.fromkeys(it.guard for it in places()))
        self._places: Final[dict[object, Place]] = {it: it for it in places()}
        self._calls: Final = {call for it in places() for call in it.calls}
        self._effects: Final[dict[Run, bytes]] = {}
        self._executing: Run | None = None
        self._dropped: Place | None = None
        patching.instrument(self._guards, self)

    def observe(self, run: Run) -> Outcome:
        """Execute a run, and note the answers of its guards."""
        outcome, self._effects[run] = self._execute(run, None)
        return outcome

    def drop(self, place: Place, runs: Iterable[Run]) -> str:
        """Repeat observed runs without the guard at ``place``, until a check fails."""
        verdict = MASKED
        for run in runs:
            outcome, effects = self._execute(run, place)
            if outcome.found:
                return NOTICED
            if effects != self._effects[run]:
                verdict = UNNOTICED
        return verdict

    def _execute(self, run: Run, dropped: Place | None) -> tuple[Outcome, bytes]:
        """Return a run's outcome, and a hash of what its transactions achieved."""
        execute, effects = Ledger.execute_block, sha256()

        def observed(ledger: Ledger, *arguments: Any) -> object:
            self._executing, self._dropped = run, dropped
            try:
                block = execute(ledger, *arguments)
            finally:
                self._executing = None
            receipts = (*block.receipts, *block.system_receipts)
            effects.update(encode([(it.code == OK, it.postings) for it in receipts]))
            return block

        with patch.object(Ledger, "execute_block", observed):
            return run(), effects.digest()

    def guard(self, index: int, condition: object) -> bool:
        if not self._executing or (self._dropped and not condition):
            return bool(condition)
        chain, guard = self._chain(inspect.currentframe()), self._guards[index]
        place = self._places.get((chain, guard)) or self._places.get(((), guard))
        if self._dropped:
            return place != self._dropped
        if place and condition:
            self.refused[place][self._executing] = None
        elif place:
            self.passed.add(place)
        return bool(condition)

    def _chain(self, probe: FrameType | None) -> tuple[tuple[str, str, int], ...]:
        """The calls that led to the guard whose probe has the frame ``probe``."""
        chain, frame = [], probe and probe.f_back
        while frame and (frame := frame.f_back):
            if frame.f_code.co_name.startswith("<"):  # a comprehension belongs to its function
                continue
            call = frame.f_globals["__name__"], frame.f_code.co_name, frame.f_lineno
            if call not in self._calls:
                break
            chain.append(call)
        return tuple(reversed(chain))


def _runs(seed: int) -> Iterator[Run]:
    """The runs of one seed of the default sweep."""
    job = job_of("money")
    for name, own_seed in parts_of(job, seed):
        scenario = STRATEGIES[name].draw(job.base, job.model, own_seed)
        if STRATEGIES[name].has_network:
            yield partial(run_scenario, scenario, memoise=True, further=job.further)
        else:
            yield partial(run_on_ledger, scenario)
            yield from (partial(further, job.base, own_seed) for further in MARKET_RUNS)


def measure(first: int, limit_s: float, drops: int = 0) -> Result:
    """Sweep from seed ``first`` for ``limit_s`` of CPU time, which includes the observer's. Then
    drop each guard in up to ``drops`` runs. The ledger stays patched, so use a separate process."""
    observer, alarms, costs_ns = Observer(), [], dict[Run, int]()
    gc.freeze()
    end_ns = wall_clock.cpu_ns() + limit_s * 1e9
    for seed in count(first):
        for run in _runs(seed):
            start_ns = wall_clock.cpu_ns()
            alarms += [f"seed {seed}: {it.check}" for it in observer.observe(run).found]
            costs_ns[run] = wall_clock.cpu_ns() - start_ns
        if wall_clock.cpu_ns() >= end_ns:
            break
    rows = {}
    for place in places():
        runs = sorted(observer.refused[place], key=costs_ns.__getitem__)
        row = {"code": place.guard.code, "passed": place in observer.passed, "refused": len(runs)}
        if drops and runs:
            row["dropped"] = observer.drop(place, runs[:drops])
        rows[place.name] = row
    both = sum(bool(row["passed"] and row["refused"]) for row in rows.values())
    return {"seeds": seed + 1 - first, "alarms": alarms, "both": both, "places": rows}


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tools.mutation.guards", description=__doc__)
    parser.add_argument("--first", type=int, default=0, help="the first seed to explore")
    parser.add_argument("--cpu", type=float, default=60, help="CPU seconds of the sweep")
    parser.add_argument("--drop", type=int, default=0, metavar="RUNS", help="runs for each place")
    options = parser.parse_args()
    result = measure(options.first, options.cpu, options.drop)
    for name, row in result["places"].items():
        notes = "" if row["passed"] else ", never passed"
        notes += f", {row['dropped']} if dropped" if "dropped" in row else ""
        print(f"refused in {row['refused']} runs{notes}: {name}: {row['code']}")
    share = f"{result['both']} of {len(result['places'])} places"
    print(f"guards passed and refused at {share}, in {result['seeds']} seeds")
    print(f"alarms on unmodified code: {'; '.join(result['alarms']) or 'none'}")


if __name__ == "__main__":
    main()
