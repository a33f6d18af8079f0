"""The value that escapes a delayed order is the same whether or not its owner moves first."""

import pytest

import chainsim
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.moving_markets import moving_market

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]

SUSPECT, ACCOUNT = "saver0", "saver0/cash"
"""It begins at the exchange east, with 10,000 USD in cash and as much in bonds."""
ASSETS = ("USD", "USD BOND")
ORDERS = ("account", "party", "amount", "everything", "seizure", "bar", "lifted")


def _orders(kind: str) -> list[dict]:
    """Orders that leave the suspect at most 1,000 USD of each asset, unless they are lifted."""

    def order(tx: str, at: str = "5s", **body: str) -> dict:
        return {"at": at, "from": "regulator", "tx": tx, "body": body | {"order": "writ"}}

    if kind == "bar":
        return [order("PARTY_BAR", party=SUSPECT) | {"cosigners": ["cb"]}]
    if kind == "party":
        return [order("FREEZE", party=SUSPECT)]
    if kind == "account":
        return [order("FREEZE", account=ACCOUNT)]
    if kind == "lifted":
        return [order("FREEZE", account=ACCOUNT), order("UNFREEZE", "45s", account=ACCOUNT)]
    amounts = [f"{10000 if kind == 'everything' else 9000} {asset}" for asset in ASSETS]
    if kind == "seizure":
        accounts = {"source": ACCOUNT, "target": "north/cash"}
        seizures = (order("FORCED_TRANSFER", amount=amount, **accounts) for amount in amounts)
        return [seizure | {"cosigners": ["cb"]} for seizure in seizures]
    return [order("FREEZE", account=ACCOUNT, amount=amount) for amount in amounts]


def escaping_market(seed: int, *, with_moves: bool) -> tuple[dict, int]:
    """A market whose regulator is away when it is to give an order, and the cents that escape."""
    draw, kind = Stream(seed, "escapes"), ORDERS[seed % len(ORDERS)]
    document = moving_market(seed)
    for party in document["genesis"]["parties"]:
        if party["id"] == SUSPECT:
            party["balance"] = [f"10000 {asset}" for asset in ASSETS]
    moves, custodian = [], "east"
    for number, to in enumerate(draw.sample(("west", "north"), draw.between(1, 2))):
        subject = draw.pick((SUSPECT, custodian))
        moves.append({"at": f"{20 + 10 * number}s", "move": subject, "to": to})
        custodian = to
    deals, dollars = [], 0
    for number in range(draw.between(1, 3)):
        price = draw.between(1100, 3000)
        payment = {"pay": f"{price} USD", "from": SUSPECT, "to": "south"}
        sale = {"sell": "2000 USD BOND", "for": f"{price} USD", "from": SUSPECT, "to": "south"}
        purchase = sale | {"from": "south", "to": SUSPECT}
        deals.append(draw.pick((payment, sale, purchase)) | {"at": f"{60 + 5 * number}s"})
        dollars += price
    # Only a bar forbids paying the suspect, and no order concerns its neighbour.
    deals.append({"at": "80s", "pay": "7 USD", "from": "south", "to": SUSPECT})
    deals.append({"at": "80s", "pay": "9 USD", "from": "saver2", "to": "south"})
    dollars = {"lifted": 0, "bar": dollars + 7}.get(kind, dollars)
    expected = draw.pick(({}, {"expect_code": "any"}))
    verbs = [*moves, *deals] if with_moves else deals
    fault = {
        "kind": draw.pick(("crash", "isolate")),
        "node": "regulator",
        "at": "4s",
        "for": "100s",
    }
    document["steps"] = [verb | expected for verb in verbs]
    document["workload"] = [{"kind": "days"}, {"kind": "script", "steps": _orders(kind)}]
    document["calendar"]["day"] = "24h"
    return document | {"faults": [fault], "expect": {"beside": "undisturbed"}}, 100 * dollars


@pytest.mark.parametrize("seed", sized(range(len(ORDERS)), range(100)))
def test_escaped_value_follows_its_owner_through_moves(seed):
    for with_moves in sized([True], [False, True]):
        document, cents = escaping_market(seed, with_moves=with_moves)
        run = chainsim.run(chainsim.load(document))
        assert (with_moves, run.summary.figures["value_escaped"]) == (with_moves, cents)
        assert sum(escape.value for escape in run.summary.money.escapes or ()) == cents


def test_coupon_that_a_delayed_move_leaves_in_the_old_account_is_neither_lost_nor_extra():
    document = moving_market(2) | {
        "steps": [{"at": "10s", "move": SUSPECT, "to": "north"}],
        "faults": [{"kind": "crash", "node": SUSPECT, "at": "9s", "for": "70s"}],
        "expect": {"beside": "undisturbed"},
    }
    rows = chainsim.run(chainsim.load(document)).settlements.rows()
    own = [(row["cash_to"], row["effect"]) for row in rows if row["payee"] == SUSPECT]
    assert own == [(ACCOUNT, None)]
