"""Attributes a fork: replays a run and examines the logs of its honest validators.

Runs are deterministic, so logs need not be stored. The replay archives each honest validator's
decisions and protocol-specific records, and ``consensus.forensics`` analyses them.

A run recorded by another version may diverge on replay. The logs are valid up to the first
difference; later forks are taken from the recorded milestones.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import msgspec

from chainsim.results import run_folder
from chainsim.results.evidence import Origin
from chainsim.results.run_result import RunResult
from chainsim.results.summary import MisbehaviourLine, from_json
from chainsim.runs.build import Simulation, build
from chainsim.runs.recorded import origin_of, play
from chainsim.runs.replay import (
    CHANGED,
    REAL,
    comparison_with,
    milestones,
    recorded_of,
)
from chainsim.simulation.status import Progress
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Reached
from consensus.evidence import Rules
from consensus.forensics import Decision, Findings, Log, forks_of, investigate
from consensus.messages import Certificate
from consensus.types import NodeId
from nodes.validator import Validator
from scenarios.schema import Scenario


class NotReproducible(Exception):
    """The recorded run can't be reproduced, so only its saved evidence is available."""


FOREVER_US: Final = 1 << 62

_Decided = tuple[int, Certificate]
"""(decision time in microseconds, commit certificate)"""


class Investigation(msgspec.Struct, frozen=True, kw_only=True):
    """The forks and proofs found in a run, with the context needed to write evidence files."""

    findings: Findings
    honest: tuple[NodeId, ...]
    """The validators whose logs were read."""
    f: int
    origin: Origin
    interrupted: bool
    divergence: str = ""
    """Description of where the replay diverged from the recording; empty if it didn't."""
    recorded: tuple[MisbehaviourLine, ...] = ()
    """After a divergence: saved proofs against validators that the partial logs don't convict."""


class Archive:
    """Collects the decisions and forensic records of a run's honest validators."""

    def __init__(self, simulation: Simulation) -> None:
        self._hosts: Final = simulation.world.network.hosts
        self._decisions: Final[dict[NodeId, dict[tuple[int, bytes], _Decided]]] = {}
        self._records: Final[dict[NodeId, list[tuple[int, Any]]]] = {}
        forensics = simulation.context.protocol.forensics
        assert forensics is not None
        self.forensics: Final = forensics
        for id_ in simulation.genesis.committee.ids:
            if id_ in simulation.context.honest:
                self._decisions[id_], self._records[id_] = {}, []
        simulation.recorder.subscribe(Executed, self._executed)
        simulation.recorder.subscribe(Reached, self._reached)

    def logs(self, before_us: int = FOREVER_US) -> tuple[Log, ...]:
        """The honest validators' logs up to ``before_us``, in proposer order."""
        return tuple(
            Log(
                node=id_,
                decisions=tuple(one for at_us, one in decisions.values() if at_us < before_us),
                records=tuple(one for at_us, one in self._records[id_] if at_us < before_us),
            )
            for id_, decisions in self._decisions.items()
        )

    def _executed(self, record: Executed) -> None:
        if record.block is not None:
            self._decided(record, record.block.certificate)

    def _reached(self, record: Reached) -> None:
        running = self._hosts[record.node].node
        if record.node not in self._decisions or not isinstance(running, Validator):
            return
        where = record.event, record.view, record.sequence
        recalled = self.forensics.recall(running.replica, *where)
        if isinstance(recalled, Certificate):
            self._decided(record, recalled)
        elif recalled is not None:
            self._records[record.node].append((record.at_us, recalled))

    def _decided(self, record: Executed | Reached, certificate: Certificate) -> None:
        if record.node in self._decisions:
            key = (certificate.sequence, certificate.digest)
            self._decisions[record.node].setdefault(key, (record.at_us, certificate))


def investigate_scenario(
    scenario: Scenario, progress: Callable[[Progress], None] | None = None
) -> tuple[Investigation, str]:
    """Runs and investigates ``scenario``; also returns the run's digest."""
    simulation = build(scenario, Recorder())
    archive = Archive(simulation)
    result, _ = play(simulation, progress)
    return _judged(simulation, archive, result), result.digest


def _judged(
    simulation: Simulation, archive: Archive, result: RunResult | None, before_us: int = FOREVER_US
) -> Investigation:
    origin = origin_of(simulation)

    def rules_of(epoch: int) -> Rules | None:
        return origin.rules(epoch) if epoch in origin.committees else None

    logs = archive.logs(before_us)
    return Investigation(
        findings=investigate(logs, rules_of, archive.forensics),
        honest=tuple(log.node for log in logs),
        f=simulation.genesis.committee.f,
        origin=origin,
        interrupted=result is not None and result.ended == "interrupted",
    )


def investigate_run(
    scenario: Scenario, folder: Path, progress: Callable[[Progress], None] | None = None
) -> Investigation:
    """Replays and investigates the run in ``folder``; writes nothing.

    Raises ``NotReproducible`` if the run can't be repeated and has no trace.
    """
    recorded = recorded_of(folder)
    simulation = build(scenario, Recorder())
    if recorded is not None and recorded.real:
        if not (folder / run_folder.TRACE).exists():
            raise NotReproducible(REAL)
        return _completed(_judged(simulation, Archive(simulation), None), folder, REAL)
    comparison = comparison_with(folder, recorded, simulation.recorder)
    archive = Archive(simulation)
    result, _ = play(simulation, progress)
    complete = recorded is not None and "interrupted" not in (recorded.ended, result.ended)
    if recorded is None or not complete or recorded.digest == result.digest:
        return _judged(simulation, archive, result)
    difference = None if comparison is None else comparison.finish()
    if difference is None or difference.at_us is None:
        by = f"\n{recorded.by_another}" if recorded.by_another else ""
        raise NotReproducible(
            f"the run differs from its recording: recorded digest {recorded.digest}, "
            f"now {result.digest}{by}"
        )
    known = _judged(simulation, archive, result, difference.at_us)
    return _completed(
        known, folder, f"{recorded.by_another or CHANGED}\nfirst difference: {difference}"
    )


def _completed(known: Investigation, folder: Path, divergence: str) -> Investigation:
    """Extends the findings of a diverged replay with the forks and proofs in the run folder."""
    seen = {fork.first.sequence for fork in known.findings.forks}
    decided = _decisions(folder / run_folder.TRACE, frozenset(known.honest))
    forks = (*known.findings.forks, *(f for f in forks_of(decided) if f.first.sequence not in seen))
    try:
        kept = from_json((folder / run_folder.SUMMARY).read_bytes()).misbehaviour
    except (OSError, msgspec.MsgspecError):
        kept = ()
    findings = msgspec.structs.replace(known.findings, forks=forks)
    others = tuple(line for line in kept if line.evidence and line.node not in findings.culprits)
    return msgspec.structs.replace(
        known, findings=findings, divergence=divergence, recorded=others if forks else ()
    )


def _decisions(trace: Path, honest: frozenset[NodeId]) -> list[Decision]:
    """The honest validators' commits in a trace, without votes, which are not recorded.

    Heights continue across epochs, so all decisions are assigned to epoch 0.
    """
    found = {
        (record.sequence, record.view, record.digest)
        for record in milestones(trace)
        if isinstance(record, Reached) and record.event == "committed" and record.node in honest
    }
    return [
        Decision(epoch=0, view=view, sequence=sequence, digest=digest, votes={})
        for sequence, view, digest in sorted(found)
    ]
