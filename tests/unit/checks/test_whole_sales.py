"""A sale may fill the programme cap exactly, and keeps to ``max_abroad`` if buyers fail. The money
checks accept that, and catch a ledger that errs."""

from collections.abc import Callable

import pytest

from nodes.ledger.compliance.limits import limit_lapses
from nodes.ledger.context import TxContext
from nodes.ledger.instruments import pricing
from nodes.ledger.issuance import offer_settlement
from nodes.ledger.issuance.foreign_allotments import ForeignAllotments
from nodes.ledger.values import details
from tests.mutants.edits import Edit, table
from tests.unit.ledger.sales import SalesDesk
from tests.unit.ledger.support import BILL

THREE_LOTS_CENTS = 200_000
THIRDS = (("dealer-1", 1), ("dealer-2", 1), ("dealer-1", 1))
THIRTY = 300_000


def exact_auction() -> SalesDesk:
    desk = SalesDesk(cap_cents=THREE_LOTS_CENTS)
    desk.auction(THIRDS)
    return desk


def exact_opening() -> SalesDesk:
    return SalesDesk(THIRDS, THREE_LOTS_CENTS)


def exact_in_two_series() -> SalesDesk:
    desk = SalesDesk([("sara", 1)], THREE_LOTS_CENTS)
    desk.settle_offer(desk.close_offer([("ali", 1), ("sara", 1)], series=BILL.id), page=1)
    return desk


def exact_after_a_buy_back() -> SalesDesk:
    desk = SalesDesk([("dealer-1", 3)], THREE_LOTS_CENTS)
    desk.transfer("dealer-1", "sara", 1)
    desk.settle_offer(desk.close_offer([("sara", 1)], buyback=True))
    desk.auction([("dealer-2", 1)])
    return desk


@pytest.mark.parametrize(
    "script", [exact_auction, exact_opening, exact_in_two_series, exact_after_a_buy_back]
)
def test_issues_that_fill_the_cap_exactly_settle_and_leave_no_room(script) -> None:
    desk = script()
    assert desk.used_cents == THREE_LOTS_CENTS
    assert desk.auction([("dealer-1", 1)]).code == "E_CAP"
    assert desk.violations() == {}


def test_a_fraction_of_a_cent_above_the_cap_is_refused() -> None:
    desk = SalesDesk(cap_cents=133_333)
    assert desk.auction(THIRDS[:2]).code == "E_CAP"
    assert desk.violations() == {}


def test_an_upgrade_keeps_the_rounding_of_earlier_issues_only() -> None:
    # Old version: rules 13 round each allotment up.
    desk = SalesDesk(version=13)
    desk.auction(THIRDS)
    assert desk.used_cents == THREE_LOTS_CENTS + 1
    desk.ok("node-1", "RULES_UPGRADE", "node-2", "node-3", "node-4", version=14)
    desk.auction(THIRDS)
    assert desk.used_cents == 2 * THREE_LOTS_CENTS + 1
    assert desk.violations() == {}


def failed_auction(**terms: int) -> SalesDesk:
    """The home dealer fails, so 3 lots may be held abroad, and not 6."""
    desk = SalesDesk([("exchange-a", 7)], max_abroad_e4=THIRTY, **terms)
    desk.auction([("dealer-2", 2), ("dealer-2", 3), ("dealer-2", 1), ("dealer-1", 7)], ["dealer-1"])
    return desk


def test_foreign_bids_lapse_from_the_lowest_rank_if_a_winner_at_home_fails() -> None:
    desk = failed_auction()
    statuses = [bid.status for bid in desk.ledger.values("bid")]
    assert statuses == ["SETTLED", "LAPSED", "LAPSED", "LAPSED"]
    lapses = limit_lapses(desk.receipts[-1].data)
    templates = {bid: details.parse(lapse.detail).template for bid, lapse in lapses.items()}
    assert templates == dict.fromkeys(("2", "3"), details.ABROAD_AS_SETTLED)


def test_rules_13_settle_foreign_bids_even_if_a_winner_at_home_fails() -> None:
    desk = failed_auction(version=13)
    assert (desk.lots("dealer-2"), desk.violations()) == (6, {})


def offer_with_a_late_failure() -> SalesDesk:
    """Ali's order is the first by name, and Sara is frozen after the first page."""
    desk = SalesDesk(max_abroad_e4=THIRTY)
    offer = desk.close_offer([("ali", 4), ("dealer-1", 7), ("dealer-2", 1), ("sara", 8)])
    desk.ok("sbp", "OFFER_SETTLE", offer=offer, limit=1)
    desk.freeze(["sara"])
    desk.settle_offer(offer, page=1)
    return desk


def test_an_offer_keeps_to_the_limit_if_a_buyer_fails_between_its_pages() -> None:
    desk = offer_with_a_late_failure()
    assert [desk.lots(id_) for id_ in ("ali", "dealer-1", "dealer-2", "sara")] == [0, 7, 0, 0]


def test_a_share_above_max_share_settles_if_another_buyer_causes_it() -> None:
    desk = SalesDesk(max_share_e4=THIRTY, max_abroad_e4=THIRTY)
    offer = desk.close_offer([("dealer-1", 7), ("sara", 3)])
    desk.freeze(["dealer-1"])
    desk.settle_offer(offer)
    assert (desk.lots("dealer-1"), desk.lots("sara"), desk.violations()) == (0, 3, {})


def ample_auction() -> SalesDesk:
    desk = SalesDesk()
    desk.auction(THIRDS)
    return desk


ROUNDS_EACH = (pricing, "debt_cap_parts", "per_usd), rules)", "per_usd), RuleSet(1))")
AS_ALLOTTED = (ForeignAllotments, "check", "self.have_ended = True", "pass")

MUTANTS: dict[str, tuple[Callable[[], SalesDesk], Edit, str]] = {
    "each allotment is rounded": (ample_auction, ROUNDS_EACH, "programme-cap"),
    "an exact issue is refused": (exact_auction, ROUNDS_EACH, "no-wrongful-refusal"),
    "a buy-back frees whole cents": (
        exact_after_a_buy_back,
        (TxContext, "_cap_parts_of", "if self.rules.cap_rounded_once", "if False"),
        "no-wrongful-refusal",
    ),
    "an auction ignores failures": (failed_auction, AS_ALLOTTED, "auctions"),
    "an offer ignores failures": (offer_with_a_late_failure, AS_ALLOTTED, "offers"),
    "a lower rank settles on a later page": (
        offer_with_a_late_failure,
        (offer_settlement, "settle", "bool(offer.foreign_ended)", "False"),
        "offers",
    ),
}


@pytest.mark.parametrize("name", MUTANTS)
def test_the_audit_passes_the_real_ledger_and_fails_a_mutant(name: str) -> None:
    script, edit, check = MUTANTS[name]
    assert script().violations() == {}
    plant = table(0, [(name, check, (edit,))])[0].apply
    assert plant is not None
    with plant():
        desk = script()
    assert check in desk.violations()
