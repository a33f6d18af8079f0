"""``chainsim.Party`` against validators in memory; ``tests/live/`` uses real processes."""

from __future__ import annotations

import pytest

import chainsim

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
