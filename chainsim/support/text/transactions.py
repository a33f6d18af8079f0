"""Describes each transaction in one line of text, such as ``bank-a pays bank-b 227.55 PKR``.

All outputs share these lines. A line says what the sender asked for. Only an accepted transaction
"pays"; any other "asks to pay". A queued payment, a bid or a trade ends later, so its line never
says that value moved. A *system receipt* records an action of the ledger itself, and gets a line
too.

Each transaction type has a template, ``LINE``, that begins with a verb, such as ``transfer
{amount}[ from {source:foreign}] to {target:owner}``. ``{field}`` is a field of the transaction, and
a part in brackets is left out unless its fields are set. A *form* may follow a colon:

- ``owner`` shows the account's owner instead of the account.
- ``foreign`` treats the field as unset if the account is the sender's own.
- ``rate`` shows the exchange rate that a fixing gives the currency, by default the home currency.
- Any other word is a noun to count, so that ``{bars:lot}`` gives ``3 lots``.
"""

import re
from collections import defaultdict
from collections.abc import Mapping
from decimal import Decimal
from functools import cache
from typing import Final

import msgspec

from chainsim.support.text.accounts import account_label
from chainsim.support.text.calls import arguments_text, result_text
from chainsim.support.text.exchange_rates import rate_text
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.holder_limits import describe_limit_changes
from chainsim.support.text.quantities import plural
from chainsim.support.text.settings import describe_settings
from chainsim.support.text.subjects import Subjects
from consensus.settings import Settings
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import OUNCES, USD
from nodes.ledger.outcomes.custody import is_move
from nodes.ledger.request_checks.references import shown_code
from nodes.ledger.values import receipts
from nodes.ledger.values.codes import OK
from nodes.ledger.values.next_epoch import NextEpoch
from scenarios.tables.genesis_spec import plain_role

_DELIVERY: Final = "transfer {amount}[ from {source:foreign}] to {target:owner}"
"""The template of a TRANSFER of securities."""
_MOVE: Final = "move {amount} from {source} to {target}"
"""The template of a transfer between an investor's accounts at an old and a new custodian."""
_LOTS: Final = "attest {bars:lot} of {series}"
"""The template of a VAULT_ATTEST (a vault's statement of its stock) for a commodity that isn't
measured in ounces."""

SYSTEM_LINES: Final = {
    receipts.DVP_EXPIRE: "trade {dvp} expires unsettled",
    receipts.DVP_SETTLE: "matched trade {dvp} settles",
    receipts.EPOCH_END: "epoch {epoch} begins after this block",
    receipts.NETTING: "the ledger posts the net amounts of {payments}",
    receipts.PAYMENT_EXPIRE: "the queued payment of {amount} from {source} to {target} expires",
    receipts.PAYMENT_SETTLE: "the queued payment of {amount} from {source} to {target} settles",
    receipts.VALIDATOR_REMOVAL: "the ledger schedules the removal of validator {validator}",
}
"""The template of each type of system receipt, with the names in the receipt's data."""

_PART: Final = re.compile(r"\[([^]]*)]|([^[]+)")
"""Matches a template's optional part (group 1) or required part (group 2)."""
_FIELD: Final = re.compile(r"{(\w+)(?::(\w+))?}")
_QUANTITIES: Final = ("amount", "face", "target")
"""The fields in which an integer counts minor units of the transaction's asset."""
_STORED: Final = msgspec.json.Decoder(tx.Transaction)


def stored_transaction(body: str, type_name: str) -> tx.Transaction | None:
    """Decode the JSON of a transaction in a stored chain's table ``transactions``. Returns None if
    the ledger had found it malformed. ``type_name`` is the type that the ledger recorded."""
    try:
        transaction = _STORED.decode(body)
    except msgspec.DecodeError, ValueError, OverflowError, RecursionError:
        return None
    # A body that was malformed as MessagePack may be valid as JSON, which has no type for bytes.
    # The recorded type tells the two cases apart.
    return transaction if transaction.type == type_name else None


def transaction_line(
    sender: str,
    body: tx.Body | None,
    subjects: Subjects,
    *,
    is_accepted: bool,
    name: str = "",
    result: str = "",
) -> str:
    """A transaction as ``bank-a pays bank-b 227.55 PKR``. ``body`` is None if it is malformed, and
    ``is_accepted`` says whether its receipt is known to be OK. ``name`` is shown for the sender.
    ``result`` is the JSON of what a contract's call returned."""
    actor = name or sender
    if body is None:
        return sanitise_line(f"{actor} sends an operation that the ledger cannot read")
    template = body.LINE
    if isinstance(body, tx.Transfer) and body.amount.asset in subjects.units.series:
        template = _DELIVERY
    if is_move(body, subjects.owners.get):
        template = _MOVE
    if isinstance(body, tx.VaultAttest) and subjects.units.series.get(body.series) != OUNCES:
        template = _LOTS
    verb, parts = _parse_template(template)
    line = f"{actor} {verb}s " if is_accepted else f"{actor} asks to {verb} "
    for text, fields, is_optional in parts:
        values = [_field(body, key, form, sender, subjects) for key, form in fields]
        if None not in values:
            line += text.format(*values)
        elif not is_optional:  # a sender may leave a name empty
            line += text.format(*('""' if value is None else value for value in values))
    if isinstance(body, tx.SeriesRestrict) and (changes := describe_limit_changes(body)):
        # This isn't in the template, which would treat a removed limit (None) as an unset field.
        line += f" to {changes}"
    if result and isinstance(body, tx.ContractCall):
        line += f", which returns {result_text(result, subjects.units)}"
    return sanitise_line(line)


@cache
def _parse_template(template: str) -> tuple[str, list[tuple[str, list[tuple[str, str]], bool]]]:
    """A template's verb, and each part as (format string, fields with forms, is optional)."""
    verb, rest = template.split(" ", 1)
    parts = []
    for optional, required in _PART.findall(rest):
        part = optional or required
        parts.append((_FIELD.sub("{}", part), _FIELD.findall(part), bool(optional)))
    return verb, parts


def _field(body: tx.Body, name: str, form: str, sender: str, subjects: Subjects) -> str | None:
    """Formats the field ``name`` of a transaction in the template's ``form``. Returns None if the
    field isn't set, and an empty string for a true flag."""
    value = getattr(body, name)
    if name == "arguments":
        return arguments_text(value, subjects.units)
    if form == "rate" and isinstance(body, tx.FxFixing):
        return rate_text(body.per_usd, value or subjects.home, USD)
    if isinstance(value, bool):
        return "" if value else None
    if value in (None, msgspec.UNSET, ""):
        return None
    if form == "owner":
        owner = subjects.owners.get(value, sender)
        # If the sender owns this account too, the owner's name would say nothing.
        return account_label(value, subjects.owners) if owner == sender else owner
    if form == "foreign" and subjects.owners.get(value) == sender:
        return None
    if isinstance(value, str) and name.endswith(("source", "target", "account")):
        return account_label(value, subjects.owners)
    if form:
        return plural(value if isinstance(value, int) else len(value), form)
    if isinstance(value, tx.Leg):  # one side of a trade
        giver = subjects.owners.get(value.source, value.source)
        return f"{subjects.units.text(value.amount.amount, value.amount.asset)} from {giver}"
    if isinstance(value, Settings):
        return describe_settings(value) or None
    if isinstance(value, tx.Money):
        return subjects.units.text(value.amount, value.asset)
    if name == "role" and value != "validator":  # plain_role would call that role "client"
        return plain_role(value)
    if name.endswith("_e4"):  # a price or rate in ten-thousandths
        return f"{Decimal(value) / 10_000:,f}"
    if name in _QUANTITIES and isinstance(value, int):
        return subjects.units.text(value, subjects.asset_of(body))
    return str(value)


def system_line(type_name: str, data: Mapping[str, str], subjects: Subjects) -> str:
    """Describes an action of the ledger itself, from the type and the data of a system receipt."""
    if type_name not in SYSTEM_LINES:
        return sanitise_line(f"the ledger records {type_name}")
    fields = defaultdict(lambda: "(unknown)", data)
    if fields["amount"].isdecimal():
        fields["amount"] = subjects.units.text(int(fields["amount"]), fields["asset"])
    if fields["payments"].isdecimal():
        fields["payments"] = plural(int(fields["payments"]), "queued payment")
    payer, payee = (subjects.owners.get(fields[end], fields[end]) for end in ("source", "target"))
    if payer == payee:
        payer, payee = (account_label(fields[end], subjects.owners) for end in ("source", "target"))
    fields.update(source=payer, target=payee)
    line = SYSTEM_LINES[type_name].format_map(fields)
    if type_name == receipts.EPOCH_END:
        settings = NextEpoch.of(data.items()).settings
        if settings.first_leader:
            line += f", led first by {settings.first_leader}"
        if changed := describe_settings(settings):
            line += f", with {changed}"
    return sanitise_line(line)


def refusal_line(code: str, detail: str, body: tx.Body | None, subjects: Subjects) -> str:
    """Says why the ledger refused a transaction, from its receipt's ``code`` and ``detail``.
    Amounts are in major units. Returns an empty string for OK."""
    if code == OK:
        return ""
    from chainsim.support.text.receipts import explain_refusal
    from chainsim.support.text.refusals import limit_in, refusal

    readable = explain_refusal(detail, body, subjects)
    return sanitise_line(refusal(shown_code(code, detail), readable, limit_in(detail)))
