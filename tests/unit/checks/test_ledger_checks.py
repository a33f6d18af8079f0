"""The ledger checks pass every correct transaction and detect falsified receipts."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.checks import base
from chainsim.checks.money.audit_step import AuditStep
from chainsim.checks.money.books import Books
from chainsim.checks.money.eligibility import may_spend
from chainsim.checks.suite import CheckSuite
from chainsim.simulation.patching import swapped
from nodes.ledger.compliance import conditions as compliance
from nodes.ledger.genesis import Genesis
from nodes.ledger.request_checks import access
from nodes.ledger.transactions import body_of
from nodes.ledger.values.receipts import Posting, Receipt
from nodes.ledger.values.records import Licence
from tests.unit.checks.ledger_story import TracedDesk, changed, with_postings
from tests.unit.checks.story import hear
from tests.unit.ledger.geneses import BILLS, SIX
from tests.unit.ledger.sample_subsets import COSIGNED, LICENSED, PAUSABLE
from tests.unit.ledger.samples import (
    ALL,
    Sample,
    dvp_body,
    envelope,
    first_day_of,
    recover_key,
    settle_auction,
)
from tests.unit.ledger.support import BILL, GENESIS, MILLION, Desk, key, money, with_policies


def traced(make: Callable[[Desk], Sample], genesis: Genesis = GENESIS) -> TracedDesk:
    desk = TracedDesk(genesis)
    sender, body, cosigners = make(desk)
    type_name = str(type(body).__struct_config__.tag)
    receipt = desk.send(sender, body, *cosigners, **envelope(type_name, body, cosigners))
    assert receipt.code == "OK"
    return desk


@pytest.mark.parametrize(("type_name", "make"), ALL)
def test_correct_transactions_pass_the_ledger_checks(
    type_name: str, make: Callable[[Desk], Sample]
) -> None:
    desk = traced(make)
    assert desk.violations() == {}
    assert desk.verdict("replay-from-genesis").ok


def other_role(id_: str) -> Genesis:
    """The genesis with a different role for one party."""
    role: Any = "secp" if id_ != "secp" else "vault"
    parties = tuple(replace(p, role=role) if p.id == id_ else p for p in GENESIS.parties)
    seats = tuple(seat for seat in GENESIS.validators if seat.id != id_)
    return replace(GENESIS, parties=parties, validators=seats)


IN_PERSON = ("KEY_ROTATE", "CASH_BURN", "VALIDATOR_UPDATE", "SETTINGS_UPDATE", "RULES_UPGRADE")
"""The types whose co-signers sign as themselves, not in a role."""
COSIGNED_IN_A_ROLE = [(name, make) for name, make in COSIGNED if name not in IN_PERSON]


class TestAuthority:
    ANYBODY = ("KEY_ROTATE", "EVIDENCE", "NOOP")

    @pytest.mark.parametrize(("type_name", "make"), ALL)
    def test_a_sender_with_the_wrong_role_violates_authority(
        self, type_name: str, make: Callable[[Desk], Sample]
    ) -> None:
        desk = traced(make)
        sender = desk.receipts[-1].client
        with swapped((base, "FINDINGS_KEPT", 1_000)):
            result = desk.verdict("authority", other_role(sender))
        found = [f.what for f in result.findings if f.height == desk.ledger.height]
        assert bool(found) == (type_name not in self.ANYBODY), result

    @pytest.mark.parametrize(("type_name", "make"), COSIGNED_IN_A_ROLE)
    def test_a_co_signer_with_the_wrong_role_violates_authority(
        self, type_name: str, make: Callable[[Desk], Sample]
    ) -> None:
        cosigners = make(Desk())[2]
        result = traced(make).verdict("authority", other_role(cosigners[0]))
        assert any("didn't co-sign" in f.what for f in result.findings)

    @pytest.mark.parametrize("licence", ["NOC_GRANTED", "SUSPENDED", "REVOKED"])
    @pytest.mark.parametrize(("type_name", "make"), LICENSED)
    def test_a_sender_without_the_required_licence_violates_authority(
        self, type_name: str, make: Callable[[Desk], Sample], licence: Licence
    ) -> None:
        desk = traced(make)
        sender = desk.ledger.get("party", desk.receipts[-1].client)
        firm = sender.custodian or sender.id
        parties = tuple(replace(p, licence=licence) if p.id == firm else p for p in GENESIS.parties)
        result = desk.verdict("authority", replace(GENESIS, parties=parties))
        found = [f.what for f in result.findings if f.height == desk.ledger.height]
        suspended = ("CLAIM_REVOKE", "DVP_SETTLE", "COMMODITY_REDEEM")
        may = type_name in ("DVP_CANCEL", "PAYMENT_CANCEL") or (
            licence == "SUSPENDED" and type_name in suspended
        )
        assert bool(found) != may, result

    @pytest.mark.parametrize(("type_name", "make"), PAUSABLE)
    def test_only_exempt_transactions_pass_authority_during_a_pause(
        self, type_name: str, make: Callable[[Desk], Sample]
    ) -> None:
        desk = TracedDesk()
        sender, body, cosigners = make(desk)
        desk.ok("mof", "PAUSE", "sbp")
        with swapped((access, "_overrides_pause", lambda ctx, name: True)):
            desk.send(sender, body, *cosigners, **envelope(type_name, body, cosigners))
        works = next(row.while_paused for row in access.ROWS if row.transaction == type_name)
        assert desk.verdict("authority").ok == works

    def test_a_forced_transfer_during_a_pause_passes_only_if_the_policy_allows_it(self) -> None:
        desk = TracedDesk(with_policies(forced_transfer_exceeds=("pause",)))
        desk.ok("mof", "PAUSE", "sbp")
        seize = {"source": "ali/main", "target": "sara/main", "order": "court 7"}
        desk.ok("pvara", "FORCED_TRANSFER", "sbp", **seize, amount=money(5))
        assert desk.verdict("authority").ok
        assert "while the ledger is paused" in desk.verdict("authority", GENESIS).detail

    def test_recovering_the_key_of_another_custodians_client_violates_authority(self) -> None:
        desk = traced(recover_key)
        assert desk.verdict("authority").ok
        parties = tuple(
            replace(p, custodian="dealer-1") if p.id == "ali" else p for p in GENESIS.parties
        )
        result = desk.verdict("authority", replace(GENESIS, parties=parties))
        assert "ali is not a client of the sender" in result.detail

    def test_after_key_recovery_only_the_new_key_passes_authority(self) -> None:
        desk = traced(recover_key)
        pay = {"source": "ali/main", "target": "sara/main", "amount": money(5)}
        desk.ok("ali", "TRANSFER", **pay)
        assert desk.verdict("authority").ok
        desk.block(desk.request("ali", body_of("TRANSFER", pay), public_key=key("ali")))
        stolen = lambda receipt: changed(receipt, type="TRANSFER", code="OK")  # noqa: E731
        block = desk.trace[-1].block
        assert block is not None
        forged = replace(block, receipts=(stolen(block.receipts[0]),))
        desk.trace[-1] = replace(desk.trace[-1], block=forged)
        assert "not signed with a registered key" in desk.verdict("authority").detail

    def test_an_unregistered_key_violates_authority(self) -> None:
        desk = traced(dict(ALL)["KEY_ROTATE"])
        parties = tuple(
            replace(p, public_key=bytes(32)) if p.id == "vault" else p for p in GENESIS.parties
        )
        result = desk.verdict("authority", replace(GENESIS, parties=parties))
        assert "registered key" in result.detail


class TestRemovals:
    """The authority check on automatic removals of validators."""

    def _revoked(self) -> TracedDesk:
        desk = TracedDesk(SIX)
        desk.ok("pvara", "LICENCE_SET", party="exchange-a", state="SUSPENDED")
        desk.ok("pvara", "LICENCE_SET", party="exchange-a", state="REVOKED")
        assert desk.system_receipts[-1].type == "VALIDATOR_REMOVAL"
        return desk

    def test_removing_a_revoked_validator_passes_authority(self) -> None:
        result = self._revoked().verdict("authority", SIX)
        assert result.ok, result.detail

    @pytest.mark.parametrize(
        ("named", "says"),
        [
            ("exchange-b", "exchange-b has no licence that was revoked"),
            ("node-1", "node-1 has no licence that was revoked"),
            ("nobody", "nobody is not a validator"),
        ],
    )
    def test_removing_a_validator_without_a_revoked_licence_violates_authority(
        self, named: str, says: str
    ) -> None:
        desk = self._revoked()
        record = desk.trace[-1]
        assert record.block is not None
        (removal,) = record.block.system_receipts
        other = changed(removal, data=(("validator", named), ("effective", "6")))
        block = replace(record.block, system_receipts=(other,))
        desk.trace[-1] = replace(record, block=block)
        found = [f.what for f in desk.verdict("authority", SIX).findings]
        assert any(says in what for what in found), found

    def test_keeping_a_validator_with_a_revoked_licence_violates_authority(self) -> None:
        desk = self._revoked()
        record = desk.trace[-1]
        assert record.block is not None
        block = replace(record.block, system_receipts=())
        desk.trace[-1] = replace(record, block=block)
        found = [f.what for f in desk.verdict("authority", SIX).findings]
        assert any("exchange-a remains a validator" in what for what in found), found

    def test_a_removal_that_leaves_fewer_than_four_validators_violates_authority(self) -> None:
        seats = SIX.validators[1:5]
        result = self._revoked().verdict("authority", replace(SIX, validators=seats))
        assert any("fewer than 4" in f.what for f in result.findings)

    @pytest.mark.parametrize(("left", "ok"), [(4, True), (3, False)])
    def test_an_epoch_with_fewer_than_four_validators_violates_authority(
        self, left: int, ok: bool
    ) -> None:
        desk = self._revoked()
        record = desk.trace[-1]
        assert record.block is not None
        (removal,) = record.block.system_receipts
        members = tuple((seat.id, "00") for seat in SIX.validators[:left])
        ended = changed(removal, type="EPOCH_END", data=(("epoch", "1"), *members))
        block = replace(record.block, system_receipts=(ended,))
        desk.trace[-1] = replace(record, block=block)
        found = [f.what for f in desk.verdict("authority", SIX).findings]
        assert any("fewer than 4 remain" in what for what in found) != ok, found


class TestProgrammeCap:
    def test_exceeding_the_programme_cap_by_under_one_cent_is_detected(self) -> None:
        """200 million at 160 from before, 100 million at 157 issued."""
        desk = traced(settle_auction)
        exact = 200 * MILLION * 10_000 // 1_600_000 + 100 * MILLION * 10_000 // 1_570_000
        for cap, ok in ((exact + 1, True), (exact, False)):
            policies = replace(GENESIS.policies, programme_cap_cents=cap)
            result = desk.verdict("programme-cap", replace(GENESIS, policies=policies))
            assert result.ok == ok, result.detail

    def test_opening_holdings_without_a_rate_are_named_and_not_shown_as_zero(self) -> None:
        unrated = tuple(replace(it, fx_rate_e4=0) for it in BILLS.balances)
        desk = TracedDesk(replace(BILLS, balances=unrated))
        sale = {"source": "exchange-a/main", "target": "dealer-1/main"}
        desk.ok("exchange-a", "TRANSFER", **sale, amount=money(15 * MILLION, "mtb-364"))
        detail = desk.verdict("programme-cap").detail
        assert detail.startswith("nothing counts towards a programme; opening holdings of mtb-364")

    def test_programme_cap_check_and_ledger_agree_on_the_amount_that_a_redemption_releases(
        self,
    ) -> None:
        desk = TracedDesk(BILLS)
        desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(50 * MILLION))
        sale = {"source": "exchange-a/main", "target": "dealer-1/main"}
        desk.ok("exchange-a", "TRANSFER", **sale, amount=money(15 * MILLION, "mtb-364"))
        desk.skip_to(BILL.maturity_date)
        counted = int(
            dict(desk.ok("sbp", "REDEEM", series="mtb-364", limit=1).data)["programme_cents"]
        )
        assert desk.violations() == {}
        wrong = (("programme_cents", str(counted + 10)),)
        desk.falsify("REDEEM", lambda receipt: changed(receipt, data=wrong))
        assert (
            "counts 1,343,750.10 USD, but 1,343,750.00 USD" in desk.verdict("programme-cap").detail
        )


class TestRestraints:
    def test_transferring_a_frozen_quantity_violates_restraints(self) -> None:
        desk = traced(dict(ALL)["TRANSFER"])
        assert desk.verdict("restraints").ok
        desk.falsify(
            "TRANSFER",
            with_postings(lambda p: [replace(p[0], partition="frozen"), *p[1:]]),
        )
        assert any("that is frozen" in f.what for f in desk.verdict("restraints").findings)

    @pytest.mark.parametrize("what", [{"account": "ali/main"}, {"party": "ali"}])
    def test_a_transfer_out_of_a_frozen_account_violates_restraints(
        self, what: dict[str, str]
    ) -> None:
        desk = TracedDesk()
        pay = {"source": "ali/main", "target": "sara/main", "amount": money(5)}
        for order in ("court 7", "court 8"):
            desk.ok("pvara", "FREEZE", **what, order=order)
        desk.ok("pvara", "UNFREEZE", **what, order="court 7")
        desk.ok("sara", "TRANSFER", **pay | {"source": "sara/main", "target": "ali/main"})
        desk.ok("pvara", "FORCED_TRANSFER", "sbp", **pay, order="court 9")
        assert desk.verdict("restraints").ok
        with swapped((compliance, "check_not_frozen", lambda act, account: None)):
            desk.ok("ali", "TRANSFER", **pay)
        detail = desk.verdict("restraints").detail
        assert '0.05 PKR out of ali/main, which is frozen by order "court 8" of pvara' in detail
        assert ("against its owner ali" in detail) == ("party" in what)
        assert "court 7" not in detail

    def test_a_zero_payment_from_a_frozen_account_is_reported_as_a_missing_refusal(self) -> None:
        books = Books(GENESIS, {})
        books.full_freezes["ali/main", ""] = {("sbp", "court 7")}
        step = AuditStep(books, Receipt(1, 0, "sbp", 1, "COUPON_PAY", "OK"), None)
        (objection,) = may_spend(step, "entitlements", "ali/main", "PKR", 0)
        assert objection.arguments == ("ali/main", 'frozen by order "court 7" of sbp', "PKR")
        assert objection.check == "restraints"

    @pytest.mark.parametrize(("source", "target"), [("ali", "sara"), ("sara", "ali")])
    def test_a_transfer_to_or_from_a_barred_party_violates_restraints(
        self, source: str, target: str
    ) -> None:
        desk = TracedDesk()
        desk.ok("pvara", "PARTY_BAR", party="vault", order="decision 2")
        desk.ok("pvara", "PARTY_BAR", party="ali", order="decision 3")
        desk.ok("pvara", "PARTY_READMIT", party="vault", order="decision 4")
        desk.ok("sbp", "CASH_MINT", account="vault/main", amount=money(5))
        desk.ok("sbp", "CASH_BURN", "ali", account="ali/main", amount=money(5))
        assert desk.verdict("restraints").ok
        pay = {"source": f"{source}/main", "target": f"{target}/main", "amount": money(5)}
        with swapped((compliance, "is_verified", lambda act, party: True)):
            desk.ok(source, "TRANSFER", **pay)
        assert "whose owner is barred" in desk.verdict("restraints").detail

    def test_lifting_another_authoritys_freeze_violates_restraints(self) -> None:
        desk = TracedDesk()
        desk.ok("pvara", "FREEZE", party="ali", order="court 7")
        desk.ok("pvara", "UNFREEZE", party="ali", order="court 7")
        desk.falsify("UNFREEZE", lambda receipt: changed(receipt, client="sbp"))
        assert "lifts an order that was never given" in desk.verdict("restraints").detail

    def test_an_inflow_to_a_client_of_a_suspended_firm_violates_restraints(self) -> None:
        desk = TracedDesk()
        where = {"source": "exchange-b/main", "target": "ali/main"}
        desk.ok("exchange-b", "TRANSFER", **where, amount=money(5))
        parties = tuple(
            replace(p, licence="SUSPENDED") if p.id == "exchange-a" else p for p in GENESIS.parties
        )
        fallen = replace(GENESIS, parties=parties)
        assert "which is SUSPENDED" in desk.verdict("restraints", fallen).detail
        out = {"source": "ali/main", "target": "exchange-b/main"}
        outward = TracedDesk()
        outward.ok("ali", "TRANSFER", **out, amount=money(5))
        assert outward.verdict("restraints", fallen).ok, "what flows out is no inflow"

    def test_an_inflow_after_a_suspension_during_the_run_violates_restraints(self) -> None:
        desk = TracedDesk()
        desk.ok("pvara", "LICENCE_SET", party="exchange-a", state="SUSPENDED")
        assert desk.do("ali", "DVP_CANCEL", id="none").code == "E_STATE"
        desk.ok("sbp", "CASH_MINT", account="sara/main", amount=money(5))
        move = lambda p: [replace(p[0], account="ali/main")]  # noqa: E731
        desk.falsify("CASH_MINT", with_postings(move))
        assert "exchange-a, which is SUSPENDED" in desk.verdict("restraints").detail


class TestOrdersOnTrades:
    """An order that seizes reserved assets must release both legs of the trade."""

    CHECK = "delivery-versus-payment"

    @pytest.fixture
    def desk(self) -> TracedDesk:
        desk = TracedDesk()
        for id_, deadline_us in (("a", 10**10), ("b", 10**11)):
            desk.send("exchange-a", dvp_body(id=id_, deadline_us=deadline_us))
            desk.ok("exchange-b", "DVP_ACCEPT", id=id_)
        order = {"account": "exchange-a/main", "order": "court 7"}
        desk.ok("pvara", "FREEZE", **order, amount=money(90 * MILLION, "pib-51-3y"))
        return desk

    def test_orders_that_release_entire_trades_pass_dvp(self, desk: TracedDesk) -> None:
        where = {"source": "exchange-b/main", "target": "sbp/main", "order": "court 8"}
        desk.ok("pvara", "FORCED_TRANSFER", "sbp", **where, amount=money(20_000 * MILLION))
        result = desk.verdict(self.CHECK)
        assert result.ok, result.detail
        assert "2 released, 0 reserved" in result.detail

    def test_a_freeze_that_leaves_the_buyers_cash_reserved_violates_dvp(
        self, desk: TracedDesk
    ) -> None:
        kept = with_postings(lambda ps: [p for p in ps if p.account != "exchange-b/main"])
        desk.falsify("FREEZE", kept)
        assert "reserved balance of exchange-b/main" in desk.verdict(self.CHECK).detail

    def test_the_dvp_check_extends_deadlines_by_the_length_of_a_pause(self) -> None:
        desk = TracedDesk(with_policies(deadlines_while_paused="stop"))
        desk.send("exchange-a", dvp_body(deadline_us=50_000))
        desk.ok("exchange-b", "DVP_ACCEPT", id="d")
        desk.ok("mof", "PAUSE", "sbp")
        desk.block(desk.request("mof", body_of("UNPAUSE", {}), ("sbp",)), after_us=60_000)
        assert desk.verdict(self.CHECK).detail == "0 settled, 0 released, 1 reserved"
        desk.block(desk.request("vault", body_of("PAUSE", {})), after_us=60_000)
        assert desk.verdict(self.CHECK).detail == "0 settled, 1 released, 0 reserved"
        assert not desk.verdict(self.CHECK, GENESIS).ok, "as if deadlines ran on"

    def test_a_freeze_that_releases_half_a_trade_violates_dvp(self, desk: TracedDesk) -> None:
        half = with_postings(
            lambda ps: [
                replace(p, delta=p.delta // 2) if p.partition == "reserved" else p for p in ps
            ]
        )
        desk.falsify("FREEZE", half)
        assert not desk.verdict(self.CHECK).ok


def test_exactly_once_tracks_request_numbers_per_recovered_key() -> None:
    desk = TracedDesk()
    pay = {"source": "ali/main", "target": "sara/main", "amount": money(5)}
    first = desk.request("ali", body_of("TRANSFER", pay))
    desk.block(first)
    for name in ("ali, again", "ali"):
        recovery = {"party": "ali", "public_key": key(name)}
        desk.ok("exchange-a", "KEY_RECOVER", "pvara", **recovery)
        again = desk.request("ali", body_of("TRANSFER", pay), number=1)
        receipt = desk.block(again).receipts[0]
        assert receipt.code == ("E_NONCE" if name == "ali" else "OK")
        assert desk.verdict("exactly-once").ok
    block = desk.trace[-1].block
    assert block is not None
    forged = replace(block, receipts=(changed(receipt, code="OK"),))
    desk.trace[-1] = replace(desk.trace[-1], block=forged)
    assert desk.verdict("exactly-once").findings[0].category == "repeated"


class TestRedeemedTrades:
    """Trades that are still unsettled when their series is redeemed."""

    CHECK = "delivery-versus-payment"

    def _redeemed(self) -> TracedDesk:
        desk = TracedDesk(BILLS)
        desk.ok("sbp", "CASH_MINT", account="mof/proceeds", amount=money(50 * MILLION))
        first_day_of(desk, BILL.maturity_date)
        ends = {"source": "exchange-a/main", "target": "exchange-b/main"}
        desk.send("exchange-a", dvp_body(delivery=ends | {"amount": money(10 * MILLION, BILL.id)}))
        desk.ok("exchange-b", "DVP_ACCEPT", id="d")
        desk.ok("sbp", "REDEEM", series=BILL.id)
        return desk

    def test_settling_a_redeemed_trade_with_its_proceeds_passes_dvp(self) -> None:
        desk = self._redeemed()
        desk.ok("exchange-b", "DVP_SETTLE", id="d")
        assert desk.verdict(self.CHECK).ok

    def test_unreserved_proceeds_of_a_redeemed_trade_violate_dvp(self) -> None:
        desk = self._redeemed()
        free = lambda ps: [replace(p, partition="free") if p.delta > 0 else p for p in ps]  # noqa: E731
        desk.falsify("REDEEM", with_postings(free))
        assert "posts 0.00 PKR to the reserved balance" in desk.verdict(self.CHECK).detail


class TestSecurities:
    def test_moving_a_fraction_of_the_denomination_is_detected(self) -> None:
        desk = traced(settle_auction)
        half = lambda p: [*p[:-1], replace(p[-1], delta=p[-1].delta - 1)]  # noqa: E731
        desk.falsify("AUCTION_SETTLE", with_postings(half))
        findings = desk.verdict("securities").findings
        assert any("no multiple of 100,000.00 PKR of " in f.what for f in findings)

    def test_supply_left_after_redemption_is_detected(self) -> None:
        desk = traced(dict(ALL)["REDEEM"])
        desk.falsify("REDEEM", lambda r: changed(r, minted=(("mtb-364", 500_000),)))
        assert any("which is redeemed" in f.what for f in desk.verdict("securities").findings)
        suite = CheckSuite(desk.context(None), ["conservation", "securities"])
        hear(suite, desk.trace)
        assert "minted 5,000.00 PKR of mtb-364" in suite.so_far()[0].detail

    def test_a_wrongly_reported_payment_is_shown_in_major_units(self) -> None:
        desk = traced(dict(ALL)["REDEEM"])
        desk.falsify(
            "REDEEM", lambda r: changed(r, data=tuple((dict(r.data) | {"paid": "150"}).items()))
        )
        assert "reports paid as 1.50 PKR, and " in desk.verdict("securities").detail

    def test_minting_more_metal_than_attested_is_detected(self) -> None:
        desk = traced(dict(ALL)["COMMODITY_MINT"])
        desk.falsify("COMMODITY_MINT", lambda r: changed(r, minted=(("gold", 800_001),)))
        assert any(
            "leaves 800.001 fine ounces of gold, but there is backing for 800.000 " in f.what
            for f in desk.verdict("securities").findings
        )

    def test_withdrawn_metal_no_longer_counts_as_backing(self) -> None:
        desk = traced(dict(ALL)["COMMODITY_REDEEM"])
        desk.falsify("COMMODITY_REDEEM", lambda r: changed(r, minted=(("gold", 200_001),)))
        findings = desk.verdict("securities").findings
        assert any("backing for 700.000 fine ounces of " in f.what for f in findings)


class TestReplay:
    @pytest.mark.parametrize(
        ("changes", "message"),
        [
            ({"postings": (Posting("a", "PKR", "free", 1),)}, "instead of [a free +0.01 PKR]"),
            ({"code": "E_FUNDS"}, "has code 'OK' instead of 'E_FUNDS'"),
            ({"detail": "x"}, "has detail '' instead of 'x'"),
        ],
    )
    def test_a_falsified_receipt_fails_the_replay(
        self, changes: dict[str, Any], message: str
    ) -> None:
        desk = traced(dict(ALL)["TRANSFER"])
        desk.falsify("TRANSFER", lambda r: changed(r, **changes))
        assert message in desk.verdict("replay-from-genesis").detail

    def test_a_different_genesis_fails_the_replay(self) -> None:
        desk = traced(dict(ALL)["TRANSFER"])
        other = replace(GENESIS, chain="other")
        assert not desk.verdict("replay-from-genesis", other).ok

    def test_the_replay_accepts_blocks_reported_out_of_order(self) -> None:
        desk = traced(settle_auction)
        desk.trace.reverse()
        result = desk.verdict("replay-from-genesis")
        assert result.detail.startswith(f"{desk.ledger.height} blocks")
