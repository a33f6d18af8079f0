"""``chainsim.Party`` against validators in memory; ``tests/live/`` uses real processes."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import chainsim
from chainsim.processes.deployed.turns import NoTurn, Turns, turns_of

pytestmark = pytest.mark.slow

BODY = {"source": "dealer-a/cash", "target": "dealer-d/cash", "amount": "1.00 PKR"}


async def test_a_party_pays_once_for_each_reference_and_reads_balance_and_receipt(
    network, autojump_clock, blocking
) -> None:
    def use() -> None:
        party = chainsim.Party(network.root / "dealer-a")
        before = party.balance("dealer-a/cash").free("PKR")
        assert party.submit("TRANSFER", BODY, reference="first").ok
        batch = [{"reference": it, "type": "TRANSFER", "body": BODY} for it in ("first", "second")]
        assert [it.ok for it in party.submit_all(batch)] == [True, True]
        assert party.balance("dealer-a/cash").free("PKR") == before - 200
        assert party.receipt("second").receipt.ok
        assert party.pay("1 PKR", to="dealer-d", reference="first").repeated
        assert party.balance().free("PKR") == before - 200
        assert party.balance().free("LATER") == 0
        with pytest.raises(ValueError, match=r'unknown asset "pkr".*PKR'):
            party.balance().free("pkr")
        for deployed in (party, chainsim.AsyncParty(network.root / "dealer-a")):
            with pytest.raises(chainsim.Refused, match="works only in simulation"):
                deployed.statement(after=None)
        with pytest.raises(chainsim.Refused, match="timeout"):
            chainsim.Party(network.root / "dealer-a", timeout="soon")

    await network.start()
    await blocking(use)


async def test_a_receipt_is_found_by_a_reference_or_a_number_and_never_by_the_other(
    network, autojump_clock, blocking, submit
) -> None:
    folder, numbers = network.root / "dealer-a", []

    def use() -> None:
        party = chainsim.Party(folder)
        rent = party.submit("TRANSFER", BODY, reference="rent").number
        assert party.receipt(str(rent)).receipt is None
        other = party.submit("TRANSFER", BODY, reference=str(rent)).number
        assert party.receipt(str(rent)).receipt.number == other
        assert party.receipt(rent).receipt.number == rent
        numbers.extend((rent, other))

    await network.start()
    await blocking(use)
    for number, kind in zip(numbers, ("a reference", "a request number"), strict=True):
        code, text = await submit(folder, "--receipt", str(number))
        assert (code, text.endswith(f"{number} was found as {kind}.\n")) == (0, True)


async def test_threads_pay_each_reference_once_and_wait_only_for_their_own_results(
    network, autojump_clock, blocking
) -> None:
    folder = network.root / "dealer-a"
    references = ["a", "b", "c", "a"]
    all_have_paid = threading.Barrier(len(references), timeout=30)

    def pay(reference: str) -> list[tuple[str, bool]]:
        party = chainsim.Party(folder)
        paid = party.pay("1 PKR", to="dealer-d", reference=reference)
        all_have_paid.wait()
        assert party.receipt(reference).receipt.number == paid.number
        return [(result.reference, result.ok) for result in party.wait()]

    def use() -> None:
        party = chainsim.Party(folder)
        assert party.wait() == []
        before = party.balance().free("PKR")
        with ThreadPoolExecutor(len(references)) as pool:
            assert list(pool.map(pay, references)) == [[(name, True)] for name in references]
        assert party.balance().free("PKR") == before - 300
        with pytest.raises(chainsim.Refused, match="another thread"):
            party.wait()

    await network.start()
    await blocking(use)


async def test_wait_returns_the_submission_of_another_program(
    network, autojump_clock, blocking
) -> None:
    party = chainsim.Party(network.root / "dealer-a")
    await network.start()
    await blocking(lambda: party.pay("1 PKR", to="dealer-d", reference="own"))
    async with chainsim.AsyncParty(network.root / "dealer-a") as other:
        await other.pay("1 PKR", to="dealer-d", reference="other")
    assert [result.reference for result in await blocking(party.wait)] == ["other"]


async def test_a_payment_that_gets_no_turn_is_reported_as_unsent_also_by_wait(
    network, autojump_clock, blocking
) -> None:
    folder = network.root / "dealer-a"

    def use() -> None:
        party, hasty = chainsim.Party(folder), chainsim.Party(folder, timeout="1ms")
        assert party.pay("1 PKR", to="dealer-d", reference="earlier").ok
        with turns_of(folder).turn(0):
            late = hasty.pay("1 PKR", to="dealer-d", reference="late")
            for call in hasty.balance, hasty.wait:
                with pytest.raises(TimeoutError, match="another thread"):
                    call()
        assert (late.reference, late.number, late.code) == ("late", None, None)
        assert party.wait() == [late]
        assert party.pay("1 PKR", to="dealer-d", reference="late").ok

    await network.start()
    await blocking(use)


def test_a_thread_awaits_its_turn_until_a_time_out_passes_without_an_answer(monkeypatch) -> None:
    turns, periods = Turns(), [True, True, False]

    def time_out(*_: object) -> bool:
        if periods.pop(0):
            turns.count_answer()
        return False

    monkeypatch.setattr(turns._changed, "wait_for", time_out)
    with pytest.raises(NoTurn), turns.turn(1):
        pass
    assert not periods


async def test_under_asyncio_an_async_party_refuses_and_names_the_remedy(
    network, autojump_clock, blocking
) -> None:
    party = chainsim.AsyncParty(network.root / "dealer-a")
    for call in party.__aenter__, party.balance:
        with pytest.raises(chainsim.Refused, match=r"needs trio.*asyncio\.to_thread"):
            await blocking(lambda call=call: asyncio.run(call()))
