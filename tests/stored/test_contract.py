"""Programs written against an earlier release find every name that they use."""

from __future__ import annotations

import json
from importlib import import_module
from pathlib import Path

import pytest

from tests.stored.contract import MODULES, names
from tests.stored.documented import resolves
from tests.stored.outputs import fields
from tests.stored.releases import STORED, releases_with

OUTPUTS = [
    json.loads((STORED / release / "outputs.json").read_bytes())
    for release in releases_with("outputs.json")
]


def test_released_commands_fields_and_signatures_still_exist(release: Path) -> None:
    released = (release / "names.txt").read_text("utf-8").splitlines()
    assert len(released) > 1000
    assert sorted(set(released) - set(names())) == []


@pytest.mark.slow
def test_public_api_page_shows_only_public_names() -> None:
    shown = {f"{module}.{name}" for module, main_names in MODULES.items() for name in main_names}
    assert "chainsim.run" in shown
    assert sorted(shown - set(names())) == []


@pytest.mark.parametrize("commit", releases_with("documented.txt"))
def test_names_in_released_docs_and_examples_import_at_their_old_paths(commit: str) -> None:
    released = (STORED / commit / "documented.txt").read_text("utf-8").split()
    missing = [name for name in released if not resolves(name)]
    assert not missing, " ".join(missing)


@pytest.mark.parametrize(
    "package", sorted(path.parent.name for path in STORED.parents[1].glob("*/_compat.py"))
)
def test_old_path_of_a_moved_module_imports_the_new_module(package: str) -> None:
    for old, new in import_module(f"{package}._compat").MOVED.items():
        module = import_module(f"{package}.{old}")
        assert module is import_module(f"{package}.{new}")
        assert module.__name__ == module.__spec__.name == f"{package}.{new}"


@pytest.mark.slow
@pytest.mark.parametrize("command", sorted({command for each in OUTPUTS for command in each}))
def test_json_csv_and_api_results_keep_their_released_fields(chainsim, command: str) -> None:
    released = {field for each in OUTPUTS for field in each.get(command, "").split()}
    assert sorted(released - set(fields(chainsim, command))) == []
