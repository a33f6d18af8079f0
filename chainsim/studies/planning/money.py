"""The totals that a study keeps of each run's money: how much settled on time, late or never.

A study (``run --vary`` or a stress test) makes many runs, too many to keep their settlements. So
``money_totals`` reduces each run to one ``Money``, the source of the study's tables and charts.

- A *settlement* is a planned movement of value. It is on time, late, failed or still open.
- The *baseline* is the same run without faults.
- The faults' *impact* is the value that failed or was late only because of them.
- Their *hold-up* is the largest value that, at one moment, had settled in the baseline but not yet
  in this run. Value can be held up and still meet its deadline.
- An *overrun* is value that the faults delayed until after the market's daily close.

Amounts are integers in minor units, such as cents. They are added up in the scenario's *home
currency*, except that an asset without an exchange rate to it gets figures of its own.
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
"""The kinds of problem that a run can have with money, the worst first."""

HARM_PHRASES: Final[dict[Harm, str]] = {
    "failed": "money failed to settle",
    "late": "money settled late",
    "owed overnight": "credit was not repaid on its day",
    "changed": "the faults changed a balance",
    "open": "money still waited at the end",
    "after hours": "money settled in an extension of the day",
}

FAILED_AND_LATE: Final = ("value_failed", "value_late")
"""The names of the two figures whose sum is the figure ``value_failed_or_late``."""

ScreeningPath = Literal["fast", "ordinary", "fallback"]
"""How a stress test *screened* an outage, that is, estimated its effect without running consensus.

- ``fast``: with a shortcut that is meant for markets of simple payments.
- ``ordinary``: without the shortcut.
- ``fallback``: without the shortcut, because it had failed to reproduce the baseline.
"""

_HARMS: Final[dict[Concern, Harm]] = {
    "unpaid": "failed",
    "failed": "failed",
    "late": "late",
    "overnight": "owed overnight",
    "changed": "changed",
    "open": "open",
    "extended": "after hours",
}
"""The harm for each ``Concern`` (a warning in a run's verdict) that is about money."""


class Money(msgspec.Struct, frozen=True, kw_only=True):
    """The totals of one run's settlements. A stress test stores them in its journal."""

    harms: tuple[Harm, ...] = ()
    """The run's problems with money, the worst first."""
    text: str = ""
    """Those problems in words, as the last line of the run's summary would give them."""
    totals: tuple[Line, ...] = ()
    """For each asset: the value that was due, and its parts that were on time, late and so on."""
    units: dict[str, str] = {}
    """For each security in ``totals``: the currency of its face value, or a commodity's unit."""
    decimals: dict[str, int] = {}
    """The decimal places of the chain's tokens."""
    impacts: tuple[Impact, ...] = ()
    """The faults' impact in each asset; empty if the baseline was not run (``expect.beside``)."""
    queue_overflow: int | msgspec.UnsetType = msgspec.UNSET
    """The number of payments and trades that the ledger refused because its queue was full."""
    story: StoredStory | msgspec.UnsetType = msgspec.UNSET
    """An account of the run's faults and their effects, for a stress test's report; not in JSON."""
    total_harm: tuple[TotalHarm, ...] = ()
    """The value that failed or was late, whatever the cause; the home currency comes first."""
    baseline_harm: tuple[TotalHarm, ...] = ()
    """The value that failed or was late in the baseline; empty if that is unknown."""
    hold_ups: tuple[HoldUp, ...] = ()
    """The hold-up in each asset, the home currency first; empty if that is unknown."""
    has_queue: bool = False
    """Whether the plan has payments or trades that wait in the queue if cash is short."""
    overruns: tuple[Overrun, ...] = ()
    """The overrun in each asset that has one."""
    screening_path: ScreeningPath | msgspec.UnsetType = msgspec.UNSET
    """Set only if these totals are an estimate, and not the result of a full run."""
    baseline_queued: tuple[Queued, ...] = ()
    """The value that waits in the ledger's queue for lack of cash even in the baseline."""
    unconverted: Valued | msgspec.UnsetType = msgspec.UNSET
    """Set if all business was in one foreign currency. Tables and charts then show these figures,
    which are in that currency, instead of those in the home currency. JSON leaves them out."""

    @property
    def settlements(self) -> Settlements:
        """These totals as the ``Settlements`` of a run's summary, so that a study can use the
        summary's code to look up figures and format amounts. Its other fields are empty."""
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
        """The faults' impact in one asset."""
        return self.settlements.impact(asset)

    @property
    def assets(self) -> list[str]:
        """The assets that have figures of their own, the home currency first."""
        return valued_assets(self.settlements)

    def figure(self, name: str, asset: str = "") -> Measured | None:
        """The figure ``name``, such as ``value_late``, by default in the home currency; None if it
        is unknown."""
        return money_figure(name, self.settlements, asset)

    def amount(self, asset: str, name: str) -> int | None:
        """The figure ``name`` as a plain number; None if it is unknown."""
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
        """The longest wait of the held-up value, as a table's cell: for example "2 h", "2 h, part
        never", or "never" if none of the value settled. It is "-" if nothing was held up."""
        hold_up = self.settlements.hold_up(asset)
        if hold_up is None or not hold_up.value_held_up:
            return "-"
        if not hold_up.duration_us:
            return "never"
        length = long_duration(hold_up.duration_us)
        return f"{length}, part never" if hold_up.never_settled else length

    def overrun(self, asset: str) -> Overrun | None:
        """The overrun in an asset, by default the home currency; None if there is none."""
        wanted = [asset] if asset else self.assets[:1]
        return next((overrun for overrun in self.overruns if overrun.asset in wanted), None)

    def scale(self, amounts: Iterable[int], asset: str) -> Scale:
        """The common magnitude, such as millions, in which a table shows these amounts."""
        return scale_of(amounts, asset, self.units.get(asset, ""), self.decimals)

    def spoken(self, minor: int, asset: str) -> str:
        """Rounds and formats an amount for a sentence, such as "4.00 trillion IDR"."""
        return spoken(minor, asset, self.units.get(asset, ""), self.decimals)

    def part(self, column: Column, asset: str) -> Sum:
        """The count and value of the settlements in ``asset`` that have one outcome (``column``),
        such as late. Both are zero if nothing was due in that asset."""
        return next((total.shown(column) for total in self.totals if total.asset == asset), Sum())

    def value(self, column: Column, asset: str) -> str:
        """Formats the value that ``part`` returns."""
        return wording.value(self.settlements, self.part(column, asset), asset)


def uses_ledger_queue(requests: Requests) -> bool:
    """Whether any planned step puts a payment or trade into the ledger's queue."""
    return any(step.type in QUEUEING for step in requests.planned)


def money_totals(result: RunResult, valuation: Valuation) -> Money:
    """Reduces a finished run to its totals. ``valuation`` converts to the home currency."""
    settlements = result.money
    tables = result.measures.tables
    run_harms = [_HARMS[concern] for concern in outcome_of(result).concerns if concern in _HARMS]
    story: StoredStory | msgspec.UnsetType = msgspec.UNSET
    if (scenario := result.scenario) and scenario.faults:
        story = stored_story(summarise(scenario, result, 0), scenario)
    return Money(
        harms=tuple(dict.fromkeys(run_harms)),  # two concerns may have the same harm
        text="; ".join(harms.money(result)),
        totals=settlements.totals,
        units=settlements.units,
        decimals=settlements.details.decimals,
        impacts=settlements.impacts,
        total_harm=settlements.total_harm,
        baseline_harm=settlements.baseline_harm,
        baseline_queued=queued(tables.baseline.settlements, valuation) if tables.baseline else (),
        hold_ups=settlements.hold_ups,
        queue_overflow=settlements.queue_overflow,
        story=story,
        unconverted=settlements.unconverted,
        overruns=overruns(tables.settlements, valuation),
        has_queue=uses_ledger_queue(tables.requests),
    )
