"""Checks a file of evidence that a validator misbehaved, for ``chainsim verify``.

The file has the culprit's signed messages and the validators' keys, so it can usually be checked
alone. If its simulated run is known, the keys are derived from that run's seed and compared. "Fast"
signatures are a simulation's cheap substitute for real ones, and need such derived keys.
"""

from pathlib import Path
from typing import Final

from chainsim.cli.common import output
from chainsim.cli.common.scenario_argument import open_recorded_scenario
from chainsim.results.history.evidence import EvidenceFile, judge, read_evidence
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import ExitCode, Refused
from consensus.accountability.evidence import Verdict
from consensus.crypto import SCHEMES, Scheme
from consensus.declaring.lookup import is_withheld
from consensus.types import Member
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario
from scenarios.support.keys import Keys

MAX_ROTATIONS: Final = 64
"""Maximum number of rotated keys per validator derived from the seed when matching a key."""


def verify_evidence(evidence: Path, run: str | None, *, as_json: bool) -> int:
    """Prints whether an evidence file proves misbehaviour, and returns the exit code."""
    folder = _run_of(evidence, run)
    if folder is None:
        content = read_evidence(evidence)
        verdict, keys_used = judged(content, None)
    else:
        with open_recorded_scenario(folder) as (scenario, lost_code):
            if is_withheld(scenario.consensus.protocol):
                raise Refused(f"the evidence can't be verified without its protocol: {lost_code}")
            content = read_evidence(evidence, scenario.consensus.protocol)
            verdict, keys_used = judged(content, key_source(folder, scenario))
    _print_verdict(evidence, content, verdict, keys_used, as_json=as_json)
    if run is not None and not as_json:
        output.print_resolved_run(run_folder.find(run), run)
    return ExitCode.OK if verdict.holds else ExitCode.EXPECTATION


def judged(content: EvidenceFile, scenario: Scenario | None) -> tuple[Verdict, str]:
    """Verifies evidence, against ``scenario`` if given; returns (verdict, origin of the keys)."""
    scheme, keys_used = _signature_scheme(content, scenario)
    verdict = _run_mismatch(content, scenario) if scenario is not None else None
    return verdict or judge(content, scheme), keys_used


def _run_of(evidence: Path, run: str | None) -> Path | None:
    """The folder of ``run``, or else the run folder that holds the evidence file, if any."""
    if run is not None:
        return run_folder.find(run)
    place = evidence.absolute().parent
    if place.name == run_folder.EVIDENCE and (place.parent / run_folder.SCENARIO).is_file():
        return place.parent
    return None


def key_source(folder: Path, scenario: Scenario) -> Scenario | None:
    """A run's scenario if its seed generates the run's keys; None for a deployed network."""
    return None if (folder / run_folder.GENESIS).exists() else scenario


def _signature_scheme(content: EvidenceFile, scenario: Scenario | None) -> tuple[Scheme, str]:
    """The signature scheme to verify with, and a description of where its keys come from."""
    if scenario is None:
        if content.quorum:  # under a false quorum, an honest leader's NEW-VIEW would look bogus
            raise Refused(
                "this evidence relies on a simulation's consensus.quorum, so it can't be "
                "verified alone. To check it with its run: --run RUN"
            )
        if content.signatures == "fast":
            raise Refused(
                f"this evidence can't be verified alone. {content.who_can_check}\nTo check it "
                "with its run: --run RUN"
            )
        keys_used = "those in the file; compare them with keys that you trust"
        if content.leaders:  # under a false list, an honest validator's message could look bogus
            keys_used += (
                f", and its list of leaders ({', '.join(content.leaders)}) with the genesis"
            )
        if content.epoch and not content.beginning:
            keys_used += f". Nothing in the file proves who leads in epoch {content.epoch}"
        return SCHEMES[content.signatures](), keys_used
    keys = Keys(scenario.seed, content.signatures)
    for member in (*content.committee, *content.committee_before):
        _has_run_key(member, keys)  # derives the keys, which "fast" signatures need
    forgeable = "simulated keys derive from the seed, so anyone could have forged this"
    return keys.scheme, f"those of {scenario.name}, seed {scenario.seed}; {forgeable}"


def _has_run_key(member: Member, keys: Keys) -> bool:
    """Whether the member's public key is that validator's initial or a rotated key in the run."""
    return any(
        keys.validator(member.id, rotation).public_key == member.public_key
        for rotation in range(MAX_ROTATIONS)
    )


def _run_mismatch(content: EvidenceFile, scenario: Scenario) -> Verdict | None:
    """A rejection if the evidence's chain, keys, window or quorum aren't the run's."""
    keys = Keys(scenario.seed, scenario.consensus.signatures)
    genesis = make_genesis(scenario, keys)
    where = f"{scenario.name}, seed {scenario.seed}"
    if content.signatures != scenario.consensus.signatures or content.chain != genesis.hash:
        return Verdict(False, f"the file belongs to another chain than {where}")
    # The first validator set is that of the genesis. The file has it only in epochs 0 and 1.
    first = {0: content.committee, 1: content.committee_before}.get(content.epoch)
    members = (*content.committee, *content.committee_before)
    if (first is not None and first != genesis.committee.members) or not all(
        _has_run_key(member, keys) for member in members
    ):
        return Verdict(False, f"the validators' keys in the file differ from those of {where}")
    if content.window != scenario.consensus.window:
        return Verdict(False, f"the file's consensus.window differs from that of {where}")
    if content.quorum != genesis.quorum:
        return Verdict(False, f"the file's consensus.quorum differs from that of {where}")
    if content.leaders != genesis.leaders:
        return Verdict(False, f"the file's consensus.leaders differs from that of {where}")
    if content.epoch and genesis.rules.leader_stays and not content.beginning:
        return Verdict(False, f"the file lacks the checkpoint that began epoch {content.epoch}")
    return None


def _print_verdict(
    path: Path, content: EvidenceFile, verdict: Verdict, keys_used: str, *, as_json: bool
) -> None:
    if as_json:
        result = {
            "evidence": path.as_posix(),
            "proven": verdict.holds,
            "culprit": content.culprit,
            "kind": content.kind,
            "why": verdict.why,
            "signatures": content.signatures,
            "chain": content.chain.hex(),
            "keys_used": keys_used,
            "exit_code": int(ExitCode.OK if verdict.holds else ExitCode.EXPECTATION),
        }
        output.write_json(result)
        return
    if not verdict.holds:
        output.write(f"Not a valid proof: {verdict.why}.\n")
        return
    keys = {member.id: member.public_key for member in content.committee}
    rows = (
        f"Proven: {content.culprit}, {content.kind}",
        f"  {verdict.why}.",
        f"  Who can check it: {content.who_can_check}",
        f"  Keys used: {keys_used}",
        f"  chain {content.chain.hex()}",
        f"  epoch {content.epoch}, key of {content.culprit} {keys[content.culprit].hex()}",
    )
    output.write("\n".join(rows) + "\n")
