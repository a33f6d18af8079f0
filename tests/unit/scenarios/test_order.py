"""The plan's rounds, the steps that may overlap in one, and each transaction type's order."""

import pytest

from nodes.ledger.transactions import TYPES
from scenarios.market.genesis import make_genesis
from scenarios.plan import order
from scenarios.plan.order import places
from scenarios.plan.submissions import submissions
from scenarios.support.keys import Keys
from tests.simulation.markets.market_day import pay, scenario, script, step, trade
from tests.unit.ledger.samples import SAMPLES
from tests.unit.ledger.support import Desk

OVERLAP_US = 2_000_000


def planned(workloads, *settings):
    loaded = scenario(workloads, duration="70h" if settings else "30h", settings=settings)
    keys = Keys(loaded.seed, "fast")
    genesis = make_genesis(loaded, keys)
    return list(submissions(loaded, genesis, keys))


def test_day_openings_and_operator_steps_split_the_plan_into_ordered_rounds():
    plan = planned(
        script(
            pay("1h", "a", "b"),
            pay("2h", "b", "c"),
            pay("3h", "c", "a"),
            step("3h", "cb", "PAUSE", ""),
            pay("4h", "a", "b", more=", wait = false"),
            pay("5h", "a", "b"),
            pay("6h", "a", "b", more=", wait = true"),
            pay("24h", "a", "b"),
        )
    )
    found = zip(plan, places(plan, OVERLAP_US), strict=True)
    assert [(it.type, place and place.round) for it, place in found] == [
        *(("DAY_OPEN", 1), ("FX_FIX", 2), ("TRANSFER", 3), ("TRANSFER", 3)),
        *(("TRANSFER", 4), ("PAUSE", 4), ("TRANSFER", None), ("TRANSFER", 5), ("TRANSFER", 6)),
        *(("DAY_OPEN", 7), ("TRANSFER", 8), ("FX_FIX", 9)),
    ]


def test_later_steps_of_a_trade_are_ordered_on_the_accounts_of_its_proposal():
    plan = planned(script(*trade("9h", "10h", "20h")))
    proposal, match = (it.subjects for it in places(plan, OVERLAP_US) if it.subjects)
    assert (match.deal, set(match.accounts)) == (proposal.deal, {"a/main", "c/main"})


def test_scripted_transfer_may_run_concurrently_until_its_account_has_other_steps():
    steps = pay("8h", "c", "b"), *trade("9h", "10h", "20h"), pay("11h", "c", "b")
    plan = planned(script(*steps))
    overlaps = [it.overlap_us for it in places(plan, OVERLAP_US) if it.subjects]
    assert overlaps == [OVERLAP_US, 0, 0, 0]


def test_both_legs_of_a_trade_are_debits_of_its_match_which_the_ledger_would_queue():
    plan = planned(script(*trade("9h", "10h", "20h"), pay("11h", "c", "b")))
    business = [(it.debits, it.needs_funds) for it in places(plan, OVERLAP_US) if it.subjects]
    legs = (("a/main", "B"), 100_000), (("c/main", "EUR"), 100_000)
    assert business == [((), False), (legs, False), (((("c/main", "EUR"), 10_000),), True)]


def test_orders_of_an_offer_are_spread_over_the_opening_hours():
    offer = """{ kind = "offer", series = "B", amount = "900.00 EUR", min_order = "100.00 EUR", \
accounts = ["a/main", "b/main", "c/main"], start = "9h", close = "39h" }"""
    plan = planned(offer, "calendar.hours=09:00-15:00")
    # The offer is open for twelve hours, and orders come from the third to the ninth.
    assert [it.at_us / 3_600_000_000 for it in plan if it.type == "SUBSCRIBE"] == [12, 14, 34]


@pytest.mark.parametrize("name", TYPES.values())
def test_transaction_type_is_declared_as_either_business_or_an_operators_step(name):
    sender, body, _ = SAMPLES[name][0](Desk())
    is_business = order.subjects_of(sender, body) is not None
    assert is_business != (name in order.OPERATOR_TYPES)


def test_operator_types_name_only_existing_transactions():
    assert set(TYPES.values()) >= order.OPERATOR_TYPES


def test_undeclared_type_gets_no_default_order(monkeypatch):
    monkeypatch.setattr(order, "OPERATOR_TYPES", order.OPERATOR_TYPES - {"FREEZE"})
    sender, body, _ = SAMPLES["FREEZE"][0](Desk())
    with pytest.raises(AssertionError, match="declare the order of Freeze"):
        order.subjects_of(sender, body)
