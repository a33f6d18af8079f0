"""Writes a proof for ``chainsim show --proof``, and checks one for ``chainsim verify``.

A proof is a file that shows that a quorum of validators has signed a fact, such as a payment or a
balance. Checking it needs only the chain's genesis.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final

from msgspec.structs import asdict

from chainsim.api.chains import read_genesis
from chainsim.chain.later_genesis import hint_for_files
from chainsim.chain.proofs import wording
from chainsim.chain.proofs.checking import SignedFact, check_proof
from chainsim.chain.proofs.facts import Unproven
from chainsim.chain.proofs.file import encode_proof, is_proof, read_proof
from chainsim.chain.verdict import wrap_paragraph
from chainsim.cli.common import options, output
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.output_kinds import OutputKind, write_output
from scenarios.support import shell

if TYPE_CHECKING:
    from chainsim.chain.browse.values import Shown

_PROOF: Final = OutputKind("proof", is_proof)


def write_proof(folder: Path, argument: str, shown: Shown, target: Path, *, as_json: bool) -> None:
    """Writes a proof of ``shown``, the thing that ``show`` looked up, to ``target``.

    ``argument`` is the user's name for ``folder``. Raises ``Damage`` if the chain is corrupt.
    """
    from chainsim.api.proofs import prove

    options.refuse_unwritable(target, _PROOF)
    with options.refuse_file_errors():
        made, notes = prove(folder, shown, output.verification_progress())
    write_output(target, _PROOF, encode_proof(made.proof))
    _print_proven_fact(target, made.signed, notes, as_json=as_json)
    if not as_json:
        program = output.invocation()
        output.line(f"\nWrote {target}. To check it:")
        output.line(f"  {program} export {shell.quote(argument)} --format genesis -o genesis.json")
        output.line(f"  {program} verify {shell.quote(target.as_posix())} --genesis genesis.json")


def verify_proof(path: Path, genesis: Path | None, *, as_json: bool) -> int:
    """Prints what a proof proves, or why it fails, and returns the exit code."""
    proof = read_proof(path)
    if proof is None:
        raise Refused(
            f"{path} is no proof from show --proof. --genesis is not for evidence files; to pin "
            "their keys, use --run RUN"
        )
    if genesis is None:
        raise Refused(
            "a proof needs --genesis FILE, from a source that you trust. The chain's operator "
            f"writes it with: {output.invocation()} export RUN --format genesis -o genesis.json"
        )
    trusted = read_genesis(genesis)
    try:
        signed = check_proof(proof, trusted)
    except Unproven as error:
        problem = str(error)
        if proof.chain != trusted.hash:
            problem += hint_for_files(genesis)
        if as_json:
            output.write_json({"file": path.as_posix(), "proven": False, "problem": problem})
        else:
            output.line(wrap_paragraph(f"✗ {path} proves nothing: {problem}."))
        return ExitCode.EXPECTATION
    # A genesis doesn't say where its keys come from, and a proof's word on that can't be trusted.
    _print_proven_fact(path, signed, [wording.ASSUMPTION, wording.ORIGIN_UNKNOWN], as_json=as_json)
    return ExitCode.OK


def _print_proven_fact(path: Path, signed: SignedFact, notes: list[str], *, as_json: bool) -> None:
    sentence, details = wording.sentence(signed), list(wording.details(signed))
    if as_json:
        head = {"file": path.as_posix(), "proven": True, "problem": None, "sentence": sentence}
        output.write_json({**head, "details": details, **asdict(signed), "notes": notes})
        return
    for text in (f"✓ {sentence}", *details, "", *notes):
        output.line(wrap_paragraph(text))
