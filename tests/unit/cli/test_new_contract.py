"""``chainsim new shop.py`` writes three files that pass at once, or none."""

import runpy
import sys
from pathlib import Path

import pytest

import chainsim as api


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path)
    return tmp_path


@pytest.mark.slow
@pytest.mark.parametrize("module", ["my_shop", "money", "bank"])
def test_the_scenario_and_the_test_of_a_new_contract_pass(chainsim, folder, module, request):
    request.addfinalizer(lambda: sys.modules.pop(module, None))
    assert chainsim("new", f"{module}.py").returncode == 0
    run = api.run(f"{module}.toml")
    assert (run.ok, run.warnings, run.contract(module).deals) == (True, (), {})
    runpy.run_path(f"test_{module}.py")["test_only_the_buyer_confirms_a_deal"]()


@pytest.mark.slow
def test_the_search_of_calls_finds_nothing_in_a_new_contract(chainsim, folder, request):
    request.addfinalizer(lambda: sys.modules.pop("searched", None))
    chainsim("new", "searched.py")
    done = chainsim("explore", "searched.toml", "--seeds", "0", "--calls", "2000", "--jobs", "1")
    assert done.returncode == 0


@pytest.mark.parametrize("existing", ["shop.py", "shop.toml", "test_shop.py"])
def test_nothing_is_written_if_one_of_the_files_exists(chainsim, folder, existing):
    Path(existing).write_text("mine")
    assert chainsim("new", "shop.py").returncode == 2
    assert {path.name: path.read_text() for path in folder.iterdir()} == {existing: "mine"}


@pytest.mark.parametrize(
    "name", ["my-shop.py", "2shop.py", "shop.PY", "class.py", "token.py", "nodes.py", "msgspec.py"]
)
def test_a_name_that_python_could_not_import_is_refused(chainsim, folder, name):
    assert chainsim("new", name).returncode == 2
    assert list(folder.iterdir()) == []


def test_the_files_share_a_folder_which_the_next_commands_enter(chainsim, folder):
    Path("shop").mkdir()
    assert "cd shop\n" in chainsim("new", "shop/shop.py").stdout
    assert sorted(path.name for path in Path("shop").iterdir()) == [
        "shop.py",
        "shop.toml",
        "test_shop.py",
    ]
