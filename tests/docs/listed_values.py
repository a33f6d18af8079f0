"""Tabulates the values of ``Literal`` types and the columns of SQL tables.

These can't have docstrings of their own, so the docstring below their declaration has a list in the
form of ``listed_terms``. It must describe each declared name exactly once.
"""

import ast
import inspect
import re
from collections.abc import Callable, Iterable
from functools import partial
from itertools import pairwise
from types import ModuleType
from typing import get_args

from chainsim.chain import schema
from chainsim.results.tables.requests import table as requests
from chainsim.results.values import changes
from chainsim.results.values.money import extension, obligations
from chainsim.results.values.service import periods
from scenarios.syntax.descriptions import as_text
from tests.docs.fields import table
from tests.docs.listed_terms import terms

DESCRIBED_TABLES = ("requests", "service", "settlements", "obligations", "liquidity", "credit")


def docstring_below(module: ModuleType, name: str) -> str:
    """The docstring of a module's constant or type alias."""
    body = ast.parse(inspect.getsource(module)).body
    for declaration, below in pairwise(body):
        match declaration, below:
            case (
                ast.AnnAssign(target=ast.Name(id=own))
                | ast.Assign(targets=[ast.Name(id=own)])
                | ast.TypeAlias(name=ast.Name(id=own)),
                ast.Expr(value=ast.Constant(value=str(text))),
            ) if own == name:
                return text
    raise AssertionError(f"{module.__name__}.{name} needs a docstring below its declaration")


def listing(heading: str, docstring: str, declared: Iterable[str]) -> str:
    """The table of a docstring's list, which must describe exactly the ``declared`` names."""
    rows = terms(docstring, required=())
    described = sorted(name for names, _ in rows for name in re.findall(r"`([^`]+)`", names))
    expected = sorted(declared)
    assert described == expected, f"the docstring must describe each of {expected} once"
    return table((heading, "meaning"), rows)


def literal(heading: str, module: ModuleType, name: str) -> str:
    """The table of the values of a ``Literal`` type."""
    return listing(heading, docstring_below(module, name), get_args(getattr(module, name)))


def database_tables() -> str:
    """The table of all tables of ``chain.sqlite``."""
    created = re.findall(r"CREATE TABLE (\w+)", schema.SCHEMA + schema.SIGNED_SCHEMA)
    docstrings = (docstring_below(schema, it) for it in ("SCHEMA", "RUN_TABLES", "SIGNED_SCHEMA"))
    return listing("table", "\n".join(docstrings), (*created, *schema.RUN_TABLES))


def columns() -> str:
    """A section for each table that describes a run, with all paragraphs of its docstring."""
    parts = []
    for name in DESCRIBED_TABLES:
        constant = f"_{name.upper()}"
        declared = [column.split()[0] for column in getattr(schema, constant).split(",")]
        parts.append(f"\n### The table {name}\n")
        docstring = docstring_below(schema, constant)
        for paragraph in docstring.split("\n\n"):
            if paragraph.startswith("- "):
                parts.append(listing("column", docstring, declared))
            else:
                parts.append(as_text(paragraph) + "\n")
    return "\n".join(parts).replace("\n\n\n", "\n\n")


GENERATED: dict[str, Callable[[], str]] = {
    "request-outcomes": partial(literal, "`outcome`", requests, "Outcome"),
    "service-states": partial(literal, "`state`", periods, "State"),
    "settlement-kinds": partial(literal, "`kind`", obligations, "Kind"),
    "settlement-outcomes": partial(literal, "`outcome`", obligations, "Outcome"),
    "settlement-effects": partial(literal, "`effect`", obligations, "Effect"),
    "extension-kinds": partial(literal, "`kind`", extension, "Kind"),
    "cause-kinds": partial(literal, "`kind`", changes, "Kind"),
    "database-tables": database_tables,
    "table-columns": columns,
}
