"""The ``transfers`` workload: its times, amounts and accounts."""

import math
import statistics
from collections import Counter

import msgspec
import pytest

from nodes.ledger.transactions import Transfer
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.unit.scenarios.bare_market import bodies, plan


def transfers(**changes: str) -> Scenario:
    settings = "".join(f"{name} = {value}\n" for name, value in changes.items())
    return load_text(
        'name = "t"\nduration = "30s"\nvalidators = 4\n[[workload]]\nkind = "transfers"\n'
        + settings
    )


class TestTransfers:
    def test_even_transfers_are_equally_spaced_from_start_to_stop(self) -> None:
        scenario = transfers(rate='"3/s"', arrivals='"even"', start='"2s"', stop='"5s"')
        times = [submission.at_us for submission in plan(scenario)]
        assert times == [2_000_000 + k * 1_000_000 // 3 for k in range(9)]

    def test_fractional_transfer_interval_accumulates_no_rounding_error(self) -> None:
        scenario = transfers(rate='"7/m"', arrivals='"even"', start='"0s"', stop='"30s"')
        assert [s.at_us for s in plan(scenario)] == [0, 8_571_428, 17_142_857, 25_714_285]

    @pytest.mark.slow
    def test_log_normal_amounts_span_six_standard_deviations(self) -> None:
        scenario = transfers(
            rate='"200/s"', stop='"11s"', amounts='"log-normal"', largest='"1000000.00 PKR"'
        )
        sent = [body for body in bodies(scenario, "TRANSFER") if isinstance(body, Transfer)]
        digits = [math.log10(body.amount.amount / 100) for body in sent]
        assert 0 <= min(digits) < max(digits) <= 6
        assert statistics.median(digits) == pytest.approx(3, abs=0.1)
        assert statistics.stdev(digits) == pytest.approx(1, abs=0.05)

    def test_zipf_shares_weight_payers_and_payees_alike(self) -> None:
        between = '["dealer-a/cash", "dealer-b/cash", "dealer-c/cash"]'
        scenario = transfers(rate='"240/s"', stop='"11s"', shares='"zipf"', between=between)
        sent = [body for body in bodies(scenario, "TRANSFER") if isinstance(body, Transfer)]
        pairs = Counter(body.source[7] + body.target[7] for body in sent)
        expected = {"ab": 600, "ba": 600, "ac": 400, "ca": 400, "bc": 200, "cb": 200}
        assert pairs == pytest.approx(expected, abs=50)

    def test_transfers_use_only_the_configured_amounts_and_accounts(self) -> None:
        scenario = transfers(
            rate='"50/s"',
            stop='"9s"',
            between='["dealer-a/cash", "dealer-c/cash"]',
            smallest='"0.01 PKR"',
            largest='"0.03 PKR"',
        )
        found = bodies(scenario, "TRANSFER")
        assert len(found) == 400
        pairs = set()
        for body in found:
            assert isinstance(body, Transfer)
            assert 1 <= body.amount.amount <= 3
            assert body.amount.asset == "PKR"
            pairs.add((body.source, body.target))
        accounts = ("dealer-a/cash", "dealer-c/cash")
        assert pairs == {accounts, accounts[::-1]}

    def test_another_seed_gives_other_transfers(self) -> None:
        scenario = transfers(rate='"5/s"', stop='"9s"')
        other = msgspec.structs.replace(scenario, seed=2)
        assert plan(scenario) != plan(other)

    def test_appending_a_workload_does_not_change_earlier_workloads(self) -> None:
        one = transfers(rate='"5/s"', stop='"9s"')
        twice = msgspec.structs.replace(one, workload=(*one.workload, *one.workload))
        alone = {s.operation for s in plan(one)}
        with_other = [s for s in plan(twice) if s.path.startswith("workload[0]")]
        assert [s.operation for s in with_other] == [s.operation for s in plan(one)]
        others = {s.operation for s in plan(twice) if s.path.startswith("workload[1]")}
        assert alone != others
