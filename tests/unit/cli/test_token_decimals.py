"""A token's decimals, from scenario and data files to every output; amounts computed by hand."""

import json
from decimal import Decimal
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim as api
from chainsim.dashboard.model.money import LedgerStatus, ledger_status
from chainsim.explore.shrink.listing import step_lines
from chainsim.report.pages.ledger import read_ledger_measures
from nodes.ledger.execution import Ledger
from nodes.ledger.transactions import decode
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import ScenarioErrors, brief_toml, load_text, resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.workload.script import Script, step_of

MARKET = """
schema = 6
name = "tokens"
duration = "35s"
validators = 4
calendar = { start = 2026-03-02, day = "10s" }
consensus = { signatures = "fast" }

[genesis]
include = "none"
currencies = ["USDC", "USD"]
decimals = { USDC = 2 }
policies = { travel_rule_threshold = "1000.50 USDC" }
parties = [
  { id = "mof", role = "ministry" },
  { id = "sbp", role = "central-bank" },
  { id = "a", role = "dealer" },
  { id = "b", role = "dealer" },
]
accounts = [
  { id = "mof/cash", owner = "mof", balance = ["100 USDC"] },
  { id = "a/cash", owner = "a", balance = ["2000000000 USDC"] },
  { id = "a/bonds", owner = "a", balance = ["50.00 USDC B"], cash_account = "a/bonds" },
  { id = "b/cash", owner = "b", balance = ["0.25 USDC"] },
  { id = "b/bonds", owner = "b" },
]

[[genesis.series]]
id = "B"
instrument = "bond"
issue_date = 2025-09-04
maturity_date = 2028-03-04
denomination = "50 USDC"
issuer_account = "mof/cash"
coupon = 6.5

[[workload]]
kind = "days"
count = 3
per_usd = { USDC = 1 }

[[workload]]
kind = "coupons"

[[workload]]
kind = "script"

[[workload.steps]]
at = "2s"
from = "a"
tx = "PAYMENT_QUEUE"
reference = "5 USDC"
body = { id = "p", source = "a/cash", target = "b/cash", amount = "2000000000 USDC" }

[[workload.steps]]
at = "4s"
from = "a"
tx = "TRANSFER"
body = { source = "a/cash", target = "b/cash", amount = "0.01 USDC" }
"""
EXPECT = '[expect]\nbalance = [{ account = "a/bonds", amount = "%s USDC" }]\n'
AUCTION = """
[[workload]]
kind = "auction"
id = "auc"
series = "B"
target = "3000000 USDC"
bids = "bids.csv"
opens = "2s"
first_bid = "3s"
closes = "6s"
allots = "7s"
settles = "12s"
"""


def planned(scenario: Scenario, index: int) -> list:
    keys = Keys(scenario.seed, "fast")
    context = context_of(scenario, make_genesis(scenario, keys), keys, index)
    return list(scenario.workload[index].submissions(context))


def errors(text: str, *settings: str, folder: Path | None = None) -> list[str]:
    with pytest.raises(ScenarioErrors) as refused:
        load_text(text, overrides=settings, folder=folder)
    return [f"{it.path}: {it.message}" for it in refused.value.errors]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("places", "coupon", "zeros"), [(2, "1.63", "00"), (6, "1.625000", "000000")]
)
def test_every_output_shows_a_token_with_its_decimals(
    chainsim, tmp_path: Path, places: int, coupon: str, zeros: str
) -> None:
    """50 x 6.5 % / 2 = 1.625; and one payment carries 2 billion."""
    scenario = load_text(MARKET + EXPECT % coupon, overrides=[f"genesis.decimals.USDC={places}"])
    run = api.run(scenario, out=tmp_path)
    (folder,) = (it.parent for it in tmp_path.glob("*/summary.json") if not it.parent.is_symlink())
    summary = json.loads((folder / "summary.json").read_text())
    assert all(check["ok"] for check in summary["checks"])
    (balance,) = (it for it in summary["expectations"] if it["subject"].startswith("balance"))
    assert (balance["ok"], balance["wanted"], balance["got"]) == (True, *[f"{coupon} USDC"] * 2)
    held = zip(
        run.balances["account"], run.balances["asset"], run.balances["amount_major"], strict=True
    )
    assert {
        ("a/bonds", "USDC", Decimal(coupon)),
        ("a/bonds", "B", Decimal(50)),
        ("b/cash", "USDC", Decimal("2000000000.25")),
    } <= set(held)
    report = read_ledger_measures(folder, scenario)
    assert report is not None
    assert {f"{coupon} USDC", f"50.{zeros} USDC of B"} <= {it[3] for it in report.balances}
    assert chainsim("export", str(folder), "--format", "beancount").returncode == 0
    assert f"  {coupon} USDC\n" in next(tmp_path.rglob("journal.beancount")).read_text()
    assert chainsim("replay", str(folder), "--verify").returncode == 0
    done = chainsim("run", str(folder / "scenario.toml"), "--verbose", COLUMNS="200")
    shown = " ".join(done.stdout.split())
    for text in (f"{coupon} USDC", f"to settle 2,000,000,000.{zeros} USDC", f"has 0.{zeros} USDC"):
        assert text in shown
    assert f"a/bonds: {coupon} USDC" in chainsim("show", str(folder / "scenario.toml")).stdout
    ledger = Ledger(make_genesis(scenario, Keys(0, "fast")))
    status = ledger_status(ledger, ["B"], LedgerStatus())
    assert status.brief(10**places, "USDC") == status.brief(10**places, "B") == f"1.{zeros} USDC"


@pytest.mark.slow
def test_written_and_shrunk_scenarios_load_to_the_same_transactions() -> None:
    rules = f"genesis.rules_version={LATEST_RULES}"  # as a brief copy has it
    transfers = '[[workload]]\nkind = "transfers"\nrate = "9/s"\nstop = "3s"\n'
    scenario = load_text(MARKET + transfers + EXPECT % "1.63", overrides=[rules])
    genesis = make_genesis(scenario, Keys(0, "fast"))
    assert genesis.policies.travel_rule_threshold == 100_050
    assert (genesis.series[0].currency, genesis.series[0].denomination) == ("USDC", 5000)
    assert decode(planned(scenario, 2)[0].operation).reference == "5 USDC"
    drawn = planned(scenario, 3)
    amounts = [decode(it.operation).body.amount.amount for it in drawn]
    assert 100 <= min(amounts) <= 50_000 < max(amounts) <= 100_000
    shrunk = replace(scenario, workload=(Script(steps=tuple(map(step_of, drawn))),))
    for write in (resolved_toml, brief_toml):
        assert load_text(write(scenario)) == scenario
        again = planned(load_text(write(shrunk)), 0)
        assert [it.operation for it in again] == [it.operation for it in drawn]
    assert "amount=0.01 USDC" in step_lines(scenario)[1]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:coupons and redemptions go to")
def test_amounts_in_data_files_use_the_declared_decimals_of_their_token(tmp_path: Path) -> None:
    files = {
        "balances.csv": 'account,asset,amount\na/cash,USDC,"4,000,000.25"\na/bonds,B,150\n'
        'b/cash,,0.5 USDC\nmof/cash,,"1,000.125 USDC"\n',
        "bids.csv": "dealer,amount,price\na,2500000,100\n",
        "steps.csv": "at,from,tx,source,target,amount\n2s,a,TRANSFER,a/cash,b/cash,1.63\n",
        "log.csv": "time,from,to,amount,currency\n10:00,a/cash,b/cash,7.05,USDC\n",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    text = MARKET + AUCTION + '[[workload]]\nkind = "log"\nrows = "log.csv"\n'
    settings = ['genesis.balances={ file = "balances.csv", rounding = "down" }']
    settings += ['workload[2].steps="steps.csv"']
    read: list[object] = []
    scenario = load_text(text, overrides=settings, folder=tmp_path, report=read.append)
    balances = make_genesis(scenario, Keys(0, "fast")).balances
    expected = {"a/cash": 400_000_025, "a/bonds": 15_000, "b/cash": 50, "mof/cash": 100_012}
    assert {it.account: it.amount for it in balances} == expected
    assert "total 4,001,000.87 USDC, 150.00 USDC of B" in "".join(map(str, read))
    assert decode(planned(scenario, 2)[0].operation).body.amount.amount == 163
    assert decode(planned(scenario, 4)[0].operation).body.amount.amount == 705
    (auction,) = api.run(scenario, out=tmp_path / "runs").summary.settlement.auctions
    assert (auction.totals["target"], auction.rows[0].amount) == ("3.000", "2.500")


# Old version: one case is the refusal of decimals under rules that lack them.
@pytest.mark.parametrize(
    ("setting", "error"),
    [
        ("decimals.USDC=7", "genesis.decimals.USDC: must be from 0 to 6, so that one transaction"),
        ("decimals.USDC=-1", "genesis.decimals.USDC: must be from 0 to 6"),
        ('decimals.USDC="2"', "genesis.decimals.USDC: expected a whole number"),
        ("decimals=2", "genesis.decimals: expected a table"),
        ("decimals.USD=6", "genesis.decimals.USD: must be one of the currencies, and no code"),
        ("decimals.USDT=6", "genesis.decimals.USDT: must be one of the currencies"),
        ("rules_version=2", "genesis.decimals.USDC: this needs rules version 3"),
        ('accounts[0].balance=["1.625 USDC"]', "more precise than its 2 decimal places"),
        ('series[0].currency="USD"', 'expected an amount in USD or B, got "50 USDC"'),
    ],
)
def test_invalid_token_decimals_setting_is_refused(setting: str, error: str) -> None:
    assert any(error in it for it in errors(MARKET, f"genesis.{setting}"))


def test_token_without_declared_decimals_refuses_fractions_and_suggests_the_setting() -> None:
    text = MARKET.replace("decimals = { USDC = 2 }", "")
    found = errors(text)
    assert len(found) == 3
    assert all("genesis.decimals" in it for it in found)
    scenario = load_text(text.replace("1000.50", "1").replace("0.25", "3").replace("0.01", "1"))
    assert make_genesis(scenario, Keys(0, "fast")).series[0].denomination == 50


def test_series_defined_during_a_run_takes_its_currency_from_its_denomination() -> None:
    body = (
        'id = "C", instrument = "bill", issue_date = 2026-03-03, maturity_date = 2026-06-03, '
        'denomination = "0.50 USDC", issuer_account = "mof/cash"'
    )
    step = f'[[workload.steps]]\nat = "9s"\nfrom = "mof"\ntx = "SERIES_DEFINE"\nbody = {{ {body} }}'
    defined = decode(planned(load_text(MARKET + step), 2)[-1].operation).body
    assert (defined.currency, defined.denomination) == ("USDC", 50)
