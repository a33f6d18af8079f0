"""A hand-written summary of a coupon day with auctions and a partition."""

from chainsim.results.values.money.market import Auction, AuctionRow, Figure, Settlement
from chainsim.results.values.summary import (
    Baseline,
    CheckLine,
    ExpectationLine,
    FaultLine,
    Finality,
    Messages,
    NodeLine,
    Pace,
    RunSummary,
    Transactions,
    WatcherLine,
)


def bid(number: str, price: str, amount: str, yields: tuple[str, str]) -> AuctionRow:
    return AuctionRow(
        bid=number,
        bidder="dealer-a",
        price=price,
        amount=amount,
        allotted=amount,
        figures={
            "bid_yield_pct": Figure(ours=yields[0], published=yields[1]),
            "realised_pkr_m": Figure(ours="0.957", published="0.957"),
        },
    )


def auction(differs: bool) -> Auction:
    return Auction(
        series="PIB-3Y",
        title="51st auction",
        state="SETTLED",
        source="the State Bank of Pakistan",
        rows=(
            bid("1", "95.6713", "1.000", ("8.9934", "8.9934")),
            bid("2", "95.6574", "2000.000", ("9.0000", "9.0001" if differs else "9.0000")),
        ),
        totals={"target": "40000.000", "cut-off": "94.9435"},
    )


GOOD = RunSummary(
    scenario="coupon-day",
    title="Coupon day while Karachi is cut off",
    seed=7,
    digest="0a1b2c3d4e5f60718293",
    ok=True,
    exit_code=0,
    virtual_time_us=97_400_000,
    wall_s=6.312,
    height=212,
    views={"mof": 1, "sbp": 1},
    view_changes=1,
    messages=Messages(
        sent=48_231,
        delivered=47_110,
        dropped=1_121,
        by_type={"commit": 8_000, "pre-prepare": 1_272, "new-view": 6, "prepare": 7_000},
    ),
    transactions=Transactions(
        submitted=412, final=412, failed=1, by_code={"E_LICENCE": 1, "OK": 411}
    ),
    finality_us=Finality(p50=312_000, p99=2_412_000, max=2_900_120),
    checks=(
        CheckLine(name="agreement", kind="safety", ok=True, detail="212 heights, 2 validators"),
        CheckLine(
            name="conservation",
            kind="money",
            ok=True,
            detail="the sum of 3 assets equals what was minted less what was burned, always",
        ),
    ),
    expectations=(
        ExpectationLine(
            name="liveness",
            ok=True,
            wanted="recovers within 10s",
            got="recovers",
            subject="liveness",
        ),
        ExpectationLine(name="min_height", ok=True, wanted="at least 100", got="212"),
        ExpectationLine(name="receipts BID OK", ok=True, wanted="14", got="14"),
        ExpectationLine(
            name="workload[0].steps[0] X of a", ok=True, wanted="OK", got="OK", subject="step"
        ),
        ExpectationLine(
            name="workload[0].steps[1] X of a", ok=True, wanted="OK", got="OK", subject="step"
        ),
    ),
    misbehaviour=(),
    state_root="ab" * 32,
    settlement=Settlement(dvp={"settled": 40}, auctions=(auction(differs=False),)),
    run_dir="runs/coupon-day-7-0a1b2c3d",
    version="0.1.0",
    nodes=(
        NodeLine(id="mof", role="ministry", city="islamabad", up=True, height=212, view=1),
        NodeLine(id="sbp", role="central-bank", city="karachi", up=True, height=212, view=1),
    ),
    faults=(
        FaultLine(kind="crash", nodes=("mof",), from_us=5_000_000, until_us=15_000_000),
        FaultLine(
            kind="partition",
            nodes=("mof", "sbp", "bank-a"),
            from_us=50_000_000,
            index=1,
            groups=(("mof", "sbp"), ("bank-a",)),
        ),
        FaultLine(kind="byzantine", nodes=("sbp",), from_us=0, index=2, behaviour="silent"),
    ),
    finality_stages_us={"ordered": 120_500, "final": 900},
    watchers=(
        WatcherLine(id="auditor", height=210, receipts=12, balances=3, committee_changes=2),
        WatcherLine(id="press", height=200, receipts=1, balances=0, committee_changes=0),
    ),
    beside=Baseline(
        disturbed=Pace(
            submitted=1412,
            final=1412,
            throughput_per_hour=44_280,
            finality_us=Finality(p50=312_000, p99=2_412_000, max=2_900_120),
            view_changes=1,
        ),
        undisturbed=Pace(
            submitted=1412,
            final=1412,
            throughput_per_hour=71_390,
            finality_us=Finality(p50=104_000, p99=141_000, max=150_000),
            view_changes=0,
        ),
        digest="cd" * 32,
    ),
)
