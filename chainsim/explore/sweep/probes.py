"""Compiles a Python file with a probe before each statement of its functions.

``node_lines.py`` uses this to find the lines of a user's protocol that no run executes.

A probe is the assignment ``__executed__[LINE] = True``, at the position of its statement. It calls
nothing and moves no line, so tracebacks, debuggers and coverage tools see the file as it is. Unlike
``sys.settrace``, which slows the simulator too, probes are cheap enough for every run.
"""

import ast
import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import CodeType, FunctionType
from typing import Any, Final

FLAGS: Final = "__executed__"
"""The global variable that the probes write to: a list with a flag for each line."""


class ProbedFile(ast.NodeTransformer):
    """A file compiled with probes. Functions go by qualified names, like ``Paxos.on_boot``."""

    def __init__(self, name: str, module: str, path: Path, source: bytes) -> None:
        self.name: Final = name
        self.module: Final = module
        self.text: Final = source.splitlines()
        self.statements: Final[dict[str, list[int]]] = {}
        """Function -> the first line of each of its statements."""
        self.calls: Final[dict[str, set[str]]] = {}
        """Function -> those that it calls, all by bare name; "" is the module's top level."""
        self._function = self._prefix = ""
        # Compile the file without and with probes, and pair the functions by name and first line.
        plain = _nested_code(compile(source, path, "exec", dont_inherit=True))
        tree = ast.parse(source)
        ast.fix_missing_locations(self.generic_visit(tree))
        probed = dict(_nested_code(compile(tree, path, "exec", dont_inherit=True)))
        self.probed: Final = {code: probed.get(place, code) for place, code in plain}
        """A function's original code object -> its replacement with probes."""
        self.missed: set[str] = set()
        """The functions that the last ``install_probes`` did not find as the file defines them."""

    @property
    def namespace(self) -> dict[str, Any]:
        """The module's global variables; empty until it is imported."""
        return getattr(sys.modules.get(self.module), "__dict__", {})

    def visit(self, node: ast.AST) -> ast.AST | list[ast.AST]:
        # Note the functions that this node calls; a decorator counts as a call.
        decorators = getattr(node, "decorator_list", [])
        for callee in [node.func] if isinstance(node, ast.Call) else decorators:
            name = ast.unparse(callee).partition("(")[0].rpartition(".")[2]
            self.calls.setdefault(self._function.rpartition(".")[2], set()).add(name)
        # Visit the children under the qualified name that Python gives to what they define.
        outer = self._function, self._prefix
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            self._function = self._prefix + node.name
            self._prefix = f"{self._function}.<locals>."
        elif isinstance(node, ast.ClassDef):
            self._prefix += f"{node.name}."
        self.generic_visit(node)
        self._function, self._prefix = outer
        if not (self._function and isinstance(node, ast.stmt) and self._needs_probe(node)):
            return node
        self.statements.setdefault(self._function, []).append(node.lineno)
        flag = ast.Subscript(ast.Name(FLAGS, ast.Load()), ast.Constant(node.lineno), ast.Store())
        probe = ast.Assign([flag], ast.Constant(True))
        return [ast.copy_location(probe, decorators[0] if decorators else node), node]

    def _needs_probe(self, node: ast.stmt) -> bool:
        match node:
            case (
                ast.Expr(ast.Constant()) | ast.AnnAssign(value=None) | ast.Global() | ast.Nonlocal()
            ):
                return False  # docstrings and declarations have no code
        # The line ``if late: return`` is executed even if its second statement is not.
        return self.text[node.lineno - 1][: node.col_offset].strip() in (b"", b"else:")


@contextmanager
def install_probes(files: list[ProbedFile]) -> Iterator[None]:
    """Clear the flags of some files, and give their functions probes during a block."""
    # The garbage collector knows every function, whichever decorator, property or table holds it.
    gc.unfreeze()  # it would skip the objects that ``gc_disabled`` has frozen
    referrers = gc.get_referrers(*(file.namespace for file in files))
    gc.freeze()
    originals = {
        referrer: referrer.__code__ for referrer in referrers if isinstance(referrer, FunctionType)
    }
    try:
        for file in files:
            # The flags stay afterwards, because a closure with probes may outlive the block.
            file.namespace[FLAGS] = [False] * (len(file.text) + 1)
            missed = set(file.probed)
            for function, code in originals.items():
                if function.__globals__ is file.namespace and code in file.probed:
                    function.__code__ = file.probed[code]
                    missed.discard(code)
            file.missed = {code.co_qualname for code in missed}
        yield
    finally:
        for function, code in originals.items():
            function.__code__ = code


def _nested_code(outer: CodeType) -> Iterator[tuple[tuple[str, int], CodeType]]:
    """Yield ((qualified name, first line), code) for all code that is nested in ``outer``."""
    for code in outer.co_consts:
        if isinstance(code, CodeType):
            yield (code.co_qualname, code.co_firstlineno), code
            yield from _nested_code(code)
