"""A validator's folder proves holdings as of its last checkpoint."""

import json

import pytest
import trio

from chainsim.processes.deployed.submit import operation_of
from tests.unit.cli.printed import invoke

pytestmark = pytest.mark.slow


async def test_an_assets_proof_has_a_holder_who_left_after_the_checkpoint(
    network, autojump_clock, tmp_path
):
    opening = network.folders["v0"].spec.genesis.balances
    [held] = [it.amount for it in opening if it.account == "dealer-b/cash"]
    body = f'source = "dealer-b/cash", target = "dealer-d/cash", amount = "{held // 100} PKR"'
    await network.start()
    await network.pay()
    await network.pay()
    assert (await network.submit("dealer-b", operation_of("TRANSFER", body))).code == "OK"
    await trio.sleep(1)
    await network.stop("v0")
    options = "--proof", str(tmp_path / "proof.json"), "--json"
    shown = json.loads(invoke("show", str(network.root / "v0"), "PKR", *options)[1])
    holdings = {it["account"]: it["minor"] for it in shown["fact"]["holdings"]}
    assert (shown["height"], holdings["dealer-b/cash"]) == (2, held)
    assert shown["fact"]["supply"] == sum(it.amount for it in opening)
    assert "is out of date" in shown["notes"][0]
