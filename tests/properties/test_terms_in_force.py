"""In drawn markets whose coupons change, each sale pays what the ledger's own terms give.

A market has a floating-rate note and a bond whose first auction sets its coupon. The oracle
executes the run's chain again, and reads the terms from that ledger's state, not from the planner.
"""

from collections.abc import Iterator
from datetime import date, timedelta
from decimal import Decimal
from fractions import Fraction

import pytest

from chainsim.api.loading import load
from chainsim.runs.build import build
from nodes.ledger import transactions as tx
from nodes.ledger.execution import Ledger
from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.pricing import PER_100_E4, round_half_up
from nodes.ledger.instruments.schedule import ex_coupons
from nodes.ledger.store import kinds
from scenarios.support.rng import Stream
from tests.cases import sized

pytestmark = pytest.mark.slow

MONDAY, DAY_S, DAYS = date(2027, 3, 1), 10, 5
BANKS = ("north", "south")
TRADED = {"from": "north", "to": "south"}


class Market:
    """Draws a scenario in which one thing happens in each of most seconds."""

    def __init__(self, seed: int) -> None:
        self._draw = draw = Stream(seed, "terms in force")
        self._lists: list[list[dict]] = [[] for _ in range(draw.between(1, 3))]
        self._script: list[dict] = []
        self._rows: list[dict] = []
        self._workloads: list[dict] = [{"kind": "days"}]
        self._series: list[dict] = []
        self.quotes: dict[int, dict] = {}
        """The price or yield that each sale states, by its face value in cents."""
        self._unfixed = self._define_floater()
        self._define_auctioned_bond()
        for second in range(DAY_S + 2, DAYS * DAY_S - 2):
            if 1 < second % DAY_S < 9:
                self._draw_event(second)

    def document(self) -> dict:
        banks = [{"id": id_, "role": "bank", "balance": ["900m USD"]} for id_ in BANKS]
        authorities = [{"id": "dmo", "role": "ministry"}, {"id": "cb", "role": "central-bank"}]
        workloads = [{"kind": "verbs", "steps": steps} for steps in self._lists if steps]
        workloads += [{"kind": "script", "steps": self._script}] if self._script else []
        workloads += [{"kind": "log", "rows": self._rows}] if self._rows else []
        return {
            "schema": 6,
            "name": "terms",
            "duration": f"{DAYS * DAY_S}s",
            "calendar": {"start": MONDAY, "day": f"{DAY_S}s"},
            "consensus": {"signatures": "fast"},
            "genesis": {
                "include": "none",
                "currencies": ["USD"],
                "parties": authorities + banks,
                "series": self._series,
            },
            "workload": self._workloads + workloads,
        }

    def _percent(self, lowest: int, highest: int) -> Decimal:
        return Decimal(self._draw.between(100 * lowest, 100 * highest)) / 100

    def _verb(self, second: int, **fields) -> None:
        self._draw.pick(self._lists).append({"at": f"{second}s"} | fields)

    def _send(self, at: str, sender: str, type_: str, body: dict, **fields) -> None:
        self._script.append({"at": at, "from": sender, "tx": type_, "body": body} | fields)

    def _bond(self, id_: str, issued: date, **fields) -> dict:
        life = {"issue_date": issued, "maturity_date": issued.replace(year=issued.year + 3)}
        return {"id": id_, "instrument": "bond"} | life | fields

    def _define_floater(self) -> list[int]:
        """Define and issue FRN. Returns the numbers of the coupons that can be fixed."""
        draw = self._draw
        terms = {"coupon_type": "floating", "frequency": 4, "spread": self._percent(1, 2)}
        terms["day_count"] = draw.pick(("ACT/360", "ACT/365", "30/360"))
        # The first coupon is due in the next week. A holder may be ex coupon from Thursday on.
        terms["record_days"], issued = draw.pick((1, 4)), date(2026, 12, draw.between(9, 12))
        note = self._bond("FRN", issued, coupon=self._percent(1, 5), terms=terms)
        if draw.below(3):
            self._series.append(note)
        else:
            note |= {"currency": "USD", "denomination": "1 USD", "issuer_account": "dmo/cash"}
            self._send("1s", "dmo", "SERIES_DEFINE", note, cosigners=["cb"])
        self._verb(2, issue="100m USD FRN", to="north", price=self._percent(95, 105))
        return [1, 2]

    def _define_auctioned_bond(self) -> None:
        """Define NEW, and let a verb, the workload or a script hold its first auction."""
        issued = MONDAY - timedelta(days=self._draw.between(2, 25))
        self._series.append(self._bond("NEW", issued, terms={"bids": "coupon"}))
        rate, face = self._percent(3, 15), "100m USD"
        match self._draw.pick(("verb", "workload", "script")):
            case "verb":
                self._verb(4, issue=f"{face} NEW", to="north", rate=rate)
            case "workload":
                times = {"opens": "3s", "first_bid": "4s", "closes": "5s", "allots": "6s"}
                bids = [{"dealer": "north", "amount": face, "rate": rate}]
                terms = {"id": "a", "series": "NEW", "target": face, "bids": bids, "settles": "7s"}
                options = {"kind": "auction", "settlement_days": 0, "securities": "cash"}
                self._workloads.append(options | terms | times)
            case "script":
                sold, accounts = {"auction": "a", "amount": face}, ("cash", "securities")
                bid = {f"{kind}_account": "north/cash" for kind in accounts}
                opening = {"id": "a", "series": "NEW", "target": face, "settlement_days": 0}
                won = [{"dealer": "north", "reference": 1, "amount": face}]
                self._send("3s", "cb", "AUCTION_OPEN", opening)
                self._send("4s", "north", "BID", sold | bid | {"reference": 1, "rate": rate})
                self._send("5s", "cb", "AUCTION_CLOSE", sold | {"cutoff": rate})
                self._send("6s", "cb", "AUCTION_ALLOT", {"auction": "a", "allotments": won})
                self._send("7s", "cb", "AUCTION_SETTLE", {"auction": "a"})

    def _draw_event(self, second: int) -> None:
        draw = self._draw
        series = draw.pick(("FRN", "NEW"))
        quote = draw.pick(({"price": self._percent(90, 110)}, {"yield": self._percent(2, 14)}))
        match draw.pick(("rate", "rate", "fix", "reopening", "row", "sale", "sale", "sale")):
            case "rate":
                # The ledger refuses a bank's fixing, a second one, and one after the record date.
                number, sender = draw.pick(self._unfixed), draw.pick(("cb", "cb", "cb", "north"))
                body = {"series": "FRN", "number": number, "rate": self._percent(6, 14)}
                self._send(f"{second}s", sender, "RATE_FIX", body, expect_code="any")
            case "fix":
                self._verb(second, fix=series, **quote)
            case "reopening":
                price = draw.pick(({}, {"price": self._percent(90, 110)}))
                self._verb(second, issue=f"1m USD {series}", to="south", **price)
            case "row" if any(defined["id"] == series for defined in self._series):
                price = self._percent(90, 110)
                day = MONDAY + timedelta(days=second // DAY_S)
                minutes = second % DAY_S * 24 * 60 // DAY_S
                row = {"date": day, "time": f"{minutes // 60}:{minutes % 60:02}"}
                sold = self._face(series, {"price": price})
                self._rows.append(row | TRADED | {"quantity": sold, "clean_price": price})
            case _:
                quote = draw.pick(({}, {}, quote))
                is_later = second < (DAYS - 1) * DAY_S and not draw.below(3)
                settles = {"settle_at": "T+1"} if is_later else {}
                self._verb(second, sell=self._face(series, quote), **TRADED, **quote, **settles)

    def _face(self, series: str, quote: dict) -> str:
        """An amount by which the oracle recognises the sale."""
        dollars = 1_000_000 + 1_000 * len(self.quotes)
        self.quotes[100 * dollars] = quote
        return f"{dollars} USD {series}"


def clean_price_e4(ledger: Ledger, id_: str, quote: dict, day: date) -> Fraction:
    if "price" in quote:
        return Fraction(quote["price"]) * 10_000
    series = ledger.get(kinds.SERIES, id_)
    ex = ex_coupons(series, ledger.closed, day)
    return Fraction(bonds.price_at_yield_e4(series, day, int(quote["yield"] * 10_000), ex))


def paid_and_due(market: Market) -> Iterator[tuple[int, int]]:
    """Run a market, and yield the cents that each sale pays, and those that it should."""
    simulation = build(load(market.document()))
    result = simulation.run()
    assert result.ok
    ledger, time_us, current = Ledger(simulation.genesis), 0, {}
    for block in result.chain:
        time_us = ledger.execute_block(block.header.height, time_us, block.batch).time_us
        for request, receipt in zip(block.batch.requests, block.receipts, strict=True):
            assert receipt.code == "OK" or receipt.type == "RATE_FIX"
            match body := tx.decode_body(request.operation):
                case tx.AuctionAllot():
                    current["NEW"] = {"price": 100}
                case tx.PriceFixing():
                    field = "price" if body.price_e4 else "yield"
                    current[body.series] = {field: Fraction(body.price_e4 or body.yield_e4, 10_000)}
                case tx.OfferOpen():
                    id_, day = body.amount.asset, body.settlement_date
                    before = id_ in current and clean_price_e4(ledger, id_, current[id_], day)
                    # Drawn prices have two decimals. Any other is that of a yield, which stays.
                    if body.price_e4 != round_half_up(Fraction(before)):
                        assert body.price_e4 % 100 == 0
                        current[id_] = {"price": Fraction(body.price_e4, 10_000)}
                case tx.DvpPropose():
                    id_, face = body.delivery.amount.asset, body.delivery.amount.amount
                    day = body.settlement_date or ledger.reader().today()
                    series = ledger.get(kinds.SERIES, id_)
                    dirty_e4 = clean_price_e4(ledger, id_, market.quotes[face] or current[id_], day)
                    dirty_e4 += bonds.accrued_e4(
                        series, day, ex_coupons(series, ledger.closed, day)
                    )
                    yield body.payment.amount.amount, round_half_up(face * dirty_e4 / PER_100_E4)


@pytest.mark.parametrize("seed", range(sized(3, 200)))
@pytest.mark.usefixtures("without_summary_runs")
def test_each_sale_pays_what_the_ledgers_terms_give_when_it_is_agreed(seed: int) -> None:
    market = Market(seed)
    paid, due = zip(*paid_and_due(market), strict=True)
    assert len(paid) == len(market.quotes)
    assert paid == due
