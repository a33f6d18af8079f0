"""Runs scenarios with a chainsim whose sentences are nonsense, and prints the facts of each run.

Every piece of prose gets other words at each place where it is written, and loses its punctuation.
So code that compares or splits it takes another path. The parsers of fixed texts are left alone.
"""

import ast
import json
import re
import sys
from collections.abc import Iterator
from importlib.machinery import SourceFileLoader
from itertools import count
from pathlib import Path
from types import CodeType
from typing import Any

import msgspec

from tests.unit.prose_rules import PACKAGES, PARSERS, SOURCE

SCRAMBLED = [SOURCE / package for package in (*PACKAGES, "support/text")]
NUMBERS = count()
BETWEEN_FIELDS = re.compile(r"(\{[^{}]*\})|[^{}]+")
STRFTIME = re.compile(r"%[a-zA-Z]")


def is_prose(text: str) -> bool:
    return " " in text and any(map(str.isalpha, text)) and not STRFTIME.search(text)


def nonsense(text: str) -> str:
    """Other words for ``text``, around the same fields of ``str.format``."""
    return BETWEEN_FIELDS.sub(lambda part: part[1] or f"blah{next(NUMBERS)}", text)


class Scrambler(ast.NodeTransformer):
    """Replaces the prose of one module, except in its parsers and the constants that they use."""

    def __init__(self, tree: ast.Module, path: str) -> None:
        functions = (node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef))
        self.parsers = [node for node in functions if f"{path}:{node.name}" in PARSERS]
        nodes = (node for parser in self.parsers for node in ast.walk(parser))
        self.kept = {node.id for node in nodes if isinstance(node, ast.Name)}

    def visit(self, node: ast.AST) -> ast.AST:
        match node:
            case ast.FunctionDef() if node in self.parsers:
                return node
            case ast.AnnAssign(ast.Name(name)) if name.isupper() and name in self.kept:
                return node
            case ast.Call(ast.Name("types_with_trait") | ast.Attribute(attr="types_with_trait")):
                return node  # its argument is a member of a ``Literal`` of the ledger
            case ast.JoinedStr(parts):
                words = [part for part in parts if isinstance(part, ast.Constant)]
                if is_prose("".join(str(part.value) for part in words)):
                    for part in words:
                        part.value = nonsense(str(part.value))
            case ast.Constant(str(text)) if is_prose(text):
                node.value = nonsense(text)
        return self.generic_visit(node)


def scramble_imports() -> None:
    """Make this process compile the modules in ``SCRAMBLED`` with nonsense; write no bytecode."""
    usual = SourceFileLoader.get_code

    def get_code(loader: SourceFileLoader, name: str) -> CodeType | None:
        file = Path(loader.path)
        if not any(map(file.is_relative_to, SCRAMBLED)):
            return usual(loader, name)
        tree = ast.parse(file.read_bytes())
        Scrambler(tree, file.relative_to(SOURCE).as_posix()).visit(tree)
        return compile(tree, file, "exec", dont_inherit=True)

    SourceFileLoader.get_code = get_code  # type: ignore[assignment]


def numbers(value: Any, path: str = "") -> Iterator[tuple[str, int]]:
    """The numbers and booleans of JSON data, each with its path. Keys that are labels, such as the
    steps of finality, are given by position."""
    if isinstance(value, dict | list | tuple):
        keys, items = (list(value), value.values()) if isinstance(value, dict) else ([], value)
        for position, item in enumerate(items):
            is_named = keys and not is_prose(keys[position]) and "blah" not in keys[position]
            yield from numbers(item, f"{path}/{keys[position] if is_named else position}")
    elif isinstance(value, int):
        yield path, value


def facts_of(text: str) -> dict[str, Any]:
    """Run a scenario; return its closing line as ``words``, and all that words must not decide."""
    from chainsim.report.pages.tables import key_figures
    from chainsim.report.wording.outcome.verdict import verdict
    from chainsim.runs.build import build
    from chainsim.runs.folder_writing.recorded import summarise
    from scenarios.loader import load_text

    scenario = load_text(text)
    summary = summarise(scenario, build(scenario, memoise=True).run(), 0)
    facts = {
        "words": verdict(summary),
        "digest": summary.digest,
        "outcome": summary.outcome,
        "at_least": summary.at_least,
        "categories": [check.categories for check in summary.checks],
        "cause": [it.stall.cause for check in summary.checks for it in check.findings if it.stall],
        "service": [(period.state, period.reason.kind) for period in summary.service.periods],
        "key_figures": [figure.value for figure in key_figures(summary)],
        **dict(numbers(msgspec.to_builtins(summary))),
    }
    return dict(json.loads(msgspec.json.encode(facts)))


if __name__ == "__main__":
    scramble_imports()
    json.dump([facts_of(text) for text in json.load(sys.stdin)], sys.stdout)
