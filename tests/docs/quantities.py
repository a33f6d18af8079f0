"""How a scenario file writes each kind of quantity, from the docstrings of the types."""

import ast
import inspect
from itertools import pairwise
from typing import get_args

from scenarios.syntax.descriptions import as_text
from scenarios.values import units
from tests.docs.fields import UNIT_WORDS, table


def notations() -> str:
    """A table with a row for each unit. The type of each one must have a docstring."""
    texts = {}
    for statement, below in pairwise(ast.parse(inspect.getsource(units)).body):
        match statement, below:
            case (
                ast.Assign(targets=[ast.Name(id=name)], value=ast.Subscript()),
                ast.Expr(value=ast.Constant(value=str(text))),
            ):
                _, meta = get_args(getattr(units, name))
                texts[meta.extra["unit"]] = as_text(text)
    missing = set(units.UNITS) - set(texts)
    assert not missing, f"the types of {sorted(missing)} need a docstring in {units.__name__}"
    rows = [(UNIT_WORDS.get(unit, unit), text) for unit, text in texts.items()]
    return table(("type", "written as"), rows)
