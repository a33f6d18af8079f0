"""An edited folder can't pass by claiming that an earlier release wrote it."""

import json

import pytest

from chainsim import open_run, run
from chainsim.api.chains import verify_folder
from chainsim.chain.verdict import Unchecked
from tests.unit.chain.edits import execute

pytestmark = pytest.mark.slow


# Old version: the folder claims to be from release 0.11.0, which read schema 4.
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


@pytest.mark.parametrize("version", [7, 8])
def test_folder_without_signed_requests_is_not_verified_but_opens(tmp_path, version):
    folder = relabelled(recorded(tmp_path, version))
    result = open_run(folder).chain.verify()
    assert (bool(result), result.intact, result.exit_code, result.problem) == (
        False,
        False,
        2,
        None,
    )
    assert {Unchecked.REQUESTS, Unchecked.EXECUTION} <= set(result.unchecked)
    assert str(result).startswith("The chain can't be verified: its transactions and results may")


def test_folder_of_a_later_release_fails_without_its_origin(tmp_path):
    execute(folder := recorded(tmp_path, 7), "DROP TABLE origin")
    assert verify_folder(folder).exit_code == 1


@pytest.mark.parametrize("table", ["batches", "checkpoints"])
def test_one_missing_table_fails(tmp_path, table):
    execute(folder := recorded(tmp_path, 8), f"DROP TABLE {table}")
    assert verify_folder(folder).problem.message == f"the table {table} is missing"
