"""``chainsim node``: runs one validator of a deployed network, or renews its key."""

import sys
from pathlib import Path

import rich_click as click
from click.exceptions import Exit

from chainsim.cli.common import output
from chainsim.cli.common.options import FOLDER, refuse_file_errors
from chainsim.support.exit_codes import DISK_FULL, ExitCode


@click.command("node")
@click.argument("folder", metavar="FOLDER", type=FOLDER)
@click.option(
    "--log-level",
    type=click.Choice(("debug", "info", "warning", "error")),
    default="info",
    help="Minimum level to log.  [default: info]",
)
@click.option("--log-json", is_flag=True, help="Log each event as a JSON object.")
@click.option(
    "--new-key",
    is_flag=True,
    help="Generate a new key, print the transaction body that activates it, and exit.",
)
def command(folder: Path, log_level: str, log_json: bool, new_key: bool) -> None:
    """Run one validator from its folder, until SIGTERM or Ctrl-C.

    Logs one line per event to standard error. After a crash or power failure, run the command
    again: the validator recovers from its files and catches up.
    """
    from chainsim.processes import log
    from chainsim.processes.deployed.diagnosis import WITHOUT_QUORUM, checked_records
    from chainsim.processes.deployed.folder import validator_folder
    from chainsim.processes.deployed.keys import renew_node_key
    from chainsim.processes.deployed.service import Service, validator_role
    from chainsim.support import event_loop

    with refuse_file_errors(f"Free some space for {folder}, and run the command again"):
        node = validator_folder(folder)
        if new_key:
            checked_records(node)  # refuse an edited folder before its key is replaced
            key, is_lost = renew_node_key(node)
            what = "an empty disk and a new key in place of the old" if is_lost else "a further key"
            output.note(f"{WITHOUT_QUORUM}.")
            output.note(
                f"{node.id} has {what}. Start it; then another member submits VALIDATOR_UPDATE "
                "with this --body and --request FILE, for a quorum of members to sign:"
            )
            output.write(
                f'change = "rotate", validator = "{node.id}", public_key = "{key.hex()}"\n'
            )
            return
        log.write_to(sys.stderr, node.id, log_level, as_json=log_json)
        with Service.opened(node, validator_role(node)) as service:
            try:
                event_loop.run(service.live)
            except OSError as error:
                if error.errno in DISK_FULL:  # only at the start; a running node waits for space
                    raise
                log.error("failed", reason=error.strerror, file=str(error.filename or folder))
                raise Exit(ExitCode.INTERNAL) from None
