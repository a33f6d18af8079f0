"""In a whole run, contracts need the authorities' signatures, and give way to their orders."""

from datetime import date

import pytest

import chainsim
from chainsim.testing import cluster
from tests.simulation.settlements.loans import called, market

FEE = "fee.send(amount='100 USD', to='elm')"


def with_treasury(*steps, **more):
    scenario = market(*steps, duration="10s", **more)
    scenario["genesis"]["parties"][0]["balance"] = ["1,000 USD"]
    return scenario


def cash_in(run, account):
    rows = run.balances.rows()
    return sum(r["amount_minor"] for r in rows if (r["account"], r["asset"]) == (account, "USD"))


def test_the_ministry_pays_through_a_contract_only_with_a_cosigner():
    alone = called(1, "mof", FEE, expect_code="E_ROLE")
    run = chainsim.run(with_treasury(alone, called(2, "mof", FEE, cosigner="cb")))
    assert (run.ok, cash_in(run, "elm/cash") + cash_in(run, "fir/cash")) == (True, 2_010_100)


def test_the_kit_takes_a_cosigner():
    ministry = cluster(scenario=with_treasury()).party("mof")
    terms = {"amount": "100 USD", "to": "elm"}
    codes = [ministry.call("fee.send", cosigner=id_, **terms).code for id_ in ("reg", "cb")]
    assert codes == ["E_ROLE", "OK"]


@pytest.mark.parametrize(("order", "moved"), [({"by": "reg"}, 100_000), ({}, 0)])
def test_only_an_ordered_move_takes_what_a_contract_has_reserved(order, moved):
    offer = "repo.offer(name='r', to='elm', bonds='1,000 USD BOND', loan='9 USD', repay='9 USD'"
    scenario = market(
        called(1, "ivy", f"{offer}, term='5s')"),
        {"at": "3s", "move": "ivy", "to": "elm", **order},
        duration="10s",
    )
    investor = {"id": "ivy", "role": "investor", "custodian": "ash", "balance": ["1,000 USD BOND"]}
    scenario["genesis"]["parties"].append(investor)
    run = chainsim.run(scenario)
    at_elm = [
        r for r in run.balances.rows() if r["account"].startswith("ivy/") and "elm" in r["account"]
    ]
    assert (run.ok, sum(row["amount_minor"] for row in at_elm)) == (True, moved)


def test_the_ministry_cannot_stop_a_coupon_by_reserving_the_treasury():
    scenario = market(
        called(1, "mof", "loans.fund(name='all', price='5,000 USD')"),
        calendar={"start": date(2027, 3, 3), "day": "10s"},
        duration="20s",
        workload=[{"kind": "coupons"}],
    )
    scenario["genesis"]["parties"][0]["balance"] = ["5,000 USD"]
    terms = {"issue_date": date(2026, 9, 4), "maturity_date": date(2029, 9, 4)}
    scenario["genesis"]["series"][0] |= terms
    run = chainsim.run(scenario)
    assert (run.ok, cash_in(run, "ash/cash")) == (True, 1_035_000)
