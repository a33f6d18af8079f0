"""A user's attack with ``on_propose``, and the gains that the summary reports for it."""

import traceback
from collections import Counter
from decimal import Decimal

import pytest

from chainsim import Attack
from chainsim.contracts import Money
from chainsim.examples.contracts.front_running import Sandwich
from chainsim.report.wording.settlements.changes import gains_phrase
from chainsim.results.values.changes import Gain
from chainsim.runs.build import build
from consensus.errors import ReturnedValue
from scenarios.loader import load

pytestmark = pytest.mark.slow

EXAMPLES = "chainsim.examples.contracts.front_running"
ROUND_CENTS = 1_500_000
"""Five lots of 1,000,000 USD cost 100.50 in place of 100.20 on average."""
SANDWICHED = (Gain("exchange-a", "USD", ROUND_CENTS), Gain("asia-fund", "USD", -ROUND_CENTS))
ONE_ROUND = ("duration=8s", "workload[0].stop=5500ms", "expect={}", "consensus.signatures=fast")


def run(*settings: str, attack: str = ""):
    own = [f"faults[0].behaviour={__name__}:{attack}"] if attack else []
    if "consensus.protocol=raft" in settings:  # Its fault model has only crashes.
        own.append("expect.safety=ignore")
    result = build(load("front-running", [*ONE_ROUND, *settings, *own]), memoise=True).run()
    assert [check for check in result.checks if not check.ok] == []
    return result


def receipts_of(result, party):
    return [each for block in result.chain for each in block.receipts if each.client == party]


class SandwichWithoutReplies(Sandwich):
    def on_send(self, to, message):
        if message.TYPE != "reply":
            self.send(to, message)


class BuysOneLot(Attack):
    has_bought = False

    def on_propose(self, pending):
        yield from pending
        if self.contract("book").asks and not self.has_bought:
            self.has_bought = True
            yield self.call("book.buy", face=Money(1_000_000, "BOND"), price=Decimal(100))
            yield self.call("book.buy", face=Money(1_000_000, "BOND"), price=Decimal(50))


class AddsBids(Attack):
    def on_propose(self, pending):
        yield from pending
        yield from [self.call("book.buy", face=Money(100_000, "BOND"), price=80)] * 2


class PostponesOwnStep(AddsBids):
    def on_propose(self, pending):
        is_due = self.now_us > 1_400_000
        return pending if is_due else super().on_propose([])


class Waits(Attack):
    def on_propose(self, pending):
        return pending if self.now_us > 1_400_000 else []


class Censors(Attack):
    def on_propose(self, pending):
        return []


class ReturnsNothing(Attack):
    def on_propose(self, pending):
        pending.reverse()


class MisspellsArgument(Attack):
    def on_propose(self, pending):
        yield self.call("book.cancel", numbr=1)


@pytest.mark.parametrize("protocol", ["pbft", "raft"])
def test_sandwich_moves_the_price_difference_from_the_fund_to_the_leader(protocol):
    assert run(f"consensus.protocol={protocol}").changes.gains == SANDWICHED


def test_the_leaders_trades_are_settlements_and_hold_nothing_up():
    result = run()
    assert result.money.count("on_time") == 6  # It buys five lots, and sells them at once.
    assert result.metrics["value_held_up"] == 0


def test_on_propose_combines_with_on_send_and_the_summary_names_both_parties():
    result = run(attack="SandwichWithoutReplies")
    assert gains_phrase(result.changes) == (
        "against the run without faults, exchange-a gained 15,000.00 USD "
        "and asia-fund lost 15,000.00 USD"
    )
    assert result.faults[0].deeds[0].counts.keys() == {"changed", "withheld"}


def test_validator_that_may_not_lead_gains_nothing():
    assert run('consensus.leaders=["ministry", "central-bank"]').changes.gains == ()


def test_postponed_bid_pays_the_leader_in_the_next_batch():
    batches = (
        "contracts.book.operator=central-bank",
        f"workload[0].flow={EXAMPLES}:rounds_in_batches",
    )
    result = run(*batches, f"faults[0].behaviour={EXAMPLES}:Postpone", "workload[0].stop=6500ms")
    # The first batch clears at 100.45, and the second at 100.50.
    assert result.changes.gains == (
        Gain("exchange-a", "USD", 250_000),
        Gain("asia-fund", "USD", -250_000),
    )


def test_gains_value_bonds_at_their_current_price_and_count_reserved_cash_as_held():
    result = run("genesis.series[0].price=102", "workload[0].stop=3500ms", attack="BuysOneLot")
    assert result.changes.gains == (
        Gain("exchange-a", "USD", 2_000_000),
        Gain("bank-a", "USD", -2_000_000),
    )


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_added_calls_share_their_numbers_with_a_client_that_restarts(protocol):
    call = "book.buy(face='100k USD BOND', price=70)"
    steps = ", ".join(f'{{at="{at}s", call="{call}", by="exchange-a"}}' for at in (1, 2, 4, 5))
    faults = (
        f'{{kind="byzantine", node="exchange-a", behaviour="{__name__}:AddsBids"}}, '
        '{kind="crash", node="exchange-a.desk", at="2300ms", for="1500ms"}'
    )
    result = run(f"consensus.protocol={protocol}", f"steps=[{steps}]", f"faults=[{faults}]")
    receipts = receipts_of(result, "exchange-a")
    assert len(receipts) > 6
    assert {receipt.code for receipt in receipts} == {"OK"}
    assert sorted(receipt.number for receipt in receipts) == list(range(1, len(receipts) + 1))


def test_added_calls_never_push_an_open_request_of_the_client_out_of_its_window():
    step = """{at="1s", call="book.buy(face='100k USD BOND', price=70)", by="exchange-a"}"""
    settings = f"steps=[{step}]", "genesis.policies.request_window=4", "workload[0].stop=1200ms"
    receipts = receipts_of(run(*settings, attack="PostponesOwnStep"), "exchange-a")
    assert [receipt.number for receipt in receipts] == [2, 3, 4, 1]
    assert {receipt.code for receipt in receipts} == {"OK"}


def test_added_calls_never_exceed_the_size_of_a_block():
    result = run("consensus.block_max_txs=2", "workload[0].stop=2s", attack="AddsBids")
    assert Counter(len(block.receipts) for block in result.chain) == {2: 2}


@pytest.mark.parametrize("protocol", ["pbft", "raft"])
def test_postponed_request_is_pending_again_without_a_change_of_leader(protocol):
    result = run(f"consensus.protocol={protocol}", "workload[0].stop=1200ms", attack="Waits")
    (block,) = [block for block in result.chain if block.receipts]
    assert 1_400_000 < block.header.time_us < 1_700_000


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_leader_that_postpones_everything_is_passed_over(protocol):
    result = run(f"consensus.protocol={protocol}", "workload[0].stop=1200ms", attack="Censors")
    assert sum(len(block.receipts) for block in result.chain) == 1


def test_hook_that_returns_nothing_is_an_error():
    with pytest.raises(ReturnedValue):
        run(attack="ReturnsNothing")


def test_wrong_argument_of_an_added_call_raises_at_the_line_of_the_attack():
    with pytest.raises(TypeError, match="numbr") as caught:
        run(attack="MisspellsArgument")
    assert "on_propose" in [frame.name for frame in traceback.extract_tb(caught.tb)]


def test_the_example_passes_on_a_bid_for_another_asset():
    step = """{at="4s", call="book.buy(face='1m USD', price=101)", by="bank-b"}"""
    codes = Counter(each.code for each in receipts_of(run(f"steps=[{step}]"), "bank-b"))
    assert codes["E_CONTRACT"] == 1


def test_the_example_postpones_no_bid_in_a_book_without_batches():
    result = run(f"faults[0].behaviour={EXAMPLES}:Postpone")
    assert [each.code for each in receipts_of(result, "asia-fund")] == ["OK"]
