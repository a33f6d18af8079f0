"""Barring parties from the market, and recovering lost or stolen keys."""

from typing import Any

import pytest
from msgspec.structs import replace

from consensus.messages import CoSignature
from nodes.ledger.transactions import body_of
from nodes.ledger.values.replies import MAX_NUMBER
from tests.unit.ledger.samples import dvp_body, first_day_of
from tests.unit.ledger.support import (
    COUPON_DAY,
    GENESIS,
    MILLION,
    PIB,
    Desk,
    key,
    money,
    with_party,
)

PAY = {"source": "ali/main", "target": "sara/main", "amount": money(MILLION)}
GET = {"source": "sara/main", "target": "ali/main", "amount": money(MILLION)}
LEI = "5493001KJTIIGC8Y1R12"


class TestBarred:
    def barred(self, party: str = "ali", genesis: Any = GENESIS) -> Desk:
        desk = Desk(genesis)
        desk.ok("pvara", "PARTY_BAR", party=party, order="decision 3")
        return desk

    def test_barred_party_stays_unverified_despite_identity_claims(self) -> None:
        desk = self.barred()
        for firm in ("exchange-a", "exchange-b", "dealer-1"):
            desk.ok(firm, "CLAIM_ADD", subject="ali", topic="identity")
        assert desk.do("ali", "TRANSFER", **PAY).code == "E_UNVERIFIED"
        assert desk.do("sara", "TRANSFER", **GET).code == "E_UNVERIFIED"
        account = {"id": "ali/new", "owner": "ali"}
        assert desk.do("exchange-a", "ACCOUNT_OPEN", **account).code == "E_UNVERIFIED"
        assert desk.do("exchange-b", "ACCOUNT_OPEN", "ali", **account).code == "E_UNVERIFIED"
        desk.ok("pvara", "PARTY_READMIT", party="ali", order="decision 4")
        desk.ok("ali", "TRANSFER", **PAY)

    def test_trade_of_a_barred_party_cannot_settle(self) -> None:
        desk = Desk()
        desk.send("exchange-a", dvp_body())
        desk.ok("exchange-b", "DVP_ACCEPT", id="d")
        desk.ok("pvara", "PARTY_BAR", party="exchange-b", order="decision 3")
        assert desk.do("exchange-a", "DVP_SETTLE", id="d").code == "E_UNVERIFIED"
        desk.ok("exchange-a", "DVP_CANCEL", id="d")

    def test_barring_an_exchange_does_not_block_its_clients(self) -> None:
        desk = self.barred("exchange-a")
        own = {"source": "exchange-a/main", "target": "sara/main", "amount": money(5)}
        assert desk.do("exchange-a", "TRANSFER", **own).code == "E_UNVERIFIED"
        desk.ok("ali", "TRANSFER", **PAY)
        desk.ok("exchange-a", "ACCOUNT_OPEN", id="ali/new", owner="ali")

    def test_barred_holder_still_receives_coupons(self) -> None:
        desk = self.barred("dealer-1")
        desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(7 * MILLION))
        before = desk.ledger.balance("dealer-1/main", "PKR")
        first_day_of(desk, COUPON_DAY)
        for kind in ("COUPON_DECLARE", "COUPON_PAY"):
            desk.ok("sbp", kind, series=PIB.id, number=2)
        assert desk.ledger.balance("dealer-1/main", "PKR") == before + 350_000_000
        desk.ok("sbp", "CASH_BURN", "dealer-1", account="dealer-1/main", amount=money(5))

    def test_invalid_bar_or_readmit_is_refused(self) -> None:
        desk = self.barred()

        def bar(party: str, order: str = "o", kind: str = "PARTY_BAR") -> str:
            return str(desk.do("pvara", kind, party=party, order=order).code)

        assert [bar("ali"), bar("x"), bar("sbp"), bar("sara", "")] == [
            "E_DUP", "E_UNVERIFIED", "E_ROLE", "E_NO_ORDER",
        ]  # fmt: skip
        assert bar("sara", kind="PARTY_READMIT") == "E_STATE"
        assert bar("ali", "", kind="PARTY_READMIT") == "E_NO_ORDER"
        desk.ok("mof", "PAUSE", "sbp")
        assert bar("sara") == "OK", "a regulator needs no open ledger"


class TestRecovered:
    def recover(self, desk: Desk, name: str = "ali, again", party: str = "ali") -> str:
        body = {"party": party, "public_key": key(name)}
        return str(desk.do("exchange-a", "KEY_RECOVER", "pvara", **body).code)

    def test_key_recovery_preserves_accounts_lei_and_freezes(self) -> None:
        desk = Desk(with_party("ali", lei=LEI))
        part = {"account": "ali/main", "amount": money(300 * MILLION), "order": "court 7"}
        desk.ok("pvara", "FREEZE", **part)
        desk.ok("pvara", "FREEZE", party="ali", order="court 8")
        assert self.recover(desk) == "OK"
        assert desk.ledger.get("lei", LEI) == "ali"
        assert desk.do("ali", "TRANSFER", **PAY).code == "E_FROZEN", "the order stands"
        desk.ok("pvara", "UNFREEZE", party="ali", order="court 8")
        desk.ok("ali", "TRANSFER", **PAY)
        rest = PAY | {"amount": money(800 * MILLION)}
        assert desk.do("ali", "TRANSFER", **rest).code == "E_FROZEN"

    def test_key_recovery_invalidates_requests_signed_by_a_thief(self) -> None:
        desk = Desk()
        rotate = lambda name: body_of("KEY_ROTATE", {"new_public_key": key(name)})  # noqa: E731
        stolen = _signs(desk.request("ali", rotate("thief")), "ali", "thief")
        assert desk.block(stolen).receipts[0].code == "OK"
        assert desk.ledger.get("party", "ali").public_key == key("thief")
        again = _signs(desk.request("ali", rotate("thief 2")), "ali", "thief 2")
        pay = desk.request("ali", body_of("TRANSFER", PAY))
        body = body_of("KEY_RECOVER", {"party": "ali", "public_key": key("ali")})
        recovery = desk.request("exchange-a", body, ("pvara",))
        codes = [receipt.code for receipt in desk.block(recovery, again, pay).receipts]
        assert codes == ["OK", "E_SIG", "E_SIG"], "what the thief signed is no longer ali's word"
        assert desk.ledger.get("party", "ali").public_key == key("ali")
        desk.ok("ali", "TRANSFER", **PAY)

    def test_key_recovery_overrides_a_rotation_in_the_same_block(self) -> None:
        desk = Desk()
        rotation = desk.request("ali", body_of("KEY_ROTATE", {"new_public_key": key("thief")}))
        body = body_of("KEY_RECOVER", {"party": "ali", "public_key": key("ali, again")})
        recovery = desk.request("exchange-a", body, ("pvara",))
        outcome = desk.block(_signs(rotation, "ali", "thief"), recovery)
        assert [receipt.code for receipt in outcome.receipts] == ["OK", "OK"]
        assert desk.ledger.get("party", "ali").public_key == key("ali, again")
        assert desk.ledger.get("key", key("thief").hex()) is None

    def test_recovery_with_a_new_key_resets_exhausted_request_numbers(self) -> None:
        desk = Desk()
        desk.ok("ali", "TRANSFER", **PAY)
        pay = body_of("TRANSFER", PAY)
        burnt = desk.request("ali", pay, number=MAX_NUMBER)
        assert [r.code for r in desk.block(burnt, burnt).receipts] == ["OK", "E_NONCE"]
        assert desk.do("ali", "TRANSFER", **PAY).code == "E_NONCE"
        assert self.recover(desk) == "OK"
        first = desk.request("ali", pay, number=1)
        assert [r.code for r in desk.block(first, first).receipts] == ["OK", "E_NONCE"]
        assert desk.ledger.is_stale("ali", 1)
        assert not desk.ledger.is_stale("ali", 2)

    def test_restoring_an_old_key_does_not_allow_replays(self) -> None:
        desk = Desk()
        old = [desk.request("ali", body_of("TRANSFER", PAY)) for _ in range(3)]
        desk.block(*old)
        rotation = desk.request("ali", body_of("KEY_ROTATE", {"new_public_key": key("second")}))
        desk.block(_signs(rotation, "ali", "second"))
        second = desk.request("ali", body_of("TRANSFER", PAY))
        desk.block(second)
        assert self.recover(desk, "third") == "OK"
        desk.numbers["ali"] = 0
        desk.ok("ali", "TRANSFER", **PAY)
        for name, replays in (("ali", old), ("second", [second])):
            assert self.recover(desk, name) == "OK"
            codes = [receipt.code for receipt in desk.block(*replays).receipts]
            assert codes == ["E_NONCE"] * len(replays)

    def test_recovery_with_a_used_key_wrong_custodian_or_unknown_party_is_refused(self) -> None:
        desk = Desk()
        assert self.recover(desk, "sara") == "E_KEY"
        assert self.recover(desk, party="sara") == "E_CUSTODY"
        assert self.recover(desk, party="exchange-b") == "E_CUSTODY"
        assert self.recover(desk, party="x") == "E_UNVERIFIED"

    @pytest.mark.parametrize("party", ["sara", "exchange-a", "sbp", "mof"])
    def test_two_authorities_can_recover_the_key_of_any_party(self, party: str) -> None:
        desk = Desk()
        first, second = [who for who in ("mof", "sbp", "pvara") if who != party][:2]
        body = {"party": party, "public_key": key("new")}
        assert desk.do(first, "KEY_RECOVER", **body).code == "E_ROLE"
        desk.ok(first, "KEY_RECOVER", second, **body)
        assert desk.ledger.get("party", party).public_key == key("new")


def _signs(request: Any, party: str, name: str) -> Any:
    """The request, co-signed by its own sender under a new key."""
    return replace(request, cosignatures=(CoSignature(party, key(name), b""),))
