"""Extracts field docstrings from source code, for the JSON Schema and the reference pages.

Python discards them at run time. Parsing the source lets each setting be documented only once.
"""

import ast
import inspect
import sys
from collections.abc import Mapping
from functools import cache

from scenarios.tables.settings import written


def descriptions(cls: type) -> dict[str, str]:
    """Map each field or enum member of ``cls``, inherited ones too, to its docstring on one line.

    Fields without a docstring are left out. The result is empty if the source isn't installed.
    """
    texts: dict[str, str] = {}
    # A class that ``with_settings`` generated has no source. Use that of the struct it came from.
    if settings := getattr(cls, "SETTINGS", None):
        texts = {written(name, None)[0]: text for name, text in descriptions(settings).items()}
    for base in reversed(cls.__mro__[:-1]):
        texts |= _module_field_docs(base.__module__).get(base.__name__, {})
    return texts


@cache
def _module_field_docs(name: str) -> Mapping[str, dict[str, str]]:
    """Class name -> its own fields' docstrings, of all classes of a module."""
    try:
        tree = ast.parse(inspect.getsource(sys.modules[name]))
    except OSError, TypeError:
        return {}
    classes = (node for node in tree.body if isinstance(node, ast.ClassDef))
    return {node.name: _class_field_docs(node) for node in classes}


def _class_field_docs(node: ast.ClassDef) -> dict[str, str]:
    texts = {}
    for field, below in zip(node.body, node.body[1:], strict=False):
        match field, below:
            case (
                ast.AnnAssign(target=ast.Name(id=name)) | ast.Assign(targets=[ast.Name(id=name)]),
                ast.Expr(value=ast.Constant(value=str(text))),
            ):
                texts[name] = as_text(text)
    return texts


def as_text(docstring: str) -> str:
    """A docstring on one line, as Markdown."""
    return " ".join(docstring.split()).replace("``", "`")
