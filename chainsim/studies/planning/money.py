"""What became of the money in one run of ``run --vary`` or of a stress test, as compact totals.

A *settlement* is a planned movement of value, which may be on time, late, failed or still open. A
run with faults is compared with its *baseline*, the same run without them. The difference is the
faults' *impact*, and their *hold-up* is the most value that waits at one moment because of them. A
*screened* run is a quick estimate, which simulates the market without consensus. A run's *closing
line* is the verdict at the end of its printed summary.
"""

from collections.abc import Iterable
from typing import Final, Literal

import msgspec

from chainsim.report.wording.outcome import harms
from chainsim.report.wording.settlements import money as wording
from chainsim.results.figures.harm.overrun import Overrun, overruns
from chainsim.results.figures.harm.queued import Queued, queued
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.rows.attempts import QUEUEING
from chainsim.results.values.measured import Measured
from chainsim.results.values.money.figures import money_figure, valued_assets
from chainsim.results.values.money.obligations import Obligations
from chainsim.results.values.money.totals import (
    Column,
    HoldUp,
    Impact,
    Line,
    Settlements,
    Sum,
    TotalHarm,
    Valued,
)
from chainsim.results.values.money.valuation import Valuation
from chainsim.results.values.outcome import Concern
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.studies.planning.stored_story import StoredStory, stored_story
from chainsim.support.text.quantities import long_duration
from chainsim.support.text.scales import Scale, scale_of, spoken

Harm = Literal["failed", "late", "owed overnight", "changed", "open", "after hours"]
"""The ways in which money comes to harm, the worst first; ``PHRASES`` describes each."""

ScreeningPath = Literal["fast", "ordinary", "fallback"]
"""The code that screened a run. ``fast`` takes a shortcut for simple payments, and ``ordinary``
doesn't. ``fallback`` is ``ordinary``, chosen because the shortcut got the baseline wrong."""

PHRASES: Final[dict[Harm, str]] = {
    "failed": "money failed to settle",
    "late": "money settled late",
    "owed overnight": "credit was not repaid on its day",
    "changed": "the faults changed a balance",
    "open": "money still waited at the end",
    "after hours": "money settled in an extension of the day",
}

HARM: Final = ("value_failed", "value_late")
"""The names of the two figures whose sum is the figure ``value_failed_or_late``."""

_HARMS: Final[dict[Concern, Harm]] = {
    "unpaid": "failed",
    "failed": "failed",
    "late": "late",
    "overnight": "owed overnight",
    "changed": "changed",
    "open": "open",
    "extended": "after hours",
}
"""Maps each problem with money that a run's summary can report (a ``Concern``) to its harm."""


class Money(msgspec.Struct, frozen=True, kw_only=True):
    """The totals of a run's settlements. A study keeps many runs, so the details are left out."""

    harms: tuple[Harm, ...] = ()
    """The harms that the run's closing line would name, the worst first."""
    text: str = ""
    """The closing line's phrases on those harms."""
    totals: tuple[Line, ...] = ()
    units: dict[str, str] = {}
    """For each series in the totals: the currency of its face value, or a commodity's unit."""
    decimals: dict[str, int] = {}
    """The decimal places of the chain's tokens."""
    impacts: tuple[Impact, ...] = ()
    """What the faults cost; empty unless ``expect.beside`` asked for a run of the baseline."""
    queue_overflow: int | msgspec.UnsetType = msgspec.UNSET
    """The number of payments and trades that the ledger refused because its queue was full."""
    story: StoredStory | msgspec.UnsetType = msgspec.UNSET
    """An account of the run's faults and their effects, for a stress test's report; not in JSON."""
    total_harm: tuple[TotalHarm, ...] = ()
    """The run's harm from any cause, the home currency first."""
    baseline_harm: tuple[TotalHarm, ...] = ()
    """The baseline's harm from any cause; empty if that is unknown."""
    hold_ups: tuple[HoldUp, ...] = ()
    """The hold-up in each asset, the home currency first; empty if that is unknown."""
    has_queue: bool = False
    """Whether the plan has payments or trades that wait in the queue if cash is short."""
    overruns: tuple[Overrun, ...] = ()
    """The value that the faults delayed until after the market's daily close."""
    screening_path: ScreeningPath | msgspec.UnsetType = msgspec.UNSET
    """Set in the estimate of a screened run."""
    baseline_queued: tuple[Queued, ...] = ()
    """The value that waits for cash in the run without faults."""
    unconverted: Valued | msgspec.UnsetType = msgspec.UNSET
    """If all business was in one foreign currency: the figures in that currency, for tables and
    charts. JSON leaves them out."""

    @property
    def settlements(self) -> Settlements:
        """The run's ``Settlements``, with only what is needed to format amounts and impacts."""
        details = Obligations(decimals=self.decimals)
        return Settlements(
            units=self.units,
            details=details,
            impacts=self.impacts,
            total_harm=self.total_harm,
            baseline_harm=self.baseline_harm,
            hold_ups=self.hold_ups,
        )

    def impact(self, asset: str) -> Impact:
        """What the faults cost in one asset."""
        return self.settlements.impact(asset)

    @property
    def assets(self) -> list[str]:
        """The assets that have figures of their own, the home currency first."""
        return valued_assets(self.settlements)

    def figure(self, name: str, asset: str = "") -> Measured | None:
        """A figure of money, by default in the home currency; None if it is unknown."""
        return money_figure(name, self.settlements, asset)

    def amount(self, asset: str, name: str) -> int | None:
        """The value of a figure of money; None if it is unknown."""
        figure = self.figure(name, asset)
        return None if figure is None else figure.value

    def is_briefly_held_up(self, asset: str) -> bool:
        """Whether value was held up, but every wait lasted under a minute."""
        hold_up = self.settlements.hold_up(asset)
        return hold_up is not None and bool(hold_up.is_brief)

    def lasting_hold_up(self, asset: str) -> int:
        """The value held up; 0 if it is unknown, or if every wait lasted under a minute."""
        hold_up = self.settlements.hold_up(asset)
        return 0 if hold_up is None or hold_up.is_brief else hold_up.value_held_up

    def settled_within(self, asset: str) -> str:
        """The text of a table's cell that says within what time the held-up value settled."""
        hold_up = self.settlements.hold_up(asset)
        if hold_up is None or not hold_up.value_held_up:
            return "-"
        if not hold_up.duration_us:
            return "never"
        length = long_duration(hold_up.duration_us)
        return f"{length}, part never" if hold_up.never_settled else length

    def overrun(self, asset: str) -> Overrun | None:
        """The overrun in an asset, by default the home currency; None if there is none."""
        units = [asset] if asset else self.assets[:1]
        return next((overrun for overrun in self.overruns if overrun.asset in units), None)

    def scale(self, amounts: Iterable[int], asset: str) -> Scale:
        """The common magnitude, such as millions, in which a table shows these amounts."""
        return scale_of(amounts, asset, self.units.get(asset, ""), self.decimals)

    def spoken(self, minor: int, asset: str) -> str:
        """Format a rounded amount for a sentence."""
        return spoken(minor, asset, self.units.get(asset, ""), self.decimals)

    def part(self, column: Column, asset: str) -> Sum:
        """The count and value of one outcome in one asset; zero if nothing was due in it."""
        return next((total.part(column) for total in self.totals if total.asset == asset), Sum())

    def value(self, column: Column, asset: str) -> str:
        """Format the value of one outcome in one asset."""
        return wording.value(self.settlements, self.part(column, asset), asset)


def uses_ledger_queue(requests: Requests) -> bool:
    """Whether any planned step puts a payment or trade into the ledger's queue."""
    return any(step.type in QUEUEING for step in requests.planned)


def money_totals(result: RunResult, valuation: Valuation) -> Money:
    """The totals of a finished run."""
    settlements, concerns = result.money, outcome_of(result).concerns
    story: StoredStory | msgspec.UnsetType = msgspec.UNSET
    if (scenario := result.scenario) and scenario.faults:
        story = stored_story(summarise(scenario, result, 0), scenario)
    table, baseline = result.measures.tables.settlements, result.measures.tables.baseline
    return Money(
        harms=tuple(dict.fromkeys(_HARMS[concern] for concern in concerns if concern in _HARMS)),
        text="; ".join(harms.money(result)),
        totals=settlements.totals,
        units=settlements.units,
        decimals=settlements.details.decimals,
        impacts=settlements.impacts,
        total_harm=settlements.total_harm,
        baseline_harm=settlements.baseline_harm,
        baseline_queued=queued(baseline.settlements, valuation) if baseline else (),
        hold_ups=settlements.hold_ups,
        queue_overflow=settlements.queue_overflow,
        story=story,
        unconverted=settlements.unconverted,
        overruns=overruns(table, valuation),
        has_queue=uses_ledger_queue(result.measures.tables.requests),
    )
