"""``chainsim new``: a scenario to start from, or a contract with its scenario and its test."""

import os
from pathlib import Path
from string import Template

import rich_click as click

from chainsim.cli.common import output
from chainsim.cli.common.scenario_argument import as_path_argument
from chainsim.support.exit_codes import Refused
from chainsim.support.output_files import write_new
from scenarios.support import shell


@click.command("new")
@click.argument("name")
def command(name: str) -> None:
    """Write NAME.toml, a commented scenario to start from.

    NAME may be a path. The scenario is named after the file. A name like shop.py gives a contract,
    with its scenario shop.toml and its test test_shop.py. No file is overwritten.
    """
    if name.lower().endswith(".py"):
        _write_contract(Path(name))
    else:
        _write_scenario(Path(name if name.endswith(".toml") else f"{name}.toml"))


def _write_scenario(target: Path) -> None:
    from scenarios import loader
    from scenarios.support.data_files import data_text

    shown = shell.quote(as_path_argument(target))
    text = Template(data_text("new-scenario.toml")).substitute(file=shown)
    try:
        loader.load_text(text, str(target))
    except loader.ScenarioErrors as errors:
        from chainsim.api.loading import format_scenario_errors

        raise Refused(format_scenario_errors(errors)) from None
    _write_all_or_none({target: text})
    output.write(f"Wrote {target}. Next: {output.invocation()} run {shown}\n")


def _write_contract(target: Path) -> None:
    from chainsim.cli.write_and_run.new_contract import contract_files

    files = contract_files(target)
    _write_all_or_none(files)
    contract, scenario, test = files
    commands = [f"pytest {test.name}", f"{output.invocation()} explore {scenario.name}"]
    if not target.parent.samefile(os.curdir):  # A contract is imported from the current folder.
        commands.insert(0, f"cd {shell.quote(str(target.parent))}")
    output.write("\n  ".join([f"Wrote {contract}, {scenario} and {test}. Next:", *commands]) + "\n")


def _write_all_or_none(files: dict[Path, str]) -> None:
    """Creates files with their texts. Raises ``Refused``, and leaves none of them, if one fails."""
    written: list[Path] = []
    for target, text in files.items():
        try:
            write_new(target, text)
        except (OSError, ValueError) as error:
            for path in written:
                path.unlink()
            if isinstance(error, FileExistsError):
                raise Refused(f"{target} exists already, so nothing was written") from None
            reason = getattr(error, "strerror", None) or str(error)
            raise Refused(f"can't write {target}: {reason}") from None
        written.append(target)
