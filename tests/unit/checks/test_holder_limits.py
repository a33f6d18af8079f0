"""The audit accepts a ledger that keeps the limits on holders, and fails one that errs either way.

200 million of the bond are outstanding, all at home. Ali and the second dealer are from abroad.
"""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest
from msgspec.structs import replace

from nodes.ledger.compliance import limits
from nodes.ledger.context import TxContext
from nodes.ledger.issuance import auction_outcome, offer_settlement
from nodes.ledger.settlement import matching, restraint
from nodes.ledger.values.records import Rules
from nodes.ledger.versions import LATEST_RULES
from tests.mutants.edits import Edit, table
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.samples import bid_body, dvp_body
from tests.unit.ledger.support import AUCTION_DAY, GENESIS, MILLION, PIB, SETTLEMENT_DAY, money

Script = Callable[[], TracedDesk]


def opened(version: int = LATEST_RULES, **rules: Any) -> TracedDesk:
    parties = tuple(
        replace(party, country="AE") if party.id in ("ali", "dealer-2") else party
        for party in GENESIS.parties
    )
    series = replace(PIB, rules=Rules(**rules))
    policies = replace(GENESIS.policies, forced_transfer_exceeds=())
    desk = TracedDesk(
        replace(
            GENESIS, rules_version=version, parties=parties, series=(series,), policies=policies
        )
    )
    desk.open_day()
    return desk


def leg(source: str, target: str, millions: int, asset: str = PIB.id) -> dict[str, Any]:
    amount = money(millions * MILLION, asset)
    return {"source": f"{source}/main", "target": f"{target}/main", "amount": amount}


def send(desk: TracedDesk, source: str, target: str, millions: int) -> None:
    desk.do(source, "TRANSFER", **leg(source, target, millions))


def restrict(desk: TracedDesk, **changes: int | None) -> None:
    desk.do("mof", "SERIES_RESTRICT", "sbp", series=PIB.id, **changes)


def purchases(**rules: Any) -> Script:
    def script() -> TracedDesk:
        desk = opened(**rules)
        for buyer, millions in (("ali", 60), ("ali", 1), ("sara", 1)):
            send(desk, "dealer-1", buyer, millions)
        return desk

    return script


def tightening_after_an_upgrade() -> TracedDesk:
    desk = opened(9)
    send(desk, "dealer-1", "ali", 60)
    restrict(desk, max_abroad_e4=0)
    desk.ok("node-1", "RULES_UPGRADE", "node-2", "node-3", "node-4", version=10)
    restrict(desk, max_abroad_e4=0, max_investors=1)
    send(desk, "ali", "dealer-2", 10)
    send(desk, "ali", "sara", 50)
    return desk


def resales() -> TracedDesk:
    desk = opened(hold_days=2)
    send(desk, "dealer-1", "ali", 10)
    send(desk, "ali", "sara", 1)
    desk.do("pvara", "FORCED_TRANSFER", "sbp", order="court", **leg("ali", "sara", 1))
    desk.skip_to(AUCTION_DAY + timedelta(2))
    send(desk, "ali", "sara", 1)
    restrict(desk, hold_days=None)
    restrict(desk, hold_days=2)
    send(desk, "sara", "ali", 2)
    return desk


def seizure() -> TracedDesk:
    desk = opened(max_abroad_e4=0)
    desk.do("pvara", "FORCED_TRANSFER", "sbp", order="court", **leg("dealer-1", "ali", 1))
    return desk


def waiting_trade(relief: Callable[[TracedDesk], None], **rules: Any) -> Script:
    """Ali buys 60, and then matches a sale or a purchase that must wait for ``relief``."""

    def script() -> TracedDesk:
        desk = opened(**rules)
        send(desk, "dealer-1", "ali", 60)
        seller, buyer = ("ali", "sara") if "hold_days" in rules else ("dealer-1", "dealer-2")
        legs = {"delivery": leg(seller, buyer, 10), "payment": leg(buyer, seller, 1, "PKR")}
        desk.send(seller, dvp_body(id="t", counterparty=buyer, **legs))
        desk.ok(buyer, "DVP_MATCH", id="t")
        assert desk.ledger.get("dvp", "t").status == "MATCHED"
        relief(desk)
        return desk

    return script


def settlement_day(desk: TracedDesk) -> None:
    desk.skip_to(SETTLEMENT_DAY)
    desk.ok("sbp", "FX_FIX", date=SETTLEMENT_DAY, rate_e4=1_570_000)


def auction() -> TracedDesk:
    """Of 400 million, the foreign dealer may hold 100, so only its second bid settles."""
    desk = opened(max_abroad_e4=250_000)
    desk.ok("sbp", "AUCTION_OPEN", id="a", series=PIB.id, target=200 * MILLION)
    faces = {1: 140 * MILLION, 2: 60 * MILLION}
    for reference, face in faces.items():
        desk.send("dealer-2", bid_body("dealer-2", reference, face, 940_000))
    desk.ok("sbp", "AUCTION_CLOSE", auction="a", cutoff_e4=940_000, amount=200 * MILLION)
    shares = [{"dealer": "dealer-2", "reference": n, "amount": faces[n]} for n in faces]
    desk.ok("sbp", "AUCTION_ALLOT", auction="a", allotments=shares)
    settlement_day(desk)
    desk.ok("sbp", "AUCTION_SETTLE", auction="a")
    return desk


def offer_in_pages(second: str, lot: int, **rules: int) -> TracedDesk:
    """Ali's order of 200 million lapses. The ``second`` buyer orders ``lot`` million."""
    desk = opened(**rules)
    terms = {"price_e4": 940_000, "settlement_date": SETTLEMENT_DAY}
    desk.ok("mof", "OFFER_OPEN", "sbp", id="o", amount=money(300 * MILLION, PIB.id), **terms)
    for buyer, millions in (("ali", 200), (second, lot)):
        accounts = {"cash_account": f"{buyer}/main", "securities_account": f"{buyer}/main"}
        desk.ok(buyer, "SUBSCRIBE", offer="o", amount=money(millions * MILLION, PIB.id), **accounts)
    desk.ok("sbp", "OFFER_CLOSE", offer="o")
    settlement_day(desk)
    for _ in range(2):
        desk.ok("sbp", "OFFER_SETTLE", offer="o", limit=1)
    return desk


def edited(right: str, wrong: str) -> Edit:
    return limits, "check_holder_limits", right, wrong


def dropped(code: str) -> Edit:
    return edited(f"raise Refused({code}", f"return Refused({code}")


ABROAD = purchases(max_abroad_e4=300_000)
SHARE = purchases(max_share_e4=300_000)
NEVER_WAKES = (matching, "blockers", "dict.fromkeys(probe.read, 0)", "{}")
UNCHECKED_SEIZURE = (
    restraint,
    "forced_transfer",
    "check_holder_limits(",
    "(lambda *_, **__: None)(",
)
NEVER_ENDS = (TxContext, "lockups", "self.today_or_first()", "date.min")
REFUSAL = "no-wrongful-refusal"

CASES: dict[str, tuple[Script, Edit, str]] = {
    "too much abroad": (ABROAD, dropped("E_ABROAD"), "eligibility"),
    "too large a share": (SHARE, dropped("E_MAXBAL"), "eligibility"),
    "too many investors": (purchases(max_investors=1), dropped("E_HOLDERS"), "eligibility"),
    "an early resale": (resales, dropped("E_LOCKED"), "eligibility"),
    "a seizure above a limit": (seizure, UNCHECKED_SEIZURE, "eligibility"),
    "the last unit abroad": (ABROAD, edited("tally.abroad,", "tally.abroad + 1,"), REFUSAL),
    "the last unit of a share": (SHARE, edited("_e4, held,", "_e4, held + 1,"), REFUSAL),
    "a sale between foreigners": (
        tightening_after_an_upgrade,
        edited("== tally.home", "!= ''"),
        REFUSAL,
    ),
    "a sale of everything to a new investor": (
        tightening_after_an_upgrade,
        (limits, "_sells_out", "<= amount", "< amount"),
        REFUSAL,
    ),
    "a seizure in a holding period": (resales, edited("None and not is_forced", "None"), REFUSAL),
    "a period that never ends": (resales, NEVER_ENDS, REFUSAL),
    "a revived period": (
        resales,
        (limits, "_end_holding_periods", "ctx.put(key, None)", "pass"),
        REFUSAL,
    ),
    "a period that is not stored": (
        purchases(hold_days=1),
        (TxContext, "_count", "self._lock(", "("),
        "registers",
    ),
    "waiting after another owner's sale": (
        waiting_trade(lambda desk: send(desk, "ali", "sara", 10), max_abroad_e4=300_000),
        NEVER_WAKES,
        REFUSAL,
    ),
    "waiting after a lifted limit": (
        waiting_trade(lambda desk: restrict(desk, max_abroad_e4=None), max_abroad_e4=300_000),
        NEVER_WAKES,
        REFUSAL,
    ),
    "waiting after a period's end": (
        waiting_trade(settlement_day, hold_days=1),
        NEVER_WAKES,
        REFUSAL,
    ),
    "a bid too large for the whole auction": (auction, dropped("E_ABROAD"), "auctions"),
    "a bid that should settle": (
        auction,
        (auction_outcome, "settle", "bid.allotted for bid in winners", "[]"),
        "auctions",
    ),
    "an order too large for the whole offer": (
        lambda: offer_in_pages("dealer-2", 50, max_abroad_e4=200_000),
        dropped("E_ABROAD"),
        "offers",
    ),
    "an order that should settle": (
        lambda: offer_in_pages("sara", 100, max_share_e4=200_000),
        (offer_settlement, "settle", " and offer.base is msgspec.UNSET", ""),
        "offers",
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_the_audit_passes_the_real_ledger_and_fails_one_with_a_bug(name: str) -> None:
    script, edit, check = CASES[name]
    assert script().violations() == {}
    plant = table(0, [(name, check, (edit,))])[0].apply
    assert plant is not None
    with plant():
        desk = script()
    assert check in desk.violations()


def test_a_wrong_stored_count_violates_registers() -> None:
    desk = ABROAD()
    key = ("tally", PIB.id)
    desk.ledger._state.apply({key: replace(desk.ledger.get(*key), investors=3)})
    assert f"as tally {PIB.id}" in desk.violations()["registers"]
