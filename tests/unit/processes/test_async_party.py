"""``chainsim.AsyncParty`` against validators in memory."""

import errno
import itertools
from functools import partial

import pytest
import trio

from chainsim import AsyncParty, Party, Refused
from chainsim.processes.deployed.intents import INTENTS
from chainsim.processes.deployed.keys import rotation_body
from chainsim.processes.deployed.shared_client import SharedClient
from chainsim.processes.deployed.submit import operation_of
from tests.unit.processes.network import SCENARIO, Network
from tests.unit.processes.operations import FIRST_RULES, broken, cash, judged

pytestmark = pytest.mark.slow

MARKET = """
schema = 6
name = "market"
duration = "5s"
validators = 4
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry", balance = [] }, { id = "cb", role = "central-bank" },
  { id = "vault", role = "vault" },
  { id = "alice", role = "bank", balance = [] }, { id = "bob", role = "bank", balance = [] }]
series = [{ id = "BOND", instrument = "bond", coupon = "5%", maturity_date = 2037-03-04 },
  { id = "GOLD", instrument = "commodity", metal = "gold" }]
"""


def dealer(network, **options) -> AsyncParty:
    return AsyncParty(network.root / "dealer-a", **options)


async def pay_all(party, *references):
    """Pays one rupee for each reference, concurrently."""
    results = []

    async def pay(reference) -> None:
        results.append(await party.pay("1 PKR", to="dealer-d", reference=reference))

    async with trio.open_nursery() as nursery:
        for reference in references:
            nursery.start_soon(pay, reference)
    return results


class CancelAtStep(trio.abc.Instrument):
    """Cancels its scope when the current task has been suspended ``steps`` times."""

    def __init__(self, steps: int) -> None:
        self.scope, self.steps, self.task = trio.CancelScope(), steps, trio.lowlevel.current_task()

    def after_task_step(self, task) -> None:
        if task is self.task:
            self.steps -= 1
            if self.steps == 0:
                self.scope.cancel()


@pytest.mark.diagonal
@pytest.mark.parametrize("reconnects", [False, True])
@pytest.mark.parametrize("scenario", [SCENARIO, FIRST_RULES], ids=["latest", "rules-1"])
async def test_a_call_that_is_cancelled_at_any_await_and_retried_pays_once(
    tmp_path, nursery, autojump_clock, monkeypatch, scenario, reconnects
) -> None:
    # Under rules version 1, the ledger would not notice a second request.
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario)
    await network.start()
    before = cash(network)
    for step in itertools.count(1):
        reference, canceller = f"r{step}", CancelAtStep(step)
        async with dealer(network) as party:
            trio.lowlevel.add_instrument(canceller)
            with canceller.scope:
                await party.pay("1 PKR", to="dealer-d", reference=reference)
            trio.lowlevel.remove_instrument(canceller)
            if not reconnects:
                results = await pay_all(party, reference, reference)
        if reconnects:
            async with dealer(network) as party:
                results = await pay_all(party, reference, reference)
        await trio.sleep(0.1)
        assert [result.ok for result in results] == [True, True]
        assert cash(network) == before - 100 * step
        if step > 3 and not canceller.scope.cancelled_caught:
            break


async def test_concurrent_payments_share_blocks_and_leave_a_sound_trace(
    network, autojump_clock
) -> None:
    await network.start()
    before = cash(network)
    async with dealer(network) as party:
        results = await pay_all(party, *[None] * 70, "r", "r")  # more than the request window
        assert (await party.balance()).free("PKR") == before - 7100
        assert (await party.receipt("r")).receipt.ok
        other = await party.pay("2 PKR", to="dealer-d", reference="r")
    assert (other.code, other.first.ok) == ("E_DUP", True)
    assert all(result.ok for result in results)
    assert sum(result.repeated for result in results) == 1
    assert len({result.height for result in results}) < 20
    assert broken(judged(network.root)) == []


async def test_travel_data_is_part_of_a_payment(network, autojump_clock) -> None:
    await network.start()
    async with dealer(network) as party:
        pay = partial(party.pay, "1 PKR", to="dealer-d", reference="r")
        assert (await pay(travel_data="Ann to Bob")).ok
        assert (await pay(travel_data="Ann to Bob")).repeated
        assert (await pay(travel_data="Ann to Eve")).code == "E_DUP"
        with pytest.raises(Refused, match="travel_data: expected a text"):
            await pay(travel_data=5)


async def test_a_payment_with_queue_waits_for_its_funds(network, autojump_clock) -> None:
    await network.start()
    async with dealer(network) as party:
        pay = partial(party.pay, "900000000000 PKR", to="dealer-d")
        assert (await pay()).code == "E_FREE_BAL"
        assert (await pay(queue=True, reference="r")).ok
        assert (await party.receipt("r")).payment.status == "QUEUED"


@pytest.mark.parametrize("loses_record", [False, True])
async def test_a_new_program_resumes_payments_that_timed_out(
    network, autojump_clock, loses_record
) -> None:
    await network.start("v0", "v1")
    before = cash(network)
    async with dealer(network, timeout="1s") as party:
        assert [result.code for result in await pay_all(party, *"abc")] == [None] * 3
    if loses_record:
        (network.root / "dealer-a" / INTENTS).unlink()
    await network.start("v2", "v3")
    async with dealer(network) as party:
        assert [result.ok for result in await pay_all(party, *"dcba")] == [True] * 4
        assert [result.ok for result in await party.wait()] == [True]
        assert (await party.balance()).free("PKR") == before - 400


async def test_calls_time_out_together_if_no_validator_answers(network, autojump_clock) -> None:
    async with dealer(network, timeout="1s") as party:
        with trio.fail_after(1.5):
            results = await pay_all(party, *"abc")
        assert [(result.code, result.number) for result in results] == [(None, None)] * 3
        with pytest.raises(TimeoutError, match="no validator answered"):
            await party.balance()


async def test_the_results_of_a_batch_are_true_only_if_all_succeeded(
    network, autojump_clock
) -> None:
    def transfer(amount: int) -> dict:
        body = f'source = "dealer-a/cash", target = "dealer-b/cash", amount = "{amount}.00 PKR"'
        return {"reference": f"r{amount}", "type": "TRANSFER", "body": body}

    await network.start()
    async with AsyncParty(network.root / "dealer-a") as party:
        assert await party.submit_all([transfer(1), transfer(2)])
        mixed = await party.submit_all([transfer(3), transfer(10**12)])
        assert ([result.ok for result in mixed], bool(mixed)) == ([True, False], False)
        assert not await party.wait()


async def test_pay_reads_amounts_as_scenarios_do_and_submit_takes_cosigners(
    tmp_path, nursery, autojump_clock, monkeypatch
) -> None:
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, MARKET)
    await network.start()
    async with AsyncParty(network.root / "bob") as bob:
        for text, minor in {"10 USD": 1000, "100.00 USD BOND": 10000, "1 oz GOLD": 1000}.items():
            body = (await bob.pay(text, to="alice")).body
            assert body["amount"] == {"asset": text.split()[-1], "amount": minor}
        batch = [{"reference": "r", "type": "TRANSFER", "body": body}]
        [result] = await bob.submit_all(batch, cosigners=[network.root / "vault"])
    await trio.sleep(0.1)
    [block] = network.services["v0"].validator.chain.between(result.height, result.height)
    assert [signature.party for signature in block.batch.requests[0].cosignatures] == ["vault"]


# Old version: only rules before 9 let a stranger take such a name.
async def test_pay_reaches_a_new_account_only_by_its_full_id(
    tmp_path, nursery, autojump_clock, monkeypatch
) -> None:
    # These rules let a stranger open an account under any name.
    old = SCENARIO.replace('include = "cash"', 'include = "cash", rules_version = 8')
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, old)
    await network.start()
    async with dealer(network) as party:
        assert (await party.submit("ACCOUNT_OPEN", {"id": "elm/cash", "owner": party.id})).ok
        assert (await party.pay("1.00 PKR", to="elm/cash")).ok
        with pytest.raises(Refused, match="give the full id of its account"):
            await party.pay("1.00 PKR", to="elm")
        assert (await party.balance("elm/cash")).free("PKR") == 100


async def test_wrong_use_is_explained(network, autojump_clock) -> None:
    party = dealer(network)
    with pytest.raises(RuntimeError, match="async with"):
        await party.balance()
    blocking = Party(network.root / "dealer-a")
    for call in (blocking.balance, blocking.wait, partial(blocking.receipt, "r")):
        with pytest.raises(RuntimeError, match=r"use chainsim\.AsyncParty"):
            call()
    with pytest.raises(AttributeError, match="only simulated parties can sell"):
        party.sell("1 PKR")
    with pytest.raises(Refused, match="only one program"):
        async with party, dealer(network):
            pass
    for amount, to, message in [(1, "dealer-d", "two texts"), ("1 PKR", "x", "no party")]:
        with pytest.raises(Refused, match=message):
            async with party:
                await party.pay(amount, to=to)


async def test_a_key_rotation_is_refused_also_if_it_is_already_pending(
    network, autojump_clock
) -> None:
    await network.start("v0")
    body = rotation_body(network.folders["dealer-a"])
    async with dealer(network) as party:
        with pytest.raises(Refused, match="can't change its key"):
            await party.submit("KEY_ROTATE", body)
    await network.submit("dealer-a", operation_of("KEY_ROTATE", body), wait_s=1)
    with pytest.raises(Refused, match="can't change its key"):
        async with party:
            pass


async def test_a_disk_error_or_cancellation_ends_the_block_and_a_retry_pays_once(
    network, autojump_clock, monkeypatch
) -> None:
    async def fail(*_) -> None:
        raise OSError(errno.ENOSPC, "disk full")

    await network.start()
    before = cash(network)
    with monkeypatch.context() as patched:
        patched.setattr(SharedClient, "_sync", fail)
        with pytest.raises(OSError, match="disk full"):
            async with dealer(network) as party:
                await pay_all(party, "a")
    for milliseconds in range(0, 30, 3):
        with trio.move_on_after(milliseconds / 1000):
            async with party:
                await pay_all(party, *"ab")
    async with party:
        assert [result.ok for result in await pay_all(party, *"ab")] == [True, True]
        assert (await party.balance()).free("PKR") == before - 200
