"""Reads a typed amount, such as "Rs 5 crore", with the currencies and series of a market."""

from nodes.ledger.conventions.currencies import OUNCES, commodity_unit
from scenarios.errors import quoted
from scenarios.files.quantities.typed_amounts import TypedAmounts
from scenarios.values.money import WEIGHT
from scenarios.values.units import UnitError
from scenarios.verbs.names import Names
from scenarios.verbs.spec import VerbError


def amounts_of(names: Names) -> TypedAmounts:
    """A parser for the amounts of a market."""
    precious = [
        id_ for id_, series in names.series.items() if commodity_unit(series.metal, None) == OUNCES
    ]
    return TypedAmounts(
        names.currencies,
        names.tokens,
        names.units,
        precious=precious,
    )


def unambiguous(amounts: TypedAmounts, typed: str) -> str:
    """Convert an amount to plain notation. Raises ``UnitError`` if it is invalid or ambiguous."""
    text = amounts.plain(typed)
    if text == typed and (doubt := amounts.doubt(text)):
        raise UnitError(doubt)
    return text


def plain_amount(amounts: TypedAmounts, typed: str, field: str) -> str:
    """Convert the amount ``typed`` in a verb's ``field`` to plain notation. Ounces of a series that
    counts ounces stay as typed. Raises ``VerbError`` if the amount is invalid or ambiguous."""
    try:
        text = unambiguous(amounts, typed)
    except UnitError as error:
        raise VerbError(field, f"{error}, got {quoted(typed)}") from None
    weight = WEIGHT.fullmatch(typed)
    return typed if weight and amounts.is_in_ounces(weight[3]) else text
