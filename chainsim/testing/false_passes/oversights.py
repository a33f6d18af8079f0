"""Warns when a test that uses chainsim's test kit passes for the wrong reason.

There are two such *oversights*. A fault that the test injected may have done nothing, so that the
test proves less than it seems to. Or the cluster violated safety, but the test never looked.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from chainsim.checks.base import CheckResult
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.expectations import tolerated
from chainsim.results.judging.outcome import SAFETY_KINDS
from chainsim.runs.build import Simulation
from chainsim.support.text.quantities import seconds
from chainsim.support.user_warnings import Caller, caller
from chainsim.testing.fault_names import kit_name

Oversight = tuple[Caller, str]
"""The place in the test's source code to which a warning points, and the warning's text."""


class Oversights:
    """The faults that a test has injected into one cluster, and the verdicts that it has seen."""

    def __init__(self) -> None:
        self.created: Final = caller()
        self.injected: Final[dict[int, Caller]] = {}
        """Fault index -> where the test injected it, for the faults that must have an effect."""
        self.cancelled: Final[dict[int, Caller]] = {}
        """Fault index -> where it was injected, if a cancellation ended its ``with`` block."""
        self.result: RunResult | None = None
        """The result that the test last asked for; None once the run has continued."""
        self.has_seen_failure = False

    def note_seen(self, checks: Iterable[CheckResult]) -> None:
        """Note that the test has been shown the verdicts of ``checks``."""
        if _violated(checks):
            self.has_seen_failure = True

    def idle_faults(self, simulation: Simulation) -> Iterator[Oversight]:
        """Yield a warning for each injected fault that had no effect. That includes a fault that
        delays messages, if none of them arrived before the test ended."""
        if self.result is not None:
            lines = self.result.faults
        else:
            simulation.world.emit_fault_outcomes()
            lines = simulation.measurement.history.fault_periods()
            # A Byzantine node may act only by refusing to sign, which just the final result shows.
            if any(line.kind == "byzantine" for line in lines if line.no_effect):
                lines = simulation.finish("duration").faults
        for index, place in self.injected.items():
            periods = [line for line in lines if line.index == index]
            kind = kit_name(simulation.scenario.faults[index])
            late_us = simulation.world.faults.first_late_arrival_us(index)
            # ``no_effect`` alone is too lenient: it is empty for a partition that would have
            # stopped the service, even if no message was sent. So also require ``touched``.
            if not any(
                period.refusers or (period.touched and not period.no_effect) for period in periods
            ):
                reason = periods[-1].no_effect if periods else "it never began"
                text = (
                    f"the fault {kind} did nothing: {reason or 'it touched no message'}. Inject it "
                    "before the events that it should hit, and run until they happen"
                )
                yield place, text
            # Require only the first delayed message to have arrived. Under a delay that lasts to
            # the end, some are always still in flight.
            elif late_us is not None and late_us > simulation.world.now_us:
                text = (
                    f"no message that the fault {kind} delayed or replayed has arrived: the first "
                    f"is due {seconds(late_us - simulation.world.now_us)} after the test's end. "
                    "settle() doesn't wait for them, so add run_for(...), or use drop or hold"
                )
                yield place, text

    def unseen_violations(self, simulation: Simulation) -> Iterator[Oversight]:
        """Yield a warning if safety is violated, unless the test or its scenario expects that."""
        if self.has_seen_failure:
            return
        checks = simulation.verdicts() if self.result is None else self.result.checks
        broken = [
            check for check in _violated(checks) if not tolerated(check, simulation.scenario.expect)
        ]
        if broken:
            text = (
                f"no check() saw that this cluster violates safety ({broken[0].name}: "
                f"{broken[0].detail}). End the test with check(). If the violation is intended, "
                "expect CheckFailed, or read result()"
            )
            yield self.created, text


def _violated(checks: Iterable[CheckResult]) -> list[CheckResult]:
    return [check for check in checks if not check.ok and check.kind in SAFETY_KINDS]
