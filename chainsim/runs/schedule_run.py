"""Runs a scenario that has a ``[schedule]``, and presents the outcome as an ordinary run result.

A *schedule* is a fixed list of steps, such as deliveries, time-outs and restarts, for the consensus
protocol alone, without ledger or clients. The result includes an *account*: a narrative of the
steps for the user, which a ``Teller`` writes. Its ``Notation`` replaces block digests by short
names, and the findings of the checks are reworded to use the same names.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import CheckResult, Text
from chainsim.checks.context import NodeStatus, RunEnd
from chainsim.results.figures.measures import Measures
from chainsim.results.figures.run_result import RunResult
from chainsim.results.history.run_history import History
from chainsim.results.judging.expectations import Facts, exit_code, properties
from chainsim.results.judging.expectations.facts import line
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.run_tables import Tables
from chainsim.results.values.measured import Measured
from chainsim.results.values.money.obligations import ValueDate
from chainsim.results.values.schedule import ScheduleRun
from chainsim.results.wording.schedule_notes import describe_unknown, with_blocks
from chainsim.support import wall_clock
from chainsim.support.exit_codes import ExitCode
from chainsim.trace.recorder import Recorder
from chainsim.users_protocols.external.session import SEEMS_DISKLESS
from chainsim.users_protocols.protocol_run.narration import Teller
from chainsim.users_protocols.protocol_run.notation import Notation
from chainsim.users_protocols.protocol_run.run import run_steps
from chainsim.users_protocols.protocol_run.tracing import trace
from scenarios.derived_facts import protocol_declaration
from scenarios.schema import Scenario


class ScheduledRun:
    """A run of the protocol alone. The constructor executes all of the schedule's steps."""

    def __init__(self, scenario: Scenario) -> None:
        start_ns = wall_clock.now_ns()
        self._scenario: Final = scenario
        self._finished: Final = run_steps(scenario, keeps_journal=True)
        self._kernel: Final = self._finished.kernel
        self.wall_s: Final = wall_clock.seconds_since(start_ns)
        self.error: Final = self._finished.error
        """The protocol's error, if one has ended the run."""
        teller = Teller(self._kernel, self._finished.account_length)
        self._account: Final = teller.lines()
        self.checks: Final = tuple(
            _reword_check(check, teller.notation) for check in self._kernel.judge.results()
        )
        """The results of the checks, reworded with the account's names for blocks."""
        facts = Facts(
            checks=self.checks,
            figures={"height": Measured("height", len(self._kernel.log))},
            receipts=(),
            submissions=(),
            committees=(),
            balance=lambda *_: 0,
        )
        lines = [replace(row, subject="safety") for row in properties.safety(scenario, facts)]
        for unknown in self._finished.unknown_names:
            fit = line("steps", False, "steps that fit the protocol", "", "")
            lines.append(replace(facts.untested(fit, describe_unknown(unknown)), subject="step"))
        self._expectations: Final = tuple(lines)
        self.exit_code: Final = (
            ExitCode.INTERNAL if self.error else exit_code(scenario, facts, self._expectations)
        )

    def steps(self) -> ScheduleRun:
        """The outcome of the steps, with their account."""
        finished, schedule = self._finished, self._scenario.schedule
        assert schedule is not None
        return ScheduleRun(
            steps=len(schedule.steps),
            skipped=len(finished.skipped),
            first_skipped=finished.skipped[0] + 1 if finished.skipped else None,
            byzantine=self._kernel.byzantine,
            has_decided=finished.has_decided,
            account=self._account,
        )

    def result(self, recorder: Recorder) -> RunResult:
        """Pass the run's trace to the recorder, and return the run's result."""
        finished, kernel = self._finished, self._kernel
        committee, honest = kernel.judge.committee, {process.id for process in kernel.honest}
        history = History(committee, protocol_declaration(self._scenario), honest)
        history.listen(recorder)
        messages = trace(finished, recorder)
        end = RunEnd(at_us=kernel.now_us, nodes={id_: self._status(id_) for id_ in kernel.ids})
        tables = Tables(
            requests=Requests(rows=(), end_us=kernel.now_us, history=history),
            value_date=ValueDate(day_us=self._scenario.calendar.day),
            checks=self.checks,
            height=len(kernel.log),
            nodes=end.nodes,
            messages=messages,
        )
        warnings = (SEEMS_DISKLESS,) if self.exit_code and kernel.seems_diskless else ()
        return RunResult(
            ended="failed" if self.error else "settled" if finished.has_decided else "duration",
            digest=finished.digest,
            virtual_time_us=kernel.now_us,
            height=tables.height,
            end=end,
            state_root=b"",
            messages=messages,
            measures=Measures(tables),
            chain=(),
            checks=self.checks,
            expectations=self._expectations,
            exit_code=self.exit_code,
            epochs=((1, committee),),
            schedule=self.steps(),
            warnings=warnings,
        )

    def _status(self, id_: str) -> NodeStatus:
        process = self._kernel.processes[id_]
        is_up = process.instance is not None
        return NodeStatus(up=is_up, view=process.term, active=True, executed=process.decided)


def _reword_check(check: CheckResult, notation: Notation) -> CheckResult:
    """Rewords the finding of a failed check, so that it names blocks as the account does."""
    if not check.findings:
        return check
    first = check.findings[0]  # such a run ends at its first violation
    what = str(_reword_text(first.text or first.what, notation))
    if blocks := notation.definitions():
        what = with_blocks(f"{what}.", blocks)
    finding = replace(first, what=what, text=None)
    # Omit the height from the text: the account shows none, and the finding names the log index.
    return replace(check, detail=str(replace(finding, height=0)), findings=(finding,))


def _reword_text(part: object, notation: Notation) -> object:
    """Rewrites a finding's text, or one of its arguments, in the account's notation."""
    if isinstance(part, Text):
        arguments = [_reword_text(argument, notation) for argument in part.arguments]
        return Text(part.template.replace(" in term ", " in round "), *arguments)
    return notation.named(part) if isinstance(part, str) else part
