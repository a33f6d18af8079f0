"""Finds out whether a test that uses chainsim's test kit would pass for the wrong reason.

There are two main *oversights*. A fault that the test injected may be *idle*: it did nothing, so
the test proves less than it seems to. Or the cluster violated safety, but the test never looked.
A fault has *acted* once it has touched a message, a process or a disk.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from msgspec.structs import asdict

from chainsim.checks.base import CheckResult
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.expectations import tolerated
from chainsim.results.judging.outcome import SAFETY_KINDS, name_selects_check
from chainsim.results.values.nodes import FaultLine
from chainsim.runs.build import Simulation
from chainsim.runs.live_business.recording import Recording
from chainsim.simulation.faults.idle import COVERED, NO_BOOT
from chainsim.simulation.world import World
from chainsim.support.text.quantities import seconds
from chainsim.support.user_warnings import Caller, caller
from chainsim.testing.fault_names import kit_name
from nodes.byzantine.behaviours.twins import RunTwins
from nodes.ledger.values.codes import OK
from nodes.touched import DELAYED
from scenarios.faults import Fault
from scenarios.faults.network import Link, Mangle
from scenarios.faults.process import FireTimer
from scenarios.support.rng import PPM

_OPTIONAL: Final = "If it need not act, pass optional=True"
_ACTED_IN_VAIN: Final = (COVERED, NO_BOOT, RunTwins.IDLE)
"""A run's reasons for "no effect" that still show an act: the fault met what another had already
touched, or it started a process that couldn't boot, or a twin that had nothing to send."""
_VERDICTS: Final = frozenset(("ok", "checks", "fork", "exit_code"))
"""The attributes of a result from which a test learns of a violation."""


class Oversight(NamedTuple):
    """A reason to fail a test, with the line of the test that it concerns."""

    place: Caller
    text: str

    def __str__(self) -> str:
        return f"{self.place.file}:{self.place.line}: {self.text}"


class Review(NamedTuple):
    """The oversights of one cluster."""

    flaws: Sequence[Oversight] = ()
    """All oversights other than idle faults."""
    faults: Sequence[Oversight] = ()
    """An entry for each fault that must act. Its text is empty if the fault did."""

    @property
    def idle(self) -> list[Oversight]:
        return [fault for fault in self.faults if fault.text]


class VerbFault(NamedTuple):
    """A fault that is carried out by transactions, such as ``remove-validator``."""

    kind: str
    place: Caller
    epoch: int
    """The newest epoch when the test injected the fault."""


class Oversights:
    """The faults that a test has injected into one cluster, and the verdicts that it has seen."""

    def __init__(self) -> None:
        self.created: Final = caller()
        self.required: Final[dict[int, Caller]] = {}
        """Fault index -> where the test injected it, for the faults that must have an effect."""
        self.required_verbs: Final[dict[int, VerbFault]] = {}
        """Verb index -> the fault that the verb carries out, if that must have an effect."""
        self.cancelled: Final[dict[int, Caller]] = {}
        """Fault index -> where it was injected, if a cancellation ended its ``with`` block."""
        self.result: RunResult | None = None
        """The result that the test last asked for; None once the run has continued."""
        self._excused: Final[set[str]] = set()
        """The names of the checks that had failed when the test last saw a violation."""
        self._crossed: Final[set[int]] = set()
        """The indices of the faults on links that were active during a party's read."""

    def require_effect(self, index: int, fault: Fault) -> None:
        """Note that the fault which the test is injecting must act, unless chance decides that."""
        if not _is_left_to_chance(fault):
            self.required[index] = caller()

    def note_read(self, world: World) -> None:
        """Note a party's read. It stands for messages to all validators, which aren't simulated."""
        active = (span.planned for span in world.faults.active)
        self._crossed.update(planned.index for planned in active if planned.fault.CUTS_LINKS)

    def note_seen(self, checks: Iterable[CheckResult], names: Sequence[str] = ()) -> None:
        """Note that the test has been shown the verdicts that ``names`` select among ``checks``, by
        default all. One violation usually fails several checks, so seeing it excuses all that have
        failed so far. It doesn't excuse those that fail later."""
        violated = _violated(checks)
        for name in names or ("safety",):
            if any(name_selects_check(name, check.name, check.kind) for check in violated):
                self._excused.update(check.name for check in violated)

    def watched(self, result: RunResult) -> RunResult:
        """Return ``result``, in a form that notes when the test reads a violation from it."""
        if not _violated(result.checks):
            return result
        copy = _WatchedResult(**asdict(result))
        copy.__dict__["oversights"] = self
        return copy

    def review(self, simulation: Simulation, recording: Recording) -> Review:
        """Return the oversights that the test would have if it ended now."""
        faults = [
            Oversight(place, complaint and f"{complaint}. {_OPTIONAL}")
            for place, complaint in self._fault_complaints(simulation, recording)
        ]
        return Review(list(self._unseen_violations(simulation)), faults)

    def _fault_complaints(
        self, simulation: Simulation, recording: Recording
    ) -> Iterator[tuple[Caller, str]]:
        """Yield the place of each required fault, with the reason why it is idle, or with ""."""
        for index, fault in self.required_verbs.items():
            outcome = recording.sent[index].original.outcome
            if outcome is not None and outcome.receipt is not None and outcome.receipt.code != OK:
                reason = f"the ledger refused it with {outcome.code}"
            elif (outcome is not None and outcome.ok) or newest_epoch(simulation) > fault.epoch:
                reason = ""  # a new member counts even if it has not caught up
            else:
                reason = "it has not come into force"
            yield fault.place, reason and f"the fault {fault.kind} did nothing: {reason}"
        if self.required:
            lines = self._fault_lines(simulation)
            for index, place in self.required.items():
                yield place, "" if index in self._crossed else _complaint(simulation, index, lines)

    def _fault_lines(self, simulation: Simulation) -> Sequence[FaultLine]:
        if self.result is not None:
            return self.result.faults
        simulation.world.emit_fault_outcomes()
        lines = simulation.measurement.history.fault_periods()
        # A Byzantine node may act only by refusing to sign, which just the final result shows.
        if any(line.kind == "byzantine" for line in lines if line.no_effect):
            return simulation.finish("duration").faults
        return lines

    def _unseen_violations(self, simulation: Simulation) -> Iterator[Oversight]:
        """Yield a violation of safety, unless the test or its scenario expects one."""
        checks = simulation.verdicts() if self.result is None else self.result.checks
        broken = [
            check
            for check in _violated(checks)
            if check.name not in self._excused and not tolerated(check, simulation.scenario.expect)
        ]
        if broken:
            text = (
                f"no check() saw that this cluster violates safety ({broken[0].name}: "
                f"{broken[0].detail}). If that is intended, expect CheckFailed from check(), or "
                "read result().ok"
            )
            yield Oversight(self.created, text)


class _WatchedResult(RunResult, frozen=True, dict=True):
    """The result of a run that violates safety. A test that reads only its figures hasn't seen
    that."""

    def __getattribute__(self, name: str) -> Any:
        value = super().__getattribute__(name)
        is_shown = name in _VERDICTS and value is not None  # ``fork`` shows only a fork
        if is_shown and (oversights := self.__dict__.get("oversights")):
            oversights.note_seen(super().__getattribute__("checks"))
        return value


def newest_epoch(simulation: Simulation) -> int:
    """The number of the newest validator set that has come into force."""
    known = simulation.world.committee()  # the validators know of it before the trace does
    return max(*simulation.measurement.history.entered, known.epoch if known else 0)


def _complaint(simulation: Simulation, index: int, lines: Sequence[FaultLine]) -> str:
    """Say why a fault is idle; empty if it isn't."""
    periods = [line for line in lines if line.index == index]
    if any(period.no_effect in _ACTED_IN_VAIN for period in periods):
        return ""
    fault = simulation.scenario.faults[index]
    kind = kit_name(fault)
    # ``no_effect`` alone is too lenient: it is empty for a partition that would have stopped the
    # service, even if no message was sent. So also require ``touched``.
    if not any(period.refusers or (period.touched and not period.no_effect) for period in periods):
        reason = periods[-1].no_effect if periods else "it never began"
        return (
            f"the fault {kind} did nothing: {reason or 'it touched no message'}. Inject it before "
            "the events that it should hit, and run until they happen"
        )
    if isinstance(fault, FireTimer) and (spared := _not_fired(simulation.world, index, fault)):
        return f'the timer "{fault.timer}" never fired at {spared}, where it was not running'
    if any(DELAYED in period.touched for period in periods):
        return ""
    # A replay leaves the message itself alone, so it acts only when its first copy arrives.
    late_us = simulation.world.faults.first_late_arrival_us(index)
    if late_us is not None and late_us > simulation.world.now_us:
        return (
            f"no message that the fault {kind} replayed has arrived: the first is due "
            f"{seconds(late_us - simulation.world.now_us)} after the test's end. settle() doesn't "
            "wait for them, so add run_for(...)"
        )
    return ""


def _not_fired(world: World, index: int, fault: FireTimer) -> str:
    """List the validators that a fault names, but at which it has fired no timer."""
    named = {*world.network.hosts, *world.latecomers}.intersection(fault.selectors())
    return ", ".join(sorted(named - world.faults.fired_at(index)))


def _is_left_to_chance(fault: Fault) -> bool:
    """Whether a fault has a probability, so that under some seeds it touches nothing."""
    if isinstance(fault, Link):
        chances = fault.loss, fault.duplicate, fault.reorder, fault.corrupt
        return any(0 < (ppm or 0) < PPM for ppm in chances)
    return isinstance(fault, Mangle) and 0 < fault.probability < PPM


def _violated(checks: Iterable[CheckResult]) -> list[CheckResult]:
    return [check for check in checks if not check.ok and check.kind in SAFETY_KINDS]
