"""Differential walks whose trades, issues and orders straddle coupon record dates.

The ledger's trace is kept, so that the checks can also judge each walk.
"""

import datetime
from typing import Any

from msgspec.structs import replace

from nodes.ledger.genesis import OpeningBalance, Policies
from nodes.ledger.values.records import Account, Rules, Series
from scenarios.support.rng import Stream
from tests.properties import two_markets
from tests.properties.naive_ledger import next_day, pays_on
from tests.properties.two_ledgers import Act
from tests.properties.two_markets import TwoMarkets
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.ledger.support import money

UNIT = 10_000_000
HOLDERS = ("exchange-a", "exchange-b", "dealer-1", "dealer-2")
JUDGES = ("entitlements", "coupons", "delivery-versus-payment", "conservation", "restraints")


def _series(month: int, day: int, years: int, **more: Any) -> Series:
    """A series that matures in ``years`` on the given day, and pays a coupon in March 2021."""
    maturity = datetime.date(2021 + years, month, day)
    kind = more["instrument"]
    length = 3 if kind == "sukuk" or years < 3 else 5
    return Series(
        id=f"{kind}-{day:02}",
        issue_date=maturity.replace(year=maturity.year - length),
        maturity_date=maturity,
        denomination=UNIT,
        issuer_account="mof/proceeds",
        **more,
    )


SERIES = (
    _series(3, 5, 1, instrument="pib", coupon_e4=70_000),
    _series(9, 8, 1, instrument="pib", coupon_e4=71_000),
    _series(3, 9, 0, instrument="pib", coupon_e4=83_333),
    _series(3, 11, 2, instrument="sukuk", coupon_e4=77_777, underlying="port-0"),
    _series(3, 14, 2, instrument="sukuk", coupon_e4=91_234, underlying="port-1"),
    _series(3, 16, 3, instrument="pib", coupon_e4=65_000),
    _series(9, 18, 2, instrument="sukuk", coupon_e4=88_888, underlying="port-2"),
    _series(9, 22, 4, instrument="pib", coupon_e4=60_001),
)
"""A coupon every other day of March 2021: one of them on a Sunday, one with the redemption."""
IDS = tuple(series.id for series in SERIES)
START = replace(
    two_markets.START,
    series=SERIES,
    accounts=(*two_markets.START.accounts, Account(id="mof/own", owner="mof")),
    balances=(
        *(item for item in two_markets.START.balances if item.asset == "PKR"),
        *(
            OpeningBalance(account=f"{holder}/main", asset=id_, amount=(12 - place) * UNIT)
            for holder in HOLDERS
            for place, id_ in enumerate(IDS)
        ),
    ),
    policies=Policies(programme_cap_cents=10**12),
)
assert all(series.rules == Rules() for series in SERIES)


class RecordDates(TwoMarkets):
    """The real and the reference ledger, driven through a dozen business days with coupons."""

    def __init__(self) -> None:
        self.traced = TracedDesk(START)
        super().__init__(START, self.traced)

    def series(self, stream: Stream, days: int = 1) -> str:
        """Draw a series, usually one that pays a coupon in ``days`` to two business days."""
        first = next_day(self.naive.s["day"] or self.naive.first_day)
        soon = {first, next_day(first)} if days == 1 else {next_day(first)}
        known = self.naive.series.items()
        due = [id_ for id_, terms in known if soon & {pays_on(day) for day in terms["coupons"]}]
        return stream.pick(due if due and stream.below(6) else IDS)

    def coupon(self, stream: Stream) -> tuple[str, int]:
        """Draw a series, and return it with the number of its next unpaid coupon."""
        id_ = stream.pick(IDS)
        dates = self.naive.series[id_]["coupons"]
        first = sum(pays_on(day) < self.naive.first_day for day in dates)
        over = [c for (name, _), c in self.naive.s["coupons"].items() if name == id_ and c["over"]]
        return id_, first + len(over) + 1


def _face(both: RecordDates, stream: Stream) -> dict[str, Any]:
    return money(UNIT * (1 + stream.below(4)), both.series(stream))


def _propose(both: RecordDates, stream: Stream) -> Act:
    seller = stream.pick(HOLDERS)
    buyer = stream.pick([holder for holder in HOLDERS if holder != seller])
    ends = {"source": f"{seller}/main", "target": f"{buyer}/main"}
    back = {"source": f"{buyer}/main", "target": f"{seller}/main"}
    wait = stream.pick((20_000, 10**9, 10**9, 10**9))
    fields = {
        "id": f"d{both.acts}", "counterparty": buyer, "deadline_us": both.desk.time_us + wait,
        "delivery": ends | {"amount": _face(both, stream)},
        "payment": back | {"amount": money(stream.pick((1, UNIT, 3 * UNIT)))},
    }  # fmt: skip
    if not stream.below(4):
        today = both.naive.s["day"] or both.naive.first_day
        fields["settlement_date"] = today + datetime.timedelta(days=stream.below(4))
    return seller, "DVP_PROPOSE", (), fields


def _advance_trade(both: RecordDates, stream: Stream) -> Act:
    """Accept, settle or cancel a trade; accepting is likeliest, so that trades stay pending."""
    dvps = both.naive.s["dvps"]
    kind = stream.pick((*("DVP_ACCEPT",) * 5, *("DVP_SETTLE",) * 2, "DVP_CANCEL"))
    wanted = "PROPOSED" if kind == "DVP_ACCEPT" else "ACCEPTED"
    live = [id_ for id_, dvp in dvps.items() if dvp["status"] == wanted]
    id_ = stream.pick(live or ["none"])
    return dvps[id_]["counterparty"] if live else "dealer-1", kind, (), {"id": id_}


def _transfer(both: RecordDates, stream: Stream) -> Act:
    source, target = stream.pick(HOLDERS), stream.pick((*HOLDERS, "mof"))
    place = "own" if target == "mof" else "main"
    fields = {
        "source": f"{source}/main",
        "target": f"{target}/{place}",
        "amount": _face(both, stream),
    }
    if not stream.below(6):  # the sender runs out of cash
        fields["amount"] = money(both.naive.held(f"{source}/main", "PKR")[0] or 1)
    return source, "TRANSFER", (), fields


def _order(both: RecordDates, stream: Stream) -> Act:
    account = f"{stream.pick(HOLDERS)}/main"
    order = stream.pick(("o1", "o2", "o3"))
    freezes = both.naive.s["freezes"]
    if freezes and not stream.below(3):
        account, asset, by, order, amount = stream.pick(freezes)
        return by, "UNFREEZE", (), {"account": account, "amount": money(amount, asset),
                                    "order": order}  # fmt: skip
    if not stream.below(3):
        fields = {"source": account, "target": f"{stream.pick(HOLDERS)}/main", "order": order}
        fields |= {"amount": _face(both, stream), "with_coupons": bool(stream.below(2))}
        return "pvara", "FORCED_TRANSFER", ("sbp",), fields
    fields = {"account": account, "order": order, "amount": _face(both, stream)}
    return stream.pick(("pvara", "sbp")), "FREEZE", (), fields


def _restrict(both: RecordDates, stream: Stream) -> Act:
    """Freeze or release an entire account or party, or bar or readmit a party."""
    held, barred = both.naive.s["held"], both.naive.s["barred"]
    if held and stream.below(4):
        (kind, id_), by, order = stream.pick(held)
        return by, "UNFREEZE", (), {kind: id_, "order": order}
    holder = stream.pick(HOLDERS)
    if not stream.below(4):
        kind = "PARTY_READMIT" if barred else "PARTY_BAR"
        return "pvara", kind, (), {"party": next(iter(barred), holder), "order": "o4"}
    what = stream.pick(({"party": holder}, {"account": f"{holder}/main"}))
    return stream.pick(("pvara", "sbp")), "FREEZE", (), what | {"order": stream.pick(("o1", "o2"))}


def _open(both: RecordDates, stream: Stream) -> Act:
    fields = {"id": f"a{both.acts}", "series": both.series(stream, 2), "target": 8 * UNIT}
    return "sbp", "AUCTION_OPEN", (), fields


def _bid(both: RecordDates, stream: Stream) -> Act:
    dealer = stream.pick(("dealer-1", "dealer-2"))
    place = {"cash_account": f"{dealer}/main", "securities_account": f"{dealer}/main"}
    fields = {"auction": both.one(stream, "OPEN"), "reference": both.acts, "price_e4": 1_000_000}
    return dealer, "BID", (), fields | place | {"amount": UNIT * (1 + stream.below(3))}


def _close(both: RecordDates, stream: Stream) -> Act:
    id_ = both.one(stream, "OPEN")
    bids = both.naive.s["auctions"].get(id_, {"bids": []})["bids"]
    amount = min(8 * UNIT, sum(bid["amount"] for bid in bids))
    return "sbp", "AUCTION_CLOSE", (), {"auction": id_, "cutoff_e4": 1_000_000, "amount": amount}


def _coupon(both: RecordDates, stream: Stream) -> Act:
    series, number = both.coupon(stream)
    if (series, number) not in both.naive.s["coupons"]:
        return "sbp", "COUPON_DECLARE", (), {"series": series, "number": number}
    fields = {"series": series, "number": number, "limit": stream.pick((1, 2, None))}
    return "sbp", "COUPON_PAY", (), fields


def _redeem(both: RecordDates, stream: Stream) -> Act:
    return "sbp", "REDEEM", (), {"series": "pib-09", "limit": stream.pick((None, 1))}


def _cancel(both: RecordDates, stream: Stream) -> Act:
    """Cancel securities, usually ones that the ministry holds."""
    fields = {"account": stream.pick(("mof/own", "mof/own", "mof/own", "dealer-1/main"))}
    came = [
        id_
        for (account, id_), parts in both.naive.s["balances"].items()
        if account == "mof/own" and id_ != "PKR" and parts[0]
    ]
    amount = money(UNIT * (1 + stream.below(3)), stream.pick(came or IDS))
    return "mof", "SECURITIES_CANCEL", ("sbp",), fields | {"amount": amount}


def _pause(both: RecordDates, stream: Stream) -> Act:
    return "mof", "UNPAUSE" if both.naive.s["paused"] else "PAUSE", ("sbp",), {}


def _rate(both: RecordDates, stream: Stream) -> Act:
    day = both.naive.s["day"] or both.naive.first_day
    return "sbp", "FX_FIX", (), {"date": day, "rate_e4": 1_570_000 + stream.below(9)}


RecordDates.makers = TwoMarkets.makers | {
    "propose": _propose, "go on": _advance_trade,
    "transfer": _transfer, "order": _order, "open": _open,
    "bid": _bid, "close": _close, "coupon": _coupon, "redeem": _redeem, "pause": _pause,
    "rates": _rate, "whole": _restrict, "cancel": _cancel,
}  # fmt: skip
RecordDates.kinds = (
    *("propose",) * 10, *("go on",) * 16, *("transfer",) * 4, *("order",) * 5, *("open",) * 4,
    *("bid",) * 7, *("close",) * 4, *("allot",) * 5, *("settle",) * 3, *("coupon",) * 12,
    *("next day",) * 2, *("rates",) * 3, *("whole",) * 2, *("redeem",) * 3, "pause", "cancel",
)  # fmt: skip


def walk(seed: int, count: int) -> RecordDates:
    """Run ``count`` random transactions, one per block, and then check the trace."""
    both, stream = RecordDates(), Stream(seed, "walk")
    for _ in range(count):
        both.block([both.act(stream)], 1 + stream.below(2_000))
    for check in JUDGES:
        result = both.traced.verdict(check)
        assert result.ok, result.detail
    return both
