"""The place of ``tools/``: its programs and its imports."""

import os
import re
import subprocess
import sys
from functools import cache

import pytest

from chainsim._packages import PACKAGES
from tests.sources import ROOT

PROGRAMS = (
    *("acceptance.generated", "acceptance.published", "acceptance.scenarios"),
    *("campaigns", "goals", "growth", "mutation"),
)
IMPORT = re.compile(r"^ *(?:from|import) ((?:tests|tools)[\w.]*)(?: import (\([^)]*\)|.*))?", re.M)


def python(*arguments: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, *arguments]
    return subprocess.run(
        command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False
    )


@cache
def imports() -> dict[str, set[str]]:
    """For each module of the clone, the names that it imports from ``tests`` and ``tools``."""
    found = {}
    for package in (*PACKAGES, "tests", "tools"):
        for path in (ROOT / package).rglob("*.py"):
            name = ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
            found[name] = {
                f"{module}.{member}".rstrip(".")
                for module, members in IMPORT.findall(path.read_text("utf-8"))
                for member in ("", *re.findall(r"\w+", members))
            }
    return found


def importers_of(package: str) -> set[str]:
    return {name for name, used in imports().items() if any(it.startswith(package) for it in used)}


@pytest.mark.slow
@pytest.mark.parametrize("name", PROGRAMS)
def test_a_tool_runs_as_a_program(name: str) -> None:
    done = python("-m", f"tools.{name}", "--help")
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.lower().split()[0] == "usage:"


@pytest.mark.slow
def test_only_tests_and_the_acceptance_tool_import_from_the_tests_package() -> None:
    allowed = ("tests", "tools.acceptance")
    assert {name for name in importers_of("tests") if not name.startswith(allowed)} == set()


@pytest.mark.slow
def test_only_test_files_and_the_tables_of_the_manual_import_tools() -> None:
    allowed = re.compile(r"tools\b|tests\.docs\.|tests\.(\w+\.)*test_\w+$")
    assert {name for name in importers_of("tools") if not allowed.match(name)} == set()


@pytest.mark.slow
def test_no_module_of_tests_that_a_tool_uses_imports_a_tool() -> None:
    reached = {name for name in imports() if name.startswith("tools")}
    while more := {it for name in reached for it in imports().get(name, ())} - reached:
        reached |= more
    assert "tests.mutants" in reached
    assert {name for name in reached & importers_of("tools") if name.startswith("tests")} == set()
