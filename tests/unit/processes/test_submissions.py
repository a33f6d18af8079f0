"""References, files of transactions, questions, and the notation of bodies."""

import datetime
import json

import msgspec
import pytest
import trio

from chainsim.processes.deployed import queries
from chainsim.processes.deployed.folder import Unusable
from chainsim.processes.deployed.intents import INTENTS
from chainsim.processes.deployed.orders import operation_of, order_of, read_orders
from chainsim.processes.deployed.submit import OperatorClient, client_role
from chainsim.support import wall_clock
from chainsim.support.text.amounts import Units
from chainsim.support.text.receipts import readable
from nodes.ledger.transactions import decode
from tests.unit.processes.network import SCENARIO, VALIDATORS, Network
from tests.unit.processes.operations import FIRST_RULES, broken, cash, judged, payment, send


async def ask(network, kind, subject, party="dealer-a"):
    folder = network.folders[party]
    with OperatorClient.opened(folder, client_role(folder, ())) as client:
        return await client.ask(kind, subject, 5 * 10**6)


@pytest.mark.slow
async def test_unsent_payment_is_not_reported_with_the_result_of_the_previous_payment(
    network, autojump_clock
) -> None:
    await network.start()
    assert (await send(network, [payment(network, None, 1)]))[0].ok
    await network.kill("v0", "v1", "v2", "v3")
    await send(network, [payment(network, None, 2)], wait_s=1)
    await network.start()
    [last] = await send(network, None)
    assert (last.code, last.number, last.body["amount"]["amount"]) == (None, None, 200)


@pytest.mark.slow
@pytest.mark.parametrize("scenario", [SCENARIO, FIRST_RULES], ids=["ledger", "folder"])
async def test_payment_reference_pays_once_and_is_refused_with_a_different_body(
    tmp_path, nursery, autojump_clock, monkeypatch, scenario
) -> None:
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario)
    await network.start()
    before = cash(network)
    [first] = await send(network, [payment(network, "r")])
    for rupees in (2, 1):
        if scenario is SCENARIO:
            (network.root / "dealer-a" / INTENTS).unlink()
        [again] = await send(network, [payment(network, "r", rupees)])
        assert again.code == ("OK" if rupees == 1 else "E_DUP")
    assert (again.repeated, again.number, again.height) == (True, first.number, first.height)
    assert (await send(network, [payment(network, "r", party="dealer-b")], "dealer-b"))[0].ok
    await trio.sleep(1)
    assert cash(network) == before - 100
    await network.stop(*VALIDATORS)
    assert broken(judged(*network.root.iterdir())) == []


@pytest.mark.slow
@pytest.mark.parametrize("scenario", [SCENARIO, FIRST_RULES], ids=["ledger", "folder"])
async def test_repeatedly_interrupted_submission_of_a_payment_file_pays_each_line_once(
    tmp_path, nursery, autojump_clock, monkeypatch, scenario
) -> None:
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario)
    await network.start()
    before, orders = cash(network), [payment(network, f"r{n}", n) for n in range(1, 81)]
    for after_ms in (1, 11, 13, 17, 25):
        with trio.move_on_after(after_ms / 1000):
            await send(network, orders)
    results = await send(network, orders)
    assert all(it.ok for it in results)
    assert any(it.repeated for it in results)
    await trio.sleep(1)
    assert cash(network) == before - 100 * sum(range(1, 81))


@pytest.mark.slow
async def test_balance_and_receipt_queries_are_up_to_date_and_refused_to_other_parties(
    network, autojump_clock
) -> None:
    await network.start()
    before = cash(network)
    [paid] = await send(network, [payment(network, "r", 7)])
    await network.kill("v3")
    answer = await ask(network, "balance", "dealer-a/cash")
    assert (answer.height, answer.holdings[0].free) == (paid.height, before - 700)
    assert (await ask(network, "balance", "dealer-a/cash", "dealer-b")).holdings is None
    for key in ("r", str(paid.number)):
        assert (await ask(network, "receipt", key)).receipt.height == paid.height
        assert (await ask(network, "receipt", key, "dealer-b")).receipt is None
    await network.kill("v1", "v2")
    assert await ask(network, "balance", "dealer-a/cash") is None, "one validator is not enough"


@pytest.mark.slow
async def test_query_uses_an_earlier_common_height_if_validators_are_at_different_heights(
    network, autojump_clock, monkeypatch
) -> None:
    await network.start()
    before, answer_of = cash(network), queries.answer_of
    for _ in range(4):
        await network.pay()
    await trio.sleep(1)

    def lagging(node, party, question):
        tip = 4 - int(node.id[1])
        height = tip if question.height is None else question.height
        asked = msgspec.structs.replace(question, height=height)
        return answer_of(node, party, asked) if height <= tip else None

    monkeypatch.setattr(queries, "answer_of", lagging)
    assert await ask(network, "balance", "dealer-a/cash") is None, "it has a result from block 4"
    received = cash(network, "dealer-d/cash")
    answer = await ask(network, "balance", "dealer-d/cash", "dealer-d")
    assert (answer.height, answer.holdings[0].free) == (3, received - 100)
    assert cash(network) == before - 400


@pytest.mark.slow
async def test_answers_to_an_earlier_query_are_ignored(
    network, autojump_clock, monkeypatch
) -> None:
    await network.start()
    heard, take = {}, queries.Inquiry.take
    monkeypatch.setattr(
        queries.Inquiry, "take", lambda self, by, data: take(self, by, heard.setdefault(by, data))
    )
    assert await ask(network, "balance", "dealer-a/cash")
    await network.kill(*(network.services.keys() - heard.keys()))
    assert await ask(network, "balance", "dealer-a/cash") is None


@pytest.mark.slow
async def test_times_in_a_request_may_be_relative_to_now_or_timestamps_with_a_zone(
    network, autojump_clock
) -> None:
    folder = network.folders["dealer-a"]
    autojump_clock.jump(100)
    now_us = wall_clock.calendar_us()

    def auction(closes_at):
        body = {"id": "a", "series": "s", "target": 1, "closes_at": closes_at}
        order = order_of(folder, "AUCTION_OPEN", body)
        return decode(order.operation).body.closes_at_us + folder.began_us, order.warnings

    soon = datetime.datetime.fromtimestamp(now_us / 1e6 + 20, datetime.UTC)
    for written in ("+20s", "now+20s", "in 20s", soon, soon.isoformat()):
        assert auction(written) == (now_us + 20 * 10**6, ())
    assert '"+20s" from now' in auction("20s")[1][0]
    with pytest.raises(Unusable, match="with its zone"):
        auction("2040-01-05T14:00:00")


def test_json_bodies_carry_dates_and_scaled_fields() -> None:
    exported = '{"type": "FX_FIX", "date": "2026-01-05", "rate_e4": 2805000, "currency": null}'
    script = "date = 2026-01-05, rate = 280.5"
    assert operation_of("FX_FIX", exported) == operation_of("FX_FIX", script)


async def test_a_file_with_a_wrong_line_is_refused_whole(network, autojump_clock, tmp_path) -> None:
    line = json.dumps({"reference": "a", "type": "PAUSE"})
    for second, told in (
        (line, "same reference"),
        ('{"type": "PAUSE"}', "expected"),
        ("{", "JSON"),
    ):
        (tmp_path / "file").write_text(f"{line}\n\n{second}\n")
        with pytest.raises(Unusable, match=f"line 3: .*{told}"):
            read_orders(network.folders["dealer-a"], tmp_path / "file")


@pytest.mark.parametrize(
    ("detail", "shown"),
    [
        ("a/cash has 150 PKR free", "a/cash has 1.50 PKR free"),
        ("the target is 500", "the target is 500 (in minor units)"),
        ("valid up to height 5", "valid up to height 5"),
    ],
)
def test_receipts_show_money_in_major_units(detail, shown) -> None:
    assert readable(detail, Units()) == shown
