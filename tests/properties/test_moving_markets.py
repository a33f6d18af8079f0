"""A move changes where an investor's holdings are kept, and nothing else."""

import json
import warnings
from collections import Counter

import pytest

import chainsim
from tests.cases import sized
from tests.properties.moving_markets import INVESTORS, moving_market
from tests.simulation.steps.verb_market import codes

pytestmark = pytest.mark.slow


def ran(document):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return chainsim.run(chainsim.load(document))


def totals(run):
    """The exported balances, by investor and asset."""
    sums = Counter()
    for row in run.balances.rows():
        if (owner := row["account"].partition("/")[0]) in INVESTORS:
            sums[owner, row["asset"]] += row["amount_minor"]
    return sums


def is_move(row):
    """Whether a transaction of the chain is a transfer between one investor's accounts."""
    owners = {(row[side] or "").partition("/")[0] for side in ("source", "target")}
    return row["type"] in ("TRANSFER", "FORCED_TRANSFER") and len(owners) == 1


def deals_of(investor, run):
    """The payments and trades that an investor has settled, each with the number of coupon dates
    that it missed. The coupon of a trade goes by the day on which it was accepted."""
    days, accepted, deals = 0, {}, Counter()
    legs = {}
    for row in run.postings.rows():
        if row["account"].startswith(f"{investor}/"):
            place = legs.setdefault((row["height"], row["position"]), Counter())
            place[row["asset"]] += row["delta_minor"]
    for row in run.transactions.rows():
        if row["code"] != "OK" or is_move(row):
            continue
        days += row["type"] == "DAY_OPEN"
        id_ = json.loads(row["body"]).get("id")
        if row["type"] == "DVP_ACCEPT":
            accepted[id_] = days
        changes = legs.get((row["height"], row["position"]))
        if changes and row["type"] in ("TRANSFER", "DVP_SETTLE"):
            deals[id_, accepted.get(id_), *sorted(changes.items())] += 1
    return deals


def escapes(run):
    """The transfers of moves that took something frozen out of its freeze."""
    unfrozen = {
        (row["height"], row["position"])
        for row in run.postings.rows()
        if row["partition"] != "free"
    }
    frozen = Counter()
    for row in run.transactions.rows():
        if row["code"] != "OK":
            continue
        body = json.loads(row["body"])
        if row["type"] in ("FREEZE", "UNFREEZE") and not body.get("amount"):
            frozen[body.get("account")] += 1 if row["type"] == "FREEZE" else -1
        if is_move(row) and (frozen[row["source"]] or (row["height"], row["position"]) in unfrozen):
            yield row


@pytest.mark.parametrize("seed", sized(range(1, 3), range(1, 51)))
def test_moves_keep_each_investors_total_and_all_freezes(seed):
    run, twin = ran(moving_market(seed)), ran(moving_market(seed, with_moves=False))
    assert run.failures == ()
    assert "no result" not in codes(run)
    assert any(is_move(row) and row["code"] == "OK" for row in run.transactions.rows())
    assert list(escapes(run)) == []
    moved, stayed = totals(run), totals(twin)
    comparable = [id_ for id_ in INVESTORS if deals_of(id_, run) == deals_of(id_, twin)]
    assert comparable
    for investor in comparable:
        for asset in ("USD", "BOND"):
            assert moved[investor, asset] == stayed[investor, asset]
    kept = Counter()
    for custody in run.chain.programme().custody:
        kept.update({amount.asset: amount.minor for amount in custody.holdings})
    assert kept == {asset: sum(moved[id_, asset] for id_ in INVESTORS) for asset in ("USD", "BOND")}
