"""Runs a tool that shares options and exit codes with the command line of chainsim."""

import sys
from collections.abc import Sequence
from typing import NoReturn

import click

from chainsim.cli.common import output
from chainsim.cli.entry import usage_error_message
from chainsim.support.exit_codes import ExitCode, Interrupted, Refused
from chainsim.support.stopping import terminable


def run_program(command: click.Command, arguments: Sequence[str] | None = None) -> NoReturn:
    """Runs ``command``, and exits with the code that it returns. A bug keeps its traceback."""
    try:
        with terminable():
            code = command.main(arguments, standalone_mode=False)
    except Refused as error:
        output.note(f"Error: {error}")
        code = ExitCode.USAGE
    except click.ClickException as error:
        output.note(usage_error_message(error))
        code = ExitCode.USAGE
    except click.Abort, Interrupted:
        output.note("Interrupted.")
        code = ExitCode.INTERRUPTED
    sys.exit(int(code))
