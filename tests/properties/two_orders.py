"""Differential walks that concentrate on freezes, forced transfers and approvals."""

from msgspec.structs import replace

from nodes.ledger.genesis import Policies
from scenarios.support.rng import Stream
from tests.properties.naive_ledger import NaiveLedger
from tests.properties.two_ledgers import (
    BOND,
    MAKERS,
    RULED,
    SHORT,
    START,
    Act,
    TwoLedgers,
    beginning,
)
from tests.unit.ledger.support import MILLION, money

OTHER = Policies(forced_transfer_exceeds=("pause",), deadlines_while_paused="stop")


class TwoOrders(TwoLedgers):
    """Drives both ledgers with trades, approvals and authorities' orders; ``other`` selects the
    non-default policies for pauses and forced transfers."""

    def __init__(self, *, other: bool = False) -> None:
        start = replace(START, policies=OTHER) if other else START
        super().__init__(start, NaiveLedger(**beginning(start)))


def _trade(both: TwoLedgers, stream: Stream) -> Act:
    """Propose or accept a trade of one of two sellers, so that most of their bonds are reserved."""
    proposed = [id_ for id_, dvp in both.naive.s["dvps"].items() if dvp["status"] == "PROPOSED"]
    if proposed and stream.below(5):
        id_ = stream.pick(proposed)
        return both.naive.s["dvps"][id_]["counterparty"], "DVP_ACCEPT", (), {"id": id_}
    seller, asset = stream.pick((("exchange-a", BOND.id), ("dealer-1", SHORT.id)))
    buyer = stream.pick(("exchange-b", "dealer-2"))
    there, back = (f"{seller}/main", f"{buyer}/main"), (f"{buyer}/main", f"{seller}/main")
    return seller, "DVP_PROPOSE", (), {
        "id": f"t{stream.below(10**6)}",
        "counterparty": buyer,
        "delivery": {"source": there[0], "target": there[1],
                     "amount": money(stream.pick((10, 20, 20, 30)) * MILLION, asset)},
        "payment": {"source": back[0], "target": back[1], "amount": money(MILLION)},
        "deadline_us": both.desk.time_us + 10_000 * (1 + stream.below(9)),
    }  # fmt: skip


def _approve(both: TwoLedgers, stream: Stream) -> Act:
    """Accredit a holder, approve a transfer, or make one."""
    holder, taker = stream.pick(("exchange-a", "dealer-1")), stream.pick(("exchange-b", "ali"))
    amount = stream.pick((1, 2, 3)) * MILLION
    what = stream.below(9)
    if not what:
        return "dealer-1", "CLAIM_ADD", (), {"subject": taker, "topic": "accredited"}
    if what < 4:
        fields = {"subject": holder, "topic": "approval", "scope": RULED.id, "amount": amount}
        fields |= {"buyer": stream.pick(("exchange-b", "ali"))} if stream.below(2) else {}
        return stream.pick(("pvara", "exchange-a")), "CLAIM_ADD", (), fields
    where = {"source": f"{holder}/main", "target": f"{taker}/main"}
    return holder, "TRANSFER", (), where | {"amount": money(amount, RULED.id)}


def _seize(both: TwoLedgers, stream: Stream) -> Act:
    """Force a transfer of the bond that restricts its holders."""
    source, target = stream.pick(("exchange-a", "dealer-1")), stream.pick(("exchange-b", "ali"))
    fields = {"source": f"{source}/main", "target": f"{target}/main", "order": "o9"}
    amount = money(stream.pick((1, 20, 50)) * MILLION, RULED.id)
    return "pvara", "FORCED_TRANSFER", ("sbp",), fields | {"amount": amount}


def _pause(both: TwoLedgers, stream: Stream) -> Act:
    return "mof", "UNPAUSE" if both.naive.s["paused"] else "PAUSE", ("sbp",), {}


TwoOrders.makers = MAKERS | {
    "trade": _trade, "approve": _approve, "seize": _seize, "halt": _pause,
}  # fmt: skip
TwoOrders.kinds = (
    *("trade",) * 5, *("approve",) * 6, *("freeze",) * 2, "force", "go on", "day", "seize", "halt",
)  # fmt: skip
