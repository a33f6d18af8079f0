"""The options of ``chainsim deploy`` that start a successor network.

If a network has lost its quorum for good, a *successor* chain continues from the survivors' latest
certified state. ``--replace`` makes keys for an institution whose folder was destroyed,
``--recover`` writes the successor's definition, and ``--apply`` moves each folder over to it.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from chainsim.cli.common import output
from chainsim.cli.common.scenario_argument import load_recorded
from chainsim.processes.deployed.folder import address
from chainsim.processes.local.feasibility import refuse_contracts
from chainsim.processes.recovery import definition, move
from chainsim.processes.recovery.definition import (
    MEMBER,
    SUCCESSOR,
    Definition,
    PartyCopy,
    copy_name,
)
from chainsim.processes.recovery.rehearsal import rehearse
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import Refused
from chainsim.users_protocols.external.commands import require_internal
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import RULES_VERSION
from nodes.ledger.succession import first_state
from nodes.ledger.versions import LATEST_RULES, RULES_V1

WITHOUT_CHECKS: Final = "expect.checks is not applied to a deployed network, nor by collect."


def recover(paths: Sequence[Path], out: Path, hosts: Sequence[str], port: int) -> None:
    """Defines the successor network of a deployment or run, and prints what was not recovered."""
    first = paths[0]
    is_run = run_folder.means_last_run(str(first)) or (first / run_folder.SUMMARY).exists()
    if len(paths) == 1 and is_run:
        # A rehearsal: replay a simulated run, and recover from its survivors' disks.
        run = run_folder.find(str(first))
        scenario = load_recorded(run, to_run=True)
        require_internal(scenario.consensus.protocol, "deploy")
        refuse_contracts(scenario)
        _print_successor(rehearse(scenario, run, out, hosts, port))
        if scenario.expect.checks:
            output.note(WITHOUT_CHECKS)
        output.note(f"Start each validator: {output.invocation()} node {out}/NAME")
        return
    if hosts:
        raise Refused("--hosts: survivors keep their addresses; give a new one with --replace")
    _print_successor(definition.recover(paths, out))
    output.note(
        f"{out / SUCCESSOR} has the whole ledger, so send it only to institutions with a node. "
        f"Send each other party its own {out / copy_name('NAME')}. Each then runs:\n"
        f"  {output.invocation()} deploy --apply FILE --out FOLDER"
    )


def replace(name: str, out: Path, hosts: Sequence[str], port: int) -> None:
    """Creates a new folder and keys for an institution whose folder was destroyed."""
    if len(hosts) > 1:
        raise Refused("--hosts: with --replace, name only this validator's machine")
    move.new_member(name, out, str(address(hosts[0], "--hosts", port)) if hosts else "")
    output.write(f"{out / name / MEMBER}\n")
    output.note("This file has the new public keys. Send it to the operator who runs --recover.")


def apply(file: Path, folder: Path) -> None:
    """Moves one node's folder to the successor network that ``file`` defines."""
    from chainsim.chain.later_genesis import hint_for_files

    successor = definition.read_definition(file)
    if successor.genesis.hash.hex() != successor.chain and (
        hint := hint_for_files(file, kind=Definition)
    ):
        raise Refused(f"the successor's genesis doesn't have the hash that is stated for it{hint}")
    answers = move.apply(successor, folder)
    _print_successor(successor)
    output.write("".join(f"{line}\n" for line in answers))
    output.note(f"{folder} now belongs to chain {successor.chain[:16]}.")


def known_flaws(version: int) -> str:
    """Names each abuse that this ``version`` of the ledger's rules allows; empty if none."""
    rules = RuleSet(version)
    risks = []
    if not rules.joint_admission:
        risks.append(
            "the licensor or the central bank can register its own co-signer and take over the "
            "ledger"
        )
    if not rules.protected_names:
        risks.append("a bank can open an account that receives money meant for another party")
    return f"under rules version {version}, {'. Also, '.join(risks)}" if risks else ""


def _print_successor(successor: Definition) -> None:
    """Prints where the successor continues, and the blocks that may or may not have committed."""
    old = successor.genesis.predecessor
    assert old
    certified = old.height - successor.checkpoint
    lines = [
        f"Successor {successor.chain}",
        f"Validators: {', '.join(successor.genesis.committee.ids)}",
        (
            f"It continues chain {old.chain.hex()[:16]} after block {old.height} "
            f"(checkpoint {successor.checkpoint}; certified blocks: {certified})."
        ),
        *successor.notes,
    ]
    for block in successor.in_doubt:
        how = "prepared" if block.prepared else "proposed"
        lines.append(f"In doubt, and left out: block {block.height} ({how})")
        if block.transactions is None:
            lines.append("  no survivor has its transactions")
        for request in block.transactions or ():
            lines.append(f"  request {request.number} of {request.sender}: {request.content}")
    if not successor.in_doubt:
        lines.append("No block is in doubt.")
    lines.append("Later blocks may be lost: the destroyed validators may have committed more.")
    output.write("".join(f"{line}\n" for line in lines))
    if isinstance(successor, PartyCopy):  # Upgrading the rules is up to the validators.
        return
    version = first_state(successor.genesis).values.get(RULES_VERSION) or RULES_V1
    if flaws := known_flaws(version):  # a successor keeps the rules of its predecessor
        remedy = f"Send RULES_UPGRADE with version = {LATEST_RULES}; see docs/upgrading.md"
        output.note(f"warning: {flaws}. {remedy}.")
