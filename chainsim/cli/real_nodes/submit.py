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
from typing import TYPE_CHECKING, Any, Final

import msgspec
import rich_click as click

from chainsim.cli.common import options, output
from chainsim.cli.common.options import FOLDER, duration, refuse_file_errors
from chainsim.cli.real_nodes import due, request_file
from chainsim.support import standard_streams
from chainsim.support.exit_codes import DISK_FULL, ExitCode, Refused
from chainsim.support.text.amounts import genesis_units
from chainsim.support.text.quantities import seconds
from chainsim.support.text.receipts import readable
from nodes.ledger.conventions.currencies import PKR, commodity_unit
from nodes.ledger.outcomes.later_rules import upgrade_advice
from nodes.ledger.transactions import decode
from nodes.ledger.values.records import PARTITIONS

if TYPE_CHECKING:
    from chainsim.processes.deployed.folder import Folder
    from chainsim.processes.deployed.intents import Intent
    from chainsim.processes.deployed.orders import Order
    from chainsim.processes.deployed.queries import PaymentState
    from chainsim.processes.deployed.submit import OperatorClient, Result

PAYMENT_STATES: Final = {
    "QUEUED": "not paid so far. Ask again with --receipt, or withdraw it with PAYMENT_CANCEL",
    "SETTLED": "the cash has moved",
    "CANCELLED": "it was not paid, and never will be",
    "EXPIRED": "it was not paid, and never will be",
}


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
    an amount  of a series: "100.00 USD BOND", or in minor units, "10000 BOND"

    --receipt also takes the number of a recent request. If validators don't answer, it shows the
    result that the folder has stored, and says why.

    --due --out writes the steps that need no further input, up to the first DAY_OPEN that the party
    can't send. To retry a refused step, write a new file: the old one reuses its references, and
    returns the same refusal.
    """

    from chainsim.processes.deployed.cosigning.request_file import RequestFile
    from chainsim.processes.deployed.folder import Folder
    from chainsim.processes.deployed.orders import Order, read_orders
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
            output.line(_list_line(sender, client.result_of(intent)))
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
            return request_file.write_or_show_request(sender, request, operation)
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
        output.write(_list_text(client, results, shown))
    else:
        text = f"{_result_text(client, results[0])}\n{_describe(sender, results[0])}"
        output.write(text.rstrip() + _earlier_transaction_text(sender, results[0], "\n") + "\n")
        paid = results[0].first or results[0]
        output.write(_payment_text(paid, client.payments.get(paid.number)))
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
    for note in dict.fromkeys(filter(None, (_remedy(client, intent) for intent in client.call))):
        output.note(note)
    return code


def _remedy(client: OperatorClient, intent: Intent) -> str:
    """Returns advice on how to proceed after a refused transaction, or "" if there is none.

    A duplicate (E_DUP) gets no advice to send it again, since an earlier call may have paid."""
    folder, result, sent = client.folder, client.result_of(intent), decode(intent.operation)
    if sent is None or result.code in (None, "OK", "E_DUP"):
        return ""
    if (sent.type, result.code) == ("RULES_UPGRADE", "E_SCHEMA"):
        return "RULES_UPGRADE gets E_SCHEMA unless a quorum of validators signs it."
    if result.repeated or not client.is_new:  # an old refusal, whose cause may be gone
        again = "a new reference" if result.reference else "a new call or request file"
        return (
            f"The refusal of {sent.type} is the result of an earlier call; {again} sends it again."
        )
    needed = upgrade_advice(folder.spec.genesis, folder.id, sent, result.detail)
    return needed and f"{sent.type}: {needed}, signed by a quorum of validators."


def _payment_text(result: Result, payment: PaymentState | None) -> str:
    """A line that says whether a queued payment was paid; empty for any other result."""
    if not result.is_queued:
        return ""
    text = "OK means accepted into the queue, not that it was paid."
    if payment is None:
        return f"{text} Its id and status are unknown: ask with --receipt.\n"
    return f"{text} Payment {payment.id} is {payment.status}: {PAYMENT_STATES[payment.status]}.\n"


def _list_line(folder: Folder, result: Result) -> str:
    """The line for one of several results."""
    if result.code:
        text = _final_text(folder, result)
    elif result.is_left_out:
        text = f"No effect: request {result.number} was sent, but {result.detail}"
    else:
        text = "Not sent" if result.number is None else f"No result for request {result.number}"
    return f"{text}; {_describe(folder, result)}{_earlier_transaction_text(folder, result, '. ')}"


def _earlier_transaction_text(folder: Folder, result: Result, separator: str) -> str:
    """Describes the earlier transaction that used the same reference; empty if there is none."""
    if (first := result.first) is None:
        return ""
    unknown = "" if first.type else "; no validator supplied its fields, so it may be this one"
    return f"{separator}The reference was used for: {_list_line(folder, first)}{unknown}"


def _as_dict(result: Result) -> dict[str, Any]:
    return msgspec.structs.asdict(result) | {"first": result.first and _as_dict(result.first)}


def _list_text(client: OperatorClient, results: list[Result], shown: set[int]) -> str:
    """The lines of the results that are not yet ``shown``, and the totals of all."""
    rest = (
        result
        for intent, result in zip(client.call, results, strict=True)
        if intent.ticket not in shown
    )
    lines = [_list_line(client.folder, result) for result in rest]
    ok = sum(result.ok for result in results)
    final = sum(result.code is not None for result in results)
    earlier = sum(result.repeated and result.code is not None for result in results)
    lines.append(
        f"{len(results):,} transactions: {ok:,} OK, {final - ok:,} refused, "
        f"{len(results) - final:,} without a result; {earlier:,} were sent by an earlier call."
    )
    if any((result.first or result).is_queued for result in results):
        lines.append("For PAYMENT_QUEUE, OK means queued: --receipt REFERENCE says if it was paid.")
    if final < len(results):
        lines.append("Submit the same file again to resume; nothing takes effect twice.")
    return "\n".join(lines) + "\n"


def _result_text(client: OperatorClient, result: Result) -> str:
    """Says what became of a single transaction and, without a result, what the user can do."""
    folder = client.folder
    request = f"request {result.number} of {folder.id}"
    if result.code is not None:
        return _final_text(folder, result)
    if result.number is None:
        if not client.is_new:
            return "The last call sent nothing, so this transaction had no effect. Submit it again:"
        return f"Nothing was sent: {client.obstacle or 'the call ended first'}"
    if result.is_left_out:
        return f"No effect: {request} was sent, but {result.detail}. Submit it again:"
    if client.is_retired:
        return (
            f"No result for {request}: only the successor network can tell whether it took effect."
        )
    if result.detail:
        return f"No result for {request}: {result.detail}, and may have taken effect."
    if not client.user.signed_us:
        return f"No result for {request}: its file is lost. Check the chain, then use --abandon."
    return (
        f"No result yet for {request}; reached {', '.join(client.reached) or 'no validator'}.\n"
        f"It may still take effect. Wait for it: {output.invocation()} submit {folder.quoted}"
    )


def _final_text(folder: Folder, result: Result) -> str:
    """Describes a result that has a code."""
    if result.number is None:
        return f"{result.code}: nothing was sent: {result.detail}"
    if result.height is None and result.first:
        return f"{result.code}: request {result.number} had no effect: {result.detail}"
    what = "is final" if result.ok else "was refused"
    text = f"{result.code}: request {result.number} of {folder.id} {what} in block {result.height}"
    if result.chain not in ("", folder.spec.genesis.hash.hex()):
        text += " of an earlier chain"
    if result.repeated:
        text += " (sent by an earlier call)"
    elif result.latency_us is not None:
        text += f", after {seconds(result.latency_us)}"
    units = genesis_units(folder.spec.genesis)
    detail = readable(result.detail, units, _asset_of(result.body), result.type)
    return text + f": {detail}".rstrip(": ")


def _describe(folder: Folder, result: Result) -> str:
    """Describes, on one line, the transaction that a result belongs to."""
    reference = f" (reference {result.reference})" if result.reference else ""
    fields = _fields_text(result.body, folder, _asset_of(result.body))
    return f"{result.type} {fields}".strip() + reference


def _asset_of(body: dict[str, Any]) -> str:
    """Returns the asset that the plain numbers in a transaction ``body`` are amounts of, such as a
    currency or a bond series. It is empty if the body names none."""
    if "denomination" in body:  # the transaction defines a new series
        return commodity_unit(body.get("metal", ""), body.get("unit")) or body.get("currency", PKR)
    money = body.get("amount")
    asset = money.get("asset") if isinstance(money, dict) else ""
    return str(asset or body.get("series") or body.get("scope") or "")


def _fields_text(fields: dict[str, Any], folder: Folder, subject: str) -> str:
    from chainsim.processes.deployed.cosigning.request_text import AMOUNTS, block_time

    def field(key: str, value: Any) -> str:
        if key.endswith("_us") and isinstance(value, int):
            return f"{key.removesuffix('_us')} = {block_time(folder, value)}"
        if key in AMOUNTS and isinstance(value, int):
            value = {"asset": subject, "amount": value}
        return f"{key} = {_value_text(value, folder, subject)}"

    return ", ".join(field(key, value) for key, value in fields.items())


def _value_text(value: Any, folder: Folder, subject: str) -> str:
    if isinstance(value, dict):
        if value.keys() == {"asset", "amount"}:
            return genesis_units(folder.spec.genesis).text(value["amount"], value["asset"])
        return f"{{{_fields_text(value, folder, subject)}}}"
    if isinstance(value, list):
        return f"[{', '.join(_value_text(item, folder, subject) for item in value)}]"
    return str(value) if str(value).isprintable() and value != "" else repr(value)


def _show_balance(folder: Path, account: str, timeout_us: int, as_json: bool) -> int:
    from chainsim.processes.deployed import reading
    from chainsim.processes.deployed.folder import Folder

    with refuse_file_errors():
        party = Folder(folder)
        balance = reading.once(party, lambda client: reading.balance(client, account, timeout_us))
    if as_json:
        output.write_json({**msgspec.to_builtins(balance), "exit_code": 0})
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
    code = ExitCode.OK if result and result.ok else ExitCode.EXPECTATION
    code = ExitCode.LIVENESS if result is None else code
    if as_json:
        fields = result and _as_dict(result)
        answer = {"height": lookup.height, "receipt": fields, "unanswered": lookup.unanswered}
        output.write_json({**answer, "exit_code": int(code), "found_by": lookup.found_by})
    elif result is None:
        output.write(f"At height {lookup.height}, no receipt of {party.id} was found for {key}.\n")
    else:
        source = "In this folder's record" if lookup.unanswered else f"At height {lookup.height}"
        text = f"{source}: {_final_text(party, result)}\n{_describe(party, result).strip()}"
        output.write(text.rstrip() + "\n" + _payment_text(result, lookup.payment))
        if key.isdecimal():  # Digits could be a reference or a request number.
            kind = "a reference" if lookup.found_by == "reference" else "a request number"
            output.write(f"{key} was found as {kind}.\n")
    return code
