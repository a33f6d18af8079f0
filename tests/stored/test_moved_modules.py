"""Every released path of a module that has moved gives the module object of its new path."""

from __future__ import annotations

import subprocess
import sys
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages

import pytest

from tests.sources import MODULES, ROOT
from tests.unit.cli.conftest import environment

PACKAGES = sorted(path.parent.name for path in ROOT.glob("*/_compat.py"))


def moves(package: str) -> dict[str, str]:
    table = import_module(f"{package}._compat").MOVED
    return {f"{package}.{old}": f"{package}.{new}" for old, new in table.items()}


@pytest.mark.slow
@pytest.mark.parametrize("package", PACKAGES)
def test_old_path_of_a_moved_module_imports_the_new_module(package: str) -> None:
    for old, new in moves(package).items():
        module = import_module(old)
        assert module is import_module(new)
        assert module.__name__ == module.__spec__.name == new


@pytest.mark.slow
def test_each_module_of_a_moved_package_is_one_object_under_both_paths() -> None:
    compared = 0
    for old, new in moves("chainsim").items():
        for module in walk_packages(getattr(import_module(new), "__path__", []), f"{new}."):
            if not module.name.endswith(".__main__"):
                old_name = old + module.name.removeprefix(new)
                assert import_module(old_name) is import_module(module.name)
                compared += 1
    assert compared > 50


@pytest.mark.parametrize("package", PACKAGES)
def test_no_old_path_hides_a_present_module(package: str) -> None:
    assert sorted(moves(package).keys() & MODULES.keys()) == []


def test_a_module_that_left_a_moved_package_can_be_imported_from_it() -> None:
    from chainsim.results.obligations import register

    assert register.__name__ == "chainsim.results.tables.settlements.rows.register"


def test_a_missing_module_of_a_moved_package_is_reported_as_missing() -> None:
    with pytest.raises(ModuleNotFoundError, match="absent"):
        import_module("chainsim.results.obligations.absent")


@pytest.mark.slow
def test_old_paths_hold_if_a_program_uses_chainsim_before_it_starts_pytest(tmp_path: Path) -> None:
    (tmp_path / "test_paths.py").write_text(
        "import chainsim.results.tables.settlements.table as new\n"
        "import chainsim.results.obligations.table as old\n"
        "def test_same(): assert old is new\n"
    )
    program = (
        "import sys, chainsim.trace, pytest\n"
        "sys.exit(pytest.main(['-q', '-p', 'chainsim.pytest_plugin', 'test_paths.py']))"
    )
    subprocess.run([sys.executable, "-c", program], cwd=tmp_path, env=environment(), check=True)
