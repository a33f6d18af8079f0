"""Decides whether recorded failures still fail when ``chainsim explore --resume`` goes on.

The search (a *sweep*) generates a scenario from each seed, and records the outcome in a *journal*.
After a fix, it isn't enough that a failed seed now passes: the seed may generate a different
scenario, because the release has changed or because faults are aimed at what the protocol does.

So the journal also stores each failure's scenario, and a failure is dropped only if that scenario
passes. If it can't be loaded any more, the failure stands, marked with the release that recorded it
(``recorded_by``).
"""

import glob
import json
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from chainsim._version import __version__
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.ledger_run import run_on_ledger
from chainsim.explore.sweep.outcome import DETAIL, SEVERITY, Outcome, fault_kinds, run_scenario
from chainsim.results.storage.run_folder import SCENARIO, SUMMARY
from scenarios.errors import ScenarioErrors
from scenarios.faults.byzantine import has_twins
from scenarios.loader import load, load_text, resolved_toml
from scenarios.loading.reading.saved_by import repeats_finds_of, with_release_header
from scenarios.schema import Scenario
from scenarios.user_code.users_code import withheld_code


def rejudge(job: Job, recorded: Outcome, drawn: Outcome) -> Outcome:
    """Return the outcome of a seed whose failure is ``recorded`` in the journal.

    ``drawn`` is the result of generating and running the seed afresh. If the same release has
    failed in the same way again, that is the answer. Otherwise the recorded scenario is run too.
    """
    fails_alike = drawn.fails_like(recorded.worst)
    is_same_release = recorded.recorded_by == __version__
    if is_same_release and fails_alike:
        return drawn
    # Under --twice, a seed fails if its two runs differ. No scenario is stored for that failure,
    # and ``drawn`` has just tested it again.
    if is_same_release and job.digests and not recorded.scenario:
        return drawn
    failure = rerun_failure(job, recorded)
    if failure is None:
        return drawn
    # An outcome can store only one scenario. If both runs fail, keep that of the worse failure.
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


def rerun_failure(job: Job, recorded: Outcome) -> Outcome | None:
    """Run the scenario of a recorded failure, and return its failure, or None if it passes.

    Returns ``recorded`` itself if its scenario can't be run as it was. Raises ``Abandoned``.
    """
    scenario = load_to_rerun(job, recorded.scenario, recorded.recorded_by)
    if scenario is None:
        return recorded
    again = run_again(job, scenario, ledger_only=recorded.ledger_only)
    if again.found:
        return replace(again, seed=recorded.seed, scenario=resolved_toml(scenario))
    # A pass counts only if the steps still fit the protocol, and this release can reproduce the
    # runs of the one that recorded it.
    repeats = repeats_finds_of(recorded.recorded_by, has_twins=any(map(has_twins, scenario.faults)))
    return None if repeats and not again.is_unfit else recorded


def load_to_rerun(job: Job, toml: str, release: str) -> Scenario | None:
    """Like ``load_recorded``, but also None if the scenario names code that ``job`` doesn't."""
    with job.only_own_code():
        scenario = load_recorded(toml, release)
        return None if scenario is None or withheld_code(scenario) else scenario


def load_recorded(toml: str, release: str) -> Scenario | None:
    """Load a recorded scenario so that it behaves as in ``release``; None if that is impossible."""
    if not toml:
        return None
    try:
        return load_text(with_release_header(toml, release))
    except ScenarioErrors:  # a data file may be gone, or the protocol may rule out a fault by now
        return None


def run_again(job: Job, scenario: Scenario, *, ledger_only: bool) -> Outcome:
    """Run the scenario of a failure with the checks of its sweep. Raises ``Abandoned``."""
    if ledger_only:
        return run_on_ledger(scenario)
    return run_scenario(scenario, further=job.further, gives_up=True)


def saved_scenario(runs: Path, job: Job, failure: Outcome) -> str:
    """Find the scenario of a failure among the run folders in ``runs``; return its TOML, or "".

    Journals up to release 0.16.0 don't store generated scenarios. But the sweep saved a run folder
    for the first failure of each kind, which has the scenario.
    """
    for folder in sorted(runs.glob(f"{glob.escape(job.base.name)}-{failure.seed}-*")):
        # Other sweeps and versions save runs of the same seed, so the violation must be the same.
        with suppress(OSError, ValueError, LookupError, TypeError, ScenarioErrors):
            checks = json.loads((folder / SUMMARY).read_bytes())["checks"]
            if failure.worst.detail in [check["detail"][:DETAIL] for check in checks]:
                with job.only_own_code():
                    scenario = load(str(folder / SCENARIO), stored=True)
                is_same_protocol = scenario.consensus.protocol == job.base.consensus.protocol
                if is_same_protocol and fault_kinds(scenario) == failure.kinds:
                    return resolved_toml(scenario)
    return ""
