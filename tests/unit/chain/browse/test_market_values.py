"""Market values on pages, in the figure ``market value`` and in the summary, worked out by hand."""

import datetime
import json
import shutil
import tomllib
from decimal import Decimal
from pathlib import Path

import pytest

import chainsim
from chainsim.cli.write_and_run.variation_table import brief_tables
from chainsim.report.wording.outcome.above_cap import above_cap_clause
from chainsim.support.exit_codes import Refused
from chainsim.testing import Cluster
from tests.unit.chain.browse.priced_market import market
from tests.unit.chain.edits import execute

pytestmark = pytest.mark.slow

TUESDAY = datetime.date(2027, 3, 2)
STORED = Path(__file__).parents[3] / "stored/225bf6b/programme-1-d05f2caf"


def dollars(values) -> dict:
    return {
        value.quantity.asset: value.market_value and value.market_value.major for value in values
    }


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return chainsim.run(market(), out=tmp_path_factory.mktemp("values"))


def test_the_programme_has_each_tokens_value_and_a_peak_of_one_hour(run, golden):
    programme = run.chain.programme()
    assert dollars(programme.values) == {"BOND": 1800, "GOLD": 3000}
    assert (programme.market_value.major, programme.cap_used.major) == (4800, 5000)
    assert (programme.value_peak.value.major, programme.value_peak.date) == (7500, TUESDAY)
    assert run.summary.figures["market_value"] == 7500_00
    golden("browse-market-values.txt", f"{programme!r}\n\n{above_cap_clause(run.summary)}\n")


def test_the_history_has_each_days_closing_value_and_peak(run):
    names = "price", "market_value_major", "peak_market_value_major"
    rows = [tuple(map(row.get, names)) for row in run.programme_history.rows()]
    assert rows[0::2] == [(100, 2500, 5000), (100, 2500, 7500), (90, 1800, 6250)]
    assert rows[1::2] == [(1000, 2500, 5000), (1500, 3750, 7500), (1500, 3000, 6250)]


def test_a_holders_page_adds_up_its_accounts_at_the_prices_of_the_moment(run):
    assert dollars(run.chain.account("away").values) == {"BOND": 900, "GOLD": 3000}
    assert dollars(run.chain.account("away/second").values) == {"BOND": 360}
    earlier = run.chain.at("2027-03-02T11:30")
    assert dollars(earlier.account("away").values) == {"BOND": 1250, "GOLD": 5000}
    assert earlier.holders("GOLD").value.price == 2000
    assert (run.chain.account("mof").values, run.chain.holders("EUR").value) == ((), None)


def test_the_summary_has_the_first_time_above_the_cap_and_that_of_the_peak(run):
    above, clock = run.summary.highlights.above_cap, run.summary.clock
    times = [f"{clock.moment(at_us):%d %H:%M}" for at_us in (above.from_us, above.peak_us)]
    assert (times, above.peak_cents) == (["02 10:00", "02 11:00"], 7500_00)
    assert run.ok


def test_the_summary_counts_the_rises_above_the_cap_and_has_the_final_value(run):
    above = run.summary.highlights.above_cap
    assert (above.breaches, above.final_cents) == (1, 4800_00)
    assert f"{run.summary.clock.moment(above.until_us):%d %H:%M}" == "03 11:00"
    again = {
        "at": datetime.datetime.fromisoformat("2027-03-03T11:30"),
        "fix": "GOLD",
        "price": "1700 EUR",
    }
    summary = chainsim.run(market(steps=[*market()["steps"], again])).summary
    above = summary.highlights.above_cap
    assert (above.breaches, above.until_us, above.final_cents) == (2, None, 5200_00)
    assert f"{summary.clock.moment(above.last_from_us):%d %H:%M}" == "03 11:30"
    assert "ended above the cap, with 5,200.00 USD" in above_cap_clause(summary)


def market_with_gold_in_dollars(*steps, price="1250 USD", **changes):
    tables = market(steps=[market()["steps"][0], *steps], **changes)
    tables["genesis"]["series"][1]["price"] = price
    return tables


@pytest.mark.parametrize(("change", "usd"), [("+0%", 1250), ("+10%", 1375)])
def test_an_opening_price_in_dollars_stays_in_dollars(change, usd, tmp_path):
    steps = [EURO_DOWN, {"fix": "GOLD", "price": change}, {"fix": "EUR", "per_usd": 2}]
    gold = chainsim.run(market_with_gold_in_dollars(*steps), out=tmp_path).chain.holders("GOLD")
    assert gold.value.market_value.major == 2 * usd
    saved = tomllib.loads(next(tmp_path.rglob("scenario.toml")).read_text(encoding="utf-8"))
    assert saved["genesis"]["series"][1]["price"] == "1250 USD"


def test_a_converted_price_has_four_decimals_and_the_dollar_price_beside_it():
    steps = {"fix": "GOLD", "price": "3630.5103 USD"}, {"fix": "EUR", "per_usd": 0.9137}
    chain = chainsim.run(market_with_gold_in_dollars(*steps)).chain
    assert chain.holders("GOLD").value.price == Decimal("3317.19726111")
    assert "3,317.1973 EUR (3,630.5103 USD)" in repr(chain.programme())


# Old version: rules 12 must refuse a price that they can't store.
def test_an_opening_price_in_dollars_needs_a_rate_and_current_rules():
    with pytest.raises(chainsim.Refused, match="EUR has no rate against USD yet"):
        chainsim.run(market_with_gold_in_dollars(workload=[{"kind": "days"}]))
    with pytest.raises(chainsim.Refused, match="needs rules version 13"):
        chainsim.run(market_with_gold_in_dollars(), ["genesis.rules_version=12"])
    with pytest.raises(chainsim.Refused, match="expected a price from"):
        chainsim.run(market_with_gold_in_dollars(price="0 USD"))


def test_a_value_that_only_reaches_the_cap_is_not_above_it():
    run = chainsim.run(market(steps=market()["steps"][:1]))
    assert run.summary.figures["market_value"] == 5000_00
    assert not above_cap_clause(run.summary)


GOLD_UP = {"fix": "GOLD", "price": "2000 EUR"}
GOLD_DOWN = {"fix": "GOLD", "price": "1000 EUR"}
EURO_DOWN = {"fix": "EUR", "per_usd": 1.6}


@pytest.mark.parametrize(
    ("fixings", "gap_s", "peak_usd"),
    [
        ((GOLD_UP, EURO_DOWN), 0, 5000),
        ((EURO_DOWN, GOLD_UP), 0, 5000),
        ((GOLD_UP, EURO_DOWN), 9, 5000),
        ((GOLD_UP, EURO_DOWN), 11, 7500),
        ((GOLD_UP, GOLD_DOWN), 0, 7500),
    ],
)
def test_fixings_of_different_things_within_ten_seconds_are_one_change(
    fixings, gap_s, peak_usd, tmp_path
):
    first = datetime.datetime.combine(TUESDAY, datetime.time(10))
    times = first, first + datetime.timedelta(seconds=gap_s)
    steps = [step | {"at": at} for step, at in zip(fixings, times, strict=True)]
    run = chainsim.run(market(steps=[market()["steps"][0], *steps]), out=tmp_path)
    daily = [row["peak_market_value_major"] for row in run.programme_history.rows()]
    assert run.summary.figures["market_value"] == 100 * peak_usd
    assert run.chain.programme().value_peak.value.major == max(daily) == peak_usd
    assert bool(run.summary.highlights.above_cap) == (peak_usd > 5000)


def test_a_days_opening_and_its_rate_are_one_change():
    """The bill has risen overnight, but it never has that price at the day before's rate."""
    falls = [{"date": TUESDAY, "per_usd": {"EUR": 1.6}}]
    days = {"kind": "days", "per_usd": {"EUR": 0.8}, "rate_changes": falls}
    scenario = market(steps=[], workload=[days])
    bill = {"id": "BOND", "instrument": "bill", "price": 98, "denomination": "100 EUR"}
    scenario["genesis"]["series"][0] = bill | {"maturity_date": datetime.date(2027, 5, 31)}
    assert chainsim.run(scenario).summary.figures["market_value"] == 2450_00


def test_a_limit_judges_the_peak_to_the_cent_and_only_in_dollars(run):
    run.check("market value <= 7500 USD", "market value < 2bn USD")
    with pytest.raises(AssertionError, match=r"0\.01 USD too much"):
        run.check("market value <= 7499.99 USD")
    for bound in ("7500 EUR", "7500"):
        with pytest.raises(Refused, match="an amount in USD"):
            run.check(f"market value <= {bound}")


def test_the_test_kit_has_the_same_values_and_fails_a_limit_before_the_end(run):
    cluster = Cluster(chainsim.load(market(expect={"metric": ["market value <= 7000 USD"]})))
    cluster.run_for("40h")
    assert cluster.programme().value_peak == run.chain.programme().value_peak
    [line] = [line for line in cluster.result().expectations if "market_value" in line.name]
    assert not line.ok


def test_a_token_without_a_dollar_rate_makes_the_total_a_lower_bound():
    scenario = market(steps=[], workload=[], expect={"metric": ["market value <= 2bn USD"]})
    genesis = scenario["genesis"]
    del genesis["policies"]
    run = chainsim.run(scenario)
    assert ("market_value" in run.summary.figures, run.ok) == (False, False)
    programme = run.chain.programme()
    assert (programme.market_value, programme.value_peak) == (None, None)
    assert "The market value is unknown." in repr(programme)
    assert set(run.programme_history["peak_market_value_minor"]) == {None}
    genesis["currencies"].append("USD")
    genesis["series"].append(genesis["series"][0] | {"id": "NOTE", "denomination": "100 USD"})
    genesis["parties"][3]["balance"].append("300 USD NOTE")
    run = chainsim.run(scenario)
    figure, programme = run.summary.measured["market_value"], run.chain.programme()
    assert (figure.value, figure.at_least, run.ok) == (300_00, True, False)
    assert dollars(programme.values) == {"BOND": None, "GOLD": 0, "NOTE": 300}
    assert "at least 300.00 USD" in repr(programme)
    assert set(run.programme_history["peak_market_value_minor"]) == {None}


@pytest.mark.parametrize(("day", "peaks"), [(1, [2000, 2000, 2000]), (2, [None, 2000, 2000])])
def test_a_day_before_the_first_dollar_rate_has_no_peak_and_passes_no_limit(day, peaks):
    steps = [
        {"at": datetime.datetime.fromisoformat(f"2027-03-0{day}T11:00"), "fix": "EUR", "per_usd": 1}
    ]
    limit = {"metric": ["market value <= 2bn USD"]}
    scenario = market(steps=steps, workload=[{"kind": "days"}], expect=limit)
    del scenario["genesis"]["policies"], scenario["genesis"]["series"][1]
    run = chainsim.run(scenario)
    assert list(run.programme_history["peak_market_value_major"]) == peaks
    assert run.summary.measured["market_value"].at_least == (None in peaks) == (not run.ok)


def test_a_chain_with_a_gap_has_no_values(run, tmp_path):
    folder = Path(shutil.copytree(run.folder, tmp_path / "copy"))
    execute(folder, "DELETE FROM blocks WHERE height = 2")
    chain = chainsim.open_run(folder).chain
    assert (chain.programme().market_value, chain.account("away").values) == (None, ())


def test_a_run_of_an_earlier_release_is_valued_at_the_prices_of_its_scenario(tmp_path):
    assert "market_value" not in json.loads((STORED / "summary.json").read_text())["figures"]
    programme = chainsim.open_run(STORED).chain.programme()
    assert programme.tokens[0].value.price == Decimal("98.8")
    assert programme.market_value.major == 1_434_600_000
    # Without the scenario, the bill would seem to be at par.
    folder = Path(shutil.copytree(STORED, tmp_path / "copy"))
    chain = chainsim.open_run(folder).chain
    (folder / "scenario.toml").unlink()
    assert chain.programme().market_value is None


def test_a_table_of_varied_runs_has_only_the_peaks_that_the_setting_changes():
    rows = chainsim.vary(market(), {"steps[2].price": ["2000 EUR", "3000 EUR"]}).rows
    [table] = brief_tables(rows, 200)
    cells = {" ".join(column.header.split()): list(column.cells) for column in table.columns}
    assert list(map(str, cells["market value at peak"])) == ["7,500.00 USD", "10,000.00 USD"]
    assert not {"cap used at peak", "share abroad at peak"} & cells.keys()
