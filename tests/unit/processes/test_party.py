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
        with pytest.raises(chainsim.Refused, match="timeout"):
            chainsim.Party(network.root / "dealer-a", timeout="soon")

    await network.start()
    await blocking(use)
