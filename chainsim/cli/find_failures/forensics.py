"""``chainsim forensics``: identifies the validators that caused a fork, and writes evidence.

The proofs come from the signed messages in the honest validators' logs. A forked run has saved the
findings from those logs; any other run is replayed to rebuild them. A replay can *diverge* (differ
from the recording), for example if the code has changed. Forks are then found from the *milestones*
in the recorded trace, which are protocol steps such as a commit.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.scenario_argument import open_recorded_scenario
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.users_protocols.external.commands import require_internal
from scenarios.support import shell

if TYPE_CHECKING:
    from chainsim.results.history.validator_logs import Investigation
    from consensus.declaration import Declaration
    from scenarios.schema import Scenario


AFTER_DIVERGENCE: Final = (
    "Where the run can't be repeated, the validators' logs are missing: forks come from "
    "the recorded milestones, and their proofs from the run folder."
)


@click.command("forensics")
@options.recorded_run
@options.trusted_code
@options.as_json
def command(run: str, as_json: bool) -> int:
    """Identify the validators that provably caused a fork, and write evidence files.

    RUN is a path, a unique prefix of a name in runs/, or @last. A forked run stores what the logs
    of its honest validators show; any other run is replayed. Proofs go to its evidence/ folder.
    Exits with 0 whatever the logs show. If the replay differs from the recording, the recorded
    milestones and proofs are used instead; if there are none, exits with 5.
    """
    folder = run_folder.find(run)
    with open_recorded_scenario(folder) as (scenario, lost_code):
        exit_code = _investigate_forks(folder, scenario, lost_code, as_json=as_json)
    # Without a result, standard output stays empty.
    if exit_code == ExitCode.OK and not as_json:
        output.print_resolved_run(folder, run)
    return exit_code


def _investigate_forks(folder: Path, scenario: Scenario, lost_code: str, *, as_json: bool) -> int:
    """Finds the forks and proofs, saves and prints them, and returns the exit code. ``lost_code``
    describes user code that is untrusted, missing or changed; usually it is empty."""
    from chainsim.cli.common.progress import run_progress_callback
    from chainsim.results.history.evidence import write_found
    from chainsim.runs.forensics import NotReproducible, investigate_run
    from consensus.declaring.lookup import known

    require_internal(scenario.consensus.protocol, "forensics")

    protocol = known(scenario.consensus.protocol)
    if protocol.forensics is None:
        name = scenario.consensus.protocol
        raise Refused(f'can\'t analyse the logs: the protocol "{name}" declares no forensics')

    try:
        with run_progress_callback(scenario) as progress:
            investigation = investigate_run(scenario, folder, progress, lost_code)
    except NotReproducible as error:
        output.note(f"{folder}: {error}")
        return _print_recorded_evidence(folder, scenario, as_json=as_json)
    if investigation.interrupted:
        output.note("Interrupted before the end of the run: there is no result.")
        return ExitCode.INTERRUPTED
    with output.writing(f"to {folder}"):
        files = write_found(folder, investigation.findings.proofs, investigation.origin)
    if investigation.divergence:
        output.note(f"{folder}: {investigation.divergence}\n{AFTER_DIVERGENCE}")
    _print_investigation(folder, investigation, files, protocol, as_json=as_json)
    return ExitCode.OK


def _print_recorded_evidence(folder: Path, scenario: Scenario, *, as_json: bool) -> ExitCode:
    """Verifies and prints the run folder's evidence, for a run whose logs can't be reproduced."""
    from chainsim.cli.find_failures.evidence import judged, key_source
    from chainsim.results.history.evidence import Malformed, read_evidence
    from consensus.declaring.lookup import DEFAULT, is_withheld

    protocol = scenario.consensus.protocol
    proofs: list[dict[str, str]] = []
    for path in sorted((folder / run_folder.EVIDENCE).glob("*.json")):
        try:
            content = read_evidence(path, DEFAULT if is_withheld(protocol) else protocol)
        except Malformed as error:
            output.note(str(error))
            continue
        if judged(content, key_source(folder, scenario))[0].holds:
            proofs.append(
                {"node": content.culprit, "kind": content.kind, "evidence": path.as_posix()}
            )
    if not proofs:
        return ExitCode.DIVERGED
    culprits = sorted({proof["node"] for proof in proofs})
    if as_json:
        result = {
            "run": folder.as_posix(),
            "forks": None,
            "culprits": culprits,
            "proofs": proofs,
        }
        output.write_json(result)
        return ExitCode.OK
    lines = [
        "The validators' logs aren't recorded: the position of the fork is unknown.",
        f"Provably guilty by the evidence that was recorded: {', '.join(culprits)}.",
        *(f"  {proof['node']}  {proof['kind']}  {proof['evidence']}" for proof in proofs),
    ]
    output.write("\n".join(lines) + "\n")
    return ExitCode.OK


def _print_investigation(
    folder: Path,
    investigation: Investigation,
    files: tuple[Path, ...],
    protocol: Declaration,
    *,
    as_json: bool,
) -> None:
    """Prints the forks, the culprits and their evidence files, as JSON or as text."""
    from chainsim.support.text.prose import sentences
    from chainsim.trace.unsafe_quorum import NOT_GUILTY, unsafe_quorum

    forks, committees = investigation.findings.forks, investigation.origin.committees
    epochs = (fork.first.epoch for fork in forks)
    # With a quorum that was set too small, even honest validators can fork.
    unsafe = unsafe_quorum(committees[epoch] for epoch in epochs if epoch in committees)
    # Each proof is (culprit, kind of misbehaviour, file): the new ones, then the recorded ones.
    proofs = [
        (proof.culprit, proof.kind, path.as_posix())
        for proof, path in zip(investigation.findings.proofs, files, strict=True)
    ]
    proofs += [
        (line.node, line.kind, (folder / line.evidence).as_posix())
        for line in investigation.recorded
    ]
    culprits = list(dict.fromkeys(culprit for culprit, _, _ in proofs))
    if as_json:
        result = {
            "run": folder.as_posix(),
            "forks": [
                {
                    "sequence": fork.first.sequence,
                    "views": [fork.first.view, fork.second.view],
                    "digests": [fork.first.digest.hex(), fork.second.digest.hex()],
                }
                for fork in forks
            ],
            "culprits": culprits,
            "proofs": [
                {"node": culprit, "kind": kind, "evidence": path} for culprit, kind, path in proofs
            ],
            "complete": not investigation.divergence,
        }
        output.write_json({**result, "unsafe_quorum": unsafe} if unsafe else result)
        return
    honest_ids = ", ".join(investigation.honest)
    if not forks:
        what = "recorded milestones" if investigation.divergence else "logs"
        output.write(f"No fork: the {what} of {honest_ids} agree on every block.\n")
        return
    one, other = forks[0].first, forks[0].second
    where = f"of views {one.view} and {other.view}"
    if one.view == other.view:
        where = f"both of view {one.view}"
    first = f"First fork at sequence {one.sequence}: two batches, {where}."
    lines = [
        f"{protocol.say(first)} Forks: {len(forks)}, one for each disputed height.",
        f"Logs read: {honest_ids}. Provably guilty: {', '.join(culprits) or 'none'}.",
    ]
    lines += [f"  {culprit}  {kind}  {path}" for culprit, kind, path in proofs]
    if unsafe:
        lines.append(sentences([unsafe.explanation, NOT_GUILTY]))
    elif len(culprits) <= investigation.f:
        lines.append(
            f"A fork needs more than {investigation.f} Byzantine validators. There is no proof "
            "against validators that lost their logs, or whose messages no honest validator kept."
        )
    if proofs:
        lines.append(f"Check one: {output.invocation()} verify {shell.quote(proofs[0][2])}")
    output.write("\n".join(lines) + "\n")
