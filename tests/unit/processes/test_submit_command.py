"""The output of ``chainsim submit`` after recoveries, outages and kills."""

import json
import shutil
from pathlib import Path

import pytest
import trio

from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.intents import INTENTS, Intents, Result
from chainsim.processes.deployed.orders import operation_of, order_of
from chainsim.processes.recovery.definition import recover
from chainsim.processes.recovery.move import apply
from tests.cases import sized
from tests.stored.archives import unpack
from tests.stored.deployment import restore_keys
from tests.unit.processes.network import VALIDATORS, Network
from tests.unit.processes.operations import destroy

pytestmark = pytest.mark.slow


def paying(rupees: int, source: str = "dealer-a", target: str = "dealer-d") -> tuple[str, ...]:
    body = f'source = "{source}/cash", target = "{target}/cash", amount = "{rupees}.00 PKR"'
    return "TRANSFER", "--body", body, "--reference", f"r{rupees}", "--timeout", "3s"


async def test_submit_tells_a_party_about_a_recovery_and_about_its_request_that_was_dropped(
    network, nursery, autojump_clock, monkeypatch, submit
) -> None:
    root, party = network.root, network.root / "dealer-a"
    await network.start()
    await network.kill("v2", "v3")
    assert (await submit(party, *paying(1)))[0] == 4
    await network.kill("v0", "v1")
    definition = recover(destroy(root), root.parent)
    for name in VALIDATORS:
        apply(definition, root / name)
    await Network(root, nursery, autojump_clock, monkeypatch).start()
    began_s = trio.current_time()
    for folder, arguments in (
        (party, ()),
        (party, ("--balance", "dealer-a/cash")),
        (root / "dealer-b", paying(1, "dealer-b")),
    ):
        code, text = await submit(folder, *arguments)
        assert (code, "no validator" in text) == (4, False)
        assert f"deploy --apply successor.json --out {folder}" in text
    assert trio.current_time() - began_s < 3

    apply(definition, party)
    code, text = await submit(party)
    assert code == 4
    assert "of dealer-a was sent, but recovery left it out. Submit it again" in text
    assert (await submit(party, *paying(1)))[0] == 0


async def test_a_party_of_an_unrelated_network_is_told_that_the_genesis_differs(
    network, nursery, autojump_clock, monkeypatch, submit
) -> None:
    await Network(network.root.with_name("other"), nursery, autojump_clock, monkeypatch).start()
    code, text = await submit(network.root / "dealer-a", *paying(1))
    assert code == 4
    assert "this folder and v0, v1, v2, v3 belong to different networks" in text


async def test_each_result_of_a_file_is_printed_before_the_next_is_recorded(
    network, autojump_clock, monkeypatch, submit, tmp_path
) -> None:
    await network.start()
    body = {"source": "dealer-a/cash", "target": "dealer-d/cash", "amount": "1.00 PKR"}
    items = [{"reference": f"r{n}", "type": "TRANSFER", "body": body} for n in range(5)]
    (file := tmp_path / "file").write_text(json.dumps(items))
    party, writes = network.root / "dealer-a", []

    def write(text: str) -> None:
        writes.append((text[:3], sum(it.ok for it in Intents(party).results.values())))

    monkeypatch.setattr("chainsim.cli.common.output.write", write)
    assert (await submit(party, "--file", str(file)))[0] == 0
    assert writes == [*(("OK:", n) for n in range(1, 6)), ("5 t", 5)]


async def test_receipt_comes_from_the_local_folder_if_no_validator_answers(
    network, autojump_clock, submit
) -> None:
    party = network.root / "dealer-a"
    await network.start()
    await submit(party, *paying(1))
    await network.kill("v1", "v2", "v3")
    code, text = await submit(party, "--receipt", "other", "--timeout", "1s")
    assert (code, text) == (4, "The query got no answer: 2 validators must agree; reached v0\n")
    await network.kill("v0")
    code, text = await submit(party, "--receipt", "r1", "--timeout", "1s")
    assert (code, "0.2.0" in text) == (0, False)
    assert text.startswith("In this folder's record: OK: request")
    assert "no validator answered at 127.0.0.1:7000" in text


@pytest.mark.parametrize(
    ("written", "shown"),
    [("7", "7.00"), ("7.5", "7.50"), ("7.125", "1000.00"), ("true", "1000.00")],
)
def test_an_amount_without_a_unit_is_refused_with_the_right_notation(written, shown) -> None:
    with pytest.raises(Unusable, match=f'body.amount: .* like "{shown} USD", got'):
        operation_of("TRANSFER", f'source = "a/cash", target = "b/cash", amount = {written}')


@pytest.mark.parametrize(
    ("sample", "upgraded"),
    [("pbft", False), *sized([], [("qbft", False)]), ("snapshot", True)],
)
async def test_recovered_deployment_of_an_earlier_release_pays_each_reference_once(
    tmp_path, nursery, autojump_clock, monkeypatch, submit, sample, upgraded
) -> None:
    """r1 carries over, r2 carries over without its reply, and r4 is acknowledged but lost."""
    unpack(Path(__file__).parents[2] / f"stored/f4a4dff/deployment-{sample}.tar.xz", tmp_path)
    restore_keys(root := tmp_path / "net")
    party = root / "bank-a"

    async def pay(rupees: int) -> tuple[int, str]:
        return await submit(party, *paying(rupees, "bank-a", "bank-b"))

    autojump_clock.jump(3600)
    old = Network(root, nursery, autojump_clock, monkeypatch)
    await old.start()
    if upgraded:
        assert (await old.submit("v0", operation_of("RULES_UPGRADE", "version = 2"), "v1", "v2")).ok
    assert (await pay(1))[0] == 0
    await trio.sleep(1)
    before = old.services["v0"].validator.ledger.balance("bank-a/cash", "PKR")
    assert (await pay(2))[0] == 0
    await trio.sleep(1)
    stale = shutil.copytree(root / "v0", tmp_path / "stale")
    assert (await pay(4))[0] == 0
    await old.kill(*VALIDATORS)
    shutil.rmtree(root / "v0")
    stale.rename(root / "v0")
    definition = recover(destroy(root), tmp_path)
    told = [line for path in root.iterdir() if path != party for line in apply(definition, path)]
    assert sum("it would pay again" in line for line in told) == 3

    new = Network(root, nursery, autojump_clock, monkeypatch)
    await new.start()
    for code, text in (await pay(4), await submit(party, "--receipt", "r4")):
        assert (code, "OK" in text, "--apply" in text) == (4, False, True)
    backup, intents = (party / INTENTS).read_bytes(), Intents(party)
    unanswered = intents.holder("r2")
    intents.update(unanswered.ticket, Result(number=intents.result(unanswered).number))
    carried, lost = apply(definition, party)
    assert "(reference r2) is final with OK" in carried
    assert "(reference r4) got OK" in lost
    assert Folder(party).spec.genesis.rules_version == 1
    assert (await submit(party, "--receipt", "r4"))[0] == 4
    (party / INTENTS).write_bytes(backup)
    code, text = await submit(party)
    assert (code, text.startswith("No effect"), "LOST" in text) == (4, True, True)
    for code, text in (await pay(1), await pay(2), await submit(party, "--receipt", "r1")):
        assert (code, "of an earlier chain" in text) == (0, True)
    for rupees, repeated in ((4, False), (4, True), (8, False)):
        code, text = await pay(rupees)
        assert (code, "earlier call" in text, "earlier chain" in text) == (0, repeated, False)
    assert (await submit(root / "bank-b", *paying(16, "bank-b", "bank-a")))[0] == 0
    await trio.sleep(1)
    for service in new.services.values():
        assert service.validator.ledger.balance("bank-a/cash", "PKR") == before - 1400 + 1600
    await new.stop(*VALIDATORS)


TOKENS = """
name = "tokens"
duration = "5s"
validators = 4
[genesis]
currencies = ["PKR", "USDC"]
decimals = { USDC = 6 }
accounts = [{ id = "dealer-a/cash", balance = ["2 USDC"] }]
"""


async def test_a_tokens_amounts_are_read_and_shown_with_its_decimals(
    tmp_path, nursery, autojump_clock, monkeypatch, submit
) -> None:
    await Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, TOKENS).start()
    party = tmp_path / "net" / "dealer-a"
    body = 'source = "dealer-a/cash", target = "dealer-d/cash", amount = "1.625 USDC"'
    code, text = await submit(party, "TRANSFER", "--body", body)
    assert (code, "amount = 1.625000 USDC" in text) == (0, True)
    assert "has 0.375000 USDC" in (await submit(party, "TRANSFER", "--body", body))[1]
    assert "0.375000 USDC free" in (await submit(party, "--balance", "dealer-a/cash"))[1]
    assert "dealer-a/cash at height" in (await submit(party, "--balance", "dealer-a"))[1]
    request = str(tmp_path / "request.json")
    assert (
        "1.625000 USDC"
        in (await submit(party, "TRANSFER", "--body", body, "--request", request))[1]
    )
    with pytest.raises(
        Unusable, match=r"body\.amount: the value can't be more precise than its 6 decimal places"
    ):
        order_of(Folder(party), "TRANSFER", body.replace("625", "6250001"))


async def test_refusal_under_old_rules_names_the_upgrade(
    tmp_path, nursery, autojump_clock, monkeypatch, submit
) -> None:
    unpack(Path(__file__).parents[2] / "stored/835668c/deployment-pbft.tar.xz", tmp_path)
    restore_keys(root := tmp_path / "net")
    autojump_clock.jump(3600)
    await Network(root, nursery, autojump_clock, monkeypatch).start()
    body = 'id = "mof/levy", owner = "mof"'
    code, text = await submit(root / "mof", "ACCOUNT_OPEN", "--body", body)
    assert (code, "E_ROLE" in text, "RULES_UPGRADE with version = 4" in text) == (1, True, True)


async def test_a_file_of_transactions_and_a_genesis_may_be_in_utf_16(
    network, autojump_clock, submit, tmp_path
) -> None:
    await network.start()
    party, file = network.root / "dealer-a", tmp_path / "file"
    genesis = party / "genesis.json"
    genesis.write_text(genesis.read_text("utf-8"), "utf-16", newline="\r\n")
    body = {"source": "dealer-a/cash", "target": "dealer-d/cash", "amount": "1.00 PKR"}
    lines = [json.dumps({"reference": name, "type": "TRANSFER", "body": body}) for name in "ab"]
    file.write_text("\n".join(lines) + "\n", "utf-16", newline="\r\n")
    code, text = await submit(party, "--file", str(file))
    assert code == 0, text
