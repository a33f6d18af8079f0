"""The base class of workloads with a ``rate``, which decides when their transactions arrive.

An *arrival* is the start of one request, transfer or trade; subclasses say what it consists of.
Rates are stored per hour, and times in microseconds. Arrivals fall into *periods* in which the
market is open: its daily ``hours``, or the business days of ``weeks`` if days last a real 24 hours.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate, pairwise, takewhile
from typing import ClassVar, Final, Literal, Self

from msgspec.structs import replace

from nodes.ledger.instruments.registry import LATEST_YEAR
from scenarios.calendar.opening_hours import OpeningHours, clipped_to, placed, total_us
from scenarios.calendar.real_weeks import RealWeeks
from scenarios.errors import ScenarioError
from scenarios.support.rng import Stream
from scenarios.syntax.conversion import is_fully_converted
from scenarios.values.units import HOUR_US, Rate, Time, show_duration, show_rate
from scenarios.workload.base import Context, Workload
from scenarios.workload.rate_profile import LoadStage, RateProfile

DEFAULT_START_US: Final = 1_000_000
MAX_SUBMISSIONS: Final = 10_000_000
"""The limit per workload: the plan is kept in memory, at about 1 kB per submission."""


class Steady(Workload, frozen=True, kw_only=True):
    """A workload whose requests, transfers or trades arrive at a given mean rate."""

    SKIPS: ClassVar[bool] = False
    """Whether the plan leaves out the arrivals for which no buyer has the cash."""

    rate: Rate
    """The rate at which requests, transfers or trades arrive. It must come to a whole number per
    hour, at least ``"1/h"``. For a few payments a day, use a script, or a workload for each day. A
    workload submits at most 10,000,000 transactions. Leave it out if there are ``stages``."""
    stages: tuple[LoadStage, ...] | None = None
    """A rate that rises and falls, in place of ``rate``. The stages follow each other from
    ``start``, and their time also passes while the market is closed. They must end while it is
    open."""
    start: Time = DEFAULT_START_US
    """When the load begins. With ``calendar.hours``, the default is the first opening."""
    stop: Time
    """When the load ends. Left out: the end of the last stage, or else ``duration``. After its
    last stage, a load stays at that stage's rate."""
    arrivals: Literal["even", "random"] = "random"
    """``"random"`` sends at random times, as independent users do. ``"even"`` sends equally many
    transactions at equal intervals from ``start``; they can fall into step with the blocks, which
    biases latency."""
    within_hours: bool | None = None
    """Whether the load pauses outside ``calendar.hours``. Left out: false if both ``start`` and
    ``stop`` are given, otherwise true. The load always pauses on weekends and holidays. ``dvp`` and
    ``trades`` start only trades that can finish before the close and the run's end."""
    plan_until: Time | None = None
    """The ``stop`` for which random arrivals are drawn, if the load was stopped earlier. A saved
    live run states it after ``rate`` was typed, so that the arrivals until then stay the same."""

    def profile(self) -> RateProfile | None:
        """The rate over time, if the load has stages. ``rate`` is then the highest of them."""
        return RateProfile(self.start, self.stages) if self.stages else None

    def at_rate(self, per_hour: int) -> Self:
        """A copy that is a level load at this rate."""
        return replace(self, rate=per_hour, stages=None)

    @property
    def each(self) -> int:
        """The number of transactions that each request, transfer or trade consists of."""
        return 1

    @property
    def requests_per_hour(self) -> int:
        """The rate of the workload's transactions; with stages, that at the end of the last."""
        return max(1, self.stages[-1].rate if self.stages else self.rate) * self.each

    @property
    def last_stage_us(self) -> int:
        """The start of the last stage that begins before ``stop``, or of the load if it is level.
        The time after the stated stages counts as a further one."""
        lengths_us = (stage.for_ for stage in self.stages or ())
        starts_us = accumulate(lengths_us, initial=self.start)
        return max((at_us for at_us in starts_us if at_us < self.stop), default=self.start)

    @property
    def lasts_us(self) -> int:
        """The time that one transfer or trade takes, which must fit before the market closes."""
        return 0

    @property
    def last_step_us(self) -> int:
        """The time from an arrival to the last of its transactions."""
        return 0

    def periods(
        self, hours: OpeningHours | None, weeks: RealWeeks | None = None
    ) -> list[tuple[int, int]]:
        """The start and the end of each period in which the load runs."""
        return list(self.each_period(hours, weeks))

    def each_period(
        self, hours: OpeningHours | None, weeks: RealWeeks | None
    ) -> Iterator[tuple[int, int]]:
        """Yield the ``periods``, for a caller that doesn't need all of them."""
        open_times = hours if hours and self.within_hours else weeks
        if open_times is None:
            yield self.start, self.stop
            return
        # Each period ends early enough for its last trade to finish before the close.
        for from_us, until_us in open_times.periods(self.start, self.stop + self.lasts_us):
            if from_us < until_us - self.lasts_us:
                yield from_us, until_us - self.lasts_us

    def volume(self, periods: Iterable[tuple[int, int]]) -> int:
        """The integral of the rate over some periods, which is ``HOUR_US`` for each arrival."""
        profile = self.profile()
        return total_us(_volumes(profile, periods)) if profile else self.rate * total_us(periods)

    def even_times(
        self, hours: OpeningHours | None = None, weeks: RealWeeks | None = None
    ) -> Iterator[int]:
        """Yield the times of evenly spaced arrivals."""
        periods = self.periods(hours, weeks)
        offsets = range(0, self.volume(periods), HOUR_US)
        if profile := self.profile():
            return map(profile.time_of, placed(offsets, _volumes(profile, periods)))
        # `placed` turns offsets that count only time within the periods into virtual times.
        return placed((offset // self.rate for offset in offsets), periods)

    def arrival_times(self, context: Context) -> Iterable[int]:
        """The times of the arrivals, in order.

        Random arrivals form a Poisson process with a given count, so they are independent and
        uniform. They use a separate random stream, so that senders and amounts don't depend on
        ``arrivals``.
        """
        even = self.even_times(context.hours, context.real_weeks)
        if self.arrivals != "random":
            return even
        if self.plan_until and self.plan_until > self.stop:
            drawn = replace(self, stop=self.plan_until).arrival_times(context)
            return takewhile(lambda at_us: at_us < self.stop, drawn)
        stream = context.stream("arrivals")
        periods = self.periods(context.hours, context.real_weeks)
        if profile := self.profile():
            return _random_times(profile, periods, stream)
        length_us = total_us(periods)
        return placed(sorted(stream.below(length_us) for _ in even), periods)

    def steady_count(
        self, hours: OpeningHours | None = None, weeks: RealWeeks | None = None
    ) -> int:
        """The number of transactions that the workload plans, without generating them."""
        return self.each * self.volume(self.periods(hours, weeks)) // HOUR_US

    def _closes_before(self, end_us: int, context: Context) -> bool:
        """Whether the load's last period is over before ``end_us``."""
        return self.periods(context.hours, context.real_weeks)[-1][1] + self.lasts_us < end_us

    def period_problems(self, context: Context) -> Iterator[ScenarioError]:
        """Report a period that is empty, outlasts the run or plans too many submissions."""
        if not is_fully_converted(self.stages):  # The errors in them have been reported.
            return
        for index, stage in enumerate(self.stages or ()):
            if not stage.for_:
                remedy = 'for a sudden step, write "1ms"'
                yield ScenarioError(f"stages[{index}].for", f"expected more than zero; {remedy}")
                return
        if self.plan_until and self.plan_until > context.end_us:
            yield ScenarioError("plan_until", "this time is after the end of the run; remove it")
            return
        # The arrivals up to `plan_until` are drawn too, so they count towards the limit.
        drawn_us = max(min(self.stop, context.duration_us), self.plan_until or 0)
        hours, clipped = context.hours, replace(self, stop=drawn_us)
        if context.real_weeks and context.real_weeks.date_at(clipped.stop).year > LATEST_YEAR:
            yield ScenarioError("stop", f"expected a time up to the year {LATEST_YEAR}")
            return
        profile = self.profile()
        if self.stages is not None and not any(stage.rate for stage in self.stages):
            yield ScenarioError("stages", 'expected a stage like { for = "20s", rate = "100/s" }')
        elif profile and profile.end_us == self.stop > context.duration_us:
            end = show_duration(self.stop)
            yield ScenarioError("stages", f"they end at {end}, after the run; raise duration")
        elif hours and self.within_hours and not clipped.periods(hours):
            room = " for all steps of a trade; lower step, or" if self.lasts_us else ";"
            message = f"calendar.hours leave no time from start to stop{room} change the times"
            yield ScenarioError("", message)
        elif self.start >= self.stop:
            yield ScenarioError("stop", "expected a time later than `start`")
        elif self.stop > context.duration_us:
            yield ScenarioError("stop", "this time is after the end of the run; raise duration")
        elif not self.periods(hours, context.real_weeks):
            yield ScenarioError("", "the market is closed from start to stop; change the times")
        elif profile and self._closes_before(min(self.stop, profile.end_us), context):
            problem = "the market is closed when they end, so the last would be cut"
            yield ScenarioError("stages", f"{problem}; shorten them, or change start")
        elif not self.volume(self.periods(hours, context.real_weeks)):
            yield ScenarioError("stages", "the rate is 0 whenever the load runs; change the times")
        if (count := clipped.steady_count(hours, context.real_weeks)) > MAX_SUBMISSIONS:
            sent = f"would send {count:,} transactions, but the limit is {MAX_SUBMISSIONS:,}"
            if profile:
                yield ScenarioError("stages", f"they {sent}; lower their rates, or shorten them")
            else:
                problem = f"at {show_rate(self.rate)}, this workload {sent}"
                yield ScenarioError("rate", f"{problem}; lower `rate`, or set an earlier `stop`")


def _volumes(profile: RateProfile, periods: Iterable[tuple[int, int]]) -> list[tuple[int, int]]:
    """The volume of a load at the start and at the end of each period."""
    return [(profile.volume_at(start), profile.volume_at(end)) for start, end in periods]


def _random_times(
    profile: RateProfile, periods: Sequence[tuple[int, int]], stream: Stream
) -> Iterator[int]:
    """Yield random arrivals, of which each stage gets as many as it gets of even ones."""
    volumes, passed = _volumes(profile, periods), 0
    edges = [ramp.volume_before for ramp in profile.ramps] + [volumes[-1][1]]
    for low, high in pairwise(edges):
        of_stage = clipped_to(volumes, low, high)
        size = total_us(of_stage)
        count = len(range(-passed % HOUR_US, size, HOUR_US))
        passed += size
        offsets = sorted(stream.below(size) for _ in range(count))
        yield from map(profile.time_of, placed(offsets, of_stage))


def drain_us(block_interval_us: int) -> int:
    """The time after a load within which a network that keeps up answers all its requests: a
    minute, or four block intervals if that is longer."""
    return max(60_000_000, 4 * block_interval_us)
