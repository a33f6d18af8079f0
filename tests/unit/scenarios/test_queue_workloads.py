"""Workloads that use the ledger's queues, and the measures of their runs."""

import msgspec
import pytest

from chainsim.report.wording.summary.queues import queue_rows
from chainsim.results.figures.money.queues import QueueMeter
from chainsim.results.values.money.market import Liquidity, QueueLine, Queues
from nodes.ledger.succession import opening_balances
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text, resolved_toml
from scenarios.schema import Scenario
from tests.unit.ledger.queue_market import START, A, B, C, Market
from tests.unit.scenarios.bare_market import receipts_of

TRANSFERS = 'kind = "transfers"\nlargest = "90000000000.00 PKR"\n'
TRADES = 'kind = "dvp"\nseries = "PIB-5Y-05MAR2024"\nbetween = ["bank-a", "bank-b"]\n'


def scenario(workload: str) -> Scenario:
    return load_text(f"""
        schema = 6
        name = "own"
        duration = "20s"
        validators = 4
        genesis.include = "market"
        [[workload]]
        rate = "4/s"
        stop = "6s"
        {workload}
    """)


def outcomes(workload: str) -> set[tuple[str, str]]:
    return {(receipt.type, receipt.code) for receipt in receipts_of(scenario(workload))}


def test_unfunded_transfers_are_refused_unless_they_are_queued() -> None:
    assert ("TRANSFER", "E_FREE_BAL") in outcomes(TRANSFERS)
    assert outcomes(TRANSFERS + "queue = true") == {("PAYMENT_QUEUE", "OK")}


def test_deadline_of_a_queued_transfer_counts_from_its_sending() -> None:
    first, *_ = receipts_of(
        scenario(TRANSFERS + 'arrivals = "even"\nqueue = true\ndeadline = "2s"')
    )
    assert dict(first.data)["deadline_us"] == "3000000"
    with pytest.raises(ScenarioErrors, match="set queue = true"):
        scenario(TRANSFERS + 'deadline = "2s"')


def test_queued_trades_are_matched_or_cancelled() -> None:
    found = outcomes(TRADES + "queue = true\ncancel_one_in = 3")
    assert found == {("DVP_PROPOSE", "OK"), ("DVP_MATCH", "OK"), ("DVP_CANCEL", "OK")}


def test_resolved_toml_omits_the_queue_field_if_it_is_not_set() -> None:
    assert "\nqueue =" not in resolved_toml(scenario(TRANSFERS))


def test_queue_figures_count_outcomes_waits_and_the_largest_net_debits() -> None:
    desk = Market()
    meter = QueueMeter(opening_balances(START))
    assert meter.result() is msgspec.UNSET
    desk.gridlock()  # C is 20 down, A 10 up
    desk.pay(A, C, 25)  # A is 15 down
    desk.pay(C, A, 25)  # back to 20, which is no new low
    desk.pay(A, B, 999, deadline_us=desk.time_us + 1_000)
    desk.pay(B, A, 999)
    desk.match("t", A, B, 999)
    desk.ok(A, "DVP_CANCEL", id="t")
    for receipt in (*desk.receipts, *desk.system_receipts):
        meter.add(receipt)
    queues = meter.result()
    assert isinstance(queues, Queues)
    assert queues.liquidity == {"PKR": Liquidity(settled=290, used=35, offsets=1)}
    assert queues.payments == QueueLine(
        entered=7,
        settled=5,
        cancelled=0,
        expired=1,
        waiting=1,
        queued_mean_us=666,
        queued_p50_us=0,
        queued_max_us=2_000,
    )
    rows = dict(queue_rows(queues, ", ", {}))
    assert rows["matched trades"] == "0 of 1 settled, 1 cancelled"
    assert rows["queue liquidity"] == "0.35 PKR to settle 2.90 PKR of queued payments (12.06 %)"
