"""The place of ``tools/``: its programs, its imports, and other packages of that name."""

import os
import re
import subprocess
import sys
from functools import cache
from pathlib import Path

import pytest

from chainsim._packages import PACKAGES
from chainsim.cli.common import installation
from chainsim.support.exit_codes import Refused
from tests.sources import ROOT

PROGRAMS = ("acceptance.generated", "acceptance.published", "acceptance.scenarios", "mutation")
IMPORT = re.compile(r"^ *(?:from|import) ((?:tests|tools)[\w.]*)(?: import (\([^)]*\)|.*))?", re.M)


def python(*arguments: str, cwd: Path = ROOT) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, *arguments]
    return subprocess.run(
        command, cwd=cwd, env=environment, capture_output=True, text=True, check=False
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
    assert done.stdout.startswith("usage: ")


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


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """A user's project with a package named ``tools``, which fails when it is imported."""
    (tmp_path / "tools/growth").mkdir(parents=True)
    for file in ("__init__.py", "growth/command.py"):
        (tmp_path / "tools" / file).write_text("raise SystemExit('the wrong tools')\n")
    return tmp_path


@pytest.mark.slow
def test_a_users_package_named_tools_does_not_hide_the_tools_of_the_clone(project: Path) -> None:
    done = python("-m", "chainsim", "bench", "--growth", "freezes=2", cwd=project)
    assert "the wrong tools" not in done.stderr
    assert "\nfreezes " in done.stdout


def test_an_installed_chainsim_does_not_take_a_users_project_for_a_clone(
    project: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        installation, "__file__", str(project / "lib/chainsim/cli/common/installation.py")
    )
    monkeypatch.chdir(project)
    with pytest.raises(Refused, match=r"run it from the root of a clone$"):
        installation.run_from_checkout("bench --growth", "tools.growth.command", {})
