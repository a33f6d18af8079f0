"""Tokens and private bonds in a run: their rows and values, and their place outside the cap."""

from decimal import Decimal

import pytest

import chainsim
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from tests.simulation.contracts.tokens import MARKET, STEPS


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tokens")
    (folder / "tokens.toml").write_text(MARKET.replace("STEPS", STEPS))
    return chainsim.run(folder / "tokens.toml", out=folder)


def test_each_mint_and_burn_is_a_row_of_the_settlements(run):
    assert run.ok
    rows = [(row["kind"], row["series"], row["quantity_major"]) for row in run.settlements.rows()]
    assert sorted(rows) == [
        ("burn", "GOLD-FUND", Decimal("0.5")),
        ("mint", "GOLD-FUND", 100),
        ("mint", "STATE", 7000),
    ]


def test_token_has_a_value_that_is_not_compared_with_the_cap(run):
    programme = run.chain.programme()
    fund = programme.tokens[0]
    assert (fund.unit, fund.outstanding.major, fund.holders) == ("units", Decimal("101.5"), 1)
    assert fund.value.market_value.major == 15_225
    assert programme.outside == ("GOLD-FUND", "NOTE")
    totals = programme.cap_used, programme.market_value, programme.value_peak.value
    assert [total.major for total in totals] == [7000] * 3


@pytest.mark.parametrize(
    ("verb", "step"),
    [
        ("issue", 'issue = "1.000 GOLD-FUND", to = "ann"'),
        ("issue", 'issue = "1000 USD NOTE", to = "ann", price = 100'),
        ("redeem", 'redeem = "1.000 GOLD-FUND", from = "ann"'),
        ("attest", 'attest = "1.000 GOLD-FUND", by = "vault"'),
    ],
)
def test_verbs_of_the_state_refuse_a_token_or_private_bond(verb, step):
    with pytest.raises(ScenarioErrors) as raised:
        load_text(MARKET.replace("STEPS", f'steps = [{{ at = "2s", {step} }}]'), "tokens")
    assert [error.path for error in raised.value.errors] == [f"steps[0].{verb}"]


def test_one_call_that_mints_two_series_of_the_state_counts_each_towards_the_cap(tmp_path):
    steps = STEPS.replace("'100.000 GOLD-FUND'", "'2000 USD OTHER', '1000 USD STATE'")
    steps += '\n[[steps]]\nat = "5s"\nfix = "OTHER"\nprice = 105\n'
    other = MARKET[MARKET.rindex("[[genesis.series]]") :].replace("STATE", "OTHER")
    (tmp_path / "tokens.toml").write_text(MARKET.replace("STEPS", steps) + other)
    run = chainsim.run(tmp_path / "tokens.toml", out=tmp_path)
    assert run.ok
    used = {row["series"]: row["cap_used_major"] for row in run.programme_history.rows()}
    assert used == {"GOLD-FUND": 0, "NOTE": 0, "OTHER": 2000, "STATE": 8000}
    assert run.summary.highlights.above_cap.causes == {"OTHER": 100_00}


@pytest.mark.parametrize(("limit", "code"), [("7000", "OK"), ("6000", "E_MAXBAL")])
def test_a_mint_up_to_the_limit_on_a_holding_passes_the_audit(tmp_path, limit, code):
    step = f"""[[steps]]
at = "2s"
call = "mint.issue(amounts=['7000 USD STATE'])"
by = "ministry"
cosigner = "central-bank"
expect_code = "{code}"
"""
    rule = f'rules.max_balance = "{limit} USD STATE"\n'
    (tmp_path / "tokens.toml").write_text(MARKET.replace("STEPS", step) + rule)
    assert chainsim.run(tmp_path / "tokens.toml").ok
