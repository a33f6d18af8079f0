"""Finds the validators that caused a fork, from a run's stored findings or else by a replay.

The replay keeps each honest validator's decisions and logs, and
``consensus.accountability.forensics`` analyses them. A run that another version of chainsim
recorded may replay differently. The replay is then trusted only up to the first difference, and
later forks are read from the recorded trace.
"""

from collections.abc import Callable
from pathlib import Path

import msgspec

from chainsim.results.history.validator_logs import Investigation
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import from_json
from chainsim.runs.build import build
from chainsim.runs.folder_writing.chain_forks import stored_forks
from chainsim.runs.folder_writing.recorded import run_timed
from chainsim.runs.follow_ups.needs import NOTHING
from chainsim.runs.replay import (
    CHANGED,
    REAL,
    legacy_of,
    milestones,
    read_recorded_summary,
    subscribe_comparison,
)
from chainsim.simulation.status import Progress
from chainsim.trace.records import Reached
from consensus.accountability.forensics import Decision, forks_of
from consensus.declaring.lookup import is_withheld
from consensus.types import NodeId
from scenarios.schema import Scenario


class NotReproducible(Exception):
    """The recorded run can't be reproduced, so only its saved evidence is available."""


def investigate_run(
    scenario: Scenario,
    folder: Path,
    progress: Callable[[Progress], None] | None = None,
    lost_code: str = "",
) -> Investigation:
    """Investigates the forks of the run in ``folder``; replays it unless it stores its findings.
    If the run used a user's code that is no longer available, ``lost_code`` says why.

    Writes nothing. Raises ``NotReproducible`` if the run can't be repeated and has no trace.
    """
    # Without the code of a user's protocol, nothing can interpret that protocol's logs.
    if is_withheld(scenario.consensus.protocol):
        raise NotReproducible(lost_code)
    if stored := stored_forks(folder, scenario):
        return stored
    recorded = read_recorded_summary(folder)
    # Drop the user's own checks: they don't affect the validators, so the replay doesn't need them.
    expect = msgspec.structs.replace(scenario.expect, checks=None)
    scenario = msgspec.structs.replace(scenario, expect=expect)
    simulation = build(scenario, memoise=True, legacy=legacy_of(recorded), needs=NOTHING)
    # A run of real processes can't be replayed either. Without a replay, only the trace is used.
    obstacle = REAL if recorded is not None and recorded.real else lost_code
    if obstacle:
        if not (folder / run_folder.TRACE).exists():
            raise NotReproducible(obstacle)
        return _add_recorded_forks(
            simulation.measurement.forks.logs.keep().investigate(), folder, obstacle
        )
    comparison = subscribe_comparison(folder, recorded, simulation.recorder)
    archive = simulation.measurement.forks.logs.keep()
    result, _ = run_timed(simulation, progress)
    complete = recorded is not None and "interrupted" not in (recorded.ended, result.ended)
    if recorded is None or not complete or recorded.digest == result.digest:
        is_interrupted = result.ended == "interrupted"
        return msgspec.structs.replace(archive.investigate(), interrupted=is_interrupted)
    # The replay differs from the recording. Find where, and use it only up to there.
    difference = None if comparison is None else comparison.finish()
    if difference is None or difference.at_us is None:
        by = f"\n{recorded.by_another}" if recorded.by_another else ""
        raise NotReproducible(
            f"the run differs from its recording: recorded digest {recorded.digest}, "
            f"now {result.digest}{by}"
        )
    known = archive.investigate(difference.at_us)
    return _add_recorded_forks(
        known, folder, f"{recorded.by_another or CHANGED}\nfirst difference: {difference}"
    )


def _add_recorded_forks(known: Investigation, folder: Path, divergence: str) -> Investigation:
    """Adds the forks and the evidence in the run folder to ``known``, the findings of a partial or
    missing replay. ``divergence`` tells the user why the replay fell short."""
    seen = {fork.first.sequence for fork in known.findings.forks}
    decided = _decisions(folder / run_folder.TRACE, frozenset(known.honest))
    forks = (*known.findings.forks, *(f for f in forks_of(decided) if f.first.sequence not in seen))
    try:
        stored_lines = from_json((folder / run_folder.SUMMARY).read_bytes()).misbehaviour
    except OSError, msgspec.MsgspecError:
        stored_lines = ()
    findings = msgspec.structs.replace(known.findings, forks=forks)
    others = tuple(
        line for line in stored_lines if line.evidence and line.node not in findings.culprits
    )
    return msgspec.structs.replace(
        known, findings=findings, divergence=divergence, recorded=others if forks else ()
    )


def _decisions(trace: Path, honest: frozenset[NodeId]) -> list[Decision]:
    """The honest validators' commits in a trace, without votes, which are not recorded.

    Heights continue across epochs, so all decisions are assigned to epoch 0.
    """
    commits = {
        (record.sequence, record.view, record.digest)
        for record in milestones(trace)
        if isinstance(record, Reached) and record.event == "committed" and record.node in honest
    }
    return [
        Decision(epoch=0, view=view, sequence=sequence, digest=digest, votes={})
        for sequence, view, digest in sorted(commits)
    ]
