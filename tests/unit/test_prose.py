"""Code that judges or presents a run writes sentences, and never reads them.

Prose is a string with a space, a constant that holds one, a field that holds text for people, or
the result of a function that formats or words something. The rule forbids comparing it, searching
it, splitting it and rewriting it. Ids, paths and codes have no spaces, and may be taken apart at
their separators. The rule is syntactic, so it misses prose in a variable with an unlisted name.

``prose_rules`` lists the packages that are read, and the exempt functions, such as the parsers of
stored text. Some sentences are made early and kept: ``Story`` holds the clauses of a summary's
opening, and summaries and journals store such texts.
"""

import ast
from collections.abc import Iterator

import pytest

from tests.unit.prose_rules import FORMATTERS, LAYOUT, OUTPUTS, PACKAGES, PARSERS, SOURCE

FIELDS = {
    "activity", "cause", "clause", "detail", "doubt", "explanation", "got", "heading", "label",
    "meaning", "note", "nothing", "noun", "repair", "stuck", "text", "waits_for", "wanted", "words",
}  # fmt: skip
"""The names of fields that hold text for people."""
VARIABLES = {
    "cause",
    "clause",
    "clauses",
    "detail",
    "label",
    "note",
    "phrase",
    "reason",
    "sentence",
    "words",
}
ALSO_VALUES = {"cause", "got", "nothing", "wanted"}
"""Names that typed values and codes have too. They count as prose only beside a literal word."""
ID_FUNCTIONS = {"field_of"}
"""The functions among the formatters that return an id."""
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


def name_of(node: ast.AST) -> str:
    return getattr(node, "attr", getattr(node, "id", ""))


def prose_constants(tree: ast.Module) -> Iterator[str]:
    for statement in tree.body:
        match statement:
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, value):
                if value and any(" " in text for text in literals(value)):
                    yield name


def visible(path: str, tree: ast.Module, by_path: dict[str, set[str]]) -> set[str]:
    """Of the names that each module defines, those that this module defines or imports."""
    names = set(by_path.get(path, ()))
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and node.module:
            source = node.module.removeprefix("chainsim.").replace(".", "/") + ".py"
            names |= by_path.get(source, set()) & {alias.name for alias in node.names}
    return names


def text_functions(tree: ast.Module) -> Iterator[str]:
    for statement in tree.body:
        if isinstance(statement, ast.FunctionDef) and getattr(statement.returns, "id", "") == "str":
            yield statement.name


class Readers(ast.NodeVisitor):
    """Collects the expressions that read prose, each with the name of its function."""

    def __init__(self, constants: set[str], formatters: set[str]) -> None:
        self.constants = constants
        self.formatters = formatters
        self.function = ""
        self.found: list[tuple[str, ast.expr]] = []

    def is_spelled(self, node: ast.AST) -> bool:
        if isinstance(node, ast.Tuple | ast.List | ast.Set):
            return any(map(self.is_spelled, node.elts))
        return name_of(node) in self.constants or any(" " in text for text in literals(node))

    def is_field(self, node: ast.AST) -> bool:
        if isinstance(node, ast.Subscript):
            return self.is_field(node.value)
        return getattr(node, "attr", "") in FIELDS or getattr(node, "id", "") in VARIABLES

    def is_text(self, node: ast.AST) -> bool:
        if isinstance(node, ast.Call):
            return getattr(node.func, "id", "") in self.formatters
        return self.is_field(node)

    def visit_FunctionDef(self, node: ast.FunctionDef) -> None:
        outer, self.function = self.function, self.function or node.name
        self.generic_visit(node)
        self.function = outer

    def visit_Compare(self, node: ast.Compare) -> None:
        sides = [node.left, *node.comparators]
        is_identity = all(isinstance(operator, ast.Is | ast.IsNot) for operator in node.ops)
        has_word = any(text for side in sides for text in literals(side))
        texts = [side for side in sides if has_word or name_of(side) not in ALSO_VALUES]
        has_prose = any(self.is_spelled(it) or self.is_text(it) for it in texts)
        if has_prose and not is_identity:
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
        if self.is_text(method.value) or any(map(self.is_field, arguments[1:])):
            return True
        if not arguments:
            return method.attr in ("split", "rsplit")
        is_word = any(text.isalpha() for text in literals(arguments[0]))
        return self.is_spelled(arguments[0]) or (is_word and method.attr not in ("count", "index"))


def readers(
    tree: ast.Module, constants: set[str], formatters: set[str]
) -> list[tuple[str, ast.expr]]:
    visitor = Readers(constants | set(prose_constants(tree)), formatters)
    visitor.visit(tree)
    return visitor.found


def trees_of(*packages: str) -> dict[str, ast.Module]:
    files = sorted(file for package in packages for file in (SOURCE / package).rglob("*.py"))
    return {file.relative_to(SOURCE).as_posix(): ast.parse(file.read_bytes()) for file in files}


@pytest.mark.slow
def test_only_the_parsers_of_hashed_and_stored_texts_read_prose() -> None:
    trees = trees_of(*PACKAGES, *OUTPUTS)
    constants = {path: set(prose_constants(tree)) for path, tree in trees.items()}
    formatters = {
        path: set(text_functions(tree)) - ID_FUNCTIONS
        for path, tree in trees_of(*FORMATTERS).items()
    }
    found = []
    for path, tree in trees.items():
        names = visible(path, tree, constants), visible(path, tree, formatters)
        for function, node in readers(tree, *names):
            found.append((f"{path}:{function}", f"{path}:{node.lineno}: {ast.unparse(node)}"))
    assert [line for place, line in found if place not in PARSERS | LAYOUT] == []
    assert {place for place, _ in found} == set(PARSERS | LAYOUT)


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
        "row.label not in ROUTINE",
        'row.noun == "figure"',
        'label == "offered"',
        "column.heading != other.heading",
        "clause not in told",
        "clauses[0] in told",
        "seconds(value) != seconds(bound)",
        'seconds(value).partition("m")',
        'match kind:\n    case "view change": pass',
    ],
)
def test_the_rule_finds_code_that_reads_prose(source: str) -> None:
    assert len(readers(ast.parse(source), set(), {"seconds"})) == 1


@pytest.mark.parametrize(
    "source",
    ['kind == "crash"', 'path.split(".")', 'code.startswith("E_")', 'name.replace("_", " ")'],
)
def test_the_rule_allows_code_that_reads_ids(source: str) -> None:
    assert readers(ast.parse(source), set(), {"seconds"}) == []
