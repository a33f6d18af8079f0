"""Collects the logs of a simulation's honest validators, and finds the forks and proofs in them."""

from __future__ import annotations

from typing import Any, Final

import msgspec

from chainsim.results.misbehaviour.evidence import Origin
from chainsim.results.summary import MisbehaviourLine
from chainsim.runs.build import Simulation
from chainsim.trace.records import Executed, Reached
from consensus.evidence import Rules
from consensus.forensics import Findings, Log, investigate
from consensus.messages import Certificate
from consensus.types import Committee, NodeId
from nodes.validator import Validator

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
    interrupted: bool = False
    divergence: str = ""
    """Description of where the replay diverged from the recording; empty if it didn't."""
    recorded: tuple[MisbehaviourLine, ...] = ()
    """If the replay diverged: the stored proofs of misbehaviour that it did not find again."""


class Archive:
    """Collects the decisions and forensic records of a run's honest validators."""

    def __init__(self, simulation: Simulation) -> None:
        self._simulation: Final = simulation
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

    def investigate(self, before_us: int = FOREVER_US) -> Investigation:
        """The forks and proofs in the logs up to ``before_us``."""
        origin, logs = origin_of(self._simulation), self.logs(before_us)

        def rules_of(epoch: int) -> Rules | None:
            return origin.rules(epoch) if epoch in origin.committees else None

        return Investigation(
            findings=investigate(logs, rules_of, self.forensics),
            honest=tuple(log.node for log in logs),
            f=self._simulation.genesis.committee.f,
            origin=origin,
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


def origin_of(simulation: Simulation) -> Origin:
    """The chain parameters and keys needed to verify the simulation's messages as evidence."""
    return Origin(
        chain=simulation.genesis.hash,
        committees=_committees(simulation),
        window=simulation.parameters.window,
        scheme=simulation.keys.scheme,
        protocol=simulation.scenario.consensus.protocol,
    )


def _committees(simulation: Simulation) -> dict[int, Committee]:
    """The committee of each epoch that a running honest validator can prove (rule 29)."""
    if simulation.world.KIND == "processes":  # the nodes have exited: use their chain
        return {
            committee.epoch: committee for committee in simulation.measurement.history.epochs.all()
        }
    known = {0: simulation.genesis.committee}
    for host in simulation.world.validators:
        node = host.node
        if host.id not in simulation.context.honest or not isinstance(node, Validator):
            continue
        for certified in node.full.states_since(0):
            known.setdefault(certified.state.epoch, certified.state.committee)
    return known
