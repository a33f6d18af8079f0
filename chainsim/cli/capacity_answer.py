"""The conclusion of ``run --limit`` over all seeds: capacity, reason, bottleneck and spread."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from decimal import Decimal
from itertools import groupby
from typing import TYPE_CHECKING, Final

from chainsim.planning.capacity import Capacity, Trial
from chainsim.planning.steady_load import LENGTHENING, MAX_REQUESTS
from chainsim.planning.variation import Limit
from chainsim.terminal.layout import grid
from chainsim.text.quantities import long_duration, per_second, seconds
from scenarios.metrics import DURATION, METRICS, shown

if TYPE_CHECKING:
    from rich.console import Console

RESULTS: Final = {"": "passes", "limit": "misses", "backlog": "grows"}
"""The table's word for each ``Trial.failure``."""


class Answer:
    """Each seed's search for the highest load within a limit; the lowest result is reported."""

    def __init__(
        self,
        path: str,
        limit: Limit,
        seeds: Sequence[Capacity],
        number: Callable[[str], Decimal],
        *,
        has_faults: bool,
    ) -> None:
        """``number`` converts a value of the setting ``path`` for comparisons."""
        self.path: Final = path
        self.limit: Final = limit
        self.seeds: Final = seeds
        self._has_faults: Final = has_faults
        self._ranked: Final = sorted(
            seeds, key=lambda seed: number(seed.passed.value) if seed.passed else Decimal(-1)
        )
        self.lowest: Final = self._ranked[0]
        trials = (trial for seed in seeds for trial in seed.trials)
        self.trials: Final = sorted(trials, key=lambda trial: number(trial.value))
        self.rows: Final = [trial.row for trial in self.trials]

    def columns(self) -> list[tuple[str, ...]]:
        """Two table columns: each tried value's worst result, and its longest load duration."""
        results, lengths = ["result"], ["load"]
        for _, group in groupby(self.trials, key=lambda trial: trial.value):
            trials = list(group)
            results.append(RESULTS[max(trial.failure for trial in trials)])
            length_us = max(trial.row.load_us or 0 for trial in trials)
            lengths.append(long_duration(length_us) if length_us else "-")
        return [tuple(results), tuple(lengths)]

    def show(self, console: Console) -> None:
        console.print(f"\n{self.conclusion}", style="bold")
        details = grid("", "", header=False)
        for label, text in self._details():
            details.add_row(f"  {label}", text)
        console.print(details)

    @property
    def conclusion(self) -> str:
        passed, failed = self.lowest.passed, self.lowest.failed
        if failed is None:
            assert passed is not None
            return f"{self.limit} still holds at {passed.value}"
        if passed is None:
            return f"{self.limit} doesn't hold even at {failed.value}"
        holds = f"{self.limit} holds up to {self.path} = {passed.value}"
        return f"{holds}, and no longer at {failed.value}"

    def _details(self) -> Iterator[tuple[str, str]]:
        passed, failed = self.lowest.passed, self.lowest.failed
        if passed is not None:
            margin = "; includes a margin of 2 %" if self.lowest.has_margin else ""
            yield f"at {passed.value}", _evidence(passed) + margin
        if failed is not None:
            yield f"at {failed.value}", self._reason(failed)
        if self.lowest.overloaded is not None:
            carried = f"once behind, the network carries at most {self.lowest.overloaded}"
            yield "overload", f"{carried}; higher rates that pass may not recover"
        yield "bottleneck", self.lowest.bottleneck.description
        if self._has_faults:
            yield "faults", "included; --set 'faults=[]' gives the result without them"
        yield "seeds", self._spread()

    def _reason(self, trial: Trial) -> str:
        row, metric = trial.row, self.limit.metric
        if not row.works:
            reason = f"the verdict is {row.verdict}"
        elif trial.failure == "backlog" and row.backlog is not None:
            reason = f"the backlog grows by {per_second(max(0, row.backlog.growth_per_hour))}"
        elif metric not in row.metrics:
            reason = f"the run has no {metric}"
        else:
            value = row.metrics[metric]
            is_clear = METRICS[metric].value == DURATION and seconds(value) != seconds(
                self.limit.bound
            )
            text = seconds(value) if is_clear else shown(metric, value)
            reason = f"{metric} is {'over ' if metric in row.rising else ''}{text}"
        return reason + (f" in {long_duration(row.load_us)} of load" if row.load_us else "")

    def _spread(self) -> str:
        if len(self.seeds) == 1:
            return f"only seed {self.lowest.seed}; --seeds 5 shows the spread"
        low, *_, high = (seed.passed.value if seed.passed else "none" for seed in self._ranked)
        if low == high:
            return f"the same result with all {len(self.seeds)}"
        return f"{low} to {high} with {len(self.seeds)} seeds; the lowest counts"


def _evidence(trial: Trial) -> str:
    """Describes how long a trial's load was sustained, to qualify the reported capacity."""
    written_us, load_us = trial.written_us, trial.row.load_us
    if load_us is None:
        return "run as written: no workload has a rate to sustain"
    if written_us is None:
        return f"a burst of {long_duration(load_us)}; the network may not sustain it"
    text = f"no growing backlog in {long_duration(load_us)} of load"
    if load_us > written_us:
        text += f", lengthened from {long_duration(written_us)}"
    if load_us < LENGTHENING * written_us:
        text += f" (lengthening stops at {MAX_REQUESTS:,} requests)"
    return text
