"""Code that judges or presents a run writes sentences, and never reads them.

Prose is a string with a space, a constant that holds one, or a field that holds text for people.
The rule forbids comparing it, searching it, splitting it and rewriting it. Ids, paths and codes
have no spaces, and may be taken apart at their separators.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator

import pytest

from tests.unit.prose_rules import PACKAGES, PARSERS, SOURCE, TERMINAL

FIELDS = {
    "activity", "cause", "clause", "detail", "doubt", "explanation", "got", "label", "meaning",
    "note", "nothing", "repair", "stuck", "text", "waits_for", "wanted", "words",
}  # fmt: skip
"""The names of fields that hold text for people."""
VARIABLES = {"cause", "clause", "detail", "phrase", "reason", "sentence", "words"}
AFFIXES = {"startswith", "endswith", "removeprefix", "removesuffix"}
CUTS = {"split", "rsplit", "partition", "rpartition", "find", "rfind", "index", "count", "replace"}
SEARCHES = {"sub", "subn", "search", "match", "findall", "finditer"}


def literals(node: ast.AST) -> list[str]:
    """The strings that an expression spells out: itself, its parts, or the items of a tuple."""
    if isinstance(node, ast.Constant):
        return [node.value] if isinstance(node.value, str) else []
    if isinstance(node, ast.JoinedStr | ast.Tuple | ast.List | ast.Set):
        return [text for child in ast.iter_child_nodes(node) for text in literals(child)]
    return []


def prose_constants(tree: ast.Module) -> Iterator[str]:
    for statement in tree.body:
        match statement:
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, value):
                if value and any(" " in text for text in literals(value)):
                    yield name


class Readers(ast.NodeVisitor):
    """Collects the expressions that read prose, each with the name of its function."""

    def __init__(self, constants: set[str]) -> None:
        self.constants = constants
        self.function = ""
        self.found: list[tuple[str, ast.expr]] = []

    def is_spelled(self, node: ast.AST) -> bool:
        if isinstance(node, ast.Tuple | ast.List | ast.Set):
            return any(map(self.is_spelled, node.elts))
        name = getattr(node, "attr", getattr(node, "id", ""))
        return name in self.constants or any(" " in text for text in literals(node))

    def is_field(self, node: ast.AST) -> bool:
        return getattr(node, "attr", "") in FIELDS or getattr(node, "id", "") in VARIABLES

    def visit_FunctionDef(self, node: ast.FunctionDef) -> None:
        outer, self.function = self.function, self.function or node.name
        self.generic_visit(node)
        self.function = outer

    def visit_Compare(self, node: ast.Compare) -> None:
        sides = [node.left, *node.comparators]
        has_word = any(text for side in sides for text in literals(side))
        if any(map(self.is_spelled, sides)) or (has_word and any(map(self.is_field, sides))):
            self.found.append((self.function, node))
        self.generic_visit(node)

    def visit_MatchValue(self, node: ast.MatchValue) -> None:
        if self.is_spelled(node.value):
            self.found.append((self.function, node.value))

    def visit_Call(self, node: ast.Call) -> None:
        if isinstance(node.func, ast.Attribute) and self.reads(node.func, node.args):
            self.found.append((self.function, node))
        self.generic_visit(node)

    def reads(self, method: ast.Attribute, arguments: list[ast.expr]) -> bool:
        if method.attr in SEARCHES or ast.unparse(method) == "re.split":
            return True
        if method.attr not in {*AFFIXES, *CUTS, "fullmatch"}:
            return False
        if self.is_field(method.value) or any(map(self.is_field, arguments[1:])):
            return True
        if not arguments:
            return method.attr in ("split", "rsplit")
        is_word = any(text.isalpha() for text in literals(arguments[0]))
        return self.is_spelled(arguments[0]) or (is_word and method.attr not in ("count", "index"))


def readers(tree: ast.Module, constants: set[str]) -> list[tuple[str, ast.expr]]:
    visitor = Readers(constants | set(prose_constants(tree)))
    visitor.visit(tree)
    return visitor.found


@pytest.mark.slow
def test_only_the_parsers_of_hashed_and_stored_texts_read_prose() -> None:
    files = sorted(file for package in PACKAGES for file in (SOURCE / package).rglob("*.py"))
    files = [file for file in files if not file.is_relative_to(TERMINAL)]
    trees = {file.relative_to(SOURCE).as_posix(): ast.parse(file.read_bytes()) for file in files}
    constants = {name for tree in trees.values() for name in prose_constants(tree)}
    found = [
        (f"{path}:{function}", f"{path}:{node.lineno}: {ast.unparse(node)}")
        for path, tree in trees.items()
        for function, node in readers(tree, constants)
    ]
    assert [line for place, line in found if place not in PARSERS] == []
    assert {place for place, _ in found} == set(PARSERS)


@pytest.mark.parametrize(
    "source",
    [
        'kind == "view change"',
        'state in ("down", "cut off")',
        'FULL = "windows are full"\ncause == FULL',
        'EQUAL = "receipts are equal"\nEQUAL not in what',
        'period.cause == "down"',
        '"links" in period.cause',
        'value.startswith("FAILS")',
        'detail.startswith("repeats request ")',
        'check.detail.partition(":")',
        "reason.split()",
        "reason.partition(separator)",
        'name.partition(" ")',
        'heading.replace("pkr", unit)',
        're.split(r"[:(]", phrase)',
        'FIGURES.sub("", what)',
        'match kind:\n    case "view change": pass',
    ],
)
def test_the_rule_finds_code_that_reads_prose(source: str) -> None:
    assert len(readers(ast.parse(source), set())) == 1


@pytest.mark.parametrize(
    "source",
    ['kind == "crash"', 'path.split(".")', 'code.startswith("E_")', 'name.replace("_", " ")'],
)
def test_the_rule_allows_code_that_reads_ids(source: str) -> None:
    assert readers(ast.parse(source), set()) == []
