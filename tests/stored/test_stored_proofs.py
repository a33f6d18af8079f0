"""The proofs, the exported genesis and the JSON of ``show`` and ``verify`` of release 0.12.0.

``54e9525/command.txt`` has the commands that wrote them.
"""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import Any

import pytest

from tests.stored.outputs import json_keys
from tests.stored.releases import STORED
from tests.stored.runs import RUNS, VERBS, flat
from tests.unit.chain.edits import execute
from tests.unit.cli.conftest import Chainsim

SAMPLES = STORED / "54e9525"
PROOFS = {"payment": "invoice-1", "holding": "bob"}
"""The argument of ``show`` for each stored proof."""
PROSE = frozenset({"sentence", "notes", "line", "text"})
"""The fields with text for people, whose wording may change."""


@pytest.fixture(autouse=True)
def samples(tmp_path: Path) -> None:
    """Copies the samples into the working folder, so that outputs name the recorded paths."""
    shutil.copytree(RUNS[VERBS], tmp_path / VERBS)
    for name in ("genesis.json", "payment-proof.json", "holding-proof.json"):
        shutil.copy(SAMPLES / name, tmp_path)


def json_output(chainsim: Chainsim, *arguments: str) -> Any:
    done = chainsim(*arguments, "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def assert_keeps_fields_and_values(current: Any, sample: str) -> None:
    released = json.loads((SAMPLES / sample).read_bytes())
    assert sorted(set(json_keys(released)) - set(json_keys(current))) == []
    facts = {path: value for path, value in flat(released) if PROSE.isdisjoint(path.split("."))}
    values = dict(flat(current))
    assert {path: values.get(path) for path in facts} == facts


@pytest.mark.parametrize("kind", PROOFS)
def test_a_released_proof_still_proves_its_recorded_fact(chainsim: Chainsim, kind: str) -> None:
    verified = json_output(chainsim, "verify", f"{kind}-proof.json", "--genesis", "genesis.json")
    assert_keeps_fields_and_values(verified, f"{kind}-verified.json")


@pytest.mark.parametrize("kind", PROOFS)
def test_a_new_proof_from_a_stored_run_proves_the_same_fact_under_the_released_genesis(
    chainsim: Chainsim, kind: str
) -> None:
    proof = f"{kind}-proof.json"
    Path(proof).unlink()
    done = chainsim("show", VERBS, PROOFS[kind], "--proof", proof)
    assert done.returncode == 0, done.stderr
    verified = json_output(chainsim, "verify", proof, "--genesis", "genesis.json")
    assert_keeps_fields_and_values(verified, f"{kind}-verified.json")


def test_a_stored_run_exports_its_released_genesis(chainsim: Chainsim) -> None:
    done = chainsim("export", VERBS, "--format", "genesis", "-o", "new.json")
    assert done.returncode == 0, done.stderr
    assert_keeps_fields_and_values(json.loads(Path("new.json").read_bytes()), "genesis.json")


def test_verify_gives_the_released_json_for_a_stored_run(chainsim: Chainsim) -> None:
    assert_keeps_fields_and_values(json_output(chainsim, "verify", VERBS), "chain-verified.json")


def test_show_gives_the_released_json_for_a_stored_payment(chainsim: Chainsim) -> None:
    shown = json_output(chainsim, "show", VERBS, "invoice-1")
    assert_keeps_fields_and_values(shown, "payment-shown.json")


@pytest.mark.parametrize(
    "edit",
    [
        "UPDATE origin SET tip = tip - 1",
        "DELETE FROM batches WHERE height = 13",
        "DELETE FROM checkpoints WHERE height = 16",
    ],
)
def test_verify_finds_an_edit_of_the_tables_that_it_relies_on(
    chainsim: Chainsim, tmp_path: Path, edit: str
) -> None:
    execute(tmp_path / VERBS, edit)
    assert json.loads(chainsim("verify", VERBS, "--json").stdout)["intact"] is False
