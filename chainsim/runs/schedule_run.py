"""Summarises and records the run of a scenario that has a ``[schedule]``."""

from __future__ import annotations

import os
from collections import Counter
from pathlib import Path

from msgspec.structs import replace

from chainsim import __version__, wall_clock
from chainsim.exit_codes import ExitCode
from chainsim.output_files import write_file
from chainsim.protocol_run.account import account_of
from chainsim.protocol_run.run import Finished, run_steps
from chainsim.results import run_folder
from chainsim.results.expectations import Facts, exit_code, properties
from chainsim.results.measured import Measured
from chainsim.results.money.summary.market_values import Settlement
from chainsim.results.outcome import outcome_of
from chainsim.results.schedule_wording import warning
from chainsim.results.summary import Finality, Messages, RunSummary, Transactions, to_json
from chainsim.results.summary_parts.schedule_values import ScheduleRun
from chainsim.runs.check_lines import check_line, first_violation
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario


def summary_of(scenario: Scenario) -> tuple[RunSummary, Exception | None]:
    """Run the scenario; return its summary, and the protocol's error if one ended the run."""
    start_ns = wall_clock.now_ns()
    finished = run_steps(scenario, is_told=True)
    summary = _summary(scenario, finished, wall_clock.seconds_since(start_ns))
    return replace(summary, outcome=outcome_of(summary)), finished.error


def record_schedule(scenario: Scenario, runs: Path) -> tuple[RunSummary, Exception | None]:
    """Like ``summary_of``, but also write a run folder. Raises ``run_folder.Unwritable``."""
    summary, error = summary_of(scenario)
    with run_folder.unfinished(runs, scenario.name, scenario.seed) as folder:
        try:
            write_file(folder / run_folder.SCENARIO, resolved_toml(scenario))
            name = run_folder.run_name(scenario.name, scenario.seed, summary.digest)
            final = run_folder.finish(folder, name)
            stored = replace(summary, run_dir=run_folder.portable(final))
            write_file(final / run_folder.SUMMARY, to_json(stored, indent=2))
        except OSError as failure:
            raise run_folder.Unwritable(f"can't write to {runs}: {failure.strerror}") from failure
    return replace(summary, run_dir=os.fspath(final)), error


def _summary(scenario: Scenario, finished: Finished, wall_s: float) -> RunSummary:
    assert scenario.schedule is not None
    kernel = finished.kernel
    checks = kernel.judge.results()
    facts = Facts(
        checks=checks,
        figures={"height": Measured("height", len(kernel.log))},
        receipts=(),
        submissions=(),
        committees=(),
        balance=lambda *_: 0,
    )
    expectations = tuple(replace(it, subject="safety") for it in properties.safety(scenario, facts))
    code = ExitCode.INTERNAL if finished.error else exit_code(scenario, facts, expectations)
    sent: Counter[str] = Counter()
    for message in kernel.sent:
        sent[message.kind or "packet"] += len(message.to)
    return RunSummary(
        scenario=scenario.name,
        title=scenario.title,
        seed=scenario.seed,
        version=__version__,
        digest=finished.digest,
        ok=code == ExitCode.OK,
        exit_code=int(code),
        ended="failed" if finished.error else "settled" if finished.has_decided else "duration",
        protocol=scenario.consensus.protocol,
        virtual_time_us=kernel.now_us,
        wall_s=wall_s,
        height=len(kernel.log),
        views={id_: kernel.processes[id_].round for id_ in kernel.ids},
        view_changes=0,
        messages=Messages(
            sent=sent.total(),
            delivered=kernel.deliveries,
            dropped=max(0, sent.total() - kernel.deliveries),
            by_type=dict(sent),
        ),
        transactions=Transactions(submitted=0, final=0, failed=0, by_code={}),
        finality_us=Finality(),
        checks=tuple(map(check_line, checks)),
        expectations=expectations,
        misbehaviour=(),
        state_root="",
        settlement=Settlement(),
        run_dir="",
        first_violation=first_violation(checks),
        has_assets=False,
        warnings=tuple(map(warning, finished.unknown_names)),
        schedule=ScheduleRun(
            steps=len(scenario.schedule.steps),
            skipped=len(finished.skipped),
            first_skipped=finished.skipped[0] + 1 if finished.skipped else None,
            byzantine=kernel.byzantine,
            has_decided=finished.has_decided,
            account=account_of(kernel),
        ),
    )
