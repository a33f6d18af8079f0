"""Every key of ``[expect]``, and a bound on every figure, fails for the reason that it names.

All runs have the same expectations. The healthy run meets them, and each other run has one mishap
that must fail the gates listed for it.
"""

import re
from functools import cache
from typing import Final, NamedTuple

import pytest
from msgspec.structs import replace

from chainsim.checks.base import CheckResult, Finding
from chainsim.checks.money.dvp import HALF, STRANDED
from chainsim.results.figures.formulas import measure_all
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.expectations import Facts, evaluate
from chainsim.results.values.summary import ExpectationLine
from chainsim.runs.build import build
from chainsim.runs.follow_ups.baseline import shared_baseline
from scenarios.tables.expect_spec import Expect
from scenarios.tables.metrics import METRICS, PROGRAMME_PEAKS
from tests.options import load, load_text
from tests.properties.sales import auction
from tests.simulation.markets import market_day

pytestmark = pytest.mark.usefixtures("shared_runs")

MARKET: Final = """
schema = 6
name = "gates"
duration = "36h"
ends_with_work = true
validators = [
  { id = "v0", city = "a", owner = "North" }, { id = "v1", city = "b" },
  { id = "v2", city = "c" }, { id = "v3", city = "d" },
]
observers = [{ id = "auditor", city = "a", light = true, watch = ["alder", "alder/a"] }]
calendar = { start = 2027-03-15, day = "24h", hours = "09:00-16:00" }
consensus = { signatures = "fast", checkpoint_interval = 2 }
network.latency = { kind = "constant", value = "5ms" }
reliability.city = { mtbf = "1y", mttr = "8h" }

[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "treasury", role = "ministry" }, { id = "cb", role = "central-bank" },
  { id = "alder", role = "bank" }, { id = "birch", role = "bank" },
]
accounts = [
  { id = "treasury/a", owner = "treasury", balance = ["5000.00 EUR"] },
  { id = "alder/a", owner = "alder", balance = ["5000.00 EUR", "3000.00 EUR BOND"] },
  { id = "birch/a", owner = "birch", balance = ["5000.00 EUR"] },
]

[[genesis.series]]
id = "BOND"
instrument = "bond"
issue_date = 2026-03-15
maturity_date = 2031-03-15
coupon = 6
denomination = "1000.00 EUR"
issuer_account = "treasury/a"

[[workload]]
kind = "days"
start = "0s"

[[workload]]
kind = "coupons"
start = "0s"
declare_after = "9h"
pay_after = "14h"
redeem_after = "15h"

[[workload]]
kind = "script"

[[workload.steps]]
at = "12h"
from = "alder"
tx = "DVP_PROPOSE"
body.id = "t"
body.counterparty = "birch"
body.deadline = "770m"
body.delivery = { source = "alder/a", target = "birch/a", amount = "1000.00 EUR BOND" }
body.payment = { source = "birch/a", target = "alder/a", amount = "990.00 EUR" }

[[workload.steps]]
at = "750m"
from = "birch"
tx = "DVP_MATCH"
body.id = "t"
expect_code = "OK"

[[workload.steps]]
at = "15h"
from = "alder"
tx = "TRANSFER"
body = { source = "alder/a", target = "birch/a", amount = "10.00 EUR" }

[expect]
within = "1s"
min_height = 7
max_view_changes = 0
finality_p99 = "1s"
culprits = []
sometimes = ["checkpoint"]
halt_alone_never = ["owner"]
fork_alone_never = ["city"]
beside = "undisturbed"
refusals = "named"
obligations = "on-time"
receipts = [{ tx = "TRANSFER", count = 1 }]
balance = [{ account = "birch/a", amount = "4020.00 EUR" }]
"""

BOUNDS: Final = {
    # figure: (a bound that the healthy run meets, the mishap that breaks it)
    "transactions_offered": (">= 7", "no work"),
    "transactions_submitted": (">= 7", "payer stays down"),
    "transactions_final": (">= 7", "quorum stays down"),
    "transactions_failed": ("== 0", "overdraft"),
    "transactions_open": ("== 0", "quorum stays down"),
    "transactions_in_outages": ("== 0", "outage"),
    "transactions_never_sent": ("== 0", "payer stays down"),
    "transactions_held": ("== 0", "payer stays down"),
    "finality_p50": ("< 1s", "slow links"),
    "finality_p99": ("< 1s", "outage"),
    "finality_max": ("< 1s", "outage"),
    "finality_mean": ("< 1s", "outage"),
    "longest_wait": ("< 1s", "payer stays down"),
    "submit_to_final_p50": ("< 1s", "slow links"),
    "submit_to_final_p99": ("< 1s", "payer stays down"),
    "offered_rate": (">= 1/h", "sparse work"),
    "sent_rate": (">= 1/h", "payer stays down"),
    "final_rate": (">= 1/h", "quorum stays down"),
    "main_offered_rate": (">= 1/h", "sparse work"),
    "main_final_rate": (">= 1/h", "quorum stays down"),
    "throughput": (">= 1/h", "quorum stays down"),
    "uptime_ppm": ("== 1000000", "outage"),
    "time_down": ("== 0s", "outage"),
    "time_slow": ("== 0s", "overload"),
    "time_no_quorum": ("== 0s", "outage"),
    "availability_ppm": ("== 1000000", "overload"),
    "longest_recovery": ("<= 2h", "outage"),
    "recovery_target": ("== 2h", "no work"),
    "payments_missed_close": ("== 0", "outage"),
    "final_by_value_date_ppm": ("== 1000000", "late transfer"),
    "late_coupon_days": ("== 0", "outage"),
    "obligations_unpaid": ("== 0", "quorum stays down"),
    "obligations_failed": ("== 0", "buyer is away"),
    "obligations_late": ("== 0", "outage"),
    "obligations_delayed": ("== 0", "leader crash"),
    "obligation_delay_max": ("< 1s", "outage"),
    "value_held_up": ("== 0.00 EUR", "leader crash"),
    "mean_delay": ("< 1s", "outage"),
    "value_unsettled": ("== 0.00 EUR", "overdraft"),
    "value_failed_or_late": ("== 0.00 EUR", "outage"),
    "value_failed": ("== 0.00 EUR", "buyer is away"),
    "value_late": ("< 10.00 EUR", "late transfer"),
    "value_on_others": ("== 0.00 EUR", "outage"),
    "extra_liquidity": ("== 0.00 EUR", "seller pays before any income"),
    "dvp_settled": ("== 1", "buyer is away"),
    "reverted_blocks": ("== 0", "fork"),
    "half_settled_dvps": ("== 0", "broken ledger"),
    "stranded_reservations": ("== 0", "broken ledger"),
    "unlicensed_acts": ("== 0", "broken ledger"),
    "height": (">= 7", "quorum stays down"),
    "virtual_time": ("< 25h", "quorum stays down"),
    "view": ("== 0", "leader crash"),
    "view_changes": ("== 0", "leader crash"),
    "view_changes_attempted": ("== 0", "leader crash"),
    "messages_sent": ("> 100", "no work"),
    "messages_delivered": ("> 100", "no work"),
    "messages_dropped": ("== 0", "outage"),
    "receipts_proven": ("> 0", "auditor stays down"),
    "balances_proven": ("> 0", "auditor stays down"),
    "proven_height": ("> 0", "auditor stays down"),
    "beside_throughput_ppm": (">= 900000", "quorum stays down"),
    "beside_finality_p50_ppm": ("<= 2000000", "slow links"),
    "beside_finality_p99_ppm": ("<= 2000000", "outage"),
}

LIQUIDITY_BOUNDS: Final = {
    # figure: (its limit in a market with credit, the urgent payment that breaks it)
    "overnight_credit": ("0.00 EUR", "6500.00 EUR"),
    "urgent_unsettled": ("0.00 EUR", "9000.00 EUR"),
    "urgent_delay": ("1s", "9000.00 EUR"),
}

LOAD_BOUNDS: Final = {
    # figure: a bound that a load of 50 requests a second meets, unless the CPUs are slow
    "load_throughput": ">= 50/s",
    "load_p50": "< 300ms",
    "load_p95": "< 500ms",
    "load_p99": "< 500ms",
}


class Gate(NamedTuple):
    """A key's line, the mishap that fails it, and a pattern for the start of its result."""

    line: str
    mishap: str
    got: str


KEYS: Final = {
    "safety": Gate("safety", "fork", "violated"),
    "checks": Gate("safety", "broken rule of the user", "violated"),
    "liveness": Gate("liveness", "quorum stays down", "stalls"),
    "within": Gate("liveness", "leader crash", "stalls"),
    "min_height": Gate("min_height", "quorum stays down", "4"),
    "max_view_changes": Gate("max_view_changes", "leader crash", "1"),
    "finality_p99": Gate("finality_p99", "outage", "4 h"),
    "culprits": Gate("culprits", "fork", "v0"),
    "sometimes": Gate("sometimes", "no work", "no checkpoint"),
    "halt_alone_never": Gate("halt_alone_never owner", "concentration", "2 of North"),
    "fork_alone_never": Gate("fork_alone_never city", "concentration", "2 in a"),
    "max_downtime_per_year": Gate("max_downtime_per_year", "concentration", ".* from city a"),
    "beside": Gate("metric beside_throughput_ppm", "quorum stays down", r"\d{6}$"),
    "receipts": Gate("receipts TRANSFER OK", "overdraft", "0"),
    "balance": Gate("balance birch/a", "overdraft", "4010.00 EUR"),
    "metric": Gate("metric transactions_failed", "overdraft", "1"),
    "refusals": Gate("workload[2] TRANSFER of alder", "overdraft", "E_FREE_BAL"),
    "obligations": Gate(
        "obligations", "outage", "2 late; first: coupon of 90.00 EUR from treasury/a to alder/a"
    ),
}


def down(nodes: str, start: str, end: str = "") -> str:
    until = f', until="{end}"' if end else ""
    return f'faults=[{{kind="crash", nodes={nodes.split()}, at="{start}"{until}}}]'


DOWNTIME: Final = "expect.max_downtime_per_year=1h"
"""This gate simulates failovers, so only two runs have it."""
EQUIVOCATOR: Final = (
    '{kind="byzantine", node="v0", behaviour="equivocate", groups=[["v1", "v2"], ["v1", "v3"]]}'
)
ACCOMPLICE: Final = '{kind="byzantine", node="v1", behaviour="accomplice"}'
MISHAPS: Final = {
    "healthy": (DOWNTIME,),
    "broken rule of the user": ('expect.checks=["tests.own_checks:Never"]',),
    "no work": ("workload=[]", 'calendar={day="20s"}', "duration=1s"),
    "sparse work": ('workload=[{kind="days", start="0s"}]', "calendar.hours=00:00-23:00"),
    "outage": (down("v2 v3", "13h", "18h"),),
    "late transfer": (down("v2 v3", "870m", "17h"),),
    "quorum stays down": (down("v2 v3", "13h"),),
    "leader crash": (down("v0", "839m"),),
    "payer stays down": (down("alder", "9h"),),
    "buyer is away": (down("birch", "9h", "13h"),),
    "seller pays before any income": (down("birch", "9h", "13h"), "workload[2].steps[2].at=810m"),
    "auditor stays down": (down("auditor", "0s"),),
    "overdraft": ('workload[2].steps[2].body.amount="9000.00 EUR"',),
    "slow links": ('faults=[{kind="link", from=["v0", "v1", "v2"], latency="400ms", at="0s"}]',),
    "overload": (
        'workload=[{kind="requests", arrivals="even", rate="10/s", start="9h", stop="32403s"}]',
        "cpu.execute=300ms",
        "consensus.block_max_txs=1",
    ),
    "fork": (
        f"faults=[{EQUIVOCATOR}, {ACCOMPLICE}]",
        'workload=[{kind="transfers", arrivals="even", rate="20/s", start="1s", stop="2s"}]',
        "calendar={}",
        "duration=3s",
        "expect.safety=ignore",  # the loader refuses two Byzantine validators otherwise
    ),
    "concentration": (
        *("validators[1].owner=North", "validators[1].city=a"),
        *("workload=[]", DOWNTIME),
    ),
}


def bound(name: str) -> str:
    op, value = BOUNDS[name][0].split(maxsplit=1)
    written = value if value.isdigit() else f'"{value}"'
    return f'{{ name = "{name}", op = "{op}", value = {written} }}'


SCENARIO: Final = f"{MARKET}metric = [{', '.join(map(bound, BOUNDS))}]\n"


@cache
def run(mishap: str) -> RunResult:
    scenario = load_text(SCENARIO, overrides=MISHAPS[mishap])
    expect = replace(scenario.expect, safety="holds")
    return build(replace(scenario, expect=expect), memoise=True).run(baseline=shared_baseline)


def of_broken_ledger() -> tuple[ExpectationLine, ...]:
    """No fault makes an honest ledger break its rules, so the checks' findings are given."""
    findings = {"delivery-versus-payment": (HALF, STRANDED), "authority": ("",)}
    checks = tuple(
        CheckResult(name, "money", False, "", tuple(Finding(1, "v0", 1, "", it) for it in kinds))
        for name, kinds in findings.items()
    )
    figures = measure_all(replace(run("healthy").measures.tables, checks=checks))
    facts = Facts(
        checks=checks,
        figures=figures,
        receipts=(),
        submissions=(),
        committees=(),
        balance=lambda *_: 0,
    )
    scenario = load_text(SCENARIO)
    return evaluate(replace(scenario, expect=Expect(metric=scenario.expect.metric)), facts)


@cache
def lines(mishap: str) -> dict[str, ExpectationLine]:
    rows = of_broken_ledger() if mishap == "broken ledger" else run(mishap).expectations
    return {line.name: line for line in rows}


def test_every_key_and_every_figure_has_a_mishap_that_fails_it() -> None:
    # The other keys fail no run: they record a change by hand, or what a test saw.
    # ``specification`` and ``true_results`` add to the checks, which safety and liveness judge.
    others = "changed_by_hand", "states_recovery", "failed_invariants", "invariant_failed_at"
    others += "specification", "true_results"
    assert {*KEYS, *others} == set(Expect.__struct_fields__)
    # An escape needs an authority, so test_escapes.py has the bound that it breaks.
    # A shortfall needs a vault, so test_shortfall_stories.py has its bound.
    # The use of a cap needs tokens, so test_programme_history.py has its bound.
    # The other peaks of the tokens have theirs in test_share_abroad.py and test_market_values.py.
    elsewhere = "value_escaped", "lowest_share_backed_ppm", *PROGRAMME_PEAKS
    assert {*BOUNDS, *LIQUIDITY_BOUNDS, *LOAD_BOUNDS, *elsewhere} == set(METRICS)


@pytest.mark.slow
@pytest.mark.parametrize("name", LIQUIDITY_BOUNDS)
def test_bound_on_credit_or_urgent_payments_fails_for_a_large_payment(name: str) -> None:
    limit, large = LIQUIDITY_BOUNDS[name]
    market = MARKET.partition("[expect]")[0].replace('"TRANSFER"', '"PAYMENT_QUEUE"')
    market += '[[workload]]\nkind = "intraday-credit"\nhaircut = 10\n'
    gate = f'expect.metric=[{{name="{name}", op="<=", value="{limit}"}}]'
    body = "workload[2].steps[2].body"
    for amount, is_met in (("10.00 EUR", True), (large, False)):
        settings = [gate, f"{body}.urgent=true", f'{body}.amount="{amount}"']
        rows = build(load_text(market, overrides=settings)).run().expectations
        [line] = [row for row in rows if row.name == f"metric {name}"]
        assert line.ok == is_met, line.got
        assert line.got != "nothing measured"


@pytest.mark.slow
@pytest.mark.parametrize(("execute", "is_met"), [("1ms", True), ("40ms", False)])
def test_bounds_on_a_steady_load_fail_under_overload(execute: str, is_met: bool) -> None:
    limits = (f"--limit={name} {bound}" for name, bound in LOAD_BOUNDS.items())
    settings = ["--rate=50", "--duration=2s", f"cpu.execute={execute}", *limits]
    rows = {row.name: row for row in build(load("quick", settings)).run().expectations}
    assert [rows[f"metric {name}"].ok for name in LOAD_BOUNDS] == [is_met] * len(LOAD_BOUNDS)


@pytest.mark.slow
def test_healthy_run_meets_every_gate_and_each_line_says_what_it_covered() -> None:
    healthy = lines("healthy").values()
    assert {line.name: line.got for line in healthy if not (line.ok and line.asked)} == {}
    assert [line.subject for line in healthy if not line.covered] == ["step"]


@pytest.mark.slow
@pytest.mark.parametrize("key", KEYS)
def test_key_fails_for_the_reason_that_it_names(key: str) -> None:
    name, mishap, got = KEYS[key]
    line = lines(mishap)[name]
    assert not line.ok
    assert re.match(got, line.got), line.got
    assert run(mishap).exit_code


@pytest.mark.slow
@pytest.mark.parametrize("name", BOUNDS)
def test_bound_on_a_figure_fails_for_the_reason_that_it_names(name: str) -> None:
    line = lines(BOUNDS[name][1])[f"metric {name}"]
    assert not line.ok, line.got
    assert line.got != "nothing measured"


@pytest.mark.slow
def test_on_time_fails_for_a_late_transfer_as_the_share_by_value_date_does() -> None:
    line = lines("late transfer")["obligations"]
    assert (line.ok, line.covered) == (False, "3 settlements, 1 late")
    assert (
        line.got
        == "1 late; first: transfer of 10.00 EUR from alder/a to birch/a, due 2027-03-15 16:00"
    )
    assert lines("late transfer")["metric final_by_value_date_ppm"].covered == (
        "3 settlements, 1 late"
    )


@pytest.mark.slow
def test_lines_name_the_transactions_that_they_leave_out() -> None:
    absent = lines("payer stays down")
    assert absent["finality_p99"].ok
    left_out = "2 of the daily routine or 3 never sent or given up"
    assert absent["finality_p99"].covered.startswith(f"2 transactions, but not {left_out};")
    assert "on 4 transactions, but not 3 unsent" in absent["liveness"].covered


@pytest.mark.slow
def test_unpaid_coupon_makes_the_delays_of_obligations_lower_bounds() -> None:
    stalled = lines("quorum stays down")
    delay, days = stalled["metric obligation_delay_max"], stalled["metric late_coupon_days"]
    assert (delay.ok, delay.got[:8], days.got) == (False, "at least", "at least 1")


SMALL: Final = """
schema = 6
name = "small"
calendar.day = "20s"
duration = "3s"
validators = 4
consensus.signatures = "fast"
genesis.include = "none"
genesis.currencies = ["EUR"]
genesis.parties = [{ id = "alder", role = "bank" }, { id = "birch", role = "bank" }]
genesis.accounts = [
  { id = "alder/a", owner = "alder", balance = ["50.00 EUR"] }, { id = "birch/a", owner = "birch" },
]
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "alder"
tx = "TRANSFER"
body = { source = "alder/a", target = "birch/a", amount = "10.00 EUR" }
"""


def last_line(*settings: str) -> ExpectationLine:
    return build(load_text(SMALL, overrides=settings)).run().expectations[-1]


@pytest.mark.slow
@pytest.mark.parametrize(("sender", "ok"), [("birch", True), ("adler", False)])
def test_limit_on_the_receipts_of_a_misspelt_sender_fails(sender: str, ok: bool) -> None:
    line = last_line(f'expect.receipts=[{{tx="TRANSFER", sender="{sender}", max=0}}]')
    assert (line.ok, 'did you mean "alder"' in line.got) == (ok, not ok)


def test_balance_is_that_of_the_agreed_chain_when_all_validators_are_down() -> None:
    balance = 'expect.balance=[{account="alder/a", amount="0.00 EUR"}]'
    line = last_line(down("v0 v1 v2 v3", "2s"), balance)
    assert (line.ok, line.got) == (False, "40.00 EUR")


def test_bound_on_the_number_of_refusals_does_not_lift_the_demand_to_name_them() -> None:
    metric = 'expect.metric=[{name="transactions_failed", op="<=", value=5}]'
    overdraft = 'workload[0].steps[0].body.amount="99.00 EUR"'
    line = last_line(overdraft, metric, "expect.refusals=named")
    assert (line.subject, line.ok) == ("refusals", False)


def test_deadline_without_any_request_fails_as_untested() -> None:
    line = last_line("workload=[]", "expect.within=1s")
    assert (line.wanted, line.ok, line.untested) == ("recovers within 1s", False, True)


def test_downtime_of_a_network_in_which_nothing_can_fail_meets_no_bound() -> None:
    line = last_line('reliability.owner={mtbf="1y", mttr="8h"}', "workload=[]", DOWNTIME)
    assert (line.ok, line.got[:16]) == (False, "nothing measured")


@pytest.mark.slow
def test_paid_does_not_count_a_losing_bid_among_the_other_settlements() -> None:
    sale = auction(("c", 90, 500), ("a", 80, 300))
    result = market_day.run(sale, duration="40h", settings=["expect.obligations=paid"])
    covered = {line.name: line.covered for line in result.expectations}
    assert "other settlement" not in covered["obligations"]
