"""Lists the mechanical mutants of the nodes, the ledger and the consensus protocols.

Only function bodies are mutated. Assertions, identity tests, and the first assignment to a local
variable or in a constructor are left out: mutating them mostly raises an exception at once, which
would flatter the score.
"""

import ast
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

from scenarios.support.rng import Stream

ROOT: Final = Path(__file__).parents[2]
AREAS: Final = (
    "nodes/ledger/",
    "nodes/",
    "consensus/common/",
    "consensus/pbft/",
    "consensus/qbft/",
)
"""A file belongs to the first area that contains it."""
ADVERSARIES: Final = ("nodes/byzantine/", "nodes/hostile_clients/")
"""Code that attacks the code under test, and is not mutated."""
CHECKERS: Final = ("/invariants.py", "/rehearsals.py", "ledger/audit.py")
"""Code that only judges the code under test, and is not mutated either."""

GUARD: Final = "dropped guard"
ASSIGNMENT: Final = "dropped assignment"
NEGATION: Final = "negated comparison"
BOUNDARY: Final = "shifted comparison"

_OPPOSITES: Final = ((ast.Eq, ast.NotEq), (ast.In, ast.NotIn), (ast.Lt, ast.GtE), (ast.Gt, ast.LtE))
_NEIGHBOURS: Final = ((ast.Lt, ast.LtE), (ast.Gt, ast.GtE))
FLIPS: Final[dict[str, dict[type[ast.cmpop], type[ast.cmpop]]]] = {
    kind: {old: new for pair in pairs for old, new in (pair, pair[::-1])}
    for kind, pairs in ((NEGATION, _OPPOSITES), (BOUNDARY, _NEIGHBOURS))
}
_EXITS: Final = (ast.Raise, ast.Return, ast.Continue, ast.Break)
_WRITES: Final = ("put", "delete")
"""The ledger assigns to its state through these methods."""


class Site(NamedTuple):
    """One mutant: an operator, and the node of a file's syntax tree to which it applies."""

    file: str
    line: int
    column: int
    operator: str
    position: int
    """The index of the operator within a chained comparison."""
    function: str
    code: str

    @property
    def name(self) -> str:
        return f"{self.file}:{self.line}:{self.column + self.position} {self.operator}"


def area_of(file: str) -> str:
    """The area of a file, given relative to the repository."""
    return next(area for area in AREAS if file.startswith(area))


def parse(file: str) -> ast.Module:
    """The syntax tree of a file, given relative to the repository."""
    return ast.parse((ROOT / file).read_text(encoding="utf-8"))


def population() -> list[Site]:
    """All mutants, in a fixed order."""
    paths = {path for area in AREAS for path in (ROOT / area).rglob("*.py")}
    files = sorted(path.relative_to(ROOT).as_posix() for path in paths)
    tested = (it for it in files if not it.startswith(ADVERSARIES) and not it.endswith(CHECKERS))
    trees = {file: parse(file) for file in tested}
    checks = _checking_functions(list(trees.values()))
    return [site for file, tree in trees.items() for site in sites_of(file, tree, checks)]


def sample(sites: list[Site], seed: int, count: int) -> list[Site]:
    """Draw ``count`` mutants uniformly, without replacement."""
    return Stream(seed, "mutants").sample(sites, count)


def located(old: Site, sites: list[Site]) -> Site | None:
    """The mutant among ``sites`` that is ``old`` after its code moved within the file."""
    same = (it for it in sites if it._replace(line=old.line, column=old.column) == old)
    return min(same, key=lambda it: abs(it.line - old.line), default=None)


def _functions(scope: ast.Module | ast.ClassDef) -> Iterator[ast.FunctionDef]:
    for node in scope.body:
        if isinstance(node, ast.FunctionDef):
            yield node
        elif isinstance(node, ast.ClassDef):
            yield from _functions(node)


def _called(statement: ast.AST) -> str:
    """The name of the function that a statement calls for its effect; otherwise empty."""
    match statement:
        case ast.Expr(value=ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name))):
            return name
    return ""


def _checking_functions(trees: list[ast.Module]) -> set[str]:
    """The names of functions whose only effect is to raise: a call to one is a guard."""
    functions = [it for tree in trees for it in _functions(tree) if it.name != "__init__"]
    checks: set[str] = set()
    while True:
        found = set()
        for function in functions:
            nodes = list(ast.walk(function))
            calls = set(filter(None, map(_called, nodes)))
            if calls <= checks and (calls or any(isinstance(it, ast.Raise) for it in nodes)):
                found.add(function.name)
        if found == checks:
            return checks
        checks = found


def sites_of(file: str, tree: ast.Module, checks: set[str]) -> Iterator[Site]:
    """The mutants of one file; ``checks`` names the functions whose calls are guards."""
    for function in _functions(tree):
        bound = {arg.arg for arg in ast.walk(function.args) if isinstance(arg, ast.arg)}
        for node in (node for statement in function.body for node in _in_order(statement)):
            if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
                bound.add(node.id)
            if isinstance(node, ast.stmt | ast.Compare):
                for operator, position in _operators(node, function.name, bound, checks):
                    code = ast.unparse(node).splitlines()[0]
                    place = (file, node.lineno, node.col_offset)
                    yield Site(*place, operator, position, function.name, code)


def _in_order(node: ast.AST) -> Iterator[ast.AST]:
    if not isinstance(node, ast.Assert):
        yield node
        for child in ast.iter_child_nodes(node):
            yield from _in_order(child)


def _operators(
    node: ast.AST, function: str, bound: set[str], checks: set[str]
) -> Iterator[tuple[str, int]]:
    """Yield (operator, position) of a node's mutants; ``bound`` has the locals assigned so far."""
    match node:
        case ast.If(body=[*_, last], orelse=[]) if isinstance(last, _EXITS):
            yield GUARD, 0
        case ast.Expr() if _called(node) in checks:
            yield GUARD, 0
        case ast.Expr() if _called(node) in _WRITES:
            yield ASSIGNMENT, 0
        case ast.AugAssign():
            yield ASSIGNMENT, 0
        case ast.Assign(targets=[target]) if function != "__init__":
            parts = target.elts if isinstance(target, ast.Tuple) else [target]
            if all(not isinstance(part, ast.Name) or part.id in bound for part in parts):
                yield ASSIGNMENT, 0
        case ast.Compare(ops=operators):
            for position, operator in enumerate(operators):
                yield from ((kind, position) for kind in FLIPS if type(operator) in FLIPS[kind])
