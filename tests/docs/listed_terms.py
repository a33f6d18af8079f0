"""Makes a table from a list in a docstring, for names that the code has as keys and not as fields.

An item of such a list begins with its names in double backticks, followed by a colon.
"""

import ast
import inspect
import re
from collections.abc import Callable, Iterable
from itertools import pairwise
from textwrap import dedent
from types import ModuleType

from scenarios.syntax.descriptions import as_text
from tests.docs.fields import table

ITEM = re.compile(r"^- ((?:``.+?``(?:,\s+)?)+):\s(.+(?:\n  .+)*)", re.MULTILINE)


def terms(docstring: str | None, required: Iterable[str]) -> list[tuple[str, str]]:
    """The names and the meaning of each item of a docstring, which must list all ``required``."""
    text = inspect.cleandoc(docstring or "")
    rows = [(as_text(names), as_text(meaning)) for names, meaning in ITEM.findall(text)]
    listed = {name for names, _ in rows for name in re.findall(r"`([^`]+)`", names)}
    missing = sorted(set(required) - listed)
    assert not missing, f"{missing} must be listed in the docstring: {text[:80]}"
    return rows


def term_table(heading: str, docstring: str | None, required: Iterable[str]) -> str:
    return table((heading, "meaning"), terms(docstring, required))


def prose(docstring: str | None, start: str = "") -> str:
    """The paragraphs and lists of a docstring as Markdown, from the words ``start`` on."""
    text = inspect.cleandoc(docstring or "")
    assert start in text, f"the docstring must contain {start!r}"
    blocks = []
    for paragraph in text[text.index(start) :].split("\n\n"):
        items = re.split(r"\n(?=- )", paragraph)
        blocks.append("".join(f"{as_text(item)}\n" for item in items))
    return "\n".join(blocks)


def key_table(heading: str, function: Callable[..., object]) -> str:
    """The list in a function's docstring, which must have each key that the function writes."""
    keys = []
    for node in ast.walk(ast.parse(dedent(inspect.getsource(function)))):
        match node:
            case ast.Dict():
                keys += (key.value for key in node.keys if isinstance(key, ast.Constant))
            case (
                ast.Subscript(slice=ast.Constant(value=str(key)), ctx=ast.Store())
                | ast.Yield(value=ast.Tuple(elts=[ast.Constant(value=str(key)), _]))
            ):
                keys.append(key)
    return term_table(heading, function.__doc__, keys)


def constants(module: ModuleType) -> dict[str, str]:
    """The docstring of each annotated constant of a module; empty if the constant has none."""
    body = ast.parse(inspect.getsource(module)).body
    docstrings = {}
    for statement, below in pairwise(body):
        match statement, below:
            case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(ast.Constant(str(text))):
                docstrings[name] = text
            case ast.AnnAssign(target=ast.Name(id=name)), _:
                docstrings[name] = ""
    return docstrings
