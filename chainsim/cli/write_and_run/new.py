"""``chainsim new``: a commented scenario to start from."""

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

    NAME may be a path. The scenario is named after the file.
    """
    from scenarios import loader
    from scenarios.support.data_files import data_text

    target = Path(name if name.endswith(".toml") else f"{name}.toml")
    shown = shell.quote(as_path_argument(target))
    text = Template(data_text("new-scenario.toml")).substitute(file=shown)
    try:
        loader.load_text(text, str(target))
    except loader.ScenarioErrors as errors:
        from chainsim.api.loading import format_scenario_errors

        raise Refused(format_scenario_errors(errors)) from None
    try:
        write_new(target, text)
    except FileExistsError:
        raise Refused(f"{target} exists already and was not overwritten") from None
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or str(error)
        raise Refused(f"can't write {target}: {reason}") from None
    output.write(f"Wrote {target}. Next: {output.invocation()} run {shown}\n")
