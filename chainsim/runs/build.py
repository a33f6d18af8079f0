"""Builds a single-use simulation from a scenario: ``build(load("quick")).run()``.

Every run takes the same path, whichever command or function asked for it:

1. *Play*: simulate the scenario, and measure it (``play.py``).
2. *Follow up*: make the further simulations that an output or a limit needs (``follow_ups/``).
3. *Judge*: compute the figures, and compare them with the scenario's expectations.
4. *Record*, if the caller wants a run folder (``folder_writing/``).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.checks.safety.contracts import Contracts
from chainsim.results.figures.follow_up_results import FollowUpResults
from chainsim.results.figures.run_result import RunResult
from chainsim.results.measurement import Reading
from chainsim.results.values.summary import Ending
from chainsim.runs.follow_ups.baseline import BaselineSource, run_baseline
from chainsim.runs.follow_ups.needs import NOTHING, Needs, for_scenario
from chainsim.runs.follow_ups.runner import follow_up
from chainsim.runs.legacy import CURRENT, Legacy
from chainsim.runs.play import Play
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import OnProgress
from chainsim.support.exit_codes import ExitCode
from chainsim.trace.recorder import Recorder
from consensus.errors import Nondeterminism
from nodes.ledger.memo import ExecutionMemo
from scenarios.schema import Scenario

if TYPE_CHECKING:
    from chainsim.checks.safety.determinism import Determinism


class Simulation(Play):
    """A run that is played, followed up and judged."""

    needs: Needs | None = None
    """The follow-ups that the caller reads; None for those that the scenario asks for."""
    checks_determinism = True
    """Whether the events of an external protocol may be repeated at the end, as a test."""
    _repeats_calls = False

    def repeat_calls_at_end(self) -> None:
        """Makes ``finish`` execute the calls of contracts again in another process, as a test. Call
        this before the run, so that the process can start meanwhile."""
        if (executed := self._executed_calls()) is not None:
            from chainsim.runs.repeated_calls.comparison import start_stranger

            self._repeats_calls = True
            start_stranger(executed)

    def repeat_calls(self) -> None:
        """Executes the blocks so far in a process with another hash seed and clock. Raises
        ``Nondeterminism`` if a contract gives another result there, and ``NotRepeated``."""
        from chainsim.chain.origin import build_origin
        from chainsim.runs.repeated_calls.comparison import repeat_calls

        self.suite.catch_up()
        executed = self._executed_calls()
        assert executed is not None, "the run has contracts"
        protocol, declared = self.scenario.consensus.protocol, self.context.protocol
        origin = build_origin(self.genesis, protocol, declared, self.keys.scheme, is_seeded=True)
        repeat_calls(executed, origin)

    def _executed_calls(self) -> Determinism | None:
        """The second execution of a chain with contracts; None for any other chain."""
        if not self.genesis.contracts:
            return None
        checks = (check for check in self.suite.checks if isinstance(check, Contracts))
        return next((check.determinism for check in checks), None)

    def run(
        self,
        progress: OnProgress = None,
        *,
        until_failed: str = "",
        baseline: BaselineSource = run_baseline,
    ) -> RunResult:
        """Runs until no work is left or the duration ends, then gives open requests time to finish.

        ``until_failed`` names a check whose violation ends the run at once, with a partial result.
        ``baseline`` supplies the run without faults, if that is needed. Exceptions from
        ``progress`` propagate; ``finish("interrupted")`` then gives a partial result.
        """
        # A run keeps many objects alive, which the garbage collector would scan again and again.
        with gc_disabled():
            ended = self.play(progress, until_failed=until_failed)
            result = self.finish(ended, progress, baseline=baseline)
        self.release_child()
        return result

    def conclude(self) -> RunResult:
        """Ends a run that the caller has advanced itself, and returns its result."""
        return self.finish(self.close())

    def finish(
        self,
        ended: Ending,
        progress: OnProgress = None,
        *,
        baseline: BaselineSource = run_baseline,
        also: Needs = NOTHING,
        is_concluded: bool = False,
    ) -> RunResult:
        """Follows up and judges the run in its current state. ``also`` has follow-ups beyond
        ``needs``. With ``is_concluded``, active faults count as permanent even before the
        scenario's end."""
        if ended == "interrupted":
            # The world was never closed, so the faults haven't reported their effects yet.
            self.world.emit_fault_outcomes()
        closing, last = self.readings(is_concluded=is_concluded)
        result = self.judge(ended, closing, last, progress, baseline=baseline, also=also)
        if not self.checks_determinism or ended == "interrupted":
            return result
        is_violated = result.exit_code in (ExitCode.SAFETY, ExitCode.LIVENESS)
        if self._repeats_calls and (warning := self._test_contracts(must_return=is_violated)):
            result = replace(result, warnings=(*result.warnings, warning))
        if self.session is None:
            return result
        # An external protocol may read a clock or draw random numbers. Its seed would then not
        # reproduce this result, and the user must be warned.
        has_failed = any(not check.ok and check.kind != "coverage" for check in result.checks)
        warning = self.session.check_determinism(has_failed=has_failed, must_return=is_violated)
        result = replace(result, nondeterminism=warning)
        if is_violated and self.session.seems_diskless:
            from chainsim.users_protocols.external.session import SEEMS_DISKLESS

            result = replace(result, warnings=(*result.warnings, SEEMS_DISKLESS))
        return result

    def _test_contracts(self, *, must_return: bool) -> str:
        """Repeats the calls, and returns a warning or "". With ``must_return``, nondeterminism too
        is only a warning, so that an exception can't hide a violation that the run has found."""
        from chainsim.support.repetition import NotRepeated

        try:
            self.repeat_calls()
        except NotRepeated as reason:
            return reason.warning("a contract")
        except Nondeterminism as error:
            if not must_return:
                raise
            return " ".join(str(error).split())
        return ""

    def judge(
        self,
        ended: Ending,
        closing: Reading,
        last: Reading,
        progress: OnProgress = None,
        *,
        baseline: BaselineSource = run_baseline,
        also: Needs = NOTHING,
        instead: Sequence[CheckResult] = (),
    ) -> RunResult:
        """Like ``finish``, for a caller that reads the nodes itself, as with real processes.
        ``Measurement.judge`` describes the readings and ``instead``."""
        tables, followed = self.measurement.final_tables(ended, closing.at_us), FollowUpResults()
        if ended != "interrupted":  # A user who has interrupted doesn't want to wait.
            needs = for_scenario(self.scenario) if self.needs is None else self.needs
            followed = follow_up(self, tables, needs | also, baseline, progress)
        return self.measurement.judge(ended, closing, last, tables, followed, instead)


def build(
    scenario: Scenario,
    recorder: Recorder | None = None,
    *,
    memoise: bool = False,
    plain: bool = False,
    further: Sequence[str] = (),
    legacy: Legacy = CURRENT,
    needs: Needs | None = None,
    verify_own: bool = False,
) -> Simulation:
    """Builds a simulation of a loaded scenario; ``recorder`` receives its trace.

    - ``memoise`` executes each block once for all validators that never rebooted. The check
      ``replay-from-genesis`` then provides the independent second execution.
    - ``plain`` disables the replicas' fast path for messages.
    - ``further`` names optional checks, such as ``("specification",)``.
    - ``legacy`` restores an earlier release's behaviour, to replay one of its runs.
    - ``needs`` has the follow-ups to run; by default those that the scenario asks for.
    - ``verify_own`` also verifies the Ed25519 signatures that this simulation has made, which are
      valid by construction. All others are always verified.
    """
    memo = ExecutionMemo() if memoise else None
    with gc_disabled():
        simulation = Simulation(
            scenario,
            recorder or Recorder(),
            memo=memo,
            further=further,
            legacy=legacy,
            verify_own=verify_own,
        )
    simulation.needs = needs
    simulation.world.plain |= plain
    return simulation
