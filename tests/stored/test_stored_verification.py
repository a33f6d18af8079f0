"""The chains that earlier releases stored pass only if their data allows every check."""

import pytest

from chainsim.api.chains import read_genesis, verify_folder
from chainsim.chain.database import open_database
from tests.stored import runs
from tests.unit.chain.edits import execute

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_signature_verdicts")]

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
    runs.SEIZED,
    runs.HALTED,
    runs.LENGTHENED,
    runs.PRICED,
    runs.STAGED,
)
"""The runs since 0.12.0, which store their origin, signed requests and checkpoints."""
OTHERS = (runs.SMALL_QUORUM, runs.DEPOSIT, runs.REPO)
"""``test_released_contracts.py`` verifies the last two, which need the code of a contract."""
INCOMPLETE = [name for name in runs.RUNS if name not in (*COMPLETE, *OTHERS)]


@pytest.mark.parametrize("name", COMPLETE)
def test_a_stored_run_with_its_signed_requests_passes_completely(name):
    result = verify_folder(runs.RUNS[name])
    assert (result.intact, result.complete) == (True, True)


def test_a_stored_run_with_too_small_a_quorum_fails_at_its_first_certificate():
    result = verify_folder(runs.RUNS[runs.SMALL_QUORUM])
    assert (result.intact, result.problem.height) == (False, 1)
    assert "consensus.quorum = 2" in result.problem.message


@pytest.mark.parametrize("name", INCOMPLETE)
def test_a_stored_run_without_signed_requests_is_not_verified(name):
    assert verify_folder(runs.RUNS[name]).exit_code == 2


@pytest.mark.parametrize("name", [runs.GRIDLOCK, runs.NODE])
def test_such_a_run_still_exports_the_genesis_of_its_chain(chainsim, tmp_path, name):
    folder = runs.RUNS[name]
    assert chainsim("export", str(folder), "--format", "genesis", "-o", "g.json").returncode == 0
    with open_database(folder / "chain.sqlite") as database:
        chain_id = dict(database.rows("meta"))["chain"]
    assert read_genesis(tmp_path / "g.json").hash.hex() == chain_id


def test_a_replay_finds_an_edited_transaction_in_a_run_without_signed_requests(chainsim, tmp_path):
    name = runs.copied(runs.SPENT_TWICE, tmp_path)
    assert chainsim("replay", name, "--verify").returncode == 0
    execute(tmp_path / "runs" / name, "UPDATE transactions SET body = '{}'")
    done = chainsim("replay", name, "--verify")
    assert (done.returncode, "transactions.body (height 1" in done.stdout) == (5, True)
