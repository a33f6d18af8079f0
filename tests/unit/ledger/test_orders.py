"""Freezes and forced transfers, including reserved amounts and future inflows."""

from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from consensus.encoding import digest_of, encode
from nodes.ledger.genesis import _HASHED_IF_SET, Policies
from nodes.ledger.transactions import body_of
from nodes.ledger.values.records import Rules, Series
from tests.unit.ledger.samples import DEADLINE_US, bid_body, dvp_body, settle_auction
from tests.unit.ledger.support import GENESIS, MILLION, PIB, Desk, money, with_policies

BOND = PIB.id
SELLER, BUYER = "exchange-a/main", "exchange-b/main"


def parked(**deadlines: int) -> Desk:
    """A trade of 10 million in bonds for each name, accepted; the seller has 100 in all."""
    desk = Desk()
    for id_, deadline_us in deadlines.items():
        assert desk.send("exchange-a", dvp_body(id=id_, deadline_us=deadline_us)).code == "OK"
        desk.ok("exchange-b", "DVP_ACCEPT", id=id_)
    return desk


def parts(desk: Desk, account: str, asset: str) -> tuple[int, ...]:
    """Free, reserved, frozen, in millions."""
    partitions = ("free", "reserved", "frozen")
    return tuple(desk.ledger.balance(account, asset, part) // MILLION for part in partitions)


def statuses(desk: Desk) -> dict[str, str]:
    return {instruction.id: instruction.status for instruction in desk.ledger.values("dvp")}


def freeze(desk: Desk, amount: int, account: str = SELLER, asset: str = BOND) -> Any:
    body = {"account": account, "amount": money(amount * MILLION, asset), "order": "court 7"}
    return desk.do("pvara", "FREEZE", **body)


class TestReserved:
    def test_freezing_reserved_bonds_cancels_the_trade(self) -> None:
        desk = parked(d=DEADLINE_US)
        receipt = freeze(desk, 100)
        assert (receipt.code, receipt.data) == ("OK", (("dvp", "d"),))
        assert parts(desk, SELLER, BOND) == (0, 0, 100)
        assert parts(desk, BUYER, "PKR") == (20_000, 0, 0), "the buyer has its cash back"
        assert desk.do("exchange-b", "DVP_SETTLE", id="d").code == "E_STATE"

    def test_freeze_cancels_only_needed_trades_latest_deadline_first(self) -> None:
        desk = parked(soon=10**9, late=10**12, later=10**11)
        assert freeze(desk, 70).data == (), "what is free does"
        assert freeze(desk, 10).data == (("dvp", "late"),)
        assert statuses(desk) == {"soon": "ACCEPTED", "late": "CANCELLED", "later": "ACCEPTED"}
        assert freeze(desk, 21).code == "E_AMOUNT", "more than there is"
        assert parts(desk, SELLER, BOND) == (0, 20, 80)

    def test_freezing_the_buyers_reserved_cash_cancels_the_trade(self) -> None:
        desk = parked(d=DEADLINE_US)
        assert freeze(desk, 19_995, BUYER, "PKR").data == (("dvp", "d"),)
        assert parts(desk, BUYER, "PKR") == (5, 0, 19_995)
        assert parts(desk, SELLER, BOND) == (100, 0, 0), "the seller has its bonds back"

    def test_freeze_does_not_cancel_an_unaccepted_trade(self) -> None:
        desk = Desk()
        desk.send("exchange-a", dvp_body())
        assert freeze(desk, 100).data == ()
        assert statuses(desk) == {"d": "PROPOSED"}
        assert desk.do("exchange-b", "DVP_ACCEPT", id="d").code == "E_FROZEN"

    def test_another_orders_seizure_takes_free_then_frozen_then_reserved_holdings(self) -> None:
        desk = parked(a=10**10, b=10**11)
        freeze(desk, 50)
        where = {"source": SELLER, "target": "sbp/main", "order": "court 8"}

        def take(amount: int) -> Any:
            amounts = money(amount * MILLION, BOND)
            return desk.do("pvara", "FORCED_TRANSFER", "sbp", **where, amount=amounts)

        assert take(40).data == (("order", "court 8"), ("unfrozen", str(10 * MILLION)))
        assert parts(desk, SELLER, BOND) == (0, 20, 40)
        assert take(50).data[0] == ("dvp", "b")
        assert parts(desk, SELLER, BOND) == (0, 10, 0)
        assert take(20).code == "E_AMOUNT"
        assert statuses(desk) == {"a": "ACCEPTED", "b": "CANCELLED"}

    def test_freeze_cancels_a_trade_accepted_in_the_same_block(self) -> None:
        desk = Desk()
        order = {"account": SELLER, "amount": money(100 * MILLION, BOND), "order": "court 7"}
        outcome = desk.block(
            desk.request("exchange-a", dvp_body()),
            desk.request("exchange-b", body_of("DVP_ACCEPT", {"id": "d"})),
            desk.request("pvara", body_of("FREEZE", order)),
            desk.request("exchange-b", body_of("DVP_SETTLE", {"id": "d"})),
        )
        assert [receipt.code for receipt in outcome.receipts] == ["OK", "OK", "OK", "E_STATE"]


ACCOUNT, PARTY = {"account": "ali/main"}, {"party": "ali"}
PAY = {"source": "ali/main", "target": "sara/main", "amount": money(MILLION)}
GET = {"source": "sara/main", "target": "ali/main", "amount": money(MILLION)}


@pytest.mark.parametrize("what", [ACCOUNT, PARTY])
class TestBlanketFreeze:
    def test_blanket_freeze_blocks_outflows_but_allows_inflows(self, what: dict[str, str]) -> None:
        desk = Desk()
        desk.ok("pvara", "FREEZE", **what, order="court 7")
        assert desk.do("ali", "TRANSFER", **PAY).code == "E_FROZEN"
        desk.ok("sara", "TRANSFER", **GET)
        everything = PAY | {"amount": money(1_001 * MILLION)}
        assert desk.do("ali", "TRANSFER", **everything).code == "E_FROZEN"
        burn = {"account": "ali/main", "amount": money(1)}
        assert desk.do("sbp", "CASH_BURN", "ali", **burn).code == "E_FROZEN"
        desk.ok("pvara", "UNFREEZE", **what, order="court 7")
        desk.ok("ali", "TRANSFER", **everything)

    def test_freeze_of_an_empty_account_covers_later_inflows(self, what: dict[str, str]) -> None:
        desk = Desk()
        desk.ok("ali", "TRANSFER", **PAY | {"amount": money(1_000 * MILLION)})
        desk.ok("pvara", "FREEZE", **what, order="court 7")
        desk.ok("sara", "TRANSFER", **GET)
        assert desk.do("ali", "TRANSFER", **PAY).code == "E_FROZEN"

    def test_account_stays_frozen_until_all_orders_are_lifted(self, what: dict[str, str]) -> None:
        desk = Desk()
        desk.ok("pvara", "FREEZE", **what, order="court 7")
        assert desk.do("pvara", "FREEZE", **what, order="court 7").code == "E_DUP"
        desk.ok("sbp", "FREEZE", **what, order="court 7")
        assert desk.do("sbp", "UNFREEZE", **what, order="tax 8").code == "E_NO_ORDER"
        desk.ok("sbp", "UNFREEZE", **what, order="court 7")
        assert desk.do("sbp", "UNFREEZE", **what, order="court 7").code == "E_NO_ORDER"
        assert desk.do("ali", "TRANSFER", **PAY).code == "E_FROZEN", "pvara's order stands"
        desk.ok("pvara", "UNFREEZE", **what, order="court 7")
        desk.ok("ali", "TRANSFER", **PAY)
        assert not [key for key in desk.ledger._state.values if key[0] == "frozen"]

    def test_forced_transfer_overrides_a_blanket_freeze(self, what: dict[str, str]) -> None:
        desk = Desk()
        desk.ok("pvara", "FREEZE", **what, order="court 7")
        seize = PAY | {"order": "court 9", "amount": money(1_000 * MILLION)}
        desk.ok("pvara", "FORCED_TRANSFER", "sbp", **seize)

    # Old version: stored chains of rules 12 must keep this behaviour.
    def test_lifting_a_blanket_freeze_keeps_amounts_before_version_13(self, what) -> None:
        desk = Desk(replace(GENESIS, rules_version=12))
        desk.ok("pvara", "FREEZE", **what, order="court 7")
        part = {"account": "ali/main", "amount": money(300 * MILLION), "order": "court 7"}
        desk.ok("pvara", "FREEZE", **part)
        desk.ok("pvara", "UNFREEZE", **what, order="court 7")
        assert parts(desk, "ali/main", "PKR") == (700, 0, 300)
        assert desk.do("pvara", "UNFREEZE", **what, order="court 7").code == "E_NO_ORDER"

    def test_blanket_freeze_needs_an_order_and_a_known_target(self, what: dict[str, str]) -> None:
        desk = Desk()
        assert desk.do("pvara", "FREEZE", **what, order="").code == "E_NO_ORDER"
        [field] = what
        assert desk.do("pvara", "FREEZE", **{field: "x"}, order="o").code == "E_UNVERIFIED"

    def test_freeze_blocks_only_later_transfers_in_its_block(self, what: dict[str, str]) -> None:
        desk = Desk()
        pay = body_of("TRANSFER", PAY)
        order = body_of("FREEZE", what | {"order": "court 7"})
        outcome = desk.block(
            desk.request("ali", pay), desk.request("pvara", order), desk.request("ali", pay)
        )
        assert [receipt.code for receipt in outcome.receipts] == ["OK", "OK", "E_FROZEN"]


def test_party_freeze_covers_its_new_accounts_but_not_its_clients() -> None:
    desk = Desk()
    desk.ok("pvara", "FREEZE", party="ali", order="court 7")
    desk.ok("exchange-a", "ACCOUNT_OPEN", id="ali/new", owner="ali")
    desk.ok("sara", "TRANSFER", **GET | {"target": "ali/new"})
    assert desk.do("ali", "TRANSFER", **PAY | {"source": "ali/new"}).code == "E_FROZEN"
    back = PAY | {"source": "ali/new", "target": "ali/main"}
    assert desk.do("ali", "TRANSFER", **back).code == "E_FROZEN"
    desk.ok("pvara", "FREEZE", party="exchange-a", order="court 8")
    desk.ok("pvara", "UNFREEZE", party="ali", order="court 7")
    desk.ok("ali", "TRANSFER", **PAY)  # a firm's clients aren't the firm


@pytest.mark.parametrize("side", ["exchange-a", "exchange-b"])
def test_trade_of_a_frozen_party_settles_only_after_unfreeze(side: str) -> None:
    desk = parked(a=DEADLINE_US, b=DEADLINE_US)
    desk.ok("pvara", "FREEZE", party=side, order="court 7")
    for who in ("exchange-a", "exchange-b"):
        assert desk.do(who, "DVP_SETTLE", id="a").code == "E_FROZEN"
    other = {"exchange-a": "exchange-b", "exchange-b": "exchange-a"}[side]
    desk.ok(other, "DVP_CANCEL", id="b")
    assert desk.do("exchange-b", "DVP_ACCEPT", id="b").code == "E_STATE"
    desk.ok("pvara", "UNFREEZE", party=side, order="court 7")
    desk.ok(side, "DVP_SETTLE", id="a")


def test_bonds_released_by_an_expired_trade_stay_under_the_account_freeze() -> None:
    desk = parked(d=20_000)
    desk.ok("pvara", "FREEZE", account=SELLER, order="court 7")
    idle = desk.request("vault", body_of("PAUSE", {}))
    desk.block(idle, after_us=50_000)
    assert parts(desk, SELLER, BOND) == (100, 0, 0)
    move = {"source": SELLER, "target": BUYER, "amount": money(10 * MILLION, BOND)}
    assert desk.do("exchange-a", "TRANSFER", **move).code == "E_FROZEN"


def test_allotment_of_a_frozen_bidder_lapses() -> None:
    desk = Desk()
    sender, body, _ = settle_auction(desk)
    desk.ok("pvara", "FREEZE", party="dealer-1", order="court 7")
    assert dict(desk.send(sender, body).data)["bid.1"] == "E_FROZEN"


@pytest.mark.parametrize(
    "fields",
    [{}, ACCOUNT | PARTY, PARTY | {"amount": money(5)}, {"amount": money(5)}],
)
def test_freeze_with_a_missing_or_ambiguous_target_is_invalid(fields: dict[str, Any]) -> None:
    for kind in ("FREEZE", "UNFREEZE"):
        with pytest.raises(ValueError, match="Expected"):
            body_of(kind, fields | {"order": "court 7"})


def test_amount_freeze_encoding_omits_the_party_field() -> None:
    fields = {"type": "FREEZE", "account": "ali/main", "amount": money(5), "order": "court 7"}
    body = body_of("FREEZE", {name: fields[name] for name in ("account", "amount", "order")})
    assert encode(body) == msgspec.msgpack.encode(fields)


class TestPolicies:
    """Policies for forced transfers, and for deadlines during a pause."""

    SEIZE: dict[str, Any] = {"source": "exchange-a/main", "target": "dealer-2/main", "order": "o"}  # noqa: RUF012

    @pytest.mark.parametrize(
        ("exceeds", "limited", "paused"),
        [
            (("limits",), "OK", "E_PAUSED"),
            (("limits", "pause"), "OK", "OK"),
            (("pause",), "E_MAXBAL", "E_MAXBAL"),
            ((), "E_MAXBAL", "E_PAUSED"),
        ],
    )
    def test_forced_transfer_overrides_limits_and_pause_by_policy(
        self, exceeds: Any, limited: str, paused: str
    ) -> None:
        series = replace(PIB, rules=Rules(max_balance=5 * MILLION))
        policies = Policies(forced_transfer_exceeds=exceeds)
        desk = Desk(replace(GENESIS, series=(series,), policies=policies))
        seize = self.SEIZE | {"amount": money(10 * MILLION, BOND)}
        assert desk.do("pvara", "FORCED_TRANSFER", "sbp", **seize).code == limited
        desk.ok("mof", "PAUSE", "sbp")
        assert desk.do("pvara", "FORCED_TRANSFER", "sbp", **seize).code == paused
        desk.ok("pvara", "FREEZE", party="ali", order="o")
        desk.ok("pvara", "UNFREEZE", party="ali", order="o")

    def test_forced_transfer_always_needs_a_verified_target(self) -> None:
        desk = Desk(with_policies(forced_transfer_exceeds=("limits", "pause")))
        desk.ok("pvara", "PARTY_BAR", party="dealer-2", order="o")
        seize = self.SEIZE | {"amount": money(10 * MILLION, BOND)}
        assert desk.do("pvara", "FORCED_TRANSFER", "sbp", **seize).code == "E_UNVERIFIED"

    @pytest.mark.parametrize(("clock", "after_pause"), [("run", "EXPIRED"), ("stop", "ACCEPTED")])
    def test_pause_extends_trade_deadlines_only_under_the_stop_policy(
        self, clock: Any, after_pause: str
    ) -> None:
        """Paused from 3 to 60 ms; the trade was to last until 50."""
        desk = Desk(with_policies(deadlines_while_paused=clock))
        desk.send("exchange-a", dvp_body(deadline_us=50_000))
        desk.ok("exchange-b", "DVP_ACCEPT", id="d")
        desk.ok("mof", "PAUSE", "sbp")
        unpause = desk.request("mof", body_of("UNPAUSE", {}), ("sbp",))
        desk.block(unpause, after_us=57_000)
        assert statuses(desk) == {"d": after_pause}
        if clock == "run":
            return
        desk.ok("mof", "PAUSE", "sbp")
        desk.ok("mof", "UNPAUSE", "sbp")
        idle = desk.request("vault", body_of("PAUSE", {}))
        desk.block(idle, after_us=108_000 - desk.time_us)
        assert statuses(desk) == {"d": "ACCEPTED"}, "58 ms of pauses: it lasts until 108"
        desk.block(desk.request("vault", body_of("PAUSE", {})), after_us=1)
        assert statuses(desk) == {"d": "EXPIRED"}

    def test_deadline_is_not_extended_by_an_earlier_pause(self) -> None:
        desk = Desk(with_policies(deadlines_while_paused="stop"))
        desk.ok("mof", "PAUSE", "sbp")
        desk.block(desk.request("mof", body_of("UNPAUSE", {}), ("sbp",)), after_us=50_000)
        desk.send("exchange-a", dvp_body(deadline_us=60_000))
        idle = desk.request("vault", body_of("PAUSE", {}))
        desk.block(idle, after_us=60_001 - desk.time_us)
        assert statuses(desk) == {"d": "EXPIRED"}

    @pytest.mark.parametrize(("clock", "code"), [("run", "E_LATE"), ("stop", "OK")])
    def test_pause_extends_auction_windows_only_under_the_stop_policy(
        self, clock: Any, code: str
    ) -> None:
        desk = Desk(with_policies(deadlines_while_paused=clock))
        desk.open_day()
        auction = {"id": "a", "series": BOND, "target": 100 * MILLION, "closes_at_us": 20_000}
        desk.ok("sbp", "AUCTION_OPEN", **auction)
        desk.ok("mof", "PAUSE", "sbp")
        desk.block(desk.request("mof", body_of("UNPAUSE", {}), ("sbp",)), after_us=30_000)
        assert desk.send("dealer-1", bid_body("dealer-1", 1, 100 * MILLION, 950_000)).code == code

    def test_newer_policy_fields_at_their_defaults_do_not_change_the_chain_id(self) -> None:
        known = [name for name in Policies.__struct_fields__ if name not in _HASHED_IF_SET]
        older = {name: getattr(GENESIS.policies, name) for name in known}
        fields = {name: getattr(GENESIS, name) for name in GENESIS.__struct_fields__}
        del fields["fault_model"], fields["decimals"], fields["weekend"]  # later releases add them
        del fields["resilience"]
        terms = [name for name in Series.__struct_fields__ if name not in ("unit", "contract")]
        Terms = msgspec.defstruct("Terms", terms)  # noqa: N806
        fields["series"] = [Terms(*(getattr(it, name) for name in terms)) for it in GENESIS.series]
        Older = msgspec.defstruct("Older", known)  # noqa: N806
        Start = msgspec.defstruct("Start", list(fields))  # noqa: N806
        assert GENESIS.hash == digest_of(
            "genesis", Start(**(fields | {"policies": Older(**older)}))
        )
        others = with_policies(deadlines_while_paused="stop")
        assert others.hash != GENESIS.hash
        assert with_policies(forced_transfer_exceeds=()).hash != GENESIS.hash
