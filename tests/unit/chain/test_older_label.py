"""A folder gets no weaker checks unnoticed by claiming that an earlier release wrote it."""

import json

import pytest

from chainsim import run
from chainsim.api.chains import verify_folder
from chainsim.chain.verdict import Unchecked, Verification
from tests.unit.chain.edits import execute

pytestmark = pytest.mark.slow


def recorded(out, rules_version, **settings):
    scenario = {
        "schema": 4,
        "name": "relabelled",
        "duration": "10s",
        "validators": 4,
        "genesis": {"rules_version": rules_version},
        "workload": [{"kind": "transfers", "rate": "2/s", "stop": "2s"}],
    }
    return run(scenario | settings, out=out).folder


def relabelled(folder):
    for table in ("origin", "batches", "checkpoints", "state"):
        execute(folder, f"DROP TABLE {table}")
    execute(folder, "DELETE FROM meta WHERE key = 'state_checksum'")
    execute(folder, "UPDATE meta SET value = '0.11.0' WHERE key = 'version'")
    execute(folder, "UPDATE transactions SET body = '{}'")
    path = folder / "summary.json"
    path.write_text(json.dumps(json.loads(path.read_text()) | {"version": "0.11.0"}))
    return folder


@pytest.mark.parametrize("version", [8, 9])
def test_later_rules_require_the_signed_tables(tmp_path, version):
    result = verify_folder(relabelled(recorded(tmp_path, version)))
    assert (result.exit_code, result.tip) == (1, "")
    assert f"rules of version {version} must have" in result.problem.message


def test_an_upgrade_to_later_rules_requires_them_too(tmp_path):
    step = {"at": "1s", "from": "v0", "cosigners": ["v1", "v2"], "tx": "RULES_UPGRADE"}
    script = {"kind": "script", "steps": [step | {"body": {"version": 8}}]}
    folder = recorded(tmp_path, 7, workload=[script])
    assert verify_folder(folder).complete
    assert "rules of version 8 must have" in verify_folder(relabelled(folder)).problem.message


@pytest.mark.parametrize("table", ["batches", "checkpoints"])
def test_one_missing_table_fails(tmp_path, table):
    execute(folder := recorded(tmp_path, 8), f"DROP TABLE {table}")
    assert verify_folder(folder).problem.message == f"the table {table} is missing"


def test_with_earlier_rules_the_first_line_says_what_may_be_false(tmp_path):
    result = verify_folder(relabelled(recorded(tmp_path, 7)))
    assert (result.exit_code, result.complete) == (0, False)
    assert str(result).startswith("Only a partial check: transactions and results may be false.\n")


def test_the_first_line_has_room_for_every_omitted_check():
    first = str(Verification(height=1, unchecked=tuple(Unchecked))).splitlines()[0]
    assert "transactions, results, validators and blocks" in first
    assert len(first) <= 80
