"""Judges the failures in a journal again, when ``chainsim explore --resume`` continues its search.

The journal is the file of finished seeds. A seed's *draw* is the scenario that it generates.

A seed doesn't identify a failure: another release draws other faults for it, and some strategies
aim their faults at what the protocol does. So a recorded failure is dropped only if its own
scenario passes. If that scenario can't be rebuilt, the failure stands, and ``recorded_by`` says so.

The journal therefore has the scenario of every failure. A failing seed that runs again makes its
present draw, so that a resumed sweep equals an uninterrupted one. Unless the same version thus
repeats the failure, the recorded scenario runs too, and decides whether the failure remains.
"""

from __future__ import annotations

import glob
import json
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from chainsim import __version__
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.ledger_run import run_on_ledger
from chainsim.explore.sweep.outcome import DETAIL, SEVERITY, Outcome, fault_kinds, run_scenario
from chainsim.results.storage.run_folder import SCENARIO, SUMMARY
from scenarios.errors import ScenarioErrors
from scenarios.loader import load, load_text, resolved_toml
from scenarios.loading.stage1_read.saved_by import repeats_finds_of, with_header
from scenarios.schema import Scenario


def rejudged(job: Job, recorded: Outcome, drawn: Outcome) -> Outcome:
    """The outcome of a seed that has failed before. ``drawn`` is that of its present draw."""
    fails_alike = drawn.fails_like(recorded.worst)
    is_same_draw = recorded.recorded_by == __version__
    if is_same_draw and fails_alike:
        return drawn
    # A seed whose two executions differed under --twice has no scenario, and was just retested.
    if is_same_draw and job.digests and not recorded.scenario:
        return drawn
    failure = repeated(job, recorded)
    if failure is None:
        return drawn
    # An outcome has one scenario, so the recorded failure must not hide a worse one.
    if drawn.found and SEVERITY[drawn.worst.kind] > SEVERITY[failure.worst.kind]:
        return replace(drawn, found=(*drawn.found, *failure.found))
    return replace(
        drawn,
        found=failure.found,
        kinds=failure.kinds,
        validators=failure.validators,
        scenario=failure.scenario,
        ledger_only=failure.ledger_only,
        recorded_by=failure.recorded_by,
    )


def repeated(job: Job, recorded: Outcome) -> Outcome | None:
    """Run the scenario of a recorded failure, and return its failure, or None if it passes.

    Returns ``recorded`` itself if no run can disprove it. Raises ``Abandoned``.
    """
    scenario = rebuilt(recorded.scenario, recorded.recorded_by)
    if scenario is None:
        return recorded
    again = run_again(job, scenario, ledger_only=recorded.ledger_only)
    if again.found:
        return replace(again, seed=recorded.seed, scenario=resolved_toml(scenario))
    # A pass disproves the failure only if this release repeats the runs of the recording one.
    return None if repeats_finds_of(recorded.recorded_by) else recorded


def rebuilt(toml: str, release: str) -> Scenario | None:
    """A recorded scenario, which behaves as in its ``release``; None if there is no valid one."""
    if not toml:
        return None
    try:
        return load_text(with_header(toml, release))
    except ScenarioErrors:  # a data file may be gone, or the protocol may rule out a fault by now
        return None


def run_again(job: Job, scenario: Scenario, *, ledger_only: bool) -> Outcome:
    """Run the scenario of a failure with the checks of its sweep. Raises ``Abandoned``."""
    if ledger_only:
        return job.counted(run_on_ledger(scenario))
    return job.counted(run_scenario(scenario, further=job.further, gives_up=True))


def saved_scenario(runs: Path, job: Job, failure: Outcome) -> str:
    """The TOML of the run folder in ``runs`` that shows a failure; empty if there is none.

    Up to release 0.16.0, a journal lacks the scenarios that follow from a seed. But the sweep saved
    the first run of each group of failures.
    """
    for folder in sorted(runs.glob(f"{glob.escape(job.base.name)}-{failure.seed}-*")):
        # Other sweeps and versions save runs of the same seed, so the violation must be the same.
        with suppress(OSError, ValueError, LookupError, TypeError, ScenarioErrors):
            checks = json.loads((folder / SUMMARY).read_bytes())["checks"]
            if failure.worst.detail in [check["detail"][:DETAIL] for check in checks]:
                scenario = load(str(folder / SCENARIO), stored=True)
                is_same_protocol = scenario.consensus.protocol == job.base.consensus.protocol
                if is_same_protocol and fault_kinds(scenario) == failure.kinds:
                    return resolved_toml(scenario)
    return ""
