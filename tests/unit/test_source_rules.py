"""Rules for the source code that the linters can't check."""

import ast
import re
from collections.abc import Iterator

import pytest

from tests.sources import PACKAGES, ROOT, SOURCES


def parameters(function: ast.FunctionDef) -> set[str]:
    """The names of a function's parameters."""
    arguments = function.args
    return {a.arg for a in (*arguments.posonlyargs, *arguments.args, *arguments.kwonlyargs)}


def unstable_builtins(source: str) -> list[str]:
    """Uses of the builtins ``hash`` and ``id``, as ``line: name``.

    Excepted: a class's own ``__hash__``, and a parameter of that name.
    """
    if not re.search(r"(?<![\w.])(hash|id)\b", source):
        return []
    return [f"{node.lineno}: {node.id}" for node in _uses(ast.parse(source), {"hash", "id"})]


def _uses(node: ast.AST, names: set[str]) -> Iterator[ast.Name]:
    if isinstance(node, ast.FunctionDef):
        names = set() if node.name == "__hash__" else names - parameters(node)
    elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load) and node.id in names:
        yield node
    for child in ast.iter_child_nodes(node):
        yield from _uses(child, names)


def test_the_scanner_finds_uses_of_the_builtins_hash_and_id() -> None:
    assert unstable_builtins("x = hash('a')\ny = map(id, [])") == ["1: hash", "2: id"]
    assert unstable_builtins("x.id\nx.hash\nid_ = 1\ndef f(id): return id") == []


@pytest.mark.slow
def test_no_source_file_uses_the_builtins_hash_or_id() -> None:
    found = [
        f"{path}:{use}" for path in SOURCES for use in unstable_builtins(path.read_text("utf-8"))
    ]
    assert found == []


def time_units_defined(source: str) -> list[str]:
    """The constants of a module that are named like a unit of time and hold a number."""
    unit = r"(?:MS|MILLISECOND|SECOND|MINUTE|HOUR|(?:FULL_|CLOCK_)?DAY)"
    return re.findall(rf"(?m)^({unit}|_?{unit}_US)(?:: \w+)? = [0-9A-Z]", source)


@pytest.mark.slow
def test_only_the_units_module_defines_units_of_time() -> None:
    assert time_units_defined("_HOUR_US: Final = 3_600\nDAY = 24 * HOUR") == ["_HOUR_US", "DAY"]
    assert time_units_defined('SECOND = "twin"\nROUND_US = 2_000') == []
    found = [path for path in SOURCES if time_units_defined(path.read_text("utf-8"))]
    assert found == [ROOT / "scenarios" / "values" / "units.py"]


def views_set(source: str) -> list[int]:
    """Lines that assign to a core's ``view``, ``active`` or ``slot_view``."""
    return [
        node.lineno
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Attribute)
        and isinstance(node.ctx, ast.Store)
        and node.attr in ("view", "active", "slot_view")
        and ast.unparse(node.value).endswith("core")
    ]


@pytest.mark.slow
def test_only_the_current_view_module_assigns_the_pbft_view_number() -> None:
    assert views_set("core.view, self.core.active = 1, slot.view") == [1, 1]
    modules = (ROOT / "consensus" / "pbft").glob("*.py")
    assert [path.name for path in modules if views_set(path.read_text(encoding="utf-8"))] == [
        "current_view.py"
    ]


def test_every_source_folder_is_a_package_so_that_the_wheel_includes_it() -> None:
    assert [path for path in SOURCES if not path.with_name("__init__.py").exists()] == []


def test_modules_with_imports_for_type_checkers_keep_their_annotations_as_text() -> None:
    """Otherwise ``inspect.signature`` raises ``NameError`` for their functions."""
    texts = {path: path.read_text("utf-8") for path in SOURCES}
    del texts[ROOT / "chainsim/__init__.py"]  # It imports these names on first use.
    assert [
        path
        for path, text in texts.items()
        if re.search(r"(?m)^if TYPE_CHECKING:.*\n +(from|import) ", text)
        and "from __future__ import annotations" not in text
    ] == []


def test_no_test_folder_is_named_like_a_package() -> None:
    tests = ROOT / "tests"
    assert not [name for name in PACKAGES if (tests / name).exists()]
    folders = {path.parent for path in tests.rglob("*.py")}
    assert not [folder for folder in sorted(folders) if not (folder / "__init__.py").exists()]


def imports_a_test_module(source: str) -> bool:
    # Only import statements are parsed, because parsing all tests would take seconds.
    statements = re.findall(r"(?m)^ *((?:from \S+ )?import (?:\([^)]*\)|.*))", source)
    nodes = (node for text in statements if "test_" in text for node in ast.parse(text).body)
    return any(re.search(r"\btest_", ast.unparse(node)) for node in nodes)


@pytest.mark.slow
def test_no_test_or_tool_imports_a_test_module() -> None:
    assert imports_a_test_module("def f():\n    from tests.test_a import b")
    assert imports_a_test_module("from tests import (\n    a,\n    test_b,\n)")
    assert imports_a_test_module("import tests.test_a")
    assert not imports_a_test_module("import pytest_trio  # for test_a")
    paths = [path for folder in ("tests", "tools") for path in (ROOT / folder).rglob("*.py")]
    found = [path for path in paths if imports_a_test_module(path.read_text("utf-8"))]
    assert found == [], "move the shared code to a support module"
