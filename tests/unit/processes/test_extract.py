"""The folder of a party without a node has no balances, and still lets it pay and co-sign."""

import re
import shutil
from pathlib import Path

import pytest

import chainsim
from chainsim.api.chains import read_genesis
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.join import join
from chainsim.processes.recovery.definition import MEMBER, recover
from chainsim.processes.recovery.move import apply, new_member
from tests.unit.processes.network import VALIDATORS, Network
from tests.unit.processes.operations import broken, destroy, judged

MARKET = """
schema = 6
name = "market"
duration = "60s"
validators = 4
consensus = { checkpoint_interval = 2, window = 4 }
[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "cb", role = "central-bank" },
  { id = "rich", role = "bank" },
  { id = "b", role = "bank", balance = ["10.00 EUR"] },
]
accounts = [{ id = "rich/cash", owner = "rich" }, { id = "rich/euro", owner = "rich" }]
balances = [{ account = "rich/euro", amount = "73519284.61 EUR" }]
"""
SECRET = 7_351_928_461


@pytest.fixture
async def network(tmp_path, nursery, autojump_clock, monkeypatch) -> Network:
    return Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, MARKET)


def shows_balances(folder: Path) -> bool:
    """Whether a file has the secret balance in digits, or the genesis any amount or state."""
    genesis = Folder(folder).spec.genesis
    if genesis.predecessor and genesis.predecessor.entries:
        return True
    if any(balance.amount for balance in genesis.balances):
        return True
    files = (path.read_bytes() for path in folder.rglob("*") if path.is_file())
    return any(b"%d" % SECRET in re.sub(rb"[,_.]", b"", data) for data in files)


async def test_party_pays_and_cosigns_without_knowing_any_balance(
    network, autojump_clock, blocking, submit, tmp_path
) -> None:
    root, request = network.root, str(tmp_path / "burn.json")
    assert shows_balances(root / "v0")
    await network.start()
    paid = await blocking(lambda: chainsim.Party(root / "b").pay("1 EUR", to="rich"))
    assert (paid.ok, paid.body["target"]) == (True, "rich/euro")
    body = 'account = "b/cash", amount = "2 EUR"'
    assert (await submit(root / "cb", "CASH_BURN", "--body", body, "--request", request))[0] == 0
    assert (await submit(root / "b", "--sign", request, "--yes"))[0] == 0
    assert (await submit(root / "cb", "--send", request))[0] == 0
    assert "7.00 EUR free" in (await submit(root / "b", "--balance", "b"))[1]
    assert not shows_balances(root / "b")
    await network.stop(*VALIDATORS)
    assert broken(judged(root)) == []


@pytest.mark.parametrize("source", ["v0", "b"])
async def test_party_that_joins_gets_no_balances(network, autojump_clock, source) -> None:
    late = join(network.root / source, "late", network.root, (), 0).path
    assert not shows_balances(late)
    assert Folder(late).spec.genesis.hash == network.folders["v0"].spec.genesis.hash


async def test_extract_is_refused_where_the_whole_genesis_is_needed(network, autojump_clock):
    root = network.root
    with pytest.raises(Unusable, match="a node needs the whole genesis"):
        join(root / "b", "late", root, ["127.0.0.1:7100"], 0)
    with pytest.raises(chainsim.Refused, match="verifying needs the whole genesis"):
        read_genesis(root / "b/genesis.json")


async def test_party_gets_no_balances_from_a_recovery(
    network, nursery, autojump_clock, monkeypatch, blocking
) -> None:
    root = network.root
    await network.start()
    await network.kill(*VALIDATORS)
    shutil.rmtree(root / "cb")
    new_member("cb", root, "")
    definition = recover([root / "b", *destroy(root), root / "cb" / MEMBER], root.parent)
    for folder in root.iterdir():
        apply(definition, folder)
    assert [shows_balances(root / name) for name in ("v0", "b", "cb")] == [True, False, False]
    await Network(root, nursery, autojump_clock, monkeypatch).start()
    payer = chainsim.Party(root / "b")
    assert (await blocking(lambda: payer.pay("1 EUR", to="rich/euro"))).ok
