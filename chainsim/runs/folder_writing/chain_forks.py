"""Writes and reads ``forensics.json``: a run's forks, and the proofs against their culprits.

A fork is a pair of conflicting decisions, and a proof shows with signed messages that a validator
broke the protocol. The findings are stored with the run, because a later release may execute the
seed differently and so could not reproduce them.
"""

from pathlib import Path
from typing import Literal

import msgspec
from msgspec.structs import replace

from chainsim.checks.safety.agreement import Agreement
from chainsim.results.figures.run_result import RunResult
from chainsim.results.history.evidence import Origin, evidence_file, judge, write_found
from chainsim.results.history.validator_logs import Investigation, Logs
from chainsim.results.storage.run_folder import FORENSICS
from chainsim.results.values.fork import Fork
from chainsim.support.output_files import write_file
from consensus.accountability import forensics
from consensus.messages import CertifiedState, Message
from consensus.misbehaviour import Misbehaviour
from consensus.settings import UNCHANGED
from consensus.types import Member, NodeId
from scenarios.derived_facts import protocol_declaration
from scenarios.market.committee import keyless_committee
from scenarios.schema import Scenario
from scenarios.support.keys import Keys


class StoredForks[M: Message = Message](msgspec.Struct, frozen=True, kw_only=True):
    """The JSON content of the file; bytes are base64."""

    format: Literal[1] = 1
    chain: bytes
    committees: dict[int, tuple[Member, ...]]
    """The validators of each epoch, with their public keys."""
    honest: tuple[NodeId, ...]
    forks: tuple[forensics.Fork, ...]
    """The conflicting decisions, without their votes."""
    proofs: tuple[Misbehaviour[M], ...]
    beginnings: dict[int, CertifiedState] = {}
    """The signed checkpoint that began each later epoch, which has that epoch's settings."""


def store_forks(folder: Path, logs: Logs, result: RunResult) -> Fork | None:
    """If the validators' ``logs`` show conflicting decisions, writes ``forensics.json`` and one
    evidence file for each proof. Returns ``result.fork`` with the paths of those files added."""
    agrees = all(check.ok for check in result.checks if check.name == Agreement.name)
    if agrees or not logs.are_kept:
        return result.fork
    investigation = logs.investigate()
    if investigation.findings.forks:
        write_file(folder / FORENSICS, msgspec.json.encode(_to_stored_forks(investigation)))
    if result.fork is None:
        return None
    paths = write_found(folder, investigation.findings.proofs, investigation.origin)
    proofs = (
        replace(proof, evidence=path.relative_to(folder).as_posix())
        for proof, path in zip(result.fork.proofs, paths, strict=True)
    )
    return replace(result.fork, proofs=tuple(proofs))


def _to_stored_forks(investigation: Investigation) -> StoredForks[Message]:
    origin, findings = investigation.origin, investigation.findings
    forks = tuple(
        forensics.Fork(replace(fork.first, votes={}), replace(fork.second, votes={}))
        for fork in findings.forks
    )
    return StoredForks(
        chain=origin.chain,
        committees={epoch: committee.members for epoch, committee in origin.committees.items()},
        honest=investigation.honest,
        forks=forks,
        proofs=findings.proofs,
        beginnings=dict(origin.beginnings),
    )


def stored_forks(folder: Path, scenario: Scenario) -> Investigation | None:
    """Reads the file and verifies its proofs; None if it is missing, damaged or forged."""
    settings, message = scenario.consensus, protocol_declaration(scenario).message
    try:
        text = (folder / FORENSICS).read_bytes()
        stored = msgspec.json.decode(text, type=StoredForks[message])  # type: ignore[valid-type]
        msgspec.msgpack.encode(stored)  # raises for integers too large for a message
        first = keyless_committee(scenario)
        changed = {epoch: began.state.settings for epoch, began in stored.beginnings.items()}
        committees = {
            epoch: first.successor(epoch, members, changed.get(epoch, UNCHANGED))
            for epoch, members in stored.committees.items()
        }
        f = committees[0].f
    except OSError, msgspec.MsgspecError, ValueError, KeyError, RecursionError, OverflowError:
        return None
    keys = Keys(scenario.seed, settings.signatures)
    for id_ in {id_ for committee in committees.values() for id_ in committee.ids}:
        for rotation in range(len(committees)):
            # The simulator's "fast" signatures can be verified only under keys that it has derived.
            keys.validator(id_, rotation)
    origin = Origin(
        chain=stored.chain,
        committees=committees,
        beginnings=stored.beginnings,
        window=settings.window,
        scheme=keys.scheme,
        protocol=settings.protocol,
    )
    for proof in stored.proofs:
        content = evidence_file(proof, origin)
        if content is None or not judge(content, origin.scheme).holds:
            return None
    findings = forensics.Findings(forks=stored.forks, proofs=stored.proofs)
    return Investigation(findings=findings, honest=stored.honest, f=f, origin=origin)
