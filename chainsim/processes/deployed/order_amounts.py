"""Reads the amounts and prices in the body of a transaction that an operator submits.

They are written as in a scenario file, and have the same reader, ``TypedAmounts``. The difference
is that a party knows only the *series* (bonds and commodities) of the genesis. An amount of a later
series must therefore show its own scale: by its currency, or as the ledger's *minor units*.
"""

from collections.abc import Mapping
from decimal import Decimal
from typing import Any, Final

from msgspec import inspect

from chainsim.support.text.amounts import genesis_units, token_decimals
from nodes.ledger.conventions.currencies import OUNCES, commodity_unit
from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import BODIES
from scenarios.errors import did_you_mean, quoted
from scenarios.files.quantities.market_amounts import unambiguous
from scenarios.files.quantities.typed_amounts import TypedAmounts
from scenarios.loading.user_notation.verb_amounts import bare_weight_doubt
from scenarios.market.raw_genesis import RawGenesis
from scenarios.syntax.minor_units import LATER_CODES
from scenarios.values.money import (
    CURRENCIES,
    decimal_places_of,
    parse_face,
    plain_words,
    show_amount,
)
from scenarios.values.price_doubts import is_price_field, price_doubt
from scenarios.values.units import UnitError, without_percent_sign
from scenarios.workload.bodies import bare_amounts, convert_fields, unit_of

_UNKNOWN: Final = "?"
"""Stands for the currency of a series that was defined after the genesis."""


def with_plain_amounts(
    genesis: Genesis, type_name: str, fields: dict[str, Any], warnings: list[str]
) -> dict[str, Any]:
    """Returns a body's ``fields`` with each amount as "NUMBER ASSET", a series in minor units, and
    each price as a number. Appends to ``warnings``. Raises ``UnitError``."""
    if type_name not in BODIES:
        return fields
    reader = _BodyReader(genesis, type_name, fields, warnings)
    reader.refuse_bare_weights(fields)
    return convert_fields(BODIES[type_name], fields, reader.convert, "body")


class _BodyReader:
    """Reads the values of one body."""

    def __init__(
        self, genesis: Genesis, type_name: str, fields: Mapping[str, Any], warnings: list[str]
    ) -> None:
        self._genesis: Final = genesis
        self._type_name: Final = type_name
        self._warnings: Final = warnings
        self._tokens: Final = token_decimals(genesis)
        self._units = dict(genesis_units(genesis).series)
        """Series -> its currency, or the unit of its commodity."""
        if type_name == "SERIES_DEFINE":  # its limits may be amounts of the new series
            document = {
                "genesis": {"include": "none", "currencies": list(genesis.currencies)},
                "workload": [{"steps": [{"tx": type_name, "body": fields}]}],
            }
            self._units = RawGenesis(document).series_units() | self._units
        self._amounts: Final = self._notation(self._units)
        subject = _subject(type_name, fields)
        self._commodity: Final = subject if self._amounts.is_commodity(subject) else ""
        """The commodity that the transaction is about; empty if it is about none."""

    def refuse_bare_weights(self, fields: dict[str, Any]) -> None:
        """Raises ``UnitError`` for a quantity of a commodity that has no unit."""
        if self._commodity and (bare := next(bare_amounts(self._type_name, fields), None)):
            path, number = bare
            raise UnitError(f"{path}: {bare_weight_doubt(self._amounts, number, self._commodity)}")

    def convert(self, path: str, name: str, type_: inspect.Type, value: Any) -> Any:
        """Converts the value of the field that the ledger calls ``name``."""
        if is_price_field(self._type_name, name):
            return self._price(path, value)
        if not isinstance(value, str) or unit_of(type_, name) != "money":
            return value
        try:
            return self._amount(value, is_number=isinstance(type_, inspect.IntType))
        except UnitError as error:
            raise UnitError(f"{path}: {error}, got {quoted(value)}") from None

    def _price(self, path: str, value: Any) -> Any:
        number = without_percent_sign(value)
        if self._commodity:
            if number is not value:
                problem = "a commodity has no face value; expected the price of one unit"
                raise UnitError(f"{path}: {problem}")
            return value
        # Exports write a price as an integer, times 10,000, under a key with the suffix _e4.
        is_exported = path.endswith("_e4") and type(value) is int
        written = Decimal(value).scaleb(-4) if is_exported else value
        if doubt := price_doubt(written):
            raise UnitError(f"{path.removesuffix('_e4')}: {doubt}")
        return number

    def _amount(self, typed: str, *, is_number: bool) -> str:
        """Reads an amount. ``is_number`` says that its field holds no asset, only a number."""
        if self._commodity and self._amounts.lacks_commodity(typed):
            typed = f"{typed} {self._commodity}"
        if self._names_later_series(typed):
            return self._later_amount(typed, is_number=is_number)
        text = unambiguous(self._amounts, typed)
        has_decimals = self._genesis.rules.currency_decimals
        if not has_decimals and len(plain_words(typed)) != 2 and LATER_CODES & set(text.split()):
            why = "the chain began under rules version 1"
            raise UnitError(f"expected whole minor units, because {why}")
        if _last_word(text) in self._units:
            return show_amount(self._amounts.amount(text))
        return text

    def _names_later_series(self, typed: str) -> bool:
        """Whether an amount ends in a name that is neither a known asset nor a word such as
        "million"."""
        from scenarios.files.quantities.money_words import is_unit

        name, currencies = _last_word(typed), self._genesis.currencies
        if name in self._units or name in currencies or name in CURRENCIES:
            return False
        if len(plain_words(typed)) == 2:  # the ledger would take any such word for an asset
            return self._amounts.plain(typed) == typed
        is_name = name != typed.strip() and any(map(str.isalpha, name)) and name[0].isalnum()
        return is_name and not is_unit(name, frozenset(currencies)) and not self._is_cash(typed)

    def _is_cash(self, typed: str) -> bool:
        """Whether a text such as "USD 5m" is a whole amount of cash."""
        try:
            words = plain_words(self._amounts.plain(typed))
        except UnitError:
            return False
        return len(words) == 2

    def _later_amount(self, typed: str, *, is_number: bool) -> str:
        """Reads a face value, such as "100.00 USD BOND", of a series that the genesis lacks."""
        series, currencies = _last_word(typed), self._genesis.currencies
        face = None
        if not self._amounts.lacks_commodity(typed.strip().removesuffix(series).strip()):
            face = parse_face(unambiguous(self._notation({series: _UNKNOWN}), typed), self._tokens)
        # The stated currency can't be checked. A wrong one changes the amount only if the chain has
        # currencies with different decimal places.
        codes = {*currencies, *([face[1]] if face else ())}
        has_one_scale = len({decimal_places_of(code, self._tokens) for code in codes}) == 1
        unknown = f"{series} is not in the genesis"
        if face and has_one_scale:
            if len(codes) > 1:
                self._warnings.append(f"{unknown}, so its currency can't be checked")
            return show_amount(face[0])
        number = str(face[0].minor) if face else "N"
        in_minor_units = number if is_number else f'{{ asset = "{series}", amount = {number} }}'
        if face:
            remedy = f"if it is in {face[1]}, write its minor units as {in_minor_units}"
        else:
            remedy = f"write its minor units, such as cents or thousandths, as {in_minor_units}"
            if has_one_scale:
                remedy += f', or a face value like "100 {self._genesis.currency} {series}"'
        hint = did_you_mean(series, [*currencies, *self._units])
        raise UnitError(f"{unknown}, so its unit is unknown; {remedy}{hint}")

    def _notation(self, units: Mapping[str, str]) -> TypedAmounts:
        series = self._genesis.series
        precious = [item.id for item in series if commodity_unit(item.metal, None) == OUNCES]
        return TypedAmounts(self._genesis.currencies, self._tokens, units, precious=precious)


def _subject(type_name: str, fields: Mapping[str, Any]) -> str:
    """The series that a body names or defines, or else the asset of its amount."""
    named = fields.get("id" if type_name == "SERIES_DEFINE" else "series") or fields.get("amount")
    return _last_word(str(named.get("asset") if isinstance(named, dict) else named))


def _last_word(text: str) -> str:
    return "".join(text.split()[-1:])
