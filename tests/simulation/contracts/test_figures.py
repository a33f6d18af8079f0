"""Contracts' figures in summaries, limits, varied runs and the test kit."""

from decimal import Decimal

import pytest

import chainsim
from chainsim.checks.contract_figure import ContractFigure
from chainsim.checks.safety.figure_samples import MAX_SAMPLES, FigureSamples
from chainsim.cli.write_and_run.variation_table import brief_tables
from chainsim.contracts import Contract, Money, call, figure
from chainsim.report.wording.summary import rows
from chainsim.results.judging.named_checks import unmet_limits
from chainsim.support.exit_codes import Refused
from chainsim.testing import cluster
from nodes.ledger.contracts.program import ContractProgram
from scenarios.errors import ScenarioErrors
from tests.simulation.contracts.till import Till, till

AMOUNTS = ("1m USD BILL", "2m USD BILL")


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    scenario = till(*AMOUNTS, expect={"metric": ["till.total == 3m USD BILL", "till.rest <= 0"]})
    return chainsim.open_run(chainsim.run(scenario, out=tmp_path_factory.mktemp("runs")).folder)


def test_a_stored_run_has_each_figure_with_its_unit_and_history(stored):
    figures = stored.summary.contract_figures
    assert {name: (each.value, each.full_unit) for name, each in figures.items()} == {
        "till.total": (3_000_000, "USD BILL"),
        "till.count": (2, ""),
        "till.loss": (Decimal("-12.5"), "bp"),
        "till.term": (2_000_000, "us"),
        "till.rest": (None, ""),
    }
    history = [(at_us // 10**6, value) for at_us, value in figures["till.total"].history]
    assert history == [(0, 0), (1, 1_000_000), (2, 3_000_000)]


def test_the_summary_has_a_row_for_each_contract(stored):
    (row,) = (row for row in rows.figures(stored.summary, None, (), ()) if row.label == "till")
    assert row.text == "total 3,000,000 USD BILL · count 2 · loss -12.5 bp · term 2 s · rest -"


def test_a_figure_without_a_value_fails_its_limit(stored):
    unmet = [(line.title, line.got) for line in stored.summary.expectations if not line.ok]
    assert unmet == [("till.rest", "nothing measured")]


@pytest.mark.parametrize(
    ("limit", "holds"),
    [
        ("till.total >= 3m USD BILL", True),
        ("till.total > 3,000,000 USD BILL", False),
        ("till.total > 0", True),
        ("till.total <= 5m USD", False),
        ("till.total >= 5", False),
        ("till.count == 2", True),
        ("till.loss <= -12.5 bp", True),
        ("till.loss < -12.5", False),
        ("till.term <= 2s", True),
        ("till.term <= 1999ms", False),
    ],
)
def test_a_limit_is_compared_in_the_unit_of_its_figure(stored, limit, holds):
    assert bool(unmet_limits(stored.summary, stored.scenario, [limit])) != holds


@pytest.mark.parametrize(
    ("limit", "message"),
    [
        ("til.count == 1", 'no contract "til"'),
        ("till.cuont == 1", 'no figure "cuont"'),
        ("till.count <= 2s", "a number without a unit"),
        ("till.loss <= 2 %", "a number in bp"),
        ("till.term <= 2", "a duration"),
        ("till.rest <= 2", "an amount with its asset"),
        ("till.rest <= 2 BLIL", "BLIL"),
    ],
)
def test_a_wrong_limit_is_an_error_before_the_run(limit, message):
    with pytest.raises((ScenarioErrors, Refused), match=message):
        chainsim.load(till(expect={"metric": [limit]}))


def test_the_sum_of_no_amounts_is_zero_in_any_asset():
    chainsim.run(till()).check("till.total < 5 USD", "till.total == 0")


def test_a_figure_of_another_type_is_a_bug_of_its_author():
    with pytest.raises(Exception, match=r"till.count returned 0\.5"):
        chainsim.run(till(), {"contracts.till.is_broken": True})


class MeanTill(Till):
    @call
    def note(self, amount: Money) -> None:
        NOTED.append(amount)  # A changed variable makes the check ask each figure again.
        super().note(amount)

    @figure
    def mean_of_later_notes(self) -> Money:
        return sum(list(self.notes)[1:]) / (len(self.notes) - 1) if self.notes else self.notes[0]


NOTED = []


def test_a_figure_that_fails_before_the_last_block_has_no_value_then():
    code = {"contracts.till.code": f"{__name__}:MeanTill"}
    figures = chainsim.run(till("1 USD", "3 USD"), code).summary.contract_figures
    mean = figures["till.mean_of_later_notes"]
    assert [(at_us // 10**6, value) for at_us, value in mean.history] == [(0, None), (2, 3)]
    assert (mean.value, mean.unit) == (3, "USD")
    with pytest.raises(ZeroDivisionError):
        chainsim.run(till("1 USD"), code)


def test_varied_runs_have_a_column_for_each_figure():
    calls = ["till.note(amount='1 USD')", "till.note(amount='2.50 USD')"]
    varied = chainsim.vary(till("1 USD"), {"steps[0].call": calls})
    for table in (varied.table, varied.medians):
        assert table["till.total"] == [1, Decimal("2.5")]
        assert table["till.total.unit"] == ["USD", "USD"]
    columns = [column for table in brief_tables(varied.rows, 80) for column in table.columns]
    cells = {column.header.strip(): list(column.cells) for column in columns}
    assert list(map(str, cells["till.total"])) == ["1 USD", "2.50 USD"]


def test_a_search_finds_the_highest_value_that_meets_a_limit_on_a_contract():
    scenario = till("1 USD", duration="2s")
    found = chainsim.capacity(scenario, "contracts.till.seconds_per_note", 1, 5, "till.term <= 3s")
    assert found.lowest.passed.value == "3"
    assert found.lowest.failed.value == "4"


def test_the_kit_checks_a_figure_at_any_moment():
    net = cluster(scenario=till("1 USD", "2 USD"))
    net.run_for("1500ms")
    net.check("till.total == 1 USD")
    net.run_for("1s")
    net.check("till.total == 3 USD")


def test_sampling_is_bounded_and_covers_the_whole_run():
    calls = []

    class Counter(Contract):
        @figure
        def asked(self) -> int:
            calls.append(None)
            return len(calls)

    end_us = 100_000
    samples = FigureSamples({"c": ContractProgram(Counter, "c", {})}, lambda: None, end_us)
    for at_us in range(end_us):
        samples.before_block(at_us)
    times = [at_us for at_us, _ in samples.figures()["c.asked"].history]
    assert len(calls) <= 3 * MAX_SAMPLES
    assert len(times) <= MAX_SAMPLES + 1
    assert max(b - a for a, b in zip([0, *times], times, strict=False)) <= end_us // 90


@pytest.mark.parametrize(
    ("value", "text"), [("1234.5678", "1,234.57"), ("0.000123456", "0.0001235"), ("100", "100")]
)
def test_a_value_is_rounded_without_losing_a_small_one(value, text):
    assert str(ContractFigure(value=Decimal(value))) == text


@pytest.mark.parametrize(("value", "text"), [("12.999", "12.999"), ("3.333333333", "3.333")])
def test_money_is_rounded_only_if_no_asset_has_so_many_decimals(value, text):
    assert str(ContractFigure(kind="money", unit="oz", value=Decimal(value))) == f"{text} oz"
