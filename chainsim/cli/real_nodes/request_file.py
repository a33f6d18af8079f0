"""The options of ``chainsim submit`` for transactions that several parties must sign.

The sender writes the transaction to a *request file* (``--request``). Each co-signer adds a
signature with the key in its own folder (``--sign``), and the sender then submits the file
(``--send``).
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Final

import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.options import FILE, Decorator
from chainsim.support.exit_codes import ExitCode, Refused
from nodes.ledger.rules import RuleSet
from scenarios.support import shell

if TYPE_CHECKING:
    from chainsim.processes.deployed.folder import Folder

request: Final = options.file(
    "--request", "Write the transaction to FILE for its co-signers. Without TYPE: show FILE."
)
sign: Final = options.file("--sign", "Show a request file, ask, and add a signature to it.")
yes: Final[Decorator] = click.option("--yes", is_flag=True, help="With --sign: don't ask.")
send: Final[Decorator] = click.option(
    "--send",
    metavar="FILE",
    type=FILE,
    multiple=True,
    help="Send a signed request file. Repeat it for copies that were signed in parallel.",
)


def write_or_show_request(
    folder: Folder, path: Path, operation: bytes | None, timeout_us: int
) -> int:
    """Writes a request file for ``operation``, or reads one if that is None; then shows it."""
    from chainsim.processes.deployed.cosigning.request_file import RequestFile
    from chainsim.processes.deployed.reading import counted

    if operation is None:
        output.write(RequestFile.read(folder, [path]).text())
        return ExitCode.OK
    written = RequestFile.create(folder, path, counted(folder, operation, timeout_us))
    output.write(written.text())
    submit, file = f"{output.invocation()} submit", shell.quote(str(path))
    output.note(
        f"Nothing was sent. Each co-signer runs: {submit} FOLDER --sign {file}\n"
        f"Then send it: {submit} {folder.quoted} --send {file}"
    )
    # Both the transaction and the request file's format may need newer rules than the genesis has.
    version, transaction = folder.spec.genesis.rules_version, written.transaction
    needed = max(transaction.rules_needed(), RuleSet.envelope_fields.since)
    if needed > version and transaction.type != "RULES_UPGRADE":
        remedy = "If the network isn't upgraded to it yet, send RULES_UPGRADE first"
        output.note(f"This needs rules version {needed} or later. {remedy}.")
    return ExitCode.OK


def show_and_sign_request(folder: Folder, path: Path, *, ask: bool) -> int:
    """Shows a request file, and signs what was shown."""
    from chainsim.processes.deployed.cosigning.request_file import RequestFile

    request_file = RequestFile.read(folder, [path])
    output.write(request_file.text())
    request_file.approval()  # raises if this party can't sign, so that the user isn't asked in vain
    try:
        agrees = not ask or click.confirm(f"Sign as {folder.id}?", err=True)
    except click.Abort:
        agrees = False
    if not agrees:
        raise Refused("nothing was signed: answer y, or pass --yes")
    request_file.sign()
    state = (
        f"missing: {'; '.join(request_file.missing)}"
        if request_file.missing
        else "no signature is missing"
    )
    output.write(f"{folder.id} has signed {path}; {state}.\n")
    return ExitCode.OK
