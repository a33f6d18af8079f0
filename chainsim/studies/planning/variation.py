"""The combinations of settings of ``run --vary``, and the row that each run gives.

``setting_combinations`` lists the combinations, and ``measuring.measure`` runs one. Stress tests
use these rows too, some of them *screened*: estimated quickly from a run of the market without
consensus. A *steady load* is a workload with a rate. *Ledger nodes* are the validators and
observers that keep the ledger.
"""

from collections.abc import Iterable, Sequence
from itertools import chain, product
from math import prod
from typing import Final, Literal

import msgspec

from chainsim.checks.contract_figure import ContractFigure
from chainsim.results.values.measured import Measured
from chainsim.results.values.outcome import Concern
from chainsim.results.values.steady_load import Backlog, Bottleneck, ServedLoad
from chainsim.studies.planning.money import Money
from chainsim.support.exit_codes import Refused
from scenarios.syntax.overrides import Setting, setting_of
from scenarios.tables.metrics import MONEY_FIGURES

Point = tuple[Setting, ...]
"""One combination of settings, such as a packet loss of 0.05 with the protocol QBFT."""

MAX_GRID: Final = 100_000
"""The maximum number of runs in a table of combinations and seeds."""
Verdict = Literal["holds", "warning", "not judged", "screened", "unmet", "STALLS", "UNSAFE"]
"""A run's ``Outcome`` in a word, best first. Only ``holds`` stands for the mark ✓. ``warning``: the
run passes with concerns. ``unmet``: only an expectation fails. A violation counts even if expected.
``screened``: only the market ran, so nothing was checked."""


class RunRow(msgspec.Struct, frozen=True, kw_only=True):
    """The measurements of one run with one setting and seed. A screened run has only money."""

    settings: Point = msgspec.field(name="point")
    """The varied settings, each as ``PATH=VALUE``."""
    seed: int
    """The run's seed."""
    exit_code: int | None = None
    """The run's exit code; 0 also for a failure that the scenario expects."""
    verdict: Verdict
    """``holds``, ``warning`` (the run passes with ``concerns``), ``not judged``, ``screened``,
    ``unmet``, ``STALLS`` or ``UNSAFE``."""
    metrics: dict[str, int]
    """The figures by name; times are in microseconds, and rates per hour."""
    rising: frozenset[str]
    """Metrics that are only lower bounds, because requests were still pending at the end."""
    idle: tuple[str, ...]
    """Faults that had no effect, each with the reason."""
    offered_per_hour: int | None
    """The figure ``offered_rate``."""
    sent_per_hour: int | None
    """The figure ``sent_rate``."""
    final_per_hour: int | None
    """The figure ``final_rate``."""
    bytes_sent: int | None = None
    """Total traffic, including clients and observers."""
    agreement_messages: int | None = None
    """Messages between ledger nodes: proposals, votes, checkpoints, status and responses."""
    agreement_bytes: int | None = None
    """Total size of the messages between ledger nodes."""
    signatures: int | None = None
    """Signatures made by ledger nodes."""
    verifications: int | None = None
    """Signatures verified by ledger nodes."""
    load_us: int | None = None
    """The length of the steady load; None, like ``backlog``, if no workload has a rate."""
    backlog: Backlog | None = None
    """Whether the number of requests that are due but not final is ``growing``, and its
    ``growth_per_hour``."""
    bottleneck: Bottleneck = Bottleneck(resource="none", description="not measured")
    """The bottleneck of the steady load, if it fell behind. Otherwise the resources that were
    candidates for it in the second half of that load, or in the whole run if there is no load."""
    failures: tuple[str, ...] = ()
    """One line for each unexpected violation and each unmet expectation."""
    undecided: bool = False
    """Whether requests are open at the end, and liveness has no verdict."""
    at_most: dict[str, int] = {}
    """Upper bounds of the ``rising`` metrics, if the pending requests became final in the extra
    time for which the run went on after its end."""
    money: Money = Money()
    """What was due and what became of it. ``harms`` has any of ``failed``, ``late``, ``owed
    overnight``, ``changed``, ``open`` and ``after hours``, and ``text`` describes them. ``totals``
    has the count and the value of each asset's settlements by outcome. ``impacts`` and ``hold_ups``
    are what the faults cost, and ``total_harm`` is the harm from any cause. In an estimate,
    ``screening_path`` names the method: ``fast``, ``ordinary`` or ``fallback``."""
    estimate: Money | None = None
    """The result of the market alone, if this full run confirms a screened one."""
    halt_us: int = 0
    """The longest time for which the network served no one; an estimate in a screened run."""
    warnings: tuple[str, ...] = ()
    """Warnings that don't fail the run: a user's check has no verdict, an expectation is missed, or
    a replayed schedule names something that the protocol doesn't have."""
    loads: tuple[ServedLoad, ...] = ()
    """The outcome of each workload with a rate, including whether the network ``keeps_up``."""
    limited: tuple[str, ...] = ()
    """The names of the figures that have a limit, in the scenario or from ``--limit``."""
    contract_figures: dict[str, ContractFigure] = {}
    """The contracts' figures as in a run's summary, but with an empty ``history``."""
    concerns: tuple[Concern, ...] = ()
    """The run's ``outcome.concerns``."""

    @property
    def point(self) -> tuple[str, ...]:
        """The varied settings as users see them, each as ``PATH=VALUE``."""
        return texts_of(self.settings)

    @property
    def load(self) -> ServedLoad | None:
        """The steady load that a varied setting belongs to, or else the first."""
        varied = {setting.path.partition(".")[0] for setting in self.settings}
        varied_loads = [load for load in self.loads if f"workload[{load.workload}]" in varied]
        return next(iter(varied_loads or self.loads), None)

    @property
    def is_screened(self) -> bool:
        """Whether only the market ran, so that the row knows nothing of consensus and latencies."""
        return self.verdict == "screened"

    def figure(self, name: str, asset: str = "") -> Measured | None:
        """The figure with this name; None if it is unknown. A figure of money is that in ``asset``,
        by default the home currency."""
        if name in MONEY_FIGURES:
            return self.money.figure(name, asset)
        if name not in self.metrics:
            return None
        return Measured(name, self.metrics[name], name in self.rising, self.at_most.get(name))

    def value(self, name: str, asset: str = "") -> int | None:
        """The value of ``figure``; None if it is unknown."""
        figure = self.figure(name, asset)
        return None if figure is None else figure.value

    @property
    def title(self) -> str:
        """The run's settings and seed."""
        return ", ".join((*self.point, f"seed {self.seed}"))

    @property
    def varies_liquidity(self) -> bool:
        """Whether a varied setting changes the parties' cash or credit."""
        return any(setting.path.endswith((".cash_scale", ".haircut")) for setting in self.settings)

    @property
    def is_growing(self) -> bool:
        """Whether the backlog grew under the steady load."""
        return self.backlog is not None and self.backlog.growing

    @property
    def works(self) -> bool:
        """Whether the checks ran and found no safety or liveness violation, expected or not."""
        return self.passes or self.verdict == "unmet"

    @property
    def passes(self) -> bool:
        """Whether the checks ran, and neither they nor an expectation failed."""
        return self.verdict in ("holds", "warning")


def texts_of(point: Point) -> tuple[str, ...]:
    """Each setting as ``PATH=VALUE``, for an output or a journal."""
    return tuple(setting.text for setting in point)


def limited_figures(rows: Iterable[RunRow]) -> list[str]:
    """The figures that have a limit in any of the runs. Every table has a column for each."""
    names = chain.from_iterable(row.limited for row in rows)
    return list(dict.fromkeys(names))


def contract_figure_names(rows: Iterable[RunRow]) -> list[str]:
    """The contracts' figures in any of the runs. Every table has a column for each."""
    return list(dict.fromkeys(chain.from_iterable(row.contract_figures for row in rows)))


def screened_row(point: Point, seed: int, money: Money, halt_us: int = 0) -> RunRow:
    """The row of a run of the market alone."""
    return RunRow(
        settings=point,
        seed=seed,
        verdict="screened",
        metrics={},
        rising=frozenset(),
        idle=(),
        offered_per_hour=None,
        sent_per_hour=None,
        final_per_hour=None,
        money=money,
        halt_us=halt_us,
    )


def require_small_grid(sizes: Iterable[int]) -> None:
    """Raise ``Refused`` if the product of ``sizes`` exceeds the maximum number of runs."""
    if (count := prod(sizes)) > MAX_GRID:
        raise Refused(f"--vary needs {count:,} runs, over the limit of {MAX_GRID:,}: vary less")


def setting_combinations(varied: Sequence[tuple[str, Sequence[str]]]) -> list[Point]:
    """Every combination of the settings' values, the last varying fastest."""
    require_small_grid(len(values) for _, values in varied)
    named = [[setting_of(path, value) for value in values] for path, values in varied]
    return list(product(*named))
