"""Words each transaction and system receipt as one line of business, which all outputs share.

A line says what the sender asked for. Only an accepted transaction "pays"; any other "asks to pay".
A queued payment, a bid or a trade ends later, so its line never says that value moved.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping
from decimal import Decimal
from functools import cache
from typing import Final

import msgspec

from chainsim.support.text.accounts import account_label
from chainsim.support.text.foreign import one_line
from chainsim.support.text.quantities import plural
from chainsim.support.text.subjects import Subjects
from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import OUNCES
from nodes.ledger.outcomes.custody import is_move
from nodes.ledger.request_checks.references import shown_code
from nodes.ledger.values import receipts
from nodes.ledger.values.codes import OK
from scenarios.market.genesis_spec import plain_role

_BID: Final = "for {amount} in auction {auction}[ at a price of {price_e4}][ at {rate_e4} %]"
_FROZEN: Final = "[{amount} in ][{account}][all accounts of {party}][, citing {order}]"

LINES: Final = {
    "ACCOUNT_OPEN": "open account {id} for {owner}",
    "ASSET_REGISTER": "register asset {id}, worth {value}",
    "AUCTION_ALLOT": "allot auction {auction} to {allotments:bid}",
    "AUCTION_CLOSE": "close auction {auction}, accepting {amount} at a cut-off of {cutoff_e4}",
    "AUCTION_OPEN": "open auction {id} for {target}",
    "AUCTION_SETTLE": "run the settlement of auction {auction}",
    "BID": f"bid {_BID}",
    "BID_COMMIT": "submit sealed bid {reference} in auction {auction}",
    "BID_REVEAL": f"reveal a bid {_BID}",
    "CASH_BURN": "burn {amount} in {account}",
    "CASH_MINT": "mint {amount} into {account}",
    "CLAIM_ADD": "grant {subject} the credential {topic}[ for {scope}][, up to {amount}]",
    "CLAIM_REVOKE": "revoke the credential {topic} of {subject}[ for {scope}]",
    "COLLATERAL_SET": "value {series} as collateral at {value_e4}, less {haircut_e4} %",
    "COMMODITY_MINT": "mint {amount} into {account}",
    "COMMODITY_REDEEM": "withdraw {amount} in {account} from the vault",
    "COUPON_DECLARE": "declare coupon {number} of {series}",
    "COUPON_PAY": "pay coupon {number} of {series}[ to at most {limit:account}]",
    "CREDIT_DRAW": "draw credit against {series}[, pledging {face}]",
    "CREDIT_REPAY": "repay [{amount} of ]its credit in {currency}",
    "DAY_OPEN": "open the business day {date}",
    "DVP_ACCEPT": "accept trade {id}",
    "DVP_CANCEL": "cancel trade {id}",
    "DVP_MATCH": "agree to trade {id}",
    "DVP_PROPOSE": "propose trade {id} to {counterparty}: {delivery} against {payment}",
    "DVP_SETTLE": "settle trade {id}",
    "EVIDENCE": "submit evidence against a validator[, for its removal{propose_removal}]",
    "FORCED_TRANSFER": "force a transfer of {amount} from {source} to {target}[, citing {order}]",
    "FREEZE": f"freeze {_FROZEN}",
    "FX_FIX": "set the exchange rate of {date} to {rate_e4}[ {currency}] per USD",
    "GOAML_ATTEST": "attest that {party} is registered with goAML",
    "HOLIDAYS_ADD": "add {dates:holiday} to the calendar",
    "KEY_RECOVER": "replace the key of {party}",
    "KEY_ROTATE": "replace its own key",
    "LICENCE_SET": "set the licence of {party} to {state}",
    "MINTER_AUTHORISE": "authorise {party} to mint up to a supply of {limit}",
    "MINTER_REVOKE": "revoke the authority of {party} to mint {currency}",
    "NOOP": "use up a request number",
    "OFFER_CLOSE": "close offer {offer}[, cancelling it{cancel}]",
    "OFFER_OPEN": "open [buy-back {buyback}][direct {direct}]offer {id} for {amount}"
    " at a price of {price_e4}",
    "OFFER_SETTLE": "run the settlement of offer {offer}[ for at most {limit:order}]",
    "PARTY_BAR": "bar {party} from the market[, citing {order}]",
    "PARTY_READMIT": "readmit {party} to the market[, citing {order}]",
    "PARTY_REGISTER": "register {id}[ ({name})] with the role {role}",
    "PAUSE": "pause the ledger",
    "PAYMENT_CANCEL": "cancel queued payment {id}",
    "PAYMENT_QUEUE": "queue a[n urgent{urgent}] payment of {amount}[ from {source:foreign}]"
    " to {target:owner}",
    "PRICE_FIX": "set the price of {metal} on {date} to {price_e4}",
    "RATE_FIX": "set the reference rate of coupon {number} of {series} to {rate_e4} %",
    "REDEEM": "redeem {series}[ in at most {limit:account}]",
    "REGULATIONS_COMMENCE": "put the regulations in force",
    "RULES_UPGRADE": "upgrade the ledger's rules to version {version}",
    "SECP_INCORPORATE": "record that {party} has incorporated its subsidiary",
    "SECURITIES_CANCEL": "cancel {amount} in {account}",
    "SERIES_DEFINE": "define series {id} ({instrument})",
    "SUBSCRIBE": "order {amount} in offer {offer}[ for {securities_account:foreign}]",
    "TAX_RATE_SET": "set the withholding tax of {party} on {series} to {rate_e4} %",
    "TENDER": "tender {amount} in offer {offer}[ from {securities_account:foreign}]",
    "TRANSFER": "pay {target:owner} {amount}[ from {source:foreign}]",
    "UNFREEZE": f"lift its freeze of {_FROZEN}",
    "UNPAUSE": "end the ledger's pause",
    "VALIDATOR_UPDATE": "schedule a change of validators: {change} {validator}",
    "VAULT_ATTEST": "attest {bars:bar} for {series}",
}
"""The template of each transaction type. It begins with a verb whose third person adds an "s".

``{field}`` is a field of the body, and a part in brackets is left out unless its fields are set.
After a colon, ``owner`` gives an account's owner, ``foreign`` treats the sender's own account as
unset, and any other word is the noun of a count.
"""
_DELIVERY: Final = "transfer {amount}[ from {source:foreign}] to {target:owner}"
"""The template of a TRANSFER of securities."""
_MOVE: Final = "move {amount} from {source} to {target}"
"""The template of a transfer to its owner's new custodian."""
_LOTS: Final = "attest {bars:lot} of {series}"
"""The template of a VAULT_ATTEST of anything but ounces of metal."""

SYSTEM_LINES: Final = {
    receipts.DVP_EXPIRE: "trade {dvp} expires unsettled",
    receipts.DVP_SETTLE: "matched trade {dvp} settles",
    receipts.EPOCH_END: "the validators of epoch {epoch} take over after this block",
    receipts.NETTING: "the ledger posts the net amounts of {payments}",
    receipts.PAYMENT_EXPIRE: "the queued payment of {amount} from {source} to {target} expires",
    receipts.PAYMENT_SETTLE: "the queued payment of {amount} from {source} to {target} settles",
    receipts.VALIDATOR_REMOVAL: "the ledger schedules the removal of validator {validator}",
}
"""The template of each type of system receipt, with the names in the receipt's data."""

_PART: Final = re.compile(r"\[([^]]*)]|([^[]+)")
_FIELD: Final = re.compile(r"{(\w+)(?::(\w+))?}")
_QUANTITIES: Final = ("amount", "face", "target")
"""The fields in which an integer counts minor units of the transaction's asset."""
_STORED: Final = msgspec.json.Decoder(tx.Transaction)


def stored_transaction(body: str, type_name: str) -> tx.Transaction | None:
    """Decode a row of the table ``transactions``; None if the ledger could not read it."""
    try:
        transaction = _STORED.decode(body)
    except (msgspec.DecodeError, ValueError, OverflowError, RecursionError):
        return None
    # JSON has no bytes, so an operation that was malformed on the wire may be valid here.
    return transaction if transaction.type == type_name else None


def transaction_line(
    sender: str, body: tx.Body | None, subjects: Subjects, *, is_accepted: bool, name: str = ""
) -> str:
    """A transaction as ``bank-a pays bank-b 227.55 PKR``. ``body`` is None if it is malformed, and
    ``is_accepted`` says whether its receipt is known to be OK. ``name`` is shown for the sender."""
    actor = name or sender
    if body is None:
        return one_line(f"{actor} sends an operation that the ledger cannot read")
    template = LINES[tx.TYPES[type(body)]]
    if isinstance(body, tx.Transfer) and body.amount.asset in subjects.units.series:
        template = _DELIVERY
    if is_move(body, subjects.owners.get):
        template = _MOVE
    if isinstance(body, tx.VaultAttest) and subjects.units.series.get(body.series) != OUNCES:
        template = _LOTS
    verb, parts = _parsed(template)
    line = f"{actor} {verb}s " if is_accepted else f"{actor} asks to {verb} "
    for text, fields, is_optional in parts:
        values = [_field(body, key, form, sender, subjects) for key, form in fields]
        if None not in values:
            line += text.format(*values)
        elif not is_optional:  # a sender may leave a name empty
            line += text.format(*('""' if value is None else value for value in values))
    return one_line(line)


@cache
def _parsed(template: str) -> tuple[str, list[tuple[str, list[tuple[str, str]], bool]]]:
    """A template's verb, and each part as (format string, fields with forms, is optional)."""
    verb, rest = template.split(" ", 1)
    parts = []
    for optional, required in _PART.findall(rest):
        part = optional or required
        parts.append((_FIELD.sub("{}", part), _FIELD.findall(part), bool(optional)))
    return verb, parts


def _field(body: tx.Body, name: str, form: str, sender: str, subjects: Subjects) -> str | None:
    """A field of a body in words: None if it isn't set, and empty for a flag that is."""
    value = getattr(body, name)
    if isinstance(value, bool):
        return "" if value else None
    if value in (None, msgspec.UNSET, ""):
        return None
    if form == "owner":
        owner = subjects.owners.get(value, sender)
        # Between a party's own accounts, only the account says where the amount goes.
        return account_label(value, subjects.owners) if owner == sender else owner
    if form == "foreign" and subjects.owners.get(value) == sender:
        return None
    if isinstance(value, str) and name.endswith(("source", "target", "account")):
        return account_label(value, subjects.owners)
    if form:
        return plural(value if isinstance(value, int) else len(value), form)
    if isinstance(value, tx.Leg):
        giver = subjects.owners.get(value.source, value.source)
        return f"{subjects.units.text(value.amount.amount, value.amount.asset)} from {giver}"
    if isinstance(value, tx.Money):
        return subjects.units.text(value.amount, value.asset)
    if name == "role" and value != "validator":  # its alias "client" would mislead here
        return plain_role(value)
    if name.endswith("_e4"):
        return f"{Decimal(value) / 10_000:,f}"
    if name in _QUANTITIES and isinstance(value, int):
        return subjects.units.text(value, subjects.asset_of(body))
    return str(value)


def system_line(type_name: str, data: Mapping[str, str], subjects: Subjects) -> str:
    """Describes an action of the ledger itself, from the type and the data of a system receipt."""
    if type_name not in SYSTEM_LINES:
        return one_line(f"the ledger records {type_name}")
    fields = defaultdict(lambda: "(unknown)", data)
    if fields["amount"].isdecimal():
        fields["amount"] = subjects.units.text(int(fields["amount"]), fields["asset"])
    if fields["payments"].isdecimal():
        fields["payments"] = plural(int(fields["payments"]), "queued payment")
    payer, payee = (subjects.owners.get(fields[end], fields[end]) for end in ("source", "target"))
    if payer == payee:
        payer, payee = (account_label(fields[end], subjects.owners) for end in ("source", "target"))
    fields.update(source=payer, target=payee)
    return one_line(SYSTEM_LINES[type_name].format_map(fields))


def refusal_line(code: str, detail: str, body: tx.Body | None, subjects: Subjects) -> str:
    """Why the ledger refused a transaction, with the detail in major units; empty for OK."""
    if code == OK:
        return ""
    from chainsim.support.text.receipts import explained
    from chainsim.support.text.refusals import limit_in, refusal

    readable = explained(detail, body, subjects)
    return one_line(refusal(shown_code(code, detail), readable, limit_in(detail)))
