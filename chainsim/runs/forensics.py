"""Finds who broke safety: executes a run again and reads the logs of its honest validators.

Runs are deterministic, so nothing has to be kept for this: the run is executed anew, what every
honest validator decided and what else its protocol has it recall is archived on the way, and
``consensus.forensics`` judges. Watching changes nothing (law 4).

A run that another version recorded may come out differently. Up to the first difference its logs
are still those of the recording; forks after that are known from the recorded milestones.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import msgspec

from chainsim.results import run_folder
from chainsim.results.run_result import RunResult
from chainsim.results.summary import MisbehaviourLine, from_json
from chainsim.runs.build import Simulation, build
from chainsim.runs.evidence import Origin
from chainsim.runs.recorded import origin_of, play
from chainsim.runs.replay import (
    CHANGED,
    REAL,
    comparison_with,
    milestones,
    recorded_of,
)
from chainsim.simulation.standing import Progress
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Reached
from consensus.evidence import Rules
from consensus.forensics import Decision, Findings, Log, forks_of, investigate
from consensus.messages import Certificate
from consensus.types import NodeId
from nodes.validator import Validator
from scenarios.schema import Scenario


class NotTheRun(Exception):
    """Played again, the run is another than the one that was recorded; the message says so. Of the
    recorded one there are the proofs that were written then."""


FOREVER_US: Final = 1 << 62

_Decided = tuple[int, Certificate]
"""When, and what."""


class Investigation(msgspec.Struct, frozen=True, kw_only=True):
    """What was found, and what it takes to write it down."""

    findings: Findings
    honest: tuple[NodeId, ...]
    """Whose logs were read."""
    f: int
    origin: Origin
    interrupted: bool
    parted: str = ""
    """Where it comes out differently than recorded; empty if it doesn't."""
    recorded: tuple[MisbehaviourLine, ...] = ()
    """Proofs in the run's folder, against others than the logs convict, if those aren't whole."""


class Archive:
    """Listens to a run, and keeps what its honest validators decided, and what else their
    protocol's forensics has them recall."""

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
        """Of all honest validators, in proposer order; ``before_us``: as they were by then."""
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
        held = self.forensics.recall(running.replica, *where)
        if isinstance(held, Certificate):
            self._decided(record, held)
        elif held is not None:
            self._records[record.node].append((record.at_us, held))

    def _decided(self, record: Executed | Reached, certificate: Certificate) -> None:
        if record.node in self._decisions:
            key = (certificate.sequence, certificate.digest)
            self._decisions[record.node].setdefault(key, (record.at_us, certificate))


def investigate_scenario(
    scenario: Scenario, progress: Callable[[Progress], None] | None = None
) -> tuple[Investigation, str]:
    """Runs ``scenario`` and investigates it; with the run's digest."""
    simulation = build(scenario, Recorder())
    archive = Archive(simulation)
    result, _ = play(simulation, progress)
    return _judged(simulation, archive, result), result.digest


def _judged(
    simulation: Simulation, archive: Archive, result: RunResult, before_us: int = FOREVER_US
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
        interrupted=result.ended == "interrupted",
    )


def investigate_run(
    scenario: Scenario, folder: Path, progress: Callable[[Progress], None] | None = None
) -> Investigation:
    """Plays the run in ``folder`` again and investigates it; writes nothing.

    Raises ``NotTheRun`` if what is played differs from what was recorded, and the folder has no
    trace that says how.
    """
    recorded = recorded_of(folder)
    if recorded is not None and recorded.real:
        raise NotTheRun(REAL)
    simulation = build(scenario, Recorder())
    comparison = comparison_with(folder, recorded, simulation.recorder)
    archive = Archive(simulation)
    result, _ = play(simulation, progress)
    whole = recorded is not None and "interrupted" not in (recorded.ended, result.ended)
    if recorded is None or not whole or recorded.digest == result.digest:
        return _judged(simulation, archive, result)
    difference = None if comparison is None else comparison.finish()
    if difference is None or difference.at_us is None:
        by = f"\n{recorded.by_another}" if recorded.by_another else ""
        raise NotTheRun(
            f"the run differs from its recording: recorded digest {recorded.digest}, "
            f"now {result.digest}{by}"
        )
    known = _judged(simulation, archive, result, difference.at_us)
    return _completed(
        known, folder, f"{recorded.by_another or CHANGED}\nfirst difference: {difference}"
    )


def _completed(known: Investigation, folder: Path, parted: str) -> Investigation:
    """With the forks that only the recorded milestones show, and the proofs that were kept."""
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
        known, findings=findings, parted=parted, recorded=others if forks else ()
    )


def _decisions(trace: Path, honest: frozenset[NodeId]) -> list[Decision]:
    """What honest validators committed, without the votes: no file has them. Heights go on through
    all epochs, so these are taken for one."""
    found = {
        (record.sequence, record.view, record.digest)
        for record in milestones(trace)
        if isinstance(record, Reached) and record.event == "committed" and record.node in honest
    }
    return [
        Decision(epoch=0, view=view, sequence=sequence, digest=digest, votes={})
        for sequence, view, digest in sorted(found)
    ]
