"""When a simulated run is stored, a quorum of its honest validators signs the last block."""

from pathlib import Path

import pytest

import chainsim as api
from chainsim.api.chains import verify_folder
from chainsim.chain.database import open_database
from tests.cases import sized

pytestmark = pytest.mark.slow

MARKET = (Path(__file__).parents[2] / "simulation/steps/verb_market.toml").read_text("utf-8")
LAST_PAYMENT = '{ pay = "1 oz GOLD"'
NEW_VALIDATORS = '{ admit = "east" }, { expel = "v1" }, '


@pytest.mark.parametrize(
    ("protocol", "steps"),
    [
        pytest.param("pbft", "", id="pbft"),
        pytest.param("qbft", NEW_VALIDATORS, id="qbft"),
        *sized([], [pytest.param("pbft", NEW_VALIDATORS, id="new-validators")]),
    ],
)
def test_each_payment_of_a_small_market_has_a_proof(chainsim, protocol, steps):
    Path("market.toml").write_text(MARKET.replace(LAST_PAYMENT, steps + LAST_PAYMENT))
    run = api.run("market.toml", {"consensus.protocol": protocol}, out="runs")
    result = verify_folder(run.folder)
    assert result.complete
    assert result.height % 10, "the protocol itself would sign this block"
    assert result.checked.signed_height == result.height
    assert (result.checked.validator_sets > 1) == bool(steps)

    chainsim("export", "@last", "--format", "genesis", "-o", "genesis.json")
    query = "SELECT sender, number FROM transactions WHERE type IN ('TRANSFER', 'DVP_SETTLE')"
    with open_database(run.folder / "chain.sqlite") as database:
        payments = list(database.select(query))
    assert len(payments) >= 3
    for sender, number in payments:
        file = f"{sender}-{number}.json"
        assert chainsim("show", "@last", f"{sender}#{number}", "--proof", file).returncode == 0
        assert chainsim("verify", file, "--genesis", "genesis.json").returncode == 0
    assert chainsim("replay", "@last", "--verify").returncode == 0


@pytest.mark.parametrize(
    ("second", "is_signed"),
    [
        (None, True),
        ({"kind": "crash"}, False),
        ({"kind": "byzantine", "behaviour": "silent"}, False),
    ],
    ids=["one-down", "two-down", "one-down-one-byzantine"],
)
def test_only_a_quorum_of_running_honest_validators_signs(tmp_path, second, is_signed):
    faults = [{"kind": "crash", "node": "v3", "at": "2s"}]
    if second:
        faults.append(second | {"node": "v2", "at": "2s"})
    steps = [{"at": at, "from": "bank-a", "tx": "NOOP"} for at in ("1s", "3s")]
    scenario = {
        "schema": 6,
        "name": "closing",
        "duration": "5s",
        "validators": 4,
        "genesis": {"include": "market"},
        "faults": faults,
        "workload": [{"kind": "script", "steps": steps}],
    }
    result = verify_folder(api.run(scenario, out=tmp_path).folder)
    assert result.complete
    assert result.height
    assert result.checked.signed_height == (result.height if is_signed else 0)


def test_last_stored_block_is_signed_although_the_run_went_on_for_its_checks(tmp_path):
    steps = [{"at": at, "from": "bank-a", "tx": "NOOP"} for at in ("1s", "4999ms")]
    scenario = {"schema": 6, "name": "closing", "duration": "5s", "validators": 4}
    scenario |= {"genesis": {"include": "market"}, "steps": steps}
    result = verify_folder(api.run(scenario, out=tmp_path).folder)
    assert result.complete
    assert result.checked.signed_height == result.height == 1
