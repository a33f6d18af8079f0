"""Start-up checks reject a broken installation and disabled assertions."""

import subprocess
import sys
from pathlib import Path

import pytest

from chainsim._packages import PACKAGES, misplaced
from chainsim.cli.common import installation
from consensus.declaring.lookup import find_protocol
from consensus.errors import ConfigurationError
from tests.sources import ROOT
from tests.unit.cli.conftest import environment

pytestmark = pytest.mark.usefixtures("children_without_coverage")


def test_this_checkout_passes_the_startup_checks() -> None:
    assert installation.installation_problem() == ""


def test_startup_check_names_a_shadowed_or_missing_package() -> None:
    folders: dict[str, Path | None] = {name: Path("/here", name) for name in PACKAGES}
    assert misplaced(folders) == ""
    for other in ("/elsewhere/nodes", "/elsewhere/nodes.py"):
        wrong = misplaced({**folders, "nodes": Path(other)})
        assert wrong.startswith(f"{other} hides chainsim's own package 'nodes'")
    assert "package 'scenarios' is missing" in misplaced({**folders, "scenarios": None})


def python_in(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Runs Python in a project's folder, which comes before chainsim on the import path."""
    command, env = [sys.executable, *arguments], environment(PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    return subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, check=False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "use"),
    [
        ("consensus.py", "from chainsim import run"),
        ("nodes/__init__.py", "import chainsim.testing"),
        ("scenarios.py", "import chainsim.studies.planning.costs"),
    ],
)
def test_api_and_command_line_name_a_module_that_hides_a_package(
    tmp_path: Path, file: str, use: str
) -> None:
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).write_text("raise SystemExit('imported')")
    message = f"{tmp_path / file.removesuffix('/__init__.py')} hides chainsim's own package"
    assert f"ImportError: {message}" in python_in(tmp_path, "-c", use).stderr
    done = python_in(tmp_path, "-m", "chainsim", "list")
    assert (done.returncode, done.stderr[: len(message)]) == (2, message)


@pytest.mark.slow
def test_plugin_leaves_a_project_its_own_modules_with_the_names_of_packages(tmp_path: Path) -> None:
    """With ``-P``, as under the command ``pytest``, the project joins the path after the plugin."""
    for name in ("consensus", "nodes", "scenarios"):
        (tmp_path / f"{name}.py").write_text("X = 1")
    test = "def test_own():\n    assert consensus.X == nodes.X == scenarios.X == 1"
    (tmp_path / "test_own.py").write_text(f"import consensus, nodes, scenarios\n{test}")
    done = python_in(tmp_path, "-P", "-m", "pytest", "-q", "-p", "chainsim.pytest_plugin")
    assert "1 passed" in done.stdout, done.stdout + done.stderr


@pytest.mark.slow
def test_python_without_assertions_is_refused() -> None:
    done = subprocess.run(
        [sys.executable, "-O", "-m", "chainsim", "--version"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stdout) == (2, "")
    assert "assertions" in done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("file", "module", "message"),
    [
        ("consensus/north.py", "consensus.north", "chainsim has its own package 'consensus'"),
        ("nodes/bft/north.py", "nodes.bft.north", "chainsim has its own package 'nodes'"),
        ("consensus/__init__.py", "consensus.pbft", "hides chainsim's own package 'consensus'"),
    ],
)
def test_import_that_fails_by_a_clash_of_names_says_what_to_rename(tmp_path, file, module, message):
    (tmp_path / file).parent.mkdir(parents=True)
    (tmp_path / file).touch()
    error = python_in(tmp_path, "-c", f"import chainsim, {module}").stderr.splitlines()[-1]
    assert message in error
    assert str(tmp_path / module.partition(".")[0]) in error


@pytest.mark.slow
def test_pytest_rewrites_a_projects_tests_but_not_the_installed_packages(tmp_path):
    # pytest marks the packages of an installed plugin in the same way.
    (tmp_path / "conftest.py").write_text(
        f"import pytest\npytest.register_assert_rewrite(*{PACKAGES[:3]})\nimport consensus.types"
    )
    (tmp_path / "test_own.py").write_text(
        "import consensus.types\n"
        "def test_own():\n"
        "    assert '@pytest_ar' in globals()\n"
        "    assert '@pytest_ar' not in vars(consensus.types)"
    )
    done = python_in(tmp_path, "-m", "pytest", "-q", "-p", "chainsim.pytest_plugin")
    assert "1 passed" in done.stdout, done.stdout + done.stderr
    assert "1 failed" in python_in(tmp_path, "-m", "pytest", "-q").stdout


@pytest.mark.parametrize("name", ["nodes:Mine", "consensus.protocol:Mine", "uses_nodes:Mine"])
def test_name_that_a_package_of_chainsim_lacks_suggests_a_clash(tmp_path, monkeypatch, name):
    (tmp_path / "uses_nodes.py").write_text("from nodes import Mine")
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(ConfigurationError, match=r"chainsim has its own package .* rename it"):
        find_protocol(name)
