"""The secondary indexes of the ledger's state, with which handlers list entries without a scan.

An index, also called a *group*, has a tuple as its name and sorted ids as its members. For example,
``("holders", "PKR")`` lists the accounts that have a balance in PKR. Indexes are derived from the
state's entries, and are not hashed. An entry's key is a tuple that begins with its *kind*, such as
(BALANCE, account, asset). An ``Instruction`` is a trade, and a *series* is a security.
"""

from bisect import bisect_right, insort
from collections.abc import Iterator
from itertools import islice
from typing import Final

from nodes.ledger.store import kinds
from nodes.ledger.store.kinds import Key
from nodes.ledger.values.market_records import Instruction, Payment
from nodes.ledger.values.records import NO_BALANCE, Account, Balance, Series

GROUPED: Final = frozenset(
    {
        kinds.ACCOUNT,
        kinds.BALANCE,
        kinds.COLLATERAL,
        kinds.CONTRACT_ROW,
        kinds.FREEZE,
        kinds.HOLD,
        kinds.LIVE_OFFER,
        kinds.MARKET_CLAIMS,
        kinds.PARTY,
        kinds.PLACEMENT,
        kinds.RECORDED,
        kinds.SERIES,
        kinds.UPCOMING,
    }
)
"""Kinds whose entries are indexed for as long as they exist."""
TRACKED: Final = frozenset({kinds.DVP, kinds.PAYMENT})
"""Kinds whose entries are indexed according to their status."""

LIVE: Final = ("PROPOSED", "ACCEPTED", "MATCHED")
"""The statuses of trades that may still settle."""

SEPARATOR: Final = "\0"
LAST: Final = "\U0010ffff"
"""A string that sorts after every id."""


def is_deletion(value: object) -> bool:
    """Whether writing ``value`` deletes its key: true for None and a zero balance."""
    return value is None or (type(value) is Balance and value == NO_BALANCE)


def groups_of(key: Key, value: object) -> tuple[tuple[Key, str], ...]:
    """The (index, member) pairs of the secondary indexes in which an entry can appear.

    - holders: the accounts that hold an asset.
    - recorded: the accounts whose holding at a coupon's record date was saved.
    - accounts: the accounts of an owner.
    - frozen: the assets of an account of which an amount is frozen.
    - offers: the unsettled offers; placements, placed: their orders, by offer and by account.
    - live, gives: the unsettled trades of a series, and out of an account.
    - trades: all unsettled trades, as series + ``SEPARATOR`` + id.
    - matched, queued: the trades and the payments that wait for funds.
    - claiming: the trades whose buyer has a claim to a coupon.
    - paying, collateral, commodity: the series with unpaid coupons, with terms as collateral, and
      of one commodity.
    - rows, holds: the keys of a contract's table, and the holds on an asset of an account.
    - spellings: see ``_lower_case_index_entries``.
    """
    kind = key[0]
    if kind == kinds.BALANCE:
        return ((("holders", key[2]), key[1]),)
    if kind == kinds.RECORDED:
        return ((("recorded", key[1], key[2]), key[3]),)
    if kind == kinds.FREEZE:
        return ((("frozen", key[1]), key[2]),)
    if kind == kinds.PLACEMENT:
        return ((("placements", key[1]), key[2]), (("placed", key[2]), key[1]))
    if kind == kinds.LIVE_OFFER:
        return ((("offers",), key[1]),)
    if type(value) is Account:
        return ((("accounts", value.owner), key[1]), *_lower_case_index_entries(kind, key[1]))
    if kind == kinds.PARTY:
        return _lower_case_index_entries(kind, key[1])
    if type(value) is Instruction:
        return (
            (("live", value.series), key[1]),
            (("gives", value.delivery.source), key[1]),
            (("gives", value.payment.source), key[1]),
            (("trades",), f"{value.series}{SEPARATOR}{key[1]}"),
            *([(("matched",), key[1])] if value.arrival else ()),
        )
    if type(value) is Series and value.metal:
        return ((("commodity", value.metal), key[1]),)
    if kind == kinds.PAYMENT:
        return ((("queued",), key[1]),)
    if kind == kinds.MARKET_CLAIMS:
        return ((("claiming",), key[1]),)
    if kind == kinds.UPCOMING:
        return ((("paying",), key[1]),)
    if kind == kinds.COLLATERAL:
        return ((("collateral",), key[1]),)
    if kind == kinds.CONTRACT_ROW:
        return ((("rows", key[1], key[2]), key[3]),)
    if kind == kinds.HOLD:
        return ((("holds", key[1], key[2]), key[3]),)
    return ()


def _lower_case_index_entries(kind: str, id_: str) -> tuple[tuple[Key, str], ...]:
    """Indexes a party or account id by its lower-case form, so that the ledger can detect a new
    party id that differs from an existing id only in case.

    To save memory, two sorts of id are left out: one that is already in lower case, which a direct
    lookup finds, and one with a slash, which a new party's id can't contain.
    """
    if "/" in id_ or id_ == id_.casefold():
        return ()
    return ((("spellings", kind, id_.casefold()), id_),)


def is_indexed(value: object) -> bool:
    """Whether indexes list ``value``. They omit deletions, and trades and payments that ended."""
    if type(value) is Instruction:
        return value.status in LIVE
    if type(value) is Payment:
        return value.status == "QUEUED"
    return not is_deletion(value)


class Written:
    """Answers index queries for the writes that are not committed yet.

    ``changes`` is the caller's dict of writes, which keeps growing. Each query examines only the
    keys that were added since the last one. That works because an entry's indexes never change.
    The one exception is "matched", which a trade joins later: query it only on committed state.
    """

    __slots__ = ("_changes", "_has_accounts", "_keys", "_searched", "_seen", "_sorted")

    def __init__(self, changes: dict[Key, object]) -> None:
        self._changes: Final = changes
        self._keys: Final[dict[Key, dict[str, Key]]] = {}
        """Index -> member -> the key of the member's entry."""
        self._sorted: Final[dict[Key, list[str]]] = {}
        """The same members in order, for the indexes that ``following`` was asked for."""
        self._seen = 0  # the number of changes that are in ``_keys``
        self._searched = 0  # the number of changes that ``has_accounts`` has examined
        self._has_accounts = False

    def has_accounts(self) -> bool:
        """Whether an account was written. This is much cheaper than ``members``."""
        changes = self._changes
        for key in islice(reversed(changes), len(changes) - self._searched):
            if key[0] == kinds.ACCOUNT:
                self._has_accounts = True
        self._searched = len(changes)
        return self._has_accounts

    def members(self, name: Key) -> dict[str, bool]:
        """The ids in the index ``name`` that were written, each with whether it is still listed."""
        self._catch_up()
        changes = self._changes
        return {
            member: is_indexed(changes[key]) for member, key in self._keys.get(name, {}).items()
        }

    def following(self, name: Key, after: str) -> Iterator[str]:
        """The sorted ids after ``after`` in the index ``name`` that were written or deleted. Unlike
        ``members``, it costs only what is read of it."""
        self._catch_up()
        if name not in self._sorted:
            self._sorted[name] = sorted(self._keys.get(name, ()))
        members = self._sorted[name]
        return map(members.__getitem__, range(bisect_right(members, after), len(members)))

    def _catch_up(self) -> None:
        changes = self._changes
        for key in islice(reversed(changes), len(changes) - self._seen):
            for index, member in groups_of(key, changes[key]):
                members = self._keys.setdefault(index, {})
                if index in self._sorted and member not in members:
                    insort(self._sorted[index], member)
                members[member] = key
        self._seen = len(changes)
