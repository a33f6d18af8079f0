"""Co-signing through request files, key rotation in one folder, and joining a network."""

import json
from pathlib import Path

import pytest
import trio
from msgspec.structs import replace

from chainsim.processes.deployed.cosigning.request_file import VALID_US, RequestFile
from chainsim.processes.deployed.cosigning.signers_needed import check_new_validator
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.join import join
from chainsim.processes.deployed.keys import rotation_body
from chainsim.processes.deployed.submit import operation_of
from nodes.ledger.transactions import decode
from tests.unit.processes.network import SCENARIO, Network

pytestmark = pytest.mark.slow

BURN = 'account = "dealer-a/cash", amount = "1500.25 PKR"'


def written(network: Network, sender: str, type_: str, body: str, *signers: str) -> Path:
    path = network.root.parent / f"{type_}.json"
    RequestFile.create(network.folders[sender], path, operation_of(type_, body))
    for name in signers:
        RequestFile.read(network.folders[name], [path]).sign()
    return path


def ready(network: Network, sender: str, *paths: Path) -> bytes:
    return RequestFile.read(network.folders[sender], paths).operation()


async def test_signed_request_file_stays_valid_after_other_requests_and_takes_effect_once(
    network, autojump_clock
) -> None:
    path = written(network, "sbp", "CASH_BURN", BURN)
    assert "1,500.25 PKR" in RequestFile.read(network.folders["dealer-a"], [path]).text()
    with pytest.raises(Unusable, match="missing signature: dealer-a"):
        ready(network, "sbp", path)
    RequestFile.read(network.folders["dealer-a"], [path]).sign()
    autojump_clock.jump(5 * 3600)
    await network.start()
    assert (await network.submit("sbp", operation_of("CASH_MINT", BURN))).code == "OK"
    codes = [(await network.submit("sbp", ready(network, "sbp", path))).code for _ in range(2)]
    assert codes == ["OK", "E_DUP"]


async def test_the_ledger_refuses_changed_and_expired_approvals(network, autojump_clock) -> None:
    signed = decode(ready(network, "sbp", written(network, "sbp", "CASH_BURN", BURN, "dealer-a")))
    autojump_clock.jump(VALID_US / 1e6 - 60)
    await network.start()
    changed = replace(signed, body=replace(signed.body, physical=True))
    assert (await network.submit("sbp", changed.encode())).code == "E_KEY"
    await network.stop("v0", "v1", "v2", "v3")
    autojump_clock.jump(120)
    await network.start()
    assert (await network.submit("sbp", signed.encode())).code == "E_LATE"


async def test_an_edited_file_is_refused_before_sending(network, autojump_clock) -> None:
    path = written(network, "sbp", "CASH_BURN", BURN, "dealer-a")
    stored = json.loads(path.read_text())
    path.write_text(json.dumps(stored | {"sender": "dealer-b"}))
    with pytest.raises(Unusable, match=r"signature of dealer-a .* is invalid"):
        ready(network, "dealer-b", path)
    path.write_text(json.dumps(stored | {"chain": "AAAA"}))
    with pytest.raises(Unusable, match="another network"):
        ready(network, "sbp", path)


# Old version: the request upgrades the rules.
async def test_separately_signed_copies_of_a_request_file_combine_to_upgrade_the_rules(
    tmp_path, nursery, autojump_clock, monkeypatch
) -> None:
    scenario = SCENARIO.replace('"cash"', '"cash", rules_version = 1')
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario)
    path, copy = written(network, "v0", "RULES_UPGRADE", "version = 2"), tmp_path / "copy"
    copy.write_bytes(path.read_bytes())
    RequestFile.read(network.folders["v1"], [path]).sign()
    RequestFile.read(network.folders["v3"], [copy]).sign()
    with pytest.raises(Unusable, match="1 of v2, v3"):
        ready(network, "v0", path)
    await network.start()
    assert (await network.submit("v0", ready(network, "v0", path, copy))).code == "OK"


@pytest.mark.parametrize("by_file", [False, True])
async def test_a_party_rotates_its_key_in_its_own_folder(network, autojump_clock, by_file) -> None:
    await network.start()
    folder = network.folders["dealer-a"]
    body = rotation_body(folder)
    operation = operation_of("KEY_ROTATE", body)
    if by_file:
        operation = ready(network, "dealer-a", written(network, "dealer-a", "KEY_ROTATE", body))
    assert (await network.submit("dealer-a", operation)).code == "OK"
    assert folder.signers("party.key")[-1].public_key.hex() in body
    assert (await network.pay()).code == "OK"


async def test_two_validators_added_after_deployment_find_each_other_and_vote(
    network, autojump_clock, monkeypatch
) -> None:
    ports = {7000 + n: f"v{n}" for n in range(4)} | {7010: "new-b", 7020: "new-a"}
    monkeypatch.setattr(trio, "open_tcp_stream", lambda _, port: network.connect(ports[port]))
    await network.start()
    for port in (7010, 7020):
        name = ports[port]
        new = join(network.root / "v1", name, network.root, ["localhost"], port)
        network.folders[name] = Folder(new.path)
        await network.start(name)
        party = f'id = "{name}", role = "validator", public_key = "{new.party_key.hex()}"'
        assert (await network.submit("sbp", operation_of("PARTY_REGISTER", party))).code == "OK"
        assert (await network.submit(name, operation_of("PAUSE", ""))).code == "E_ROLE"
        add = f'change = "add", validator = "{name}", public_key = "{new.node_key.hex()}"'
        with pytest.raises(Unusable, match=f"signed by {name}"):
            check_new_validator(network.folders["v0"], operation_of("VALIDATOR_UPDATE", add), ())
        wrong = operation_of("VALIDATOR_UPDATE", add.replace(new.node_key.hex(), "11" * 32))
        with pytest.raises(Unusable, match="could never vote"):
            check_new_validator(network.folders["v0"], wrong, [network.folders[name]])
        path = written(network, "v0", "VALIDATOR_UPDATE", add, "v1", "v2", "v3", name)
        assert (await network.submit("v0", ready(network, "v0", path))).code == "OK"
        path.unlink()
        await trio.sleep(5)
    await network.kill("v0", "v1")
    assert (await network.pay()).code == "OK"
    assert network.folders["dealer-a"].read_members().addresses.keys() == {"new-a", "new-b"}
    await trio.sleep(3)
    archives = [network.services[name].archive.heights for name in ("v2", "new-a", "new-b")]
    assert archives == [list(range(1, network.services["v2"].validator.ledger.height + 1))] * 3
