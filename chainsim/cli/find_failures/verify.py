"""``chainsim verify``: checks a stored chain, a proof or evidence, offline.

A *proof* shows that a quorum signed a fact, such as a payment. *Evidence* shows that a validator
misbehaved. The command tells from its argument which of the three it is given.
"""

import os
from pathlib import Path

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import ExitCode, Refused


@click.command("verify")
@click.argument("evidence", metavar="FOLDER|FILE", type=click.Path())
@options.file(
    "--genesis", "The genesis.json that you trust; a proof needs it.  [default: the folder's own]"
)
@click.option(
    "--run",
    "run",
    metavar="RUN",
    help="Evidence: compare chain and keys with this run.  [default: the run that contains it]",
)
@options.trusted_code
@options.as_json
def command(evidence: str, genesis: Path | None, run: str | None, as_json: bool) -> int:
    """Verify a stored chain, a proof, or evidence of a validator's misbehaviour.

    FOLDER is a run (a path, a unique prefix of a name in runs/, or @last) or a stopped validator.
    Its links and signatures are checked, and each block is executed again. FILE is a proof from
    show --proof, or a file from a run's evidence/ folder.

    Exits with 0 if it is valid, with 1 if it is wrong, and with 2 if it can't be read or checked.
    """
    from chainsim.chain.proofs.file import is_proof

    folder = _chain_folder(evidence)
    has_proof = folder is None and is_proof(Path(evidence))
    if run is not None and (folder is not None or has_proof):
        raise Refused("--run is for evidence files; to pin a chain's keys, use --genesis FILE")
    if folder is not None:
        exit_code = _verify_chain(folder, genesis, as_json=as_json)
        if not as_json:
            output.print_resolved_run(folder, evidence)
        return exit_code
    if has_proof or genesis is not None:
        from chainsim.cli.common.proofs import verify_proof

        return verify_proof(Path(evidence), genesis, as_json=as_json)
    from chainsim.cli.find_failures.evidence import verify_evidence

    return verify_evidence(Path(evidence), run, as_json=as_json)


def _chain_folder(argument: str) -> Path | None:
    """The run or validator that the argument names; None if it names a file."""
    path = Path(argument)
    if path.name == run_folder.CHAIN:
        return path.parent
    # Unlike the methods of Path, these functions don't raise for a name that is too long.
    if not os.path.isdir(path):  # noqa: PTH112
        is_file = os.path.lexists(path) or path.suffix == ".json"
        return None if is_file else run_folder.find(argument)
    with options.refuse_file_errors():
        if (path / run_folder.SUMMARY).is_file() and (path / run_folder.SCENARIO).is_file():
            return run_folder.find(argument)  # this refuses a folder from a newer chainsim
        if run_folder.is_node_folder(path) or (path / run_folder.CHAIN).is_file():
            return path
        for inner in sorted(path.iterdir()):
            if (inner / "archive").is_dir() or (inner / run_folder.CHAIN).is_file():
                raise Refused(f"{path} has no chain of its own: name a folder in it, like {inner}")
    return run_folder.find(argument)


def _verify_chain(folder: Path, genesis: Path | None, *, as_json: bool) -> int:
    from msgspec.structs import replace

    from chainsim.api.chains import read_genesis, verify_folder
    from chainsim.chain.later_genesis import hint_for_files
    from chainsim.cli.common.scenario_argument import load_trusted_contracts

    with options.refuse_file_errors():
        load_trusted_contracts(folder)
        trusted = None if genesis is None else read_genesis(genesis)
        result = verify_folder(folder, trusted, output.verification_progress())
    if genesis and trusted and result.problem and result.chain not in ("", trusted.hash.hex()):
        # The chain has another genesis than the trusted one; the files may show why.
        message = result.problem.message + hint_for_files(genesis)
        result = replace(result, problem=replace(result.problem, message=message))
    if as_json:
        output.write_json({"folder": folder.as_posix(), **result.as_json()})
    elif result.exit_code == ExitCode.USAGE:
        output.note(str(result))
    else:
        output.line(str(result))
    return result.exit_code
