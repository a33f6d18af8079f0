"""``genesis.cash_scale``, its chart, and the bounds of liquidity, against known sums."""

import pytest
from matplotlib.figure import Figure

import chainsim
from chainsim.cli.write_and_run.variation_table import hold_up_note
from chainsim.studies.planning.charts.liquidity_chart import plot_liquidity
from chainsim.studies.planning.measuring import measure
from scenarios.loader import load_text, resolved_toml
from scenarios.market.genesis import make_genesis
from scenarios.support.keys import Keys
from tests.points import point_of

pytestmark = pytest.mark.slow

PAYMENTS = (("10h", "a", "b", 100), ("11h", "b", "a", 70), ("12h", "a", "b", 20))
MARKET = """
schema = 6
name = "cash"
duration = "18h"
ends_with_work = true
validators = 4
consensus = { signatures = "fast", request_timeout = "1m", status_interval = "30m" }
calendar = { start = 2027-02-01, day = "24h", hours = "09:00-15:00" }

[genesis]
include = "none"
currencies = ["JPY"]
parties = [
  { id = "central", role = "central-bank" },
  { id = "state", role = "ministry" },
  { id = "a", role = "bank" },
  { id = "b", role = "bank" },
]
balances = [
  { account = "central/x", amount = "9 JPY" },
  { account = "state/x", amount = "8 JPY" },
  { account = "a/x", amount = "101 JPY" },
  { account = "b/x", amount = "6 JPY", frozen_by = "central" },
]

[[workload]]
kind = "days"

[[workload]]
kind = "script"
""" + "".join(
    f"""
[[workload.steps]]
at = "{at}"
from = "{payer}"
tx = "PAYMENT_QUEUE"
body = {{ source = "{payer}/x", target = "{payee}/x", amount = "{amount} JPY" }}
"""
    for at, payer, payee, amount in PAYMENTS
)


def opening(scenario):
    genesis = make_genesis(scenario, Keys(1, "fast"))
    return {(held.account, held.asset): held.amount for held in genesis.balances}


@pytest.mark.parametrize(("scale", "cash"), [(0, 1), (0.5, 50), (2, 202)])
def test_only_a_participants_free_cash_is_scaled_and_resolving_does_not_repeat_it(scale, cash):
    scenario = load_text(MARKET, overrides=[f"genesis.cash_scale={scale}"])
    assert list(opening(scenario).values()) == [9, 8, cash, 6]
    assert opening(load_text(resolved_toml(scenario))) == opening(scenario)


def test_cash_from_a_file_and_a_preset_is_scaled_but_securities_are_not(tmp_path):
    (tmp_path / "cash.csv").write_text("account,amount\nexchange-a/cash,10.00 PKR\n")
    text = 'schema = 6\nname = "m"\nvalidators = 4\nduration = "1s"\n'
    text += 'genesis = { include = "market", balances = "cash.csv" }'
    stated = opening(load_text(text, folder=tmp_path))
    scaled = opening(load_text(text, overrides=["genesis.cash_scale=2"], folder=tmp_path))
    changed = [asset for (account, asset), held in scaled.items() if held != stated[account, asset]]
    assert scaled["exchange-a/cash", "PKR"] == 20_00
    assert len(changed) > 1
    assert set(changed) <= {"PKR", "USD"}


def test_a_factor_that_overflows_the_ledger_is_named():
    with pytest.raises(Exception, match=r"genesis\.cash_scale.*smaller factor"):
        load_text(MARKET.replace("101", "1" + "0" * 14), overrides=["genesis.cash_scale=1000000"])


@pytest.mark.parametrize(("scale", "used"), [(1, 100), (0.1, 0)])
def test_the_bounds_are_the_same_whether_or_not_the_payments_settle(scale, used):
    (row,) = chainsim.run(MARKET, [f"genesis.cash_scale={scale}"]).liquidity.rows()
    assert (row["party"], row["used_minor"]) == ("a", used)
    assert (row["lower_bound_minor"], row["upper_bound_minor"]) == (50, 100)


def test_the_chart_has_unsettled_value_and_delay_in_order_of_cash():
    points = [point_of(f"genesis.cash_scale={scale}") for scale in (1, 0.1, 0.5)]
    rows = [measure(load_text(MARKET, overrides=point), point) for point in points]
    assert rows[0].varies_liquidity
    figure = Figure()
    plot_liquidity(figure, rows)
    unsettled, _, delay = (axes.lines[0] for axes in figure.axes)
    assert unsettled.get_xydata().tolist() == [[10, 190], [50, 0], [100, 0]]
    assert delay.get_ydata()[1:] == pytest.approx([60 * 100 / 190, 0], abs=0.1)


def test_late_value_is_charted_and_harm_without_faults_is_explained():
    outage = ('faults=[{kind="crash", node="a", at="690m", for="4h"}]', "expect.beside=undisturbed")
    points = [point_of(f"genesis.cash_scale={scale}") for scale in (0.1, 1)]
    rows = [measure(load_text(MARKET, overrides=(*outage, *point)), point) for point in points]
    figure = Figure()
    plot_liquidity(figure, rows)
    assert figure.axes[1].get_ylabel().startswith("value settled late")
    assert figure.axes[1].lines[0].get_xydata().tolist() == [[10, 0], [100, 20]]
    assert "only what the faults add" in hold_up_note(rows)
    assert not hold_up_note(rows[1:])
