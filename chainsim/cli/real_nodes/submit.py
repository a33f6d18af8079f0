"""``chainsim submit``: sends transactions to a deployed network, or reads from it.

The sender is a *party*, such as a bank, whose folder on disk has its keys. A *call* is one
invocation of this command, with the transactions that it sends. Before anything is sent, the folder
records each transaction as an ``Intent`` with a serial number, its *ticket*. A later call can
therefore resume one that was cut short; ``client.is_new`` is then false.

A *reference* is the user's idempotency key. If it was used before, ``Result.first`` is the result
of that earlier transaction. A ``Result`` has no request ``number`` if nothing was sent, and no
``code`` until the ledger has answered.
"""

from __future__ import annotations

from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

import msgspec
import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.options import FOLDER, duration, refuse_file_errors
from chainsim.cli.real_nodes import due, request_file
from chainsim.cli.real_nodes.submit_text import (
    describe_transaction,
    earlier_use_text,
    final_text,
    queued_payment_text,
    refusal_advice,
    result_line,
    result_text,
    results_text,
)
from chainsim.support import standard_streams
from chainsim.support.exit_codes import DISK_FULL, ExitCode, Refused
from chainsim.support.text.amounts import genesis_units
from nodes.ledger.values.records import PARTITIONS

if TYPE_CHECKING:
    from chainsim.processes.deployed.folder import Folder
    from chainsim.processes.deployed.intents import Intent, Order
    from chainsim.processes.deployed.submit import OperatorClient, Result


@click.command("submit")
@click.argument("folder", metavar="FOLDER", type=FOLDER)
@click.argument("transaction", metavar="[TYPE]", required=False)
@click.option(
    "--body",
    metavar="FIELDS",
    default="",
    help="Transaction fields, as in a scenario's script step or as JSON.",
)
@click.option(
    "--reference",
    metavar="TEXT",
    help="Idempotency key: repeating the call shows the first result, and never pays twice.",
)
@click.option(
    "--file",
    metavar="FILE",
    type=click.Path(path_type=Path),
    help="Without TYPE: send each line of a JSON Lines file. Repeat the call to resume.",
)
@click.option("--balance", metavar="ACCOUNT", help="Without TYPE: show an account's balances.")
@click.option(
    "--receipt", metavar="KEY", help="Without TYPE: show the receipt of a reference or request."
)
@due.due
@due.date
@due.out
@click.option(
    "--cosigner",
    "cosigners",
    metavar="FOLDER",
    type=FOLDER,
    multiple=True,
    help="Folder of a cosigning party. Repeatable.",
)
@request_file.request
@request_file.sign
@request_file.yes
@request_file.send
@click.option(
    "--without",
    metavar="NODE",
    multiple=True,
    help="Send RULES_UPGRADE although this validator is down. Repeatable.",
)
@click.option(
    "--timeout",
    "timeout_us",
    metavar="TIME",
    default="30s",
    callback=duration,
    help="Time to wait for the next result.  [default: 30s]",
)
@click.option("--abandon", is_flag=True, help="Without TYPE: abandon the pending request.")
@options.trusted_code
@options.as_json
def command(
    folder: Path,
    transaction: str | None,
    body: str,
    reference: str | None,
    file: Path | None,
    balance: str | None,
    receipt: str | None,
    shows_due: bool,
    date: datetime | None,
    out: Path | None,
    cosigners: tuple[Path, ...],
    request: Path | None,
    sign: Path | None,
    yes: bool,
    send: tuple[Path, ...],
    without: tuple[str, ...],
    timeout_us: int,
    abandon: bool,
    as_json: bool,
) -> int:
    """Send a transaction as the party that owns FOLDER, and wait for f+1 matching replies.

    Exits with 1 if the ledger rejects the transaction, and with 4 on timeout. Without TYPE, shows
    the result of the last call, waiting for it if it is still pending.

    In --body, write:

    \b
    a time     from now, "+20s", or with its zone, "2026-01-05T14:00:00+05:00"
               (a bare "20s" means 20 s after the network was deployed)
    a date     2026-01-05, in JSON as a string
    a price    price = 95.0711, or price_e4 = 950711 as in exports
    a rate     like a price
    an amount  as in a scenario, "100.00 USD BOND" or "5 oz GOLD", or in minor
               units as in exports, { asset = "BOND", amount = 10000 }

    --receipt also takes the number of a recent request. If validators don't answer, it shows the
    result that the folder has stored, and says why.

    --due --out writes the steps that need no further input, up to the first DAY_OPEN that the party
    can't send. To retry a refused step, write a new file: the old one reuses its references, and
    returns the same refusal.
    """

    from chainsim.processes.deployed.cosigning.request_file import RequestFile
    from chainsim.processes.deployed.folder import Folder
    from chainsim.processes.deployed.intents import Order
    from chainsim.processes.deployed.orders import read_orders
    from chainsim.processes.deployed.submit import OperatorClient, client_role, submit

    # Refuse options that contradict each other.
    if transaction is None and (body or reference is not None or (cosigners and not file)):
        raise Refused("the transaction type is missing; give one, like TRANSFER")
    if abandon and transaction is not None:
        raise Refused("--abandon sends nothing: leave out the transaction")
    if abandon + sum(option is not None for option in (transaction, file, balance, receipt)) > 1:
        raise Refused("give only one of TYPE, --file, --balance, --receipt and --abandon")
    if (date or out) and not shows_due:
        raise Refused("--date and --out require --due")
    if shows_due and any((transaction, file, balance, receipt, abandon, request, sign, send)):
        raise Refused("--due sends nothing: use --due --out FILE, and then --file FILE")
    if yes and sign is None:
        raise Refused("--yes requires --sign FILE")
    if modes := sum(map(bool, (request, sign, send))):
        has_other_option = any((file, balance, receipt, reference, cosigners, abandon))
        if modes > 1 or has_other_option or (transaction and not request) or (as_json and not send):
            raise Refused("give TYPE --body FIELDS --request FILE, --sign FILE or --send FILE")
    # The options that only read from the network.
    try:
        if shows_due:
            return due.show(folder, date, out, timeout_us, as_json)
        if balance is not None:
            return _show_balance(folder, balance, timeout_us, as_json)
        if receipt is not None:
            return _show_receipt(folder, receipt, timeout_us, as_json)
    except TimeoutError as error:
        output.note(str(error))
        if as_json:
            output.write_json({"height": None, "exit_code": int(ExitCode.LIVENESS)})
        return ExitCode.LIVENESS
    shown: set[int] = set()  # the tickets whose results were printed as they arrived

    def show(client: OperatorClient, intent: Intent) -> None:
        if not as_json and (file is not None or len(client.call) > 1):
            output.line(result_line(sender, client.result_of(intent)))
            shown.add(intent.ticket)

    with refuse_file_errors("Nothing was sent: free some space, and run the command again"):
        sender, cosigner_folders = Folder(folder), [Folder(other) for other in cosigners]
        orders = None if file is None else read_orders(sender, file)
        if orders == []:
            return _report_empty_file(sender, file, as_json)
        if sign is not None:
            return request_file.show_and_sign_request(sender, sign, ask=not yes)
        if transaction is not None:
            orders = [_typed_order(sender, transaction, body, reference)]
        for order in orders or ():
            for warning in order.warnings:
                output.note(f"Warning: {warning}.")
        if request is not None:
            operation = orders[0].operation if orders else None
            return request_file.write_or_show_request(sender, request, operation, timeout_us)
        if send:
            orders = [Order(RequestFile.read(sender, send).operation())]
        if abandon:
            with OperatorClient.opened(sender, client_role(sender, ())) as client:
                client.abandon()
        else:
            client = submit(
                sender,
                orders,
                cosigner_folders,
                timeout_us,
                on_result=show,
                without=without,
                on_warning=_warn_of_validators,
            )
    is_list = file is not None or len(client.call) > 1
    code = _report_results(client, shown, is_list=is_list, abandoned=abandon, as_json=as_json)
    # A failure to print must not change the exit code. A script would take that for a failed
    # payment, and pay again.
    if lost := standard_streams.take_output_error():
        again = f"{output.invocation()} submit {sender.quoted}"
        output.note(f"Can't write the result: {lost.strerror}. To see it, run: {again}")
    return code


def _typed_order(sender: Folder, transaction: str, body: str, reference: str | None) -> Order:
    """Builds the order for TYPE and ``--body``. KEY_ROTATE needs no body: one is generated."""
    from chainsim.processes.deployed.keys import rotation_body
    from chainsim.processes.deployed.orders import order_of

    if transaction.upper() == "KEY_ROTATE" and not body:
        body = rotation_body(sender)
    return order_of(sender, transaction, body, reference)


def _report_empty_file(sender: Folder, file: Path | None, as_json: bool) -> int:
    if as_json:
        output.write_json({"party": sender.id, "results": [], "exit_code": 0})
    else:
        output.write(f"{file} has no transactions, so nothing was sent.\n")
    return ExitCode.OK


def _warn_of_validators(warning: str) -> None:
    """Prints a warning about a change of the validator set, in time for the user to cancel it."""
    output.note(f"Warning: {warning}.\nSending in a few seconds; press Ctrl-C to send nothing.")


def _report_results(
    client: OperatorClient, shown: set[int], *, is_list: bool, abandoned: bool, as_json: bool
) -> int:
    """Prints a submission's results, except the tickets in ``shown``; returns the exit code.

    - ``0``: Every transaction is final, with the code ``OK``. A queued payment may still be unpaid.
    - ``1``: A transaction is final, but the ledger refused it. With ``E_DUP`` (duplicate), an
      earlier call may have paid.
    - ``2``: Wrong usage or a full disk; nothing was sent.
    - ``4``: ``--timeout`` expired, the disk filled up during the call, or ``--receipt`` found
      nothing. If the request was sent, it may still take effect.
    - ``70``: The disk failed; the request may take effect.
    - ``130``: Ctrl-C ended the wait; the request may take effect.
    """
    sender = client.folder
    results = client.results if is_list else [client.result]
    codes = [result.code for result in results]
    if client.failure is not None:
        output.note(f"Can't write in {sender.path}: {client.failure.strerror}.")
        is_full = client.failure.errno in DISK_FULL
        if is_full and client.is_new and not client.call:
            raise Refused("nothing was sent: free some space, and run the command again")
        if None in codes or not codes:
            again = f"{output.invocation()} submit {sender.quoted}"
            output.note(f"The request may take effect. Fix the disk, then run: {again}")
            return ExitCode.LIVENESS if is_full else ExitCode.INTERNAL
    if None not in codes:
        code = ExitCode.OK if set(codes) == {"OK"} else ExitCode.EXPECTATION
    elif abandoned or not client.call:
        code = ExitCode.OK
    else:
        code = ExitCode.INTERRUPTED if client.interrupted else ExitCode.LIVENESS
    if as_json:
        result_dicts = [_as_dict(result) for result in results]
        fields = {"results": result_dicts} if is_list else result_dicts[0]
        output.write_json({"party": sender.id, **fields, "exit_code": int(code)})
    elif not client.call and codes == [None]:
        output.write(f"{sender.quoted} has no record of a request.\n")
    elif is_list:
        output.write(results_text(client, results, shown))
    else:
        text = f"{result_text(client, results[0])}\n{describe_transaction(sender, results[0])}"
        output.write(text.rstrip() + earlier_use_text(sender, results[0], "\n") + "\n")
        paid = results[0] if results[0].first is None else results[0].first
        output.write(queued_payment_text(paid, client.payments.get(paid.number)))
    # If a result is missing, say why the client couldn't connect (its `obstacle`), unless the text
    # above has said so. `is_retired` means that a successor network has replaced this one.
    lacks_result = any(
        result.is_open or (client.is_new and result.number is None and not result.code)
        for result in results
    )
    is_obstacle_shown = not (is_list or as_json) and client.is_new and results[0].number is None
    if (
        ((lacks_result and not abandoned) or client.is_retired)
        and client.obstacle
        and not is_obstacle_shown
    ):
        output.note(f"Not connected: {client.obstacle}")
    advice = [refusal_advice(client, intent) for intent in client.call]
    for note in dict.fromkeys(filter(None, advice)):
        output.note(note)
    return code


def _as_dict(result: Result) -> dict[str, Any]:
    first = None if result.first is None else _as_dict(result.first)
    return msgspec.structs.asdict(result) | {"first": first}


def _show_balance(folder: Path, account: str, timeout_us: int, as_json: bool) -> int:
    from chainsim.processes.deployed import reading
    from chainsim.processes.deployed.folder import Folder

    with refuse_file_errors():
        party = Folder(folder)
        balance = reading.once(party, lambda client: reading.balance(client, account, timeout_us))
    if as_json:
        answer = msgspec.structs.replace(balance, first_assets=())
        output.write_json({**msgspec.to_builtins(answer), "exit_code": 0})
        return ExitCode.OK
    output.write(
        f"{balance.account} at height {balance.height}:{'' if balance.holdings else ' empty'}\n"
    )
    units = genesis_units(party.spec.genesis)
    for holding in balance.holdings:
        parts = {name: getattr(holding, name) for name in PARTITIONS}
        shown = (f"{units.text(n, holding.asset)} {name}" for name, n in parts.items() if n)
        output.write(f"  {', '.join(shown)}\n")
    return ExitCode.OK


def _show_receipt(folder: Path, key: str, timeout_us: int, as_json: bool) -> int:
    from chainsim.processes.deployed import reading
    from chainsim.processes.deployed.folder import Folder

    with refuse_file_errors():
        party = Folder(folder)
        lookup = reading.once(
            party, lambda client: reading.receipt(client, key, timeout_us, or_number=True)
        )
    if lookup.unanswered:
        output.note(lookup.unanswered)
    result = lookup.receipt
    code = ExitCode.OK if result else ExitCode.EXPECTATION
    code = ExitCode.LIVENESS if result is None else code
    if as_json:
        fields = None if result is None else _as_dict(result)
        answer = {"height": lookup.height, "receipt": fields, "unanswered": lookup.unanswered}
        output.write_json({**answer, "exit_code": int(code), "found_by": lookup.found_by})
    elif result is None:
        output.write(f"At height {lookup.height}, no receipt of {party.id} was found for {key}.\n")
    else:
        source = "In this folder's record" if lookup.unanswered else f"At height {lookup.height}"
        text = (
            f"{source}: {final_text(party, result)}\n{describe_transaction(party, result).strip()}"
        )
        output.write(text.rstrip() + "\n" + queued_payment_text(result, lookup.payment))
        if key.isdecimal():  # Digits could be a reference or a request number.
            kind = "a reference" if lookup.found_by == "reference" else "a request number"
            output.write(f"{key} was found as {kind}.\n")
    return code
