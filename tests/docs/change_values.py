"""Tabulates the values of a Byzantine fault's ``changes``, from the constants that declare them."""

from collections.abc import Callable, Iterable
from itertools import chain
from types import ModuleType

from nodes.byzantine.forging import alteration_plan, false_certificates, one_change
from scenarios.syntax.descriptions import as_text
from tests.docs.listed_values import docstring_below, listing


def _section(module: ModuleType, name: str, values: Iterable[str]) -> str:
    """The first paragraph of a constant's docstring, and its list, which must have all values."""
    docstring = docstring_below(module, name)
    introduction = as_text(docstring.partition("\n\n")[0])
    return f"{introduction}\n\n{listing('value', docstring, set(values))}"


def wrong_field() -> str:
    return _section(one_change, "VALUES", chain(*one_change.VALUES.values()))


def alter_messages() -> str:
    plan = alteration_plan
    values = chain(*plan.OPERATIONS.values(), plan.ENDS, (plan.REPLAY, plan.ECHO))
    certificates = _section(false_certificates, "BUILDS", false_certificates.BUILDS)
    return f"{_section(plan, 'OPERATIONS', values)}\n{certificates}"


GENERATED: dict[str, Callable[[], str]] = {
    "wrong-field-changes": wrong_field,
    "alter-messages-changes": alter_messages,
}
