"""The chains that earlier releases stored get the checks that their data allows."""

import datetime
import shutil

import pytest

from chainsim import run
from chainsim.api.chains import verify_folder
from tests.stored import runs
from tests.unit.chain.edits import DERIVED, each_edit, execute, tables

pytestmark = pytest.mark.slow

MIXED = (
    runs.FORK,
    runs.BESU,
    runs.LATER_BESU,
    runs.INVESTIGATED_BESU,
    runs.PAXOS,
    runs.NODE,
    runs.MIXED,
)
COMPLETE = (
    runs.VERBS,
    runs.OUTSIDER,
    runs.LICENSOR,
    runs.GOVERNED,
    runs.TRADING,
    runs.MOVED,
    runs.UNSEATED,
    runs.RETIRED,
    runs.ADVISED,
    runs.HELD,
    runs.LIMITED,
    runs.OVERTAKEN,
    runs.LOADED,
    runs.COUPONS,
    runs.OFFERED,
    runs.OFFSET,
    runs.PROBED,
    runs.FAILED_ALWAYS,
    runs.LED,
    runs.SET_ASIDE,
    runs.WITHOUT_SCHEMA,
    runs.LOADED_BESU,
)
"""The runs since 0.12.0, which store their origin, signed requests and checkpoints."""
INCOMPLETE = [name for name in runs.RUNS if name not in (*COMPLETE, runs.SMALL_QUORUM)]


@pytest.mark.parametrize("name", COMPLETE)
def test_a_stored_run_with_its_signed_requests_passes_completely(name):
    result = verify_folder(runs.RUNS[name])
    assert (result.intact, result.complete) == (True, True)


def test_a_stored_run_with_too_small_a_quorum_fails_at_its_first_certificate():
    result = verify_folder(runs.RUNS[runs.SMALL_QUORUM])
    assert (result.intact, result.problem.height) == (False, 1)
    assert "consensus.quorum = 2" in result.problem.message


@pytest.mark.parametrize("name", INCOMPLETE)
def test_a_stored_run_passes_incompletely_unless_it_mixes_branches(name):
    result = verify_folder(runs.RUNS[name])
    assert (result.intact, result.complete) == (name not in MIXED, False)
    assert ("mix of a fork's branches" if name in MIXED else "Not checked:") in str(result)


def test_edits_of_a_stored_run_are_found_except_where_it_lacks_the_data(tmp_path):
    folder = shutil.copytree(runs.RUNS[runs.GRIDLOCK], tmp_path / "run")
    names = [name for name in tables(folder) if name not in (*DERIVED, "meta")]
    missed = {name for name in each_edit(folder, names, junk=[b"\xff"]) if verify_folder(folder)}
    assert missed == {"transactions.body", "transactions.cosigners", "blocks.reply_root"}


def test_a_replay_finds_an_edited_transaction_in_a_run_without_signed_requests(chainsim, tmp_path):
    name = runs.copied(runs.SPENT_TWICE, tmp_path)
    assert chainsim("replay", name, "--verify").returncode == 0
    execute(tmp_path / "runs" / name, "UPDATE transactions SET body = '{}'")
    done = chainsim("replay", name, "--verify")
    assert (done.returncode, "transactions.body (height 1" in done.stdout) == (5, True)


def test_an_order_that_cancels_two_trades_raises_no_alarm_in_the_earlier_format(tmp_path):
    seller, buyer, bond = "client-1/main", "client-3/main", "PIB-5Y-05MAR2024"
    terms = {
        "counterparty": "client-3",
        "delivery": {"source": seller, "target": buyer, "amount": f"2500000000 {bond}"},
        "payment": {"source": buyer, "target": seller, "amount": "0.01 PKR"},
        "deadline": "1h",
    }
    steps = []
    for name in ("first", "second"):
        steps.append(
            {"at": "1s", "from": "client-1", "tx": "DVP_PROPOSE", "body": {"id": name, **terms}}
        )
        steps.append({"at": "2s", "from": "client-3", "tx": "DVP_ACCEPT", "body": {"id": name}})
    order = {"account": seller, "amount": f"5000000000 {bond}", "order": "court 7"}
    steps.append({"at": "3s", "from": "pvara", "tx": "FREEZE", "body": order})
    scenario = {
        "schema": 3,
        "name": "two-trades",
        "duration": "10s",
        "validators": 4,
        "calendar": {"start": datetime.date(2021, 3, 3)},
        "genesis": {"include": "market"},
        "workload": [{"kind": "script", "steps": steps}],
    }
    folder = run(scenario, out=tmp_path).folder
    assert verify_folder(folder).complete
    execute(folder, "DROP TABLE origin")
    execute(folder, "UPDATE meta SET value = '0.11.0' WHERE key = 'version'")
    (folder / "summary.json").unlink()
    result = verify_folder(folder)
    assert (result.intact, "receipts" in result.unchecked) == (True, True)
