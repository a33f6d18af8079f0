"""Generates random transactions that have a good chance of being accepted by the ledger.

The module ``probing`` tries these candidates out, and sends the interesting ones. A transaction is
built from the types and names of its fields, so a new transaction type needs no code here.

The ledger's state consists of *entries*, each under a key such as ("account", "bank-a/cash"): a
*kind*, followed by *names*. A field refers to the kind that its own name ends in, so the field
``cash_account`` gets the name of an existing account. Values come preferably from three sources:

- the *target*, the one entry that the transaction should refer to;
- the *focus*, a few entries whose names and amounts are worth reusing;
- the *model*, an earlier transaction from which fields are copied.

Probabilities are in tenths. A value that is repeated in the argument of ``pick`` is more likely.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from datetime import timedelta
from functools import cache
from typing import Any, Final

from msgspec import inspect

from chainsim.explore.generate.market.fields import leaves
from chainsim.explore.generate.market.trials import Preview
from nodes.ledger import transactions as tx
from nodes.ledger.compliance.parties import AUTHORITIES
from nodes.ledger.request_checks.access import ROWS
from nodes.ledger.store import kinds
from nodes.ledger.store.kinds import Key
from nodes.ledger.values.records import MAX_AMOUNT, NO_BALANCE
from scenarios.support.rng import Stream
from scenarios.syntax.conversion import struct_type
from scenarios.workload.market.plan import Draft

SYNONYMS: Final[dict[str, str]] = {
    **dict.fromkeys(("source", "target"), kinds.ACCOUNT),
    **dict.fromkeys(("buyer", "counterparty", "exchanges", "owner", "subject"), kinds.PARTY),
    "validator": kinds.PARTY,
    **dict.fromkeys(("asset", "scope"), kinds.SERIES),
}
"""The kind of entry that a field refers to, where the field's name doesn't end in that kind."""
_ROWS: Final = {type_: [row for row in ROWS if row.transaction == type_] for type_ in tx.BODIES}
"""For each transaction type, the rows of roles.csv that say who may send and co-sign it."""


class Candidates:
    """Generates random transactions about chosen ledger entries."""

    def __init__(self, preview: Preview, stream: Stream, times_us: Sequence[int]) -> None:
        """``preview`` gives the ledger's state, and ``times_us`` are the times of the run's
        blocks."""
        self._preview: Final = preview
        self._stream: Final = stream
        self._times_us: Final = times_us
        self._known: Final[defaultdict[str, list[Any]]] = defaultdict(list)
        """The values that ``learn`` has seen, by the name of their field."""
        self._focus: list[tuple[str, Any]] = []
        """The (field name, value) pairs in the entries that ``aim_at`` chose."""
        # The remaining attributes describe the transaction that is being generated.
        self._type = ""
        self._last = ""
        """The name that was picked for the previous field."""
        self._copy_tenths = 0
        """The probability that a field is copied from the model."""
        self._unused_names: list[str] = []
        """The names in the target's key that the transaction doesn't use yet."""
        self._related: list[str] = []
        """The names that the transaction uses so far, and the names stored in their entries."""

    def learn(self, value: object) -> None:
        """Remember a struct's field values, for reuse in generated fields of the same name."""
        for name, leaf in leaves("", value):
            self._known[name].append(leaf)

    def aim_at(self, keys: Iterable[Key]) -> None:
        """Make later transactions prefer the names and amounts in the ledger entries ``keys``."""
        get = self._preview.get
        self._focus = [leaf for key in keys for leaf in leaves(key[0], (*key[1:], get(key)))]

    def draw(self, type_: str, target: Key, model: Draft | None) -> Draft | None:
        """Generate a ``type_`` transaction that probably refers to the ledger entry ``target``, and
        copies some fields from the transaction ``model``. None if its fields are inconsistent."""
        self._type, self._related, self._last = type_, [], ""
        self._unused_names = list(target[1:])
        self._copy_tenths = self._stream.pick((4, 7))
        try:
            return self._signed(self._struct(struct_type(tx.BODIES[type_]), model and model.body))
        except ValueError:
            return None

    def _signed(self, body: tx.Body) -> Draft:
        """Choose signers with suitable roles for a transaction, preferring its own parties."""
        pick, genesis = self._stream.pick, self._preview.genesis
        rows = _ROWS[self._type]
        row = pick((rows[0], pick(rows)))  # the first row at least half of the time
        parties = genesis.parties
        permitted = [party.id for party in parties if party.role in row.initiators]
        permitted = permitted or [party.id for party in parties]
        related = [name for name in self._related if name in permitted]
        sender = pick(related if related and self._chance(9) else permitted)
        if not row.co_signers and self._chance(8):
            return Draft(sender, body)
        # If no party has the co-signers' role, try the parties involved, authorities and
        # validators.
        signers = [party.id for party in parties if party.role == row.co_signers] or [
            party.id
            for party in parties
            if party.id in self._related
            or party.role in AUTHORITIES
            or party.id in genesis.committee
        ]
        cosigners = tuple(id_ for id_ in signers if id_ != sender and self._chance(9))
        return Draft(sender, body, cosigners)

    def _struct(self, type_: inspect.StructType, model: object) -> Any:
        """Build a struct whose fields are copied from ``model``, generated, or left out."""
        values = {}
        for field in type_.fields:
            if field.name == "exact_rate":
                continue  # It must agree with ``rate_e4``, which a separate draw would not.
            old, kind = getattr(model, field.name, None), entry_kind_of(self._type, field.name)
            names = self._assets() if field.name == "amount" else self._preview.names[kind]
            can_name_target = any(unused in names for unused in self._unused_names)
            may_copy = old and not can_name_target
            if may_copy and self._chance(self._copy_tenths) and _can_copy(field.type, old):
                values[field.name] = old
                for name, value in leaves(field.name, old):
                    self._relate(entry_kind_of(self._type, name), value)
            elif field.required or self._chance(8 if old or can_name_target else 3):
                values[field.name] = self._draw_value(field.type, field.name, old)
        return type_.cls(**values)

    def _draw_value(self, type_: inspect.Type, name: str, old: object) -> Any:
        """Generate a value for the field ``name``; ``old`` is the model's value, if any."""
        pick, kind = self._stream.pick, entry_kind_of(self._type, name)
        match type_:
            # A string with a pattern is a new id or a code. Like a string of a kind that has no
            # entries, it can't name an existing entry.
            case inspect.StrType() if type_.pattern or not self._preview.names[kind]:
                fresh = f"P{self._stream.bits(20)}"
                return fresh if name == "id" and self._chance(9) else self._reused(name, fresh)
            case inspect.StrType():
                return self._name(kind)
            case inspect.StructType() if type_.cls is tx.Money:
                return tx.Money(asset := self._pick_name(self._assets()), self._draw_amount(asset))
            case inspect.StructType():
                return self._struct(type_, old)
            case inspect.IntType():
                return self._draw_integer(type_, name)
            case inspect.UnionType():
                return self._draw_value(type_.types[0], name, old)
            case inspect.VarTupleType():
                items = old if old and isinstance(old, tuple) else (None,) * pick((1, 1, 2))
                return tuple(self._draw_value(type_.item_type, name, item) for item in items)
            case inspect.LiteralType():
                return pick(type_.values)
            case inspect.BoolType():
                return self._chance(8)
            case inspect.DateType():
                day = self._preview.get(kinds.DAY)
                today = day.date if day else self._preview.genesis.first_business_day
                return today + timedelta(pick((-1, 0, 0, 0, 1, 1, 1, 2, 3, 4, 5)))
            case inspect.BytesType():
                return self._reused(name, self._stream.bits(256).to_bytes(32))
        raise AssertionError(f"no generator for the field {name} of type {type_}")

    def _name(self, kind: str) -> str:
        """Pick the name of a ledger entry of ``kind``, usually not the previous field's name."""
        names = self._preview.names[kind]
        others = {name: None for name in names if name != self._last} if self._chance(7) else names
        self._last = self._pick_name(others or names)
        self._relate(kind, self._last)
        return self._last

    def _pick_name(self, names: dict[str, None]) -> str:
        """Pick one of ``names``, preferring those related to the targeted ledger entries."""
        for name in self._unused_names:
            if name in names and self._chance(8):
                self._unused_names.remove(name)
                return name
        near = [name for name in self._related if name in names] if self._chance(6) else []
        if not near and self._chance(7):
            near = [value for _, value in self._focus if type(value) is str and value in names]
        return self._stream.pick(near or list(names))

    def _relate(self, kind: str, name: object) -> None:
        """Add to ``_related`` a name, the names stored in its entry, and a party's accounts."""
        if isinstance(name, str):
            entry = self._preview.get((kind, name))
            self._related.append(name)
            self._related += (value for _, value in leaves("", entry) if type(value) is str)
            self._related += self._preview.block.state.group(("accounts", name))

    def _assets(self) -> dict[str, None]:
        currencies = self._preview.genesis.currencies
        return self._preview.names[kinds.SERIES] | dict.fromkeys(currencies)

    def _draw_amount(self, asset: str) -> int:
        """Pick an amount: a few units, or close to a balance or amount in the targeted entries."""
        pick, get = self._stream.pick, self._preview.get
        series = get((kinds.SERIES, asset))
        unit: int = series.denomination if series else pick((1, 10**4, 10**7))
        if self._chance(4):
            return unit * pick((1, 1, 2, 3, 5))
        balances = (get((kinds.BALANCE, account, asset)) for account in self._related)
        balance = next(filter(None, balances), NO_BALANCE)
        exact = [balance.free, balance.frozen, balance.free + balance.frozen, balance.total]
        if balance.pledged:
            exact.append(balance.total - balance.pledged)
        if not balance.total or self._chance(3):
            # Times and rates have a suffix such as "_us", so only names without "_" are amounts.
            exact = [value for name, value in self._focus if type(value) is int and "_" not in name]
        # Hit the amount exactly, or miss it by one unit.
        return max(unit, pick(exact or [0]) + unit * pick((0, 0, 1, -1)))

    def _draw_integer(self, type_: inspect.IntType, name: str) -> int:
        """Generate an amount, a time (``_us``), a rate in ten-thousandths (``_e4``) or a count."""
        pick, now_us = self._stream.pick, self._preview.block.time_us
        if type_.le == MAX_AMOUNT:
            return self._draw_amount(self._pick_name(self._preview.names[kinds.SERIES]))
        if name.endswith("_us"):
            later = [time_us for time_us in self._times_us if time_us >= now_us]
            # Aim at a coming block's time, or just before it; half of the time at one of the next
            # 8.
            return pick(later[: pick((8, None))]) + pick((-1, 0, 0))
        if name.endswith("_e4"):
            return self._reused(name, 10**6) * pick((97, 100, 100, 103)) // 100
        return self._reused(name, 1) if self._chance(6) else pick((1, 1, 2, 3))

    def _reused[T](self, name: str, default: T) -> T:
        """Pick a value seen earlier in a field called ``name``, or occasionally ``default``."""
        values = [value for field, value in self._focus if field == name] if self._chance(7) else []
        picked = self._stream.pick(values or self._known[name] or [default])
        return picked if type(picked) is type(default) and self._chance(9) else default

    def _chance(self, tenths: int) -> bool:
        """Return True with a probability of ``tenths`` in ten."""
        return self._stream.bits(10) * 10 < tenths * 1024


@cache
def entry_kind_of(type_: str, field: str) -> str:
    """The kind of entry that a field would refer to, such as "dvp" for the ``id`` of DVP_ACCEPT."""
    if field == "id":
        return type_.partition("_")[0].lower()
    return SYNONYMS.get(field) or field.rpartition("_")[2]


@cache
def kinds_named_by(type_: str, cls: type | None = None) -> frozenset[str]:
    """The kinds of ledger entry to which a transaction type's fields, nested too, can refer."""
    named_kinds: set[str] = set()
    for field in struct_type(cls or tx.BODIES[type_]).fields:
        field_type = (
            field.type.types[0] if isinstance(field.type, inspect.UnionType) else field.type
        )
        if isinstance(field_type, inspect.StructType):
            named_kinds |= kinds_named_by(type_, field_type.cls)
        elif isinstance(field_type, inspect.StrType) and not field_type.pattern:
            named_kinds.add(entry_kind_of(type_, field.name))
    return frozenset(named_kinds)


def _can_copy(type_: inspect.Type, value: object) -> bool:
    """Whether ``value`` may be copied into a field of ``type_``. A string field with a pattern is
    never copied, because it may be the id of a new entry."""
    match type_:
        case inspect.UnionType():
            return _can_copy(type_.types[0], value)
        case inspect.StructType():
            return isinstance(value, type_.cls)
        case inspect.StrType():
            return isinstance(value, str) and not type_.pattern
    return isinstance(value, int) or not isinstance(type_, inspect.IntType)
