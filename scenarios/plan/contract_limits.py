"""Reads and validates limits on contracts' figures, such as ``market.volume >= 3m USD BOND``.

A figure's return annotation says what kind of bound it takes. The asset of ``Money`` shows only in
a run, so a bound in another asset fails there.
"""

import datetime
import re
from collections.abc import Iterator
from contextlib import suppress
from decimal import Decimal
from types import NoneType
from typing import Final, get_args, get_type_hints

from consensus.declaring.lookup import is_withheld
from nodes.ledger.contracts.hints import type_behind
from nodes.ledger.contracts.money import Money
from nodes.ledger.contracts.program import marked_methods
from nodes.ledger.genesis import Genesis
from scenarios.errors import ScenarioError, quoted, typo_hint
from scenarios.plan.contract_values import read_money
from scenarios.plan.contracts import contract_class
from scenarios.tables.contract_bound import ContractBound, FigureKind
from scenarios.tables.expect_spec import ExpectMetric
from scenarios.values.units import parse_duration
from scenarios.verbs.names import Names
from scenarios.verbs.spec import VerbError

_NUMBER_AND_UNIT: Final = re.compile(r"(\d{1,3}(?:,\d{3})+(?:\.\d+)?|\d+(?:\.\d+)?)\s*(\D.*)?")
_KINDS: Final[dict[object, FigureKind]] = {
    Money: "money",
    datetime.timedelta: "duration",
    Decimal: "number",
    int: "number",
}


def read_bound(value: int | str, names: Names) -> ContractBound:
    """All readings of a limit's value. Unlike a built-in figure, a contract's may be negative."""
    text = str(value).strip()
    sign = -1 if text.startswith("-") else 1
    text = text.removeprefix("-")
    bound = ContractBound()
    if match := _NUMBER_AND_UNIT.fullmatch(text):
        bound = ContractBound(sign * Decimal(match[1].replace(",", "")), match[2] or "")
        if not bound.unit:
            return bound
    with suppress(ValueError):
        bound = bound._replace(duration_us=Decimal(sign * parse_duration(text)))
    with suppress(ValueError, VerbError):
        money = read_money(text, names)
        bound = bound._replace(money=sign * money.amount, asset=money.asset)
    return bound


def contract_limit_problems(
    path: str, limit: ExpectMetric, genesis: Genesis, names: Names
) -> Iterator[ScenarioError]:
    """Report a limit on an unknown contract or figure, or one whose unit can't be the figure's."""
    id_, _, figure = limit.name.partition(".")
    codes = {deployed.id: deployed.code for deployed in genesis.contracts or ()}
    if id_ not in codes:
        hint = typo_hint(id_, list(codes)) or f"; the contracts are {', '.join(codes)}"
        yield ScenarioError(f"{path}.name", f"there is no contract {quoted(id_)}{hint}")
        return
    if is_withheld(codes[id_]):
        return
    try:
        contract = contract_class(codes[id_])
    except VerbError:  # ``contract_problems`` reports it.
        return
    marks = marked_methods(contract, "figure")
    if figure not in marks:
        hint = typo_hint(figure, list(marks)) or f"; it has {', '.join(marks) or 'none'}"
        yield ScenarioError(f"{path}.name", f"{id_} has no figure {quoted(figure)}{hint}")
        return
    unit = marks[figure].unit
    kind = _annotated_kind(getattr(contract, figure)) or ("number" if unit else None)
    if problem := _unit_problem(limit.value, kind, unit, names):
        yield ScenarioError(f"{path}.value", f"{limit.name}: {problem}")


def _annotated_kind(method: object) -> FigureKind | None:
    """The kind of value that a figure returns; None if its annotation doesn't tell."""
    try:
        hint = type_behind(get_type_hints(method).get("return"))
    except NameError, TypeError:
        return None
    members = map(type_behind, get_args(hint) or (hint,))
    kinds = {_KINDS.get(each) for each in members if each is not NoneType}
    return kinds.pop() if len(kinds) == 1 else None


def _unit_problem(value: int | str, kind: FigureKind | None, unit: str, names: Names) -> str:
    bound = read_bound(value, names)
    kinds = (kind,) if kind else get_args(FigureKind)
    if any(bound.for_figure(each, unit, bound.asset) is not None for each in kinds):
        return ""
    if kind == "money" and isinstance(value, str):
        try:
            read_money(value.removeprefix("-"), names)
        except (ValueError, VerbError) as error:
            return str(error)
    wanted = {
        "money": 'an amount with its asset, like "5 USD"',
        "duration": 'a duration, like "2s"',
        "number": f"a number in {unit}" if unit else "a number without a unit",
        None: "a number, a duration or an amount with its asset",
    }
    return f"expected {wanted[kind]}, got {quoted(value)}"
