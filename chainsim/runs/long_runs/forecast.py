"""Estimates how much real time a running simulation still needs, and says why if it is long.

Every few seconds (a *window*), the forecast extrapolates from the work done in that window. The
cost depends heavily on *idle time*, in which validators only exchange status messages or empty
blocks. The simulator normally simulates a short *sample* of idle time and skips the rest. Some
settings prevent that, and so do some faults, which are called *unsteady*.

A *baseline* is a second run without faults, for comparison. It branches off from the observed run
at ``from_us``, and runs either in parallel or afterwards.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from chainsim.runs.build import Simulation
from chainsim.runs.long_runs.idle_cost import FEWER_BLOCKS, LONG_US, skipping_obstacle
from chainsim.simulation.empty_sample import SAMPLES_BEFORE
from chainsim.simulation.faults.windows import Window
from chainsim.simulation.scheduler import FAULT
from chainsim.simulation.status import BaselineProgress, Progress
from chainsim.support import wall_clock
from chainsim.support.text.quantities import long_duration, plural, seconds
from scenarios.faults.byzantine import ByzantineFault

WINDOW_NS: Final = 3 * 10**9
"""The time for which a run is observed for one estimate."""
LONG_NS: Final = LONG_US * 1000
"""A run is long, and gets a warning, if it needs more real time than this (a minute)."""
QUIET_INTERVALS: Final = 10
"""With more status intervals than this per transaction, idle time causes most of the work."""
SAMPLING_INTERVALS: Final = 100
"""Skipping begins within this many status intervals of idle time, if it is possible at all."""
MANY_VALIDATORS: Final = 10

Watch = Callable[[Simulation], Callable[[Progress], None]]
"""A function that returns the progress callback for a simulation."""


class Totals(NamedTuple):
    """The counters of a run, or their growth in a window."""

    wall_ns: int
    virtual_us: int
    blocks: int
    messages: int
    """The messages that were simulated one by one."""
    skipped: int
    """The messages that were only counted, because their idle time was skipped."""
    finished: int
    """The transactions that have a result."""


class Forecast:
    """Observes a running simulation without changing it."""

    def __init__(self, simulation: Simulation) -> None:
        self._simulation: Final = simulation
        self._world: Final = simulation.world
        self._open_requests: Final = simulation.suite.cluster.requests
        self._planned: Final = sum(
            step.at_us <= simulation.scenario.duration for step in simulation.plan
        )
        self._sample: Final = len(self._world.validators) + self._world.settings.checkpoint_interval
        """The maximum number of blocks in a sample of empty blocks."""
        self._obstacle: Final = skipping_obstacle(simulation.scenario)
        """The reason why this scenario can't skip idle time; empty if it can."""
        self._last = self._totals()
        self._start_ns: Final = self._last.wall_ns
        self._branched_ns = self._start_ns
        """The real time at which the run passed the point where its baseline branches off."""

    def warning(self, baseline: BaselineProgress | None = None) -> str:
        """A warning with the remaining time and its cause; empty unless a window has just ended and
        the run is long. The time includes that of any ``baseline``."""
        if baseline is not None and baseline.turn == "last":  # the observed run has ended
            return ""
        if baseline is not None and self._world.now_us < baseline.from_us:
            self._branched_ns = wall_clock.now_ns()
        if wall_clock.now_ns() - self._last.wall_ns < WINDOW_NS:
            return ""
        before, now = self._last, self._totals()
        window = Totals(*(new - old for new, old in zip(now, before, strict=True)))
        self._last = now
        left = max(0, self._planned - now.finished)  # transactions
        intervals = window.virtual_us // self._world.settings.status_interval_us
        is_quiet = intervals > QUIET_INTERVALS * max(1, window.finished)
        if is_quiet and window.finished <= 2:  # too few to tell the cost of a transaction
            window = window._replace(finished=0)
        has_load = window.finished > 0
        left_ns = (
            self._under_load_ns(window, left) if has_load else self._idle_ns(window, intervals)
        )
        # A parallel baseline has about as much left as the run, and so adds no time.
        if left_ns and baseline is not None and baseline.turn == "later":
            left_ns += self._baseline_ns(baseline.from_us, left_ns, left if has_load else 0)
        if left_ns < WINDOW_NS or now.wall_ns - self._start_ns + left_ns <= LONG_NS:
            return ""
        # Round to whole minutes, or to 5 s if less than two minutes are left.
        step_ns = LONG_NS if left_ns >= 2 * LONG_NS else LONG_NS // 12
        time = long_duration(round(left_ns / step_ns) * step_ns // 1000)
        subject = "the run needs" if baseline is None else "the runs with and without faults need"
        text = f"At this speed, {subject} about {time} more"
        if left and not (has_load or self._open_requests.count):
            text += f", plus the time for {plural(left, 'transaction')}"
        return f"{text}. {self._slowness_cause(window, left, is_quiet=is_quiet)}".rstrip()

    def _baseline_ns(self, from_us: int, left_ns: int, transactions: int) -> int:
        """Estimate the baseline's real time: what the observed run takes from ``from_us`` to its
        end. ``left_ns`` is the observed run's remaining time. It is apportioned by the remaining
        ``transactions``, or by virtual time if that argument is 0."""
        now_us = self._world.now_us
        if now_us >= from_us:
            return self._last.wall_ns - self._branched_ns + left_ns
        if transactions:
            later = sum(step.at_us >= from_us for step in self._simulation.plan[: self._planned])
            return left_ns * min(later, transactions) // transactions
        end_us = self._end_us()
        return left_ns * max(0, end_us - from_us) // max(1, end_us - now_us)

    def _totals(self) -> Totals:
        world, so_far = self._world, self._world.progress()
        unfinished = world.submissions_ahead + self._open_requests.count
        skipped, finished = world.network.skipped, len(self._simulation.plan) - unfinished
        messages = so_far.messages - skipped
        return Totals(wall_clock.now_ns(), world.now_us, so_far.height, messages, skipped, finished)

    def _under_load_ns(self, window: Totals, left: int) -> int:
        """Estimate the remaining real time while transactions are being processed.

        Extrapolating by virtual time overestimates during a burst of load, and extrapolating by the
        ``left`` transactions overestimates before a burst, so the lower result is taken."""
        cost_ns = window.wall_ns // window.finished  # per transaction
        by_time_ns = self._real_time_until_ns(window, self._end_us())
        return min(max(by_time_ns, self._open_requests.count * cost_ns), left * cost_ns)

    def _idle_ns(self, window: Totals, intervals: int) -> int:
        """Estimate the real time of an idle run, up to its end or the next change of faults.
        Returns 0 for no estimate, if skipping may soon make the run much faster."""
        world, settings = self._world, self._world.settings
        may_skip = not (self._obstacle or settings.empty_blocks)
        if may_skip and (unsteady := self._unsteady()):  # nothing is skipped until these end
            end_us = self._end_us()
            last_us = max(fault.ends_us or end_us for fault in unsteady)
            return self._real_time_until_ns(window, min(end_us, last_us))
        if intervals < SAMPLING_INTERVALS and (may_skip or self._open_requests.count):
            return 0
        may_sample = settings.has_frequent_empty_blocks and settings.skip_idle and window.blocks
        if may_sample and self._last.blocks - window.blocks < SAMPLES_BEFORE * self._sample:
            return 0  # empty blocks may get cheaper after their sample
        changes_us = self._faults_us() if world.faults.active and may_skip else []
        return self._real_time_until_ns(window, min([self._end_us(), *changes_us]))

    def _unsteady(self) -> list[Window]:
        """The active faults under which no idle time is skipped."""
        return [fault for fault in self._world.faults.active if not fault.is_steady]

    def _faults_us(self) -> list[int]:
        """The virtual times of the scheduled fault events. A heap entry begins (time, kind)."""
        return [entry[0] for entry in self._world.scheduler.heap if entry[1] == FAULT]

    def _end_us(self) -> int:
        """The earliest end of the run: its last transaction or fault, or else its duration."""
        last_us = self._simulation.plan[self._planned - 1].at_us if self._planned else 0
        return min(max([last_us, *self._faults_us()]), self._simulation.scenario.duration)

    def _real_time_until_ns(self, window: Totals, end_us: int) -> int:
        """The real time needed to reach the virtual time ``end_us`` at the speed of ``window``."""
        ahead_us = end_us - self._world.now_us
        return window.wall_ns * ahead_us // window.virtual_us if window.virtual_us else 0

    def _slowness_cause(self, window: Totals, left: int, *, is_quiet: bool) -> str:
        """The reason for most of the window's work, with its setting; empty if it is unclear."""
        world = self._world
        if world.settings.empty_blocks and window.blocks > 2 * max(0, window.finished):
            return (
                f"It simulates a block every {seconds(window.virtual_us // window.blocks)}, and "
                f"most are empty. For fewer, {FEWER_BLOCKS}. "
                f"{self._why_votes_are_simulated(window)}"
            )
        if window.skipped > window.messages:
            return ""
        finished, count = max(1, window.finished), len(world.validators)
        if self._simulation.session is not None and self._obstacle:
            idle = f"; {self._obstacle}" if is_quiet else ""
            return f"Every event goes to your own protocol{idle}."
        # Under an attack, a window may cover so little virtual time that ``is_quiet`` is false.
        if world.settings.skip_idle and self._unsteady() and (is_quiet or window.finished <= 0):
            return f"Idle time can't be skipped {_during(self._unsteady())}"
        if is_quiet:
            is_stalled = self._open_requests.count and window.finished <= 0
            return "" if is_stalled else self._why_not_skipped()
        # A decision takes on the order of n² messages, so these may be the main cost.
        if count >= MANY_VALIDATORS and window.messages >= finished * count**2 // 2:
            rate = window.messages * 10**6 // max(1, window.virtual_us)
            return f"Its {count} validators exchange {rate:,} messages per simulated second."
        # With more messages than this for each transaction, the workload is not the cause.
        if window.messages <= window.finished * 4 * count**3:
            return f"Its workload has {plural(left, 'transaction')} left."
        return ""

    def _why_votes_are_simulated(self, window: Totals) -> str:
        """Explains why the votes on empty blocks are simulated rather than skipped. Empty if they
        are skipped, or if the reason is unknown."""
        world, settings, text = self._world, self._world.settings, "Their votes are all simulated"
        if world.skipper.empty_blocks.is_running or not settings.skip_idle:
            return ""
        if not settings.has_frequent_empty_blocks:
            return ""
        if self._simulation.scenario.observers:
            return f"{text}, because there is an observer."
        if not world.faults.is_dormant():
            return f"{text} while a fault is active or waits for its trigger."
        if settings.is_unreliable and not settings.may_estimate(world.now_us):
            return f"{text} in a run of up to an hour, because the network is unreliable."
        if window.skipped or window.finished > 0 or window.blocks < 2 * self._sample:
            return ""
        return f"{text}, probably because rounds take over half of the block period or time-out."

    def _why_not_skipped(self) -> str:
        world = self._world
        if not world.settings.skip_idle:
            return "It simulates every message of idle time, because skip_idle is false."
        if world.settings.is_unreliable and not world.settings.may_estimate(world.now_us):
            return "On an unreliable network, only runs of over an hour skip idle time."
        if world.faults.active:
            # Even a fault that allows skipping may keep messages in flight, or draw random numbers.
            return f"Most of its idle time is not skipped {_during(world.faults.active)}"
        return "Most of its idle time is not skipped."


def _during(active: list[Window]) -> str:
    """The end of a sentence that names the faults of a slow run, followed by the remedy."""
    faults = (window.planned.fault for window in active)
    names = {
        f"{fault.kind} ({fault.behaviour})" if isinstance(fault, ByzantineFault) else fault.kind
        for fault in faults
    }
    return f"during these faults: {', '.join(sorted(names))}. To save time, set a shorter `for`."
