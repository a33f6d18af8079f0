"""Expectations of shipped scenarios that QBFT cannot meet by design.

They were written for PBFT, which has many blocks under way and keeps its primary.
"""

from typing import Final

EVERYWHERE: Final = {
    "min_height": "blocks are decided one after another, so there are fewer of them",
    "max_view_changes": "a faulty or slow validator costs a round at each of its turns to propose",
    "metric view": "rounds begin at 0 again with each block",
}
"""Expectation -> the reason why QBFT may miss it in any scenario."""

ONE_BY_ONE: Final = "more is offered than blocks of two transactions hold, one after another"

SOMEWHERE: Final = {
    "delayed-proposals": dict.fromkeys(
        ("liveness", "metric beside_finality_p99_ppm", "metric throughput", "metric finality_max"),
        ONE_BY_ONE,
    ),
    "forced-view-changes": dict.fromkeys(
        ("metric beside_finality_p99_ppm", "metric throughput", "metric finality_max"),
        ONE_BY_ONE,
    ),
    "lone-prepared-is-discarded": {"sometimes": "there are no gaps to fill with null requests"},
    "ministry-censors-bids": {"sometimes": "the next proposer takes what the ministry leaves out"},
    "state-transfer-source-lies": {"sometimes": "no node falls behind by a window of blocks"},
    "wrong-allotment": dict.fromkeys(
        ("sometimes", "receipts AUCTION_ALLOT E_SIG"), "others propose the allotment in their turns"
    ),
}
"""Scenario -> expectation -> the reason why QBFT misses it."""
