"""Rewrites the amounts of verbs, such as "Rs 5 crore", in the plain notation that the planner
reads.

A *verb* is an action such as ``pay``, in a file or typed into a running network. An amount that
could be misread is always an error here, even if the file's format would only warn of it elsewhere.
"""

from __future__ import annotations

from msgspec.structs import replace

from nodes.ledger.conventions.currencies import OUNCES, commodity_unit
from scenarios.errors import quoted
from scenarios.files.quantities.typed_amounts import TypedAmounts
from scenarios.values.money import WEIGHT
from scenarios.values.price_doubts import price_doubt
from scenarios.values.units import UnitError
from scenarios.verbs.names import Names
from scenarios.verbs.spec import Verb, VerbError
from scenarios.verbs.table import VERBS


def amounts_of(names: Names, *, comma_thousands: bool = False) -> TypedAmounts:
    """A parser for the amounts of a market. ``comma_thousands`` says whether the scenario's format
    reads a comma as a separator of thousands."""
    precious = [
        id_ for id_, series in names.series.items() if commodity_unit(series.metal, None) == OUNCES
    ]
    return TypedAmounts(
        names.currencies,
        names.tokens,
        names.units,
        comma_thousands=comma_thousands,
        precious=precious,
    )


def plain_amount(amounts: TypedAmounts, typed: str, field: str) -> str:
    """An amount as ``Names.money`` reads it. Raises ``VerbError``."""
    try:
        text = amounts.plain(typed)
        if text == typed and (doubt := amounts.doubt(text)):
            raise UnitError(doubt)
    except UnitError as error:
        raise VerbError(field, f"{error}, got {quoted(typed)}") from None
    return typed if WEIGHT.fullmatch(typed) else text


def plain_verb(amounts: TypedAmounts, verb: Verb) -> Verb:
    """A verb with all its amounts in plain notation. Raises ``VerbError``."""
    for field in VERBS[verb.kind].amount_fields:
        if (typed := getattr(verb, field)) is not None:
            verb = replace(verb, **{field: plain_amount(amounts, typed, field.rstrip("_"))})
    return verb


def price_warning(names: Names, verb: Verb) -> str:
    """A warning if a verb, whose amounts are plain, issues debt at a price far from 100; else
    ""."""
    if verb.issue is None or verb.price is None:
        return ""
    series = names.series.get(names.money(verb.issue, "issue").asset)
    return price_doubt(verb.price) if series and not series.metal else ""
