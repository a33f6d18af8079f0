"""Defines ``Part``, one transaction of a verb, and builds the parts that several verbs share.

A *verb* is one action in a scenario, such as ``{ freeze = "bob" }``; its *subject* is the value
after its name. Ledger roles: ``sbp`` is the central bank, ``pvara`` the licensor of exchanges, and
``mof`` the ministry of finance.
"""

import datetime
from hashlib import sha256
from typing import Final

import msgspec

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR, MINISTRY, Series
from scenarios.errors import did_you_mean, quoted
from scenarios.values.derived_ids import MAX_ID_LENGTH, opening_ids
from scenarios.verbs.names import Names
from scenarios.verbs.spec import LEDGER, Fallback, Lane, Need, Verb, VerbError

FREEZE_ORDER: Final = "freeze"
"""The order reference of a freeze that states none, by which ``unfreeze`` finds it."""
_AUTHORITIES: Final = (LICENSOR, CENTRAL_BANK, MINISTRY)
"""The ledger roles of which two must sign a halt, in the order in which a co-signer is sought. The
ministry comes last, because it trades, and a signer's own business waits for the order."""


class Part(msgspec.Struct, frozen=True):
    """One transaction of a verb."""

    sender: str
    body: tx.AnyBody
    cosigners: tuple[str, ...] = ()
    at_us: int = 0
    """The earliest time for the transaction. The planner replaces it by the planned time."""
    undo: tuple[Part, ...] = ()
    """The transactions that clean up if the verb fails after this one has succeeded."""
    need: Need | None = None
    """The funds that the transaction takes, where its body doesn't state them as a debit."""
    reference: str = ""
    lane: Lane | None = None
    """In a change of custodian: the customer's share to which the transaction belongs."""
    priced_on: datetime.date | None = None
    """The business day for which a trade's proposal was priced, if coupons depend on it."""
    fallback: Fallback | None = None
    """A second account that may pay, if the transaction names a buyer's cash account."""


def travel_hash(travel_data: str) -> bytes:
    """The hash that stands for a payment's ``travel_data`` on the ledger."""
    return sha256(travel_data.encode(errors="surrogatepass")).digest()


def freeze_order(names: Names, verb: Verb, order: type[tx.FreezeOrder | tx.UnfreezeOrder]) -> Part:
    """The order of a ``freeze`` or an ``unfreeze``, on an amount, a party or an account."""
    cited = verb.order or FREEZE_ORDER
    if verb.amount is not None:
        money = names.money(verb.amount, "amount")
        account = names.account(verb.subject, money.asset, verb.kind)
        body = order(account=account.id, amount=money, order=cited)
    elif names.owner(verb.subject, verb.kind) == verb.subject:
        body = order(party=verb.subject, order=cited)
    else:
        body = order(account=verb.subject, order=cited)
    return Part(authority(names, verb), body)


def named_series(names: Names, verb: Verb, *other_words: str) -> Series:
    """The series that follows a verb. Raises ``VerbError`` if there is no such series; its hint may
    also name the ``other_words`` that the verb takes."""
    if verb.subject not in names.series:
        hint = did_you_mean(verb.subject, [*names.series, *other_words])
        raise VerbError(verb.kind, f"unknown series {quoted(verb.subject)}{hint}")
    return names.series[verb.subject]


def trading_order(
    names: Names,
    verb: Verb,
    on_series: type[tx.SeriesHalt | tx.SeriesResume],
    on_ledger: type[tx.Pause | tx.Unpause],
) -> Part:
    """The order of a ``halt`` or a ``resume``, which an authority of another role co-signs."""
    body: tx.AnyBody
    if not verb.is_about_ledger:
        body = on_series(series=named_series(names, verb, LEDGER).id)
    elif LEDGER in names.series:
        raise VerbError(verb.kind, f'"{LEDGER}" means the whole ledger here; rename that series')
    else:
        body = on_ledger()
    sender = authority(names, verb)
    others = [role for role in _AUTHORITIES if role != names.roles[sender]]
    # If the market has no party with any of these roles, ``with_role`` raises for the first.
    role = next((role for role in others if role in names.roles.values()), others[0])
    return Part(sender, body, (names.with_role(role),))


def authority(names: Names, verb: Verb, role: str = CENTRAL_BANK) -> str:
    """The party that ``by`` names, or else the first one with a ledger role."""
    return names.with_role(role) if verb.by is None else names.owner(verb.by, "by")


def first_account_opening(owner: str, opener: str) -> tx.AccountOpen:
    """The opening of a new party's ``ID/cash``. Raises ``VerbError`` if no id is possible."""
    id_ = next(opening_ids(owner, opener, "cash"), "")
    if not id_:
        raise account_id_error("", owner, opener)
    return tx.AccountOpen(id=id_, owner=owner)


def account_id_error(field: str, owner: str, opener: str) -> VerbError:
    """The error for parties whose ids are too long for the id of a new account."""
    parties = owner if owner == opener else f"{owner} or {opener}"
    problem = f"the id of a new account has at most {MAX_ID_LENGTH} characters, and must begin with"
    return VerbError(field, f"{problem} {parties} and a slash; give the party a shorter id")
