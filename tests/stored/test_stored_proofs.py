"""The proofs, the exported genesis and the JSON of ``show`` and ``verify`` since release 0.12.0.

Each release's ``command.txt`` has the commands that wrote them.
"""

import csv
import json
import shutil
from pathlib import Path
from typing import Any

import pytest
from python_calamine import CalamineWorkbook

from nodes.ledger.execution import Ledger
from tests.stored.outputs import json_keys
from tests.stored.releases import STORED
from tests.stored.runs import (
    ADVISED,
    COUPONS,
    GOVERNED,
    HALTED,
    LED,
    LIMITED,
    MOVED,
    RUNS,
    VERBS,
    flat,
)
from tests.unit.chain.edits import execute
from tests.unit.cli.conftest import Chainsim

pytestmark = pytest.mark.usefixtures("shared_signature_verdicts")

SOURCES = {
    "54e9525": VERBS,
    "696ca9d": GOVERNED,
    "a97a702": MOVED,
    "0bd4a0e": ADVISED,
    "26b127c": LIMITED,
    "0b9e5db": COUPONS,
    "4671fc2": LED,
    "225bf6b": HALTED,
}
"""The run from which each release made its samples."""
PROOFS = {
    ("54e9525", "payment"): "invoice-1",
    ("54e9525", "holding"): "bob",
    ("696ca9d", "payment"): "invoice-1",
    ("696ca9d", "asset"): "BILL",
    ("a97a702", "payment"): "reçu-1",
    ("0bd4a0e", "payment"): "reçu-2",
    ("26b127c", "payment"): "reçu-3",
    ("0b9e5db", "payment"): "opłata-3",
    ("4671fc2", "gold"): "GOLD",
    ("4671fc2", "holder"): "gulf-fund",
    ("225bf6b", "gold"): "GOLD",
}
"""The argument of ``show`` for each stored proof."""
PAGES = {
    ("54e9525", "payment"): "invoice-1",
    ("696ca9d", "statement"): "ann",
    ("696ca9d", "programme"): "programme",
    ("a97a702", "programme"): "programme",
    ("a97a702", "custodian"): "exchange-a",
    ("0bd4a0e", "programme"): "programme",
    ("26b127c", "programme"): "programme",
    ("26b127c", "investor"): "asia-fund",
    ("0b9e5db", "series"): "BOND",
    ("0b9e5db", "investor"): "oslo",
    ("4671fc2", "programme"): "programme",
    ("225bf6b", "programme"): "programme",
}
"""The argument of ``show`` for each stored JSON output."""
PROSE = frozenset({"sentence", "notes", "line", "text"})
"""The fields with text for people, whose wording may change."""


@pytest.fixture
def run(commit: str, tmp_path: Path) -> str:
    """Copies a release's samples into the working folder, and returns the name of their run.

    Outputs then name the recorded paths.
    """
    name, samples = SOURCES[commit], STORED / commit
    shutil.copytree(RUNS[name], tmp_path / name)
    for file in (samples / "genesis.json", *samples.glob("*-proof.json")):
        shutil.copy(file, tmp_path)
    return name


def json_output(chainsim: Chainsim, *arguments: str) -> Any:
    done = chainsim(*arguments, "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def workbook_columns(file: Path) -> dict[tuple[str, object], list[Any]]:
    """The cells of each column, by its sheet and heading."""
    workbook = CalamineWorkbook.from_path(file)
    columns = {}
    for sheet in workbook.sheet_names:
        for heading, *cells in zip(
            *workbook.get_sheet_by_name(sheet, load_merged_cells=False).to_python(), strict=True
        ):
            columns[sheet, heading] = cells
    return columns


def assert_keeps_fields_and_values(current: Any, commit: str, sample: str) -> None:
    released = json.loads((STORED / commit / sample).read_bytes())
    for token in released.get("tokens", ()):
        if token["id"] == "GOLD":  # Up to 0.19.0, the issuer's own sales counted as turnover.
            del token["trades"], token["turnover"]
    assert sorted(set(json_keys(released)) - set(json_keys(current))) == []
    facts = {path: value for path, value in flat(released) if PROSE.isdisjoint(path.split("."))}
    values = dict(flat(current))
    assert {path: values.get(path) for path in facts} == facts


@pytest.mark.usefixtures("run")
@pytest.mark.parametrize(("commit", "kind"), list(PROOFS))
def test_a_released_proof_still_proves_its_recorded_fact(
    chainsim: Chainsim, commit: str, kind: str
) -> None:
    verified = json_output(chainsim, "verify", f"{kind}-proof.json", "--genesis", "genesis.json")
    assert_keeps_fields_and_values(verified, commit, f"{kind}-verified.json")


@pytest.mark.slow
@pytest.mark.parametrize(("commit", "kind"), list(PROOFS))
def test_a_new_proof_from_a_stored_run_proves_the_same_fact_under_the_released_genesis(
    chainsim: Chainsim, run: str, commit: str, kind: str
) -> None:
    proof = f"{kind}-proof.json"
    Path(proof).unlink()
    done = chainsim("show", run, PROOFS[commit, kind], "--proof", proof)
    assert done.returncode == 0, done.stderr
    verified = json_output(chainsim, "verify", proof, "--genesis", "genesis.json")
    assert_keeps_fields_and_values(verified, commit, f"{kind}-verified.json")


@pytest.mark.slow
@pytest.mark.parametrize("commit", SOURCES)
def test_a_stored_run_exports_its_released_genesis(
    chainsim: Chainsim, run: str, commit: str
) -> None:
    done = chainsim("export", run, "--format", "genesis", "-o", "new.json")
    assert done.returncode == 0, done.stderr
    exported = json.loads(Path("new.json").read_bytes())
    assert_keeps_fields_and_values(exported, commit, "genesis.json")


@pytest.mark.slow
@pytest.mark.parametrize("commit", SOURCES)
def test_verify_gives_the_released_json_for_a_stored_run(
    chainsim: Chainsim, run: str, commit: str
) -> None:
    verified = json_output(chainsim, "verify", run)
    assert_keeps_fields_and_values(verified, commit, "chain-verified.json")


@pytest.mark.slow
@pytest.mark.parametrize(("commit", "kind"), list(PAGES))
def test_show_gives_the_released_json_for_a_stored_run(
    chainsim: Chainsim, run: str, commit: str, kind: str
) -> None:
    shown = json_output(chainsim, "show", run, PAGES[commit, kind])
    assert_keeps_fields_and_values(shown, commit, f"{kind}-shown.json")


@pytest.mark.slow
@pytest.mark.parametrize(
    "commit", ["696ca9d", "a97a702", "0bd4a0e", "26b127c", "0b9e5db", "4671fc2", "225bf6b"]
)
def test_show_reads_a_released_final_state_without_executing_a_block(
    chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch, run: str, commit: str
) -> None:
    """If the stored state were unreadable, ``show`` would get the same result from the blocks."""
    monkeypatch.delattr(Ledger, "execute_block")
    shown = json_output(chainsim, "show", run, "programme")
    assert_keeps_fields_and_values(shown, commit, "programme-shown.json")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("commit", "edit"),
    [
        ("54e9525", "UPDATE origin SET tip = tip - 1"),
        ("54e9525", "DELETE FROM batches WHERE height = 13"),
        ("54e9525", "DELETE FROM checkpoints WHERE height = 16"),
        ("696ca9d", "DELETE FROM state WHERE kind = 'balance'"),
        ("696ca9d", "DELETE FROM checkpoints WHERE height = 60"),
    ],
)
def test_verify_finds_an_edit_of_the_tables_that_it_relies_on(
    chainsim: Chainsim, tmp_path: Path, run: str, edit: str
) -> None:
    execute(tmp_path / run, edit)
    assert json.loads(chainsim("verify", run, "--json").stdout)["intact"] is False


@pytest.mark.slow
@pytest.mark.parametrize("commit", ["a97a702"])
def test_a_stored_run_exports_every_column_of_its_released_workbook(
    chainsim: Chainsim, run: str, commit: str
) -> None:
    done = chainsim("export", run, "--format", "xlsx", "-o", "new.xlsx")
    assert done.returncode == 0, done.stderr
    released = workbook_columns(STORED / commit / "moved.xlsx")
    exported = workbook_columns(Path("new.xlsx"))
    assert ("units", "unit") in released
    assert {name: exported.get(name) for name in released} == released


def csv_columns(folder: Path) -> dict[tuple[str, str], list[str]]:
    """The cells of each column, by its file and heading."""
    columns = {}
    for file in folder.glob("*.csv"):
        rows = csv.reader(file.read_text("utf-8").splitlines())
        for heading, *cells in zip(*rows, strict=True):
            columns[file.name, heading] = cells
    return columns


@pytest.mark.slow
@pytest.mark.parametrize("commit", ["0bd4a0e", "26b127c", "0b9e5db", "4671fc2", "225bf6b"])
def test_a_stored_run_exports_every_column_of_its_released_tables(
    chainsim: Chainsim, run: str, commit: str
) -> None:
    done = chainsim("export", run, "--format", "csv", "-o", "tables")
    assert done.returncode == 0, done.stderr
    released = csv_columns(STORED / commit / "tables")
    exported = csv_columns(Path("tables"))
    assert ("balances.csv", "freeze") in released
    assert {name: exported.get(name) for name in released} == released
