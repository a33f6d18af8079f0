"""Reads limits such as ``longest outage <= 3s``, from ``expect.metric`` or the option ``--limit``.

A limit bounds a *figure*, one of a run's measurements. Users may name the figure by its *label* in
the summary; the resulting table has its name in ``METRICS``. A contract's figure has no label.
"""

import re
from contextlib import suppress
from typing import Any, Final

from scenarios.errors import ScenarioError, quoted
from scenarios.syntax.raw import array_at
from scenarios.tables.contract_bound import is_contract_figure
from scenarios.tables.metric_text import figure_named
from scenarios.tables.metrics import METRICS

EXAMPLE: Final = '"longest outage <= 3s"'
_LIMIT: Final = re.compile(r"([\w .]++)\s*+(<=|>=|<|>|==|!=)\s*+(.+)")
"""The quantifiers are possessive, so that a run of spaces is read only once."""
_WHOLE_NUMBER: Final = re.compile(r"\d+|\d{1,3}(,\d{3})+")


def read_limit(text: str) -> dict[str, Any]:
    """Parses a limit into an entry of ``expect.metric``, with the keys ``name``, ``op`` and
    ``value``. Raises ``ValueError``."""
    match = _LIMIT.fullmatch(text.strip())
    if match is None:
        problem = f"expected FIGURE OPERATOR VALUE, like {EXAMPLE}, got {quoted(text)}"
        raise ValueError(f"{problem}; equality is ==, and checks such as safety always run")
    figure, op, value = match.groups()
    bound = int(value.replace(",", "")) if _WHOLE_NUMBER.fullmatch(value) else value
    return _with_figure_name({"name": figure.rstrip(), "op": op, "value": bound})


def _with_figure_name(limit: dict[str, Any]) -> dict[str, Any]:
    """A limit with the name of its figure in place of a label. Raises ``ValueError``."""
    if is_contract_figure(limit["name"]):
        return limit
    name, value = figure_named(limit["name"]), limit.get("value")
    if METRICS[name].unit == "share" and name != limit["name"] and isinstance(value, int):
        # A whole number would mean parts per million, so "uptime >= 99" would nearly always hold.
        # Turn it into a string, which validation then refuses for its missing percent sign.
        limit = limit | {"value": str(value)}
    return limit | {"name": name}


def expand_limits(document: dict[str, Any]) -> list[ScenarioError]:
    """Turn each entry of a raw scenario's ``expect.metric`` into a table that names its figure."""
    errors = []
    limits = array_at(document, "expect", "metric")
    for index, limit in enumerate(limits):
        if isinstance(limit, str):
            try:
                limits[index] = read_limit(limit)
            except ValueError as error:
                errors.append(ScenarioError(f"expect.metric[{index}]", str(error)))
        elif isinstance(limit, dict) and isinstance(limit.get("name"), str):
            with suppress(ValueError):  # validation reports an unknown name
                limits[index] = _with_figure_name(limit)
    return errors
