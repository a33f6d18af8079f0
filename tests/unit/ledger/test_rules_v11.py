"""Rules version 11: a vault reports any stock, and two authorities halt one series."""

import msgspec
import pytest
from msgspec.structs import replace

from nodes.ledger.transactions import Noop, VaultReport, body_of
from tests.unit.ledger import samples
from tests.unit.ledger.support import GENESIS, PIB, Desk, money
from tests.unit.ledger.vault import attest, bar, mint, minted, redeem, report


def stock(desk: Desk) -> tuple[int, int]:
    """The stock of gold, and the reported shortfall."""
    attestation = desk.ledger.get("attestation", "gold")
    return attestation.fine_units, attestation.shortfall or 0


def test_shortfall_stops_minting_until_a_later_report_covers_the_tokens() -> None:
    desk = minted()
    assert dict(report(desk, 200_000).data) == {
        "series": "gold",
        "fine_units": "200000",
        "outstanding": "500000",
        "shortfall": "300000",
    }
    assert mint(desk, 1) == "E_BACKING"
    desk.ok("vault", "VAULT_REPORT", series="gold")
    assert stock(desk) == (200_000, 300_000), "a confirmation covers nothing up"
    assert attest(desk, bar("b-1", 499_999)) == "E_BACKING"
    report(desk, 500_001)
    assert (mint(desk, 2), mint(desk, 1)) == ("E_BACKING", "OK")


def test_redemptions_are_served_in_their_order_until_the_vault_is_empty() -> None:
    desk = minted()
    report(desk, 200_000)
    codes = [redeem(desk, amount, "vault") for amount in (150_000, 50_001, 50_000, 1)]
    assert codes == ["OK", "E_BACKING", "OK", "E_BACKING"]
    assert stock(desk) == (0, 300_000)


@pytest.mark.parametrize(("counted", "left"), [(300_000, (200_000, 150_000)), (1, (0, 350_000))])
def test_redemption_that_overtakes_a_report_is_deducted_from_its_count(counted, left) -> None:
    desk = minted()
    assert redeem(desk, 50_000, "vault") == redeem(desk, 100_000, "vault") == "OK"
    report(desk, counted, redeemed=50_000)
    assert stock(desk) == left


def test_attestation_ends_a_shortfall_and_keeps_the_total_of_redemptions() -> None:
    desk = minted()
    report(desk, 200_000)
    assert redeem(desk, 100_000, "vault") == attest(desk, bar("b-1")) == "OK"
    assert stock(desk) == (400_000, 0)
    assert report(desk, 1, redeemed=100_001).code == "E_AMOUNT"
    assert report(desk, 1, redeemed=100_000).code == "OK"


def test_earlier_count_does_not_replace_a_later_one_that_overtook_it() -> None:
    desk = minted()
    report(desk, 200_000, counted_us=20)
    assert report(desk, 900_000, counted_us=19).code == "E_LATE"
    assert stock(desk) == (200_000, 300_000)


def test_count_without_the_total_of_redemptions_is_malformed() -> None:
    with pytest.raises(msgspec.ValidationError, match="together with `redeemed`"):
        body_of("VAULT_REPORT", {"series": "gold", "amount": 1})


# Old version: stored chains of rules 10 must keep their receipts.
def test_earlier_rules_know_no_report_and_keep_their_receipts_of_redemptions() -> None:
    desk = minted(Desk(replace(GENESIS, rules_version=10)))
    assert desk.send("vault", VaultReport(series="gold")).code == "E_SCHEMA"
    assert redeem(desk, 1, "vault") == "OK"
    assert desk.receipts[-1].data[0] == ("fine_units", "799999")
    assert "redeemed" not in dict(desk.receipts[-1].data)


def order(desk: Desk, type_name: str) -> None:
    """Halt or resume every series."""
    for series in list(desk.ledger.values("series")):
        desk.ok("sbp", type_name, "pvara", series=series.id)


STOPPED = {
    *("AUCTION_OPEN", "BID", "BID_COMMIT", "BID_REVEAL", "AUCTION_ALLOT", "AUCTION_SETTLE"),
    *("OFFER_OPEN", "SUBSCRIBE", "TENDER", "OFFER_SETTLE", "COMMODITY_MINT"),
    *("DVP_PROPOSE", "DVP_ACCEPT", "DVP_MATCH", "DVP_SETTLE"),
}
"""The types whose first sample a halt stops. That of TRANSFER pays cash."""
UNTRIED = {"SERIES_HALT", "SERIES_RESUME", "KEY_ROTATE", "CONTRACT_CALL"}
"""The orders themselves, and types whose samples need a new key's co-signature or a contract."""


@pytest.mark.parametrize("name", sorted(samples.SAMPLES.keys() - UNTRIED))
def test_halt_stops_exactly_the_deals_in_its_series_until_it_ends(name: str) -> None:
    desk = Desk()
    sender, body, cosigners = samples.SAMPLES[name][0](desk)
    order(desk, "SERIES_HALT")
    if name in STOPPED:
        assert desk.send(sender, body, *cosigners).code == "E_HALTED"
        order(desk, "SERIES_RESUME")
    assert desk.send(sender, body, *cosigners).code == "OK"


def test_halt_stops_a_transfer_of_its_series_only_to_another_owner() -> None:
    desk = minted()
    desk.ok("exchange-a", "ACCOUNT_OPEN", id="exchange-a/second", owner="exchange-a")

    def transfer(target: str) -> str:
        fields = {"source": "exchange-a/main", "target": target, "amount": money(1, "gold")}
        return desk.do("exchange-a", "TRANSFER", **fields).code

    desk.ok("sbp", "SERIES_HALT", "mof", series=PIB.id)
    assert transfer("dealer-1/main") == "OK"
    desk.ok("sbp", "SERIES_HALT", "mof", series="gold")
    assert (transfer("dealer-1/main"), transfer("exchange-a/second")) == ("E_HALTED", "OK")


def test_trade_expires_during_a_halt_and_frees_what_it_reserved() -> None:
    desk = Desk()
    _, settlement, _ = samples.SAMPLES["DVP_SETTLE"][0](desk)
    order(desk, "SERIES_HALT")
    trade = desk.ledger.get("dvp", settlement.id)
    desk.block(desk.request("sbp", Noop()), after_us=trade.deadline_us)
    assert desk.ledger.get("dvp", trade.id).status == "EXPIRED"
    assert [desk.ledger.get("balance", lot.source, lot.asset).reserved for lot in trade.legs] == [
        0,
        0,
    ]


def test_cancelled_offer_is_refunded_during_a_halt() -> None:
    desk = Desk()
    sender, settlement, _ = samples.SAMPLES["OFFER_SETTLE"][0](desk)
    order(desk, "SERIES_HALT")
    desk.ok("sbp", "OFFER_CLOSE", offer=settlement.offer, cancel=True)
    receipt = desk.send(sender, settlement)
    assert (receipt.code, receipt.minted) == ("OK", ())
    assert {posting.partition for posting in receipt.postings if posting.delta > 0} == {"free"}


def test_halt_needs_two_authorities_and_a_series_that_is_not_halted_yet() -> None:
    desk = Desk()
    assert desk.do("sbp", "SERIES_HALT", series=PIB.id).code == "E_ROLE"
    assert desk.do("sbp", "SERIES_HALT", "mof", series="PKR").code == "E_TERMS"
    assert desk.do("sbp", "SERIES_RESUME", "mof", series=PIB.id).code == "E_STATE"
    desk.ok("sbp", "SERIES_HALT", "mof", series=PIB.id)
    assert desk.do("sbp", "SERIES_HALT", "mof", series=PIB.id).code == "E_STATE"
