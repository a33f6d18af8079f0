"""Urgent payments from a log or a workload to the results, against values worked out by hand."""

import json

import pytest

import chainsim
from chainsim.cli import main
from chainsim.report.wording.settlements import money as wording
from chainsim.results.values.money.figures import money_figure
from chainsim.support.exit_codes import Refused
from tests.unit.cli.stress_market import MARKET

MINUTE_US = 60_000_000
# Birch starts with 1,000 EUR and gets 500 at noon. Cedar never has enough for its payment.
LOG = """Reference,Time,From,To,Amount (EUR),Priority
large,10:30,birch,cedar,1500,Normal
first,11:00,birch,alder,600,Urgent
second,11:30,birch,alder,900,URGENT
funding,12:00,alder,birch,500,
hopeless,15:00,cedar,alder,3000,1
"""
COLUMN = 'meanings = { Priority = "priority" }'
ANSWER = f'{COLUMN}, urgent = ["Urgent", 1]'
TRANSFERS = 'workload[1]={kind="transfers", rate="1/h", queue=true, urgent=true}'


def market(options=ANSWER):
    rows = f'{{ file = "log.csv", text = {json.dumps(LOG)}, {options} }}'
    return MARKET.partition('kind = "script"')[0] + f'kind = "log"\nqueue = true\nrows = {rows}\n'


def outcomes(run):
    return dict(zip(run.settlements["reference"], run.settlements["outcome"], strict=True))


@pytest.mark.slow
def test_urgent_rows_of_a_log_go_first_and_have_their_own_figures():
    run = chainsim.run(market(), ["faults=[]"])
    money, table = run.summary.money, run.settlements
    urgent = {name for name, flag in zip(table["reference"], table["urgent"], strict=True) if flag}
    assert urgent == {"first", "second", "hopeless"}
    assert money_figure("value_unsettled", money).value == 4500_00
    assert money_figure("urgent_unsettled", money).value == 3000_00
    delay = money_figure("urgent_delay", money)
    assert (round(delay.value / MINUTE_US), delay.at_least) == (
        (900 * 30 + 3000 * 300) / 4500,
        True,
    )
    assert list(wording.urgent(money)) == [
        "3,000.00 EUR of 4,500.00 EUR unsettled; mean delay at least 3 h 26 min"
    ]


@pytest.mark.slow
def test_without_urgent_payments_their_figures_are_unknown_and_meet_no_bound():
    bound = 'expect.metric=[{name="urgent_unsettled", op="<=", value="0.00 EUR"}]'
    run = chainsim.run(market('meanings = { Priority = "ignore" }'), ["faults=[]", bound])
    assert outcomes(run)["large"] == "on-time"
    assert not list(wording.urgent(run.summary.money))
    assert [line.name for line in run.summary.expectations if not line.ok] == [
        "metric urgent_unsettled"
    ]


@pytest.mark.slow
def test_backlog_gives_the_cash_to_the_same_payments_as_an_undisturbed_day():
    halt = 'faults=[{kind="crash", node="city:north", at="10h", for="3h"}]'
    settled = outcomes(chainsim.run(market(), [halt]))
    assert {name for name in settled if settled[name] == "on-time"} == {
        "first",
        "second",
        "funding",
    }


@pytest.mark.slow
def test_summary_names_urgent_value_that_settled_after_the_close():
    money = chainsim.run(market(), ["faults[0].at=11h", "faults[0].for=6h"]).summary.money
    assert "unsettled, 900.00 EUR late;" in next(wording.urgent(money))


@pytest.mark.slow
def test_screened_row_has_the_urgent_figures_of_its_full_run():
    [row] = chainsim.vary(
        market(), {"faults[0].at": ["11h"]}, rank="urgent_delay", screen=True
    ).rows
    for money in (row.estimate, row.money):
        assert money.amount("EUR", "urgent_unsettled") == 3000_00
        assert round(money.amount("EUR", "urgent_delay") / MINUTE_US) == 218


@pytest.mark.slow
def test_stress_test_without_urgent_payments_does_not_call_them_unharmed(tmp_path):
    ordinary, page = market('ignore = ["Priority"]'), tmp_path / "stress.html"
    (path := tmp_path / "market.toml").write_text(ordinary)
    options = ["--vary", "faults[0].at=11h", "--rank", "urgent_unsettled", "--jobs", "1"]
    with pytest.raises(SystemExit, match=r"^0$"):
        main(["run", str(path), *options, "--chart", str(page)])
    assert "Urgent unsettled value is unknown." in page.read_text()


@pytest.mark.slow
def test_transfers_can_be_urgent():
    assert set(chainsim.run(market(), [TRANSFERS, "faults=[]"]).settlements["urgent"]) == {True}


@pytest.mark.parametrize(
    ("options", "settings", "message"),
    [
        ('encoding = "utf-8"', [], 'nothing accounts for "Priority"'),
        (COLUMN, [], "say which priorities are urgent"),
        (f'{COLUMN}, urgent = ["?"]', [], "say which priorities are urgent"),
        ('ignore = ["Priority"], urgent = [1]', [], "needs a column of priorities"),
        (ANSWER, ["workload[1].queue=false"], "set queue = true"),
        # Old version: urgent payments came with rules version 7.
        (ANSWER, ["genesis.rules_version=6"], "need genesis.rules_version = 7"),
        (ANSWER, [TRANSFERS, "workload[1].queue=false"], "set queue = true"),
        (ANSWER, [TRANSFERS, "genesis.rules_version=6"], "need genesis.rules_version = 7"),
    ],
)
def test_urgency_that_is_unclear_or_impossible_is_refused(options, settings, message):
    with pytest.raises(Refused, match=message):
        chainsim.run(market(options), settings)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "settings", "message"),
    [
        (market(f'{COLUMN}, urgent = ["Urgnet"]'), [], 'no row has the urgent priority "Urgnet"'),
        (
            MARKET,
            ["workload[1].steps[4].body.urgent=true", "genesis.rules_version=6"],
            "set genesis.rules_version = 7",
        ),
    ],
    ids=["misspelt priority", "script under old rules"],
)
def test_urgency_without_effect_gives_a_warning(text, settings, message):
    with pytest.warns(Warning, match=message):
        chainsim.run(text, ["faults=[]", *settings])
