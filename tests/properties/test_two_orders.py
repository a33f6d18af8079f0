"""The ledger and its reference model agree on freezes, forced transfers and approvals."""

from typing import Any

import pytest

from chainsim.simulation.patching import swapped
from nodes.ledger.compliance import claims
from nodes.ledger.compliance import conditions as compliance
from nodes.ledger.context import TxContext
from nodes.ledger.settlement import dvp as settlement
from nodes.ledger.settlement import restraint
from nodes.ledger.values.records import Claim, Claims
from scenarios.support.rng import Stream
from tests.properties.two_orders import TwoOrders

pytestmark = pytest.mark.slow


def walk(seed: int, count: int = 250) -> TwoOrders:
    """Run ``count`` random transactions on both ledgers, one per block."""
    both, stream = TwoOrders(other=bool(seed % 2)), Stream(seed, "walk")
    for _ in range(count):
        both.block([both.act(stream)], 1 + stream.below(2_000))
    return both


def test_random_walks_cover_frozen_transfers_and_trades_cancelled_by_orders() -> None:
    cancelled = 0
    codes: set[tuple[str, str]] = set()
    for seed in range(4):
        both = walk(seed)
        codes |= set(both.codes)
        orders = [r for r in both.desk.receipts if r.type in ("FREEZE", "FORCED_TRANSFER")]
        cancelled += sum("dvp" in dict(receipt.data) for receipt in orders)
    assert cancelled >= 5
    assert codes >= {("TRANSFER", "OK"), ("TRANSFER", "E_FROZEN"), ("DVP_SETTLE", "OK")}


def _first_approval(
    act: TxContext, party: str, series: str, amount: int, buyer: str, *, named: bool = True
) -> Claim | None:
    for claim in claims._stored_claims(act, ("claim", party, "approval", series)):
        fits = not named or not claim.buyer or claim.buyer == buyer
        if claim.amount >= amount and fits and not claims._lapsed(act, claim):
            return claim
    return None


def _all_equal_ones(act: TxContext, party: str, series: str, claim: Claim) -> None:
    key = ("claim", party, "approval", series)
    left = tuple(other for other in claims._stored_claims(act, key) if other != claim)
    act.put(key, Claims(left) if left else None)


def _any_trade(act: TxContext, account: str, asset: str, wanted: int) -> None:
    for id_ in act.group("gives", account):
        instruction = act.get(("dvp", id_))
        lot = next(lot for lot in instruction.legs if lot.source == account)
        if wanted > 0 and instruction.status == "ACCEPTED" and lot.asset == asset:
            settlement._end(act, instruction, "CANCELLED")
            wanted -= lot.amount
    if wanted > 0:
        raise settlement.Refused("E_AMOUNT")


@pytest.mark.acceptance
@pytest.mark.parametrize(
    "broken",
    [
        (compliance, "find_approval", _first_approval),
        (compliance, "find_approval", lambda *args: _first_approval(*args, named=False)),
        (compliance, "consume_approval", _all_equal_ones),
        (compliance, "check_not_frozen", lambda *_: None),
        (settlement, "check_not_frozen", lambda *_: None),
        (restraint, "release_for_order", _any_trade),
        (restraint, "check_holder", lambda *_: None),
        (TxContext, "stopped_us", 0),
    ],
    ids=[
        "oldest",
        "any-buyer",
        "all-equal",
        "frozen-sends",
        "frozen-settles",
        "any-trade",
        "no-limits",
        "deadlines-run",
    ],
)
def test_random_walks_detect_freeze_and_approval_mutants(broken: tuple[Any, str, Any]) -> None:
    with swapped(broken), pytest.raises(AssertionError):
        for seed in range(12):
            walk(seed)
