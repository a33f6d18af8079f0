"""Words the results of ``chainsim submit``: what became of a transaction, and what to do next.

A *call* is one invocation of that command, and ``client.is_new`` is false if it only resumes an
earlier one. A *reference* is the user's idempotency key. If it was used before, ``Result.first`` is
the result of that earlier transaction. A ``Result`` has no request ``number`` if nothing was sent,
and no ``code`` until the ledger has answered.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import msgspec

from chainsim.cli.common import output
from chainsim.support.text.amounts import genesis_units
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.quantities import seconds
from chainsim.support.text.settings import describe_settings
from consensus.settings import Settings
from nodes.ledger.outcomes.later_rules import upgrade_advice
from nodes.ledger.transactions import decode

if TYPE_CHECKING:
    from chainsim.processes.deployed.folder import Folder
    from chainsim.processes.deployed.intents import Intent
    from chainsim.processes.deployed.queries import PaymentState
    from chainsim.processes.deployed.submit import OperatorClient, Result

PAYMENT_STATES: Final = {
    "QUEUED": "not paid so far. Ask again with --receipt, or withdraw it with PAYMENT_CANCEL",
    "SETTLED": "the cash has moved",
    "CANCELLED": "it was not paid, and never will be",
    "EXPIRED": "it was not paid, and never will be",
}


def refusal_advice(client: OperatorClient, intent: Intent) -> str:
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


def queued_payment_text(result: Result, payment: PaymentState | None) -> str:
    """A line that says whether a queued payment was paid; empty for any other result."""
    if not result.is_queued:
        return ""
    text = "OK means accepted into the queue, not that it was paid."
    if payment is None:
        return f"{text} Its id and status are unknown: ask with --receipt.\n"
    return f"{text} Payment {payment.id} is {payment.status}: {PAYMENT_STATES[payment.status]}.\n"


def result_line(folder: Folder, result: Result) -> str:
    """The line for one of several results."""
    if result.code:
        text = final_text(folder, result)
    elif result.is_left_out:
        text = f"No effect: request {result.number} was sent, but {result.detail}"
    else:
        text = "Not sent" if result.number is None else f"No result for request {result.number}"
    return f"{text}; {describe_transaction(folder, result)}{earlier_use_text(folder, result, '. ')}"


def earlier_use_text(folder: Folder, result: Result, separator: str) -> str:
    """Describes the earlier transaction that used the same reference; empty if there is none."""
    if (first := result.first) is None:
        return ""
    unknown = "" if first.type else "; no validator supplied its fields, so it may be this one"
    return f"{separator}The reference was used for: {result_line(folder, first)}{unknown}"


def results_text(client: OperatorClient, results: list[Result], shown: set[int]) -> str:
    """The lines of the results that are not yet ``shown``, and the totals of all."""
    rest = (
        result
        for intent, result in zip(client.call, results, strict=True)
        if intent.ticket not in shown
    )
    lines = [result_line(client.folder, result) for result in rest]
    ok = sum(result.ok for result in results)
    final = sum(result.code is not None for result in results)
    earlier = sum(result.repeated and result.code is not None for result in results)
    lines.append(
        f"{len(results):,} transactions: {ok:,} OK, {final - ok:,} refused, "
        f"{len(results) - final:,} without a result; {earlier:,} were sent by an earlier call."
    )
    originals = (result if result.first is None else result.first for result in results)
    if any(result.is_queued for result in originals):
        lines.append("For PAYMENT_QUEUE, OK means queued: --receipt REFERENCE says if it was paid.")
    if final < len(results):
        lines.append("Submit the same file again to resume; nothing takes effect twice.")
    return "\n".join(lines) + "\n"


def result_text(client: OperatorClient, result: Result) -> str:
    """Says what became of a single transaction and, without a result, what the user can do."""
    folder = client.folder
    request = f"request {result.number} of {folder.id}"
    if result.code is not None:
        return final_text(folder, result)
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


def final_text(folder: Folder, result: Result) -> str:
    """Describes a result that has a code."""
    from chainsim.processes.deployed.result_wording import reworded

    if result.number is None:
        return f"{result.code}: nothing was sent: {result.detail}"
    if result.height is None and result.first is not None:
        return f"{result.code}: request {result.number} had no effect: {result.detail}"
    what = "is final" if result.ok else "was refused"
    text = f"{result.code}: request {result.number} of {folder.id} {what} in block {result.height}"
    if result.chain not in ("", folder.spec.genesis.hash.hex()):
        text += " of an earlier chain"
    if result.repeated:
        text += " (sent by an earlier call)"
    elif result.latency_us is not None:
        text += f", after {seconds(result.latency_us)}"
    return text + f": {reworded(folder.spec.genesis, result).detail}".rstrip(": ")


def describe_transaction(folder: Folder, result: Result) -> str:
    """Describes, on one line, the transaction that a result belongs to."""
    from chainsim.processes.deployed.result_wording import asset_of

    reference = f" (reference {result.reference})" if result.reference else ""
    fields = _fields_text(result.body, folder, asset_of(result.body))
    return f"{result.type} {fields}".strip() + reference


def _fields_text(fields: dict[str, Any], folder: Folder, subject: str) -> str:
    from chainsim.processes.deployed.cosigning.request_text import AMOUNTS, block_time

    def field(key: str, value: Any) -> str:
        if key == "settings":  # its times are durations, not block times
            return sanitise_line(describe_settings(msgspec.convert(value, Settings)))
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
