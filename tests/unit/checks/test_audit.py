"""Each rule of the money checks passes the real ledger, and fails one with a matching bug."""

from collections.abc import Callable
from datetime import date
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.checks.money.audit import RULES
from nodes.ledger import request_execution
from nodes.ledger.compliance import claims, conditions, licensing, parties, programme
from nodes.ledger.execution import Ledger
from nodes.ledger.governance import validators
from nodes.ledger.issuance import (
    allotment,
    auction,
    auction_outcome,
    commodity,
    minting,
    sealed_bids,
    series,
)
from nodes.ledger.servicing import coupons, days, redemption
from nodes.ledger.settlement import credit, dvp, payments, restraint
from nodes.ledger.transactions import BODIES, Money
from nodes.ledger.values.records import Rules
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.mutants.edits import Edit, dropped_guard, table
from tests.properties import record_dates, two_ledgers, two_markets
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.checks.story import judge
from tests.unit.ledger import samples as s
from tests.unit.ledger.geneses import BILLS
from tests.unit.ledger.support import (
    AUCTION_DAY,
    BILL,
    GENESIS,
    MILLION,
    PIB,
    SETTLEMENT_DAY,
    Desk,
    key,
    money,
    with_policies,
)

Script = Callable[[], TracedDesk]
Action = Callable[[Desk], object]
BONDS = Money(PIB.id, 10 * MILLION)
ALI = {"cash_account": "ali/main", "securities_account": "ali/main"}
SARA = {"cash_account": "sara/main", "securities_account": "sara/main"}


def play(*actions: Action, genesis: Any = GENESIS) -> Script:
    def script() -> TracedDesk:
        desk = TracedDesk(genesis)
        for action in actions:
            action(desk)
        return desk

    return script


def sample(
    make: Callable[[Desk], s.Sample], *between: Action, by: str = "", times: int = 1, **fields: Any
) -> Action:
    """Prepare a valid sample, do what lies ``between``, and send it with the given changes."""

    def action(desk: Desk) -> None:
        sender, body, cosigners = make(desk)
        for other in between:
            other(desk)
        for _ in range(times):
            desk.send(by or sender, replace(body, **fields), *cosigners)

    return action


def tx(sender: str, type_name: str, *cosigners: str, **fields: Any) -> Action:
    return lambda desk: desk.do(sender, type_name, *cosigners, **fields)


def under(*actions: Action, **rules: Any) -> Script:
    """Two transfers of a bond with the given rules, after ``actions``."""
    genesis = replace(GENESIS, series=(replace(PIB, rules=Rules(**rules)),))
    return play(*actions, sample(s.transfer, times=2, amount=BONDS), genesis=genesis)


def contested_auction(desk: Desk) -> None:
    """One bid above the cut-off, two that share the rest, and a non-competitive one."""
    sample(s.bid)(desk)
    desk.send("dealer-1", s.bid_body("dealer-1", 2, 200 * MILLION, 940_000))
    desk.send("dealer-2", s.bid_body("dealer-2", 1, 200 * MILLION, 940_000))
    desk.send("dealer-1", s.bid_body("dealer-1", 3, MILLION, None, **SARA))
    desk.ok("sbp", "AUCTION_CLOSE", auction="a", cutoff_e4=940_000, amount=250 * MILLION)
    for first, second in ((100, 50), (50, 100)):  # wrong, then right: reference 1 ranks first
        shares = (("dealer-1", 1, 100), ("dealer-1", 2, first), ("dealer-2", 1, second))
        allotments = [
            {"dealer": dealer, "reference": reference, "amount": amount * MILLION}
            for dealer, reference, amount in (*shares, ("dealer-1", 3, 1))
        ]
        desk.do("sbp", "AUCTION_ALLOT", auction="a", allotments=allotments)
    desk.open_day(SETTLEMENT_DAY)
    desk.ok("sbp", "FX_FIX", date=SETTLEMENT_DAY, rate_e4=1_570_000)
    desk.do("sbp", "AUCTION_SETTLE", auction="a")


HOLDING = {"account": "exchange-a/main", "order": "court 1"}
FROZEN_BILLS = play(
    tx("sbp", "CASH_MINT", account="mof/proceeds", amount=money(50 * MILLION)),
    tx("pvara", "FREEZE", **HOLDING, amount=money(MILLION, BILL.id)),
    lambda desk: desk.skip_to(BILL.maturity_date),
    tx("sbp", "REDEEM", series=BILL.id),
    tx("pvara", "UNFREEZE", **HOLDING, amount=money(MILLION)),
    genesis=BILLS,
)
AUCTION = play(contested_auction)
FIX_BOND = tx("sbp", "PRICE_FIX", date=date(2021, 3, 3), series=PIB.id, yield_e4=130_000)
DAY = tx("sbp", "DAY_OPEN", date=AUCTION_DAY)
NEXT_DAY = tx("sbp", "DAY_OPEN", date=SETTLEMENT_DAY)
RATE = tx("sbp", "FX_FIX", date=SETTLEMENT_DAY, rate_e4=1_570_000)
APPROVAL = tx(
    "pvara", "CLAIM_ADD", subject="exchange-a", topic="approval", scope=PIB.id, amount=BONDS.amount
)
drop = dropped_guard

# fmt: off
# Old version: only rules before 13 refuse a second fixing, so one mutant needs them.
BUGS: dict[str, list[tuple[Edit, Script]]] = {
    "consent": [
        (drop(credit, "_own_account", "E_ROLE"), play(sample(s.draw_credit, by="dealer-2"))),
        ((credit, "_lending_rate", " - terms.haircut_e4", ""), play(sample(s.draw_credit))),
        ((credit, "_release_pledges", " - debt", ""),
         play(sample(s.repay_credit, amount=Money("PKR", 1)))),
        (drop(dvp, "accept", "E_ROLE"), play(sample(s.accept, by="exchange-a"))),
        (drop(dvp, "_check_sender_is_party", "E_ROLE"), play(sample(s.cancel, by="dealer-1"))),
        (drop(dvp, "check_agreement", 'E_ROLE, "the sides'),
         play(sample(s.propose, by="dealer-1"))),
        (drop(payments, "transfer", "E_ROLE"), play(sample(s.transfer, by="dealer-1"))),
        (drop(payments, "_check_currency", "E_FUNDS"), play(sample(s.mint_cash, amount=BONDS))),
        (drop(commodity, "redeem", 'E_ROLE, f"{ctx'),
         play(sample(s.redeem_commodity, by="dealer-1"))),
        (drop(redemption, "cancel", "E_ROLE"),
         play(sample(s.cancel_securities, account="dealer-1/main"))),
        (drop(auction, "_bidder", 'E_ROLE, "a non'),
         play(sample(s.bid, price_e4=None, amount=MILLION, **ALI))),
        ((payments, "transfer", "move(asset, amount", "move(asset, amount + 1"),
         play(sample(s.transfer))),
        ((payments, "mint_cash", "mint(account.id", 'mint("sbp/main"'), play(sample(s.mint_cash))),
        ((payments, "burn_cash", "ctx.burn(body.account", 'ctx.burn("ali/main"'),
         play(sample(s.burn_cash))),
    ],
    "restraints": [
        ((redemption, "redeem_units", "rest, net(frozen)", "rest, 0"), FROZEN_BILLS),
        ((restraint, "freeze", "ctx.move(", "("), play(sample(s.freeze))),
        ((restraint, "_release", "ctx.move(", "("), play(sample(s.unfreeze))),
        (drop(conditions, "check_inflow", "E_LICENCE, detail"),
         play(sample(s.transfer, target="exchange-n/main"))),
        (drop(parties, "bar", "E_ROLE"), play(sample(s.bar, party="sbp"))),
    ],
    "delivery-versus-payment": [
        (drop(dvp, "deliver", "E_DATE"),
         play(DAY, sample(s.propose, settlement_date=SETTLEMENT_DAY),
              tx("exchange-b", "DVP_ACCEPT", id="d"), tx("exchange-b", "DVP_SETTLE", id="d"))),
        (drop(dvp, "propose", "E_DUP"), play(sample(s.propose, times=2))),
        ((dvp, "accept", '("PROPOSED",)', "LIVE"), play(sample(s.accept, times=2))),
    ],
    "auctions": [
        (drop(auction_outcome, "allot", "E_ALLOT"), AUCTION),
        ((allotment, "rank", "bid.reference, bid.number", "bid.number, bid.reference"), AUCTION),
        ((auction_outcome, "settle", "clean_e4 + accrued_e4", "clean_e4"), AUCTION),
        ((auction_outcome, "_price_paid_e4", "quote_of(bid)", "auction.cutoff_e4"), AUCTION),
        ((auction_outcome, "_allotments", "to_e4(price)", "to_e4(price) + 1"), AUCTION),
        ((auction_outcome, "settle", 'status="SETTLED"', 'status="ALLOTTED"'),
         play(sample(s.settle_auction, times=2))),
        (drop(auction_outcome, "settle", "E_DATE"),
         play(sample(s.allot_auction), tx("sbp", "AUCTION_SETTLE", auction="a"))),
        (drop(auction, "check_bidding_open", "E_LATE"), play(sample(s.bid, NEXT_DAY))),
        (drop(auction, "_check_non_competitive", "E_NCB"),
         play(sample(s.bid, price_e4=None, **SARA))),
        (drop(auction, "close", 'E_PRICE, "bids down'),
         play(sample(s.close_auction, cutoff_e4=960_000))),
        (drop(sealed_bids, "reveal", 'E_REVEAL, f"not'),
         play(sample(s.reveal_bid, price_e4=960_000))),
    ],
    "eligibility": [
        (drop(conditions, "check_holder", "E_COUNTRY"), under(countries=("AE",))),
        (drop(conditions, "check_holder", "E_TOPIC"), under(topics=("accredited",))),
        (drop(conditions, "check_holder", "E_MAXBAL"), under(max_balance=BONDS.amount)),
        ((conditions, "check_transfer_rules", "ctx.put(", "("),
         under(DAY, window_days=2, window_limit=BONDS.amount)),
        ((claims, "consume_approval", "ctx.put(", "("), under(APPROVAL, approval=True)),
        (drop(claims, "_check_trusted", "E_TOPIC"), play(sample(s.claim, by="pvara"))),
        ((claims, "revoke", "verified=False", "verified=True"),
         play(tx("exchange-a", "CLAIM_REVOKE", subject="ali", topic="identity"),
              sample(s.transfer_of_investor))),
        (drop(conditions, "check_travel_rule", "E_TRAVEL"),
         play(sample(s.transfer), genesis=with_policies(travel_rule_threshold=7))),
    ],
    "registers": [
        (drop(parties, "open_account", "E_DUP"), play(sample(s.open_account, id="ali/main"))),
        (drop(parties, "_change_custodian", 'E_CUSTODY, f"{client'),
         play(sample(s.open_account, by="dealer-2"))),
        (drop(parties, "register", 'E_DUP, f"{body.id}'),
         play(sample(s.register_vasp, public_key=key("ali")))),
        (drop(parties, "_check_party_id", "E_DUP"), play(sample(s.register_vasp, id="Ali"))),
        (drop(parties, "_check_party_id", "E_TERMS"), play(sample(s.register_vasp, id="ali/usd"))),
        (drop(parties, "open_account", "E_TERMS"), play(sample(s.open_account, id="sara/usd"))),
        (drop(parties, "_change_key", "E_KEY"),
         play(sample(s.recover_key, public_key=key("sara")))),
        (drop(licensing, "set_licence", 'E_EDGE, f"{party.licence'),
         play(sample(s.grant_noc, state="LICENSED"))),
        (drop(days, "open_day", "E_DATE"), play(NEXT_DAY)),
        (drop(days, "fix_fx", "E_DUP"),
         play(sample(s.fix_fx, times=2), genesis=replace(GENESIS, rules_version=12))),
        ((days, "_fix_debt", "ctx.put(", "("), play(DAY, FIX_BOND)),
        ((days, "_fix_debt", "_date_of_fixing(", "("), play(DAY, NEXT_DAY, FIX_BOND)),
        (drop(parties, "register", "E_LEI"), play(sample(s.register_vasp, lei="1" * 20))),
        ((days, "fix_fx", "ctx.put(key", "(key"), play(sample(s.fix_fx))),
        ((parties, "bar", "ctx.put(", "("), play(sample(s.bar))),
        ((redemption, "cancel", "release(ctx", "(ctx"), play(sample(s.cancel_securities))),
    ],
    "securities": [
        (drop(redemption, "_redeemable_series", 'E_NOT_MATURE, f"{id_} is redeemed'),
         play(DAY, tx("sbp", "REDEEM", series=BILL.id))),
        ((redemption, "face_owed", ".total", ".total - 1"), FROZEN_BILLS),
        (drop(series, "define_series", "E_TERMS, problems"),
         play(sample(s.define_series, maturity_date=date(2026, 3, 4)))),
        (drop(series, "define_series", "E_TERMS, problems"),
         play(sample(s.define_series, isin="US0378331006"),
              sample(s.define_series, id="other", isin="US0378331005"))),
        (drop(series, "register_asset", "E_DUP"),
         play(sample(s.register_asset, tx("mof", "ASSET_REGISTER", "sbp", id="m-2", title="x",
                                          value=money(1))))),
        (drop(minting, "_check_attested", "E_STALE"),
         play(sample(s.mint_commodity, NEXT_DAY, RATE),
              genesis=with_policies(attestation_max_age_business_days=0))),
    ],
    "coupons": [
        (drop(coupons, "declare", "E_NOT_DUE"),
         play(DAY, tx("sbp", "COUPON_DECLARE", series=PIB.id, number=2))),
        (drop(coupons, "declare", "E_DUP"), play(sample(s.declare_coupon, times=2))),
    ],
    "programme-cap": [
        ((programme, "check_cap", "used.cap_parts + parts", "parts"), AUCTION),
        (drop(programme, "check_cap", "E_CAP"),
         play(sample(s.settle_auction), genesis=with_policies(programme_cap_cents=130_000_000))),
    ],
    "authority": [
        (drop(request_execution, "open_envelope", "E_EXPIRED"),
         play(DAY, lambda desk: desk.send("sbp", s.mint_cash(desk)[1], expiry=1))),
        (drop(parties, "register", "E_ROLE"), play(sample(s.register_investor, role="vasp"))),
        (drop(validators, "_changeable_configuration", "E_STATE"),
         play(sample(s.remove_validator, times=2))),
    ],
    "no-wrongful-refusal": [
        ((credit, "repay", "cash > debt", "cash >= debt"),
         play(sample(s.repay_credit, amount=Money("PKR", 90 * MILLION)))),
        ((conditions, "check_spendable", "held.free < amount", "held.free <= amount"),
         play(sample(s.transfer_of_investor, amount=Money("PKR", 1_000 * MILLION)))),
        ((dvp, "propose", "ctx.put(", "("), play(sample(s.accept))),
        ((coupons, "credit", "if share]", "if not share]"), FROZEN_BILLS),
        ((parties, "recover_key", "ctx.put((NUMBERS", "((NUMBERS"),
         play(sample(s.transfer_of_investor), sample(s.recover_key),
              lambda desk: desk.send("ali", s.transfer_of_investor(desk)[1], number=1))),
    ],
}
# fmt: on


@pytest.mark.parametrize(
    ("check", "edit", "script"),
    [
        pytest.param(check, edit, script, id=f"{check}: {edit[1]}")
        for check, rows in BUGS.items()
        for edit, script in rows
    ],
)
def test_each_ledger_mutant_violates_its_property_and_the_correct_ledger_violates_none(
    check: str, edit: Edit, script: Script, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert script().violations() == {}
    monkeypatch.setattr(Ledger, "audit", lambda ledger: [])
    with table(1, [("bug", check, (edit,))])[1].apply():
        desk = script()
    assert check in desk.violations()


def test_evidence_against_an_honest_validator_violates_authority() -> None:
    desk = play(sample(s.give_evidence))()
    context = replace(desk.context(), honest=frozenset({"v0", "node-2"}))
    result = judge("authority", context, desk.trace, desk.story.end(0))
    assert "flags node-2, which is honest" in result.detail


def test_every_transaction_type_has_an_audit_rule() -> None:
    assert set(RULES) == set(BODIES.values())


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sized(1, 2)))
def test_random_programs_on_the_real_ledger_violate_no_money_property(seed: int) -> None:
    for both in (
        two_ledgers.TwoLedgers(desk=TracedDesk(two_ledgers.START)),
        two_markets.TwoMarkets(desk=TracedDesk(two_markets.START)),
        record_dates.RecordDates(),
    ):
        stream = Stream(seed, "walk")
        for _ in range(250):
            both.block([both.act(stream)], 1 + stream.below(2_000))
        assert isinstance(both.desk, TracedDesk)
        assert both.desk.violations() == {}
