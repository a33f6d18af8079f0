"""Programs written against an earlier release find every name that they use."""

from __future__ import annotations

import json
from importlib import import_module
from pathlib import Path
from pkgutil import resolve_name

import pytest

from tests.stored.contract import names
from tests.stored.outputs import fields

STORED = Path(__file__).parent
OUTPUTS = json.loads((STORED / "f4a4dff/outputs.json").read_bytes())


def test_released_commands_fields_and_signatures_still_exist(release: Path) -> None:
    released = (release / "names.txt").read_text("utf-8").splitlines()
    assert len(released) > 1000
    assert sorted(set(released) - set(names())) == []


def test_names_in_released_docs_and_examples_import_at_their_old_paths() -> None:
    missing = []
    for name in (STORED / "f4a4dff/documented.txt").read_text("utf-8").split():
        try:
            resolve_name(name if ":" in name else f"{name}:")
        except (ImportError, AttributeError):
            missing.append(name)
    assert not missing, " ".join(missing)


@pytest.mark.parametrize(
    "package", sorted(path.parent.name for path in STORED.parents[1].glob("*/_compat.py"))
)
def test_old_path_of_a_moved_module_imports_the_new_module(package: str) -> None:
    for old, new in import_module(f"{package}._compat").MOVED.items():
        module = import_module(f"{package}.{old}")
        assert module is import_module(f"{package}.{new}")
        assert module.__name__ == module.__spec__.name == f"{package}.{new}"


@pytest.mark.parametrize("command", OUTPUTS)
def test_json_and_csv_output_keeps_its_released_fields(chainsim, command: str) -> None:
    assert sorted(set(OUTPUTS[command].split()) - set(fields(chainsim, command))) == []
