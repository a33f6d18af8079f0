"""Business that overtakes a delayed order is a concern, for each order that the ledger declares."""

import pytest

from nodes.ledger.transactions import RESTRAINTS
from tests.simulation.steps.limited_market import market, ran

pytestmark = pytest.mark.slow


def order(sender, type_, body, *cosigners, at="3s"):
    return {"at": at, "from": sender, "tx": type_, "body": body, "cosigners": list(cosigners)}


def pay(payer, payee, amount="150m USD"):
    return {"at": "5s", "pay": amount, "from": payer, "to": payee, "expect_code": "any"}


SEIZURE = {"source": "eve/cash", "target": "south/cash", "amount": "100m USD", "order": "court"}
MINT = {"account": "north/cash", "amount": "1m USD"}
MINTER = order("cb", "MINTER_AUTHORISE", {"party": "north", "limit": "5bn USD"}, at="1s")
CASES = {
    "CLAIM_REVOKE": [
        order("regulator", "CLAIM_REVOKE", {"subject": "gulf", "topic": "identity"}),
        pay("eve", "gulf"),
    ],
    "FORCED_TRANSFER": [
        order("regulator", "FORCED_TRANSFER", SEIZURE, "cb"),
        pay("eve", "north"),
    ],
    "FREEZE": [{"at": "3s", "freeze": "eve", "by": "regulator"}, pay("eve", "north")],
    "KEY_RECOVER": [
        order("regulator", "KEY_RECOVER", {"party": "eve"}, "cb") | {"wait": False},
        pay("eve", "north"),
    ],
    "LICENCE_SET": [{"at": "3s", "suspend": "exchange", "by": "regulator"}, pay("eve", "north")],
    "MINTER_REVOKE": [
        MINTER,
        order("cb", "MINTER_REVOKE", {"party": "north", "currency": "USD"}),
        order("north", "CASH_MINT", MINT, at="5s"),
    ],
    "PARTY_BAR": [
        order("regulator", "PARTY_BAR", {"party": "eve", "order": "court"}),
        pay("eve", "north"),
    ],
    "PAUSE": [order("regulator", "PAUSE", {}, "cb"), pay("eve", "north")],
    "SERIES_HALT": [
        {"at": "3s", "halt": "BOND", "by": "regulator"},
        pay("north", "eve", "30m USD BOND"),
    ],
    "SERIES_RESTRICT": [
        {"at": "3s", "restrict": "BOND", "max_abroad": "1%"},
        pay("north", "eve", "30m USD BOND"),
    ],
}
"""For each type of order: steps that end with such an order, and with business that it stops."""


def summary_of(steps, **fields):
    """Run the steps, while the sender of the order is away for half a minute."""
    delayed = next(step for step in steps if step["at"] == "3s")
    sender = delayed.get("from") or delayed.get("by") or "ministry"
    faults = [{"kind": "pause", "node": sender, "at": "2500ms", "for": "30s"}]
    document = market(steps=steps, faults=faults, workload=[], **fields)
    document["genesis"]["parties"] += [
        {"id": "exchange", "role": "exchange", "country": "PK"},
        {
            "id": "eve",
            "role": "investor",
            "country": "AE",
            "custodian": "exchange",
            "balance": ["200m USD"],
        },
    ]
    return ran(document).summary


@pytest.mark.parametrize("type_", RESTRAINTS)
def test_business_that_overtakes_the_order_that_would_stop_it_is_a_concern(type_):
    summary = summary_of(CASES[type_])
    held_back = summary.highlights.held_back
    assert (held_back.blocked, held_back.censored_type) == ("overtook", type_)
    assert "untested-order" in summary.outcome.concerns


@pytest.mark.parametrize("type_", RESTRAINTS)
def test_a_comparison_finds_that_the_same_business_escaped_the_same_order(type_):
    summary = summary_of(CASES[type_], expect={"beside": "undisturbed"})
    assert [escape.order.type for escape in summary.money.escapes] == [type_]


@pytest.mark.parametrize("type_", sorted(RESTRAINTS.keys() - {"PAUSE"}))
def test_business_of_other_parties_may_overtake_an_order(type_):
    summary = summary_of([*CASES[type_][:-1], pay("south", "bob")])
    assert not summary.highlights.held_back


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param([CASES["PARTY_BAR"][0], pay("north", "eve")], id="payee is barred"),
        pytest.param([CASES["LICENCE_SET"][0], pay("north", "eve")], id="payee's firm"),
        pytest.param(
            [{"at": "3s", "revoke": "exchange", "by": "regulator"}, pay("eve", "north")],
            id="revocation",
        ),
        pytest.param(
            [
                {"at": "3s", "freeze": "north", "by": "regulator"},
                {
                    "at": "5s",
                    "sell": "1m USD BOND",
                    "from": "north",
                    "to": "eve",
                    "expect_code": "any",
                },
            ],
            id="seller is frozen",
        ),
    ],
)
def test_either_side_of_a_deal_can_overtake_an_order(steps):
    assert summary_of(steps).highlights.held_back.blocked == "overtook"
    assert summary_of(steps, expect={"beside": "undisturbed"}).money.escapes


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param(
            [CASES["FORCED_TRANSFER"][0], pay("eve", "north", "1m USD")], id="enough is left"
        ),
        pytest.param([CASES["FREEZE"][0], pay("north", "eve")], id="payee is frozen"),
        pytest.param(
            [
                CASES["PAUSE"][0],
                order("regulator", "UNPAUSE", {}, "cb", at="4s"),
                pay("eve", "north") | {"wait": False},
            ],
            id="lifted before",
        ),
    ],
)
def test_a_payment_that_a_punctual_order_allows_is_no_concern(steps):
    assert not summary_of(steps).highlights.held_back
    assert not summary_of(steps, expect={"beside": "undisturbed"}).money.escapes
