"""A call that repeats a reference gets the first result, also if the folder has forgotten it."""

import json
import shutil

import pytest
import trio
from msgspec.structs import replace

from chainsim.processes.deployed.cosigning.request_text import block_time
from chainsim.processes.deployed.intents import INTENTS
from chainsim.processes.deployed.orders import operation_of
from chainsim.processes.deployed.submit import OperatorClient
from chainsim.processes.recovery.definition import recover
from chainsim.processes.recovery.move import apply
from tests.live.pilot.network import check_requests
from tests.unit.processes.network import VALIDATORS, Network
from tests.unit.processes.operations import FIRST_RULES, cash, collected, destroy, payment, send

pytestmark = pytest.mark.slow


def queueing(rupees: int, deadline: str = "+600s") -> tuple[str, ...]:
    body = f'source = "dealer-a/cash", target = "dealer-d/cash", amount = "{rupees}.00 PKR"'
    return "PAYMENT_QUEUE", "--body", f'{body}, deadline = "{deadline}"', "--reference", "r"


async def test_resubmission_with_a_relative_deadline_returns_the_first_result_and_pays_once(
    network, autojump_clock, submit
) -> None:
    folder = network.root / "dealer-a"
    await network.start()
    before = cash(network)
    first = json.loads((await submit(folder, *queueing(1), "--json"))[1])
    for is_restored in (False, True):
        for rupees in (2, 1):
            if is_restored:
                (folder / INTENTS).unlink()
            code, text = await submit(folder, *queueing(rupees))
            assert code == rupees - 1
            assert f"OK: request {first['number']} of dealer-a is final in block 1" in text
            deadline = block_time(network.folders["dealer-a"], first["body"]["deadline_us"])
            assert f"amount = 1.00 PKR, deadline = {deadline}" in text
            assert "Payment dealer-a#1 is SETTLED" in text
    assert cash(network) == before - 100


async def test_a_queued_payment_shows_its_id_and_that_it_expired_unpaid(
    network, autojump_clock, submit
) -> None:
    folder = network.root / "dealer-a"
    await network.start()
    call = queueing(cash(network), "+3s")
    assert "not that it was paid. Payment dealer-a#1 is QUEUED" in (await submit(folder, *call))[1]
    await trio.sleep(3)
    await submit(folder, "PAYMENT_CANCEL", "--body", 'id = "dealer-a#1"')
    for words in (call, ("--receipt", "r")):
        code, text = await submit(folder, *words)
        assert (code, "Payment dealer-a#1 is EXPIRED: it was not paid" in text) == (0, True)
    await network.kill(*VALIDATORS)
    assert "status are unknown: ask with --receipt" in (await submit(folder, *call))[1]


async def test_one_validator_cannot_report_a_paid_payment_as_unpaid(
    network, autojump_clock, submit, monkeypatch
) -> None:
    await network.start("v0", "v1", "v2")
    ledger = network.services["v0"].validator.ledger
    true = type(ledger).get

    def get(self, *key: str):
        found = true(self, *key)
        is_forged = self is ledger and key[0] == "payment" and found
        return replace(found, status="EXPIRED") if is_forged else found

    monkeypatch.setattr(type(ledger), "get", get)
    assert "is SETTLED" in (await submit(network.root / "dealer-a", *queueing(1)))[1]
    await network.kill("v2")
    assert "status are unknown" in (await submit(network.root / "dealer-a", "--receipt", "r"))[1]


async def test_resubmission_with_a_relative_deadline_is_not_refused_while_its_result_is_unknown(
    network, autojump_clock, submit, monkeypatch
) -> None:
    folder = network.root / "dealer-a"
    await network.start()
    await submit(folder, *queueing(1))
    (folder / INTENTS).unlink()
    with monkeypatch.context() as silent:
        silent.setattr(OperatorClient, "_look_up", lambda *_: trio.sleep_forever())
        assert (await submit(folder, *queueing(1), "--timeout", "1s"))[0] == 4
    assert (await submit(folder))[0] == 0


async def test_resubmission_with_a_relative_deadline_finds_its_result_from_before_a_recovery(
    network, nursery, autojump_clock, monkeypatch, submit
) -> None:
    root = network.root
    await network.start()
    await submit(root / "dealer-a", *queueing(1))
    await network.stop(*VALIDATORS)
    definition = recover(destroy(root), root.parent)
    for name in (*VALIDATORS, "dealer-a"):
        apply(definition, root / name)
    await Network(root, nursery, autojump_clock, monkeypatch).start()
    code, text = await submit(root / "dealer-a", *queueing(1))
    assert (code, "block 1 of an earlier chain" in text) == (0, True)


async def test_a_request_that_was_pending_in_a_backup_gets_its_result(
    network, autojump_clock, tmp_path
) -> None:
    folder = network.root / "dealer-a"
    await network.start("v0", "v1")
    await send(network, [payment(network, "r")], wait_s=1)
    shutil.copytree(folder, tmp_path / "backup")
    await network.start("v2", "v3")
    [first] = await send(network, None)
    await network.pay()  # validators forget the reply to the earlier request
    shutil.rmtree(folder)
    shutil.copytree(tmp_path / "backup", folder)
    [again] = await send(network, [payment(network, "r")])
    assert (again.code, again.height) == ("OK", first.height)
    assert "window-passed 1 1 of these executed" in collected(tmp_path, network.root)
    check_requests(*tmp_path.glob("runs/small-*"))


@pytest.mark.parametrize(("running", "code"), [(VALIDATORS, "OK"), (VALIDATORS[:3], None)])
async def test_one_validator_reporting_a_later_rules_version_is_neither_trusted_nor_ignored(
    tmp_path, nursery, autojump_clock, monkeypatch, running: tuple[str, ...], code: str | None
) -> None:
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, FIRST_RULES)
    await network.start(*running)
    network.services["v0"].gate.notes_for = lambda _peer: bytes([2])
    [result] = await send(network, [payment(network, "r")], wait_s=2)
    assert (result.code, result.number is None) == (code, code is None)


async def test_after_a_rules_upgrade_a_reference_pays_once_even_if_the_client_lost_its_records(
    tmp_path, nursery, autojump_clock, monkeypatch
) -> None:
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, FIRST_RULES)
    await network.start()
    assert (await network.submit("v0", operation_of("RULES_UPGRADE", "version = 2"), "v1", "v2")).ok
    [first] = await send(network, [payment(network, "r")])
    (network.root / "dealer-a" / INTENTS).unlink()
    [again] = await send(network, [payment(network, "r")])
    assert (again.code, again.height, again.repeated) == ("OK", first.height, True)
