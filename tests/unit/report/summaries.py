"""Hand-written summaries of a quiet, a stuck and a forked run."""

from msgspec.structs import replace

from chainsim.results.values.money.market import Settlement
from chainsim.results.values.summary import (
    CheckLine,
    ClientLine,
    ExpectationLine,
    FaultLine,
    Finality,
    Messages,
    MisbehaviourLine,
    NodeLine,
    RunSummary,
    Subject,
    Transactions,
)


def member(id_: str, role: str = "exchange", *, up: bool = True) -> NodeLine:
    return NodeLine(id=id_, role=role, city="karachi", up=up, height=9, view=0)


def check(name: str, kind: str, *, ok: bool = True, judged: bool = True) -> CheckLine:
    return CheckLine(name=name, kind=kind, ok=ok, detail="a digest", judged=judged)


def outcome(name: Subject, wanted: str, got: str) -> ExpectationLine:
    return ExpectationLine(
        name=name, ok=wanted in (got, "ignore"), wanted=wanted, got=got, subject=name
    )


PASSED = (
    check("agreement", "safety"),
    check("conservation", "money"),
    check("delivery-versus-payment", "money"),
    check("liveness", "liveness"),
)
QUIET = RunSummary(
    scenario="calm",
    seed=1,
    digest="ab" * 32,
    ok=True,
    exit_code=0,
    virtual_time_us=61_000_000,
    wall_s=1.0,
    height=9,
    views={},
    view_changes=0,
    messages=Messages(sent=9, delivered=9, dropped=0, by_type={}),
    transactions=Transactions(submitted=40, offered=40, final=40, failed=0, by_code={"OK": 40}),
    finality_us=Finality(p50=120_000, p99=180_000, max=240_000),
    checks=PASSED,
    expectations=(outcome("safety", "holds", "holds"), outcome("liveness", "recovers", "recovers")),
    misbehaviour=(),
    state_root="",
    settlement=Settlement(dvp={"settled": 3}),
    run_dir="",
    version="1",
    nodes=(
        member("mof", "ministry"),
        member("sbp", "central-bank"),
        member("exchange-a"),
        member("exchange-b"),
    ),
    clients=(ClientLine(id="exchange-a", offered=40, open=0, longest_us=240_000),),
    figures={"longest_wait": 240_000},
)
STUCK = replace(
    QUIET,
    ok=False,
    exit_code=4,
    transactions=Transactions(
        submitted=40, offered=40, open=28, final=12, failed=0, by_code={"OK": 12}
    ),
    checks=(
        *PASSED[:3],
        replace(PASSED[3], ok=False, categories=("laggard", "no-quorum")),
    ),
    expectations=(outcome("safety", "holds", "holds"), outcome("liveness", "recovers", "stalls")),
    faults=(FaultLine(kind="crash", nodes=("mof", "sbp"), from_us=5_000_000),),
    nodes=(member("mof", "ministry", up=False), *QUIET.nodes[1:]),
    clients=(ClientLine(id="sbp.desk", offered=40, open=28, longest_us=50_000_000),),
    settlement=Settlement(market={"longest_recovery_us": 48_000_000, "unrecovered": 1}),
    figures={"longest_wait": 50_000_000},
    at_least=("longest_wait",),
)
FORKED = replace(
    QUIET,
    ok=False,
    exit_code=3,
    checks=(replace(PASSED[0], ok=False), check("durability", "safety", ok=False), *PASSED[1:]),
    expectations=(outcome("safety", "holds", "violated"),),
    faults=(
        FaultLine(
            kind="byzantine", nodes=("exchange-a",), from_us=0, behaviour="collude", hostile=True
        ),
        FaultLine(
            kind="byzantine",
            nodes=("exchange-b",),
            from_us=0,
            index=1,
            behaviour="collude",
            hostile=True,
        ),
    ),
    misbehaviour=(MisbehaviourLine(node="exchange-a", kind="x", evidence=""),),
)
