"""Tax rates of single holders, and advice on old rules, in whole runs. Amounts are worked out by
hand: each holder's coupon is 10,000.00 USD x 6 % / 2 = 300.00 USD."""

import pytest

from chainsim.runs.build import build
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import ScenarioErrors, load_text, resolved_toml

OPEN = '{at="3s", from="mof", tx="ACCOUNT_OPEN", body={id="mof/levy", owner="mof"}},'
UPGRADE = '{at="2s", from="v0", tx="RULES_UPGRADE", body={version=4}},'


def rate(at: int, party: str, percent: float) -> str:
    body = f'{{series="B", party="{party}", rate={percent}}}'
    return f'{{at="{at}s", from="mof", cosigners=["sbp"], tx="TAX_RATE_SET", body={body}}},'


def text(steps: str = "", holders: str = "", version: int = LATEST_RULES) -> str:
    """A bond with a tax of 15 %, or 10 % in AE, that pays a coupon on the third day."""
    parties = {"fund": "AE", "ann": "AE", "bob": "PK"}
    investors = (f'{{id="{i}", role="dealer", country="{it}"}}' for i, it in parties.items())
    accounts = (f'{{id="{it}/a", owner="{it}", balance=["10000.00 USD B"]}}' for it in parties)
    return f"""
        schema = 6
        name = "v4"
        duration = "35s"
        validators = 1
        calendar = {{ start = 2026-03-02, day = "10s" }}
        consensus.signatures = "fast"
        workload = [{{kind="days"}}, {{kind="coupons"}}, {{kind="script", steps=[{steps}]}}]
        [genesis]
        include = "none"
        rules_version = {version}
        currencies = ["USD"]
        parties = [{{id="mof", role="mof"}}, {{id="sbp", role="sbp"}}, {", ".join(investors)}]
        accounts = [
          {{id="mof/cash", owner="mof", balance=["900.00 USD"]}}, {{id="mof/tax", owner="mof"}},
          {", ".join(accounts)},
        ]
        [[genesis.series]]
        id = "B"
        instrument = "bond"
        denomination = "100.00 USD"
        issuer_account = "mof/cash"
        coupon = 6
        issue_date = 2025-09-04
        maturity_date = 2027-09-04
        terms.tax = {{ account="mof/tax", rate=15, countries={{AE=10}}{holders} }}
    """


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "fund", "tax"),
    [
        (text(), 270, 105),
        (text(holders=", holders={fund=0}"), 300, 75),
        (text(holders=', holders=[{party="fund", rate=20}]'), 240, 135),
        (text(UPGRADE + rate(3, "fund", 0), version=3), 300, 75),
        (text(rate(3, "fund", 5) + rate(32, "fund", 50), ", holders={fund=0}"), 285, 90),
    ],
    ids=["country", "exempt", "higher", "after an upgrade", "replaced, and again too late"],
)
def test_rate_of_a_holder_overrides_that_of_its_country(source: str, fund: int, tax: int) -> None:
    for account, dollars in {"fund/a": fund, "ann/a": 270, "bob/a": 255, "mof/tax": tax}.items():
        source += f'[[expect.balance]]\naccount = "{account}"\namount = "{dollars}.00 USD"\n'
    scenario = load_text(source + '[expect]\nrefusals = "named"')
    assert load_text(resolved_toml(scenario)) == scenario
    result = build(scenario).run()
    assert result.exit_code == 0, [it for it in (*result.checks, *result.expectations) if not it.ok]


@pytest.mark.parametrize(
    ("holders", "version", "error"),
    [
        ("{fnud=0}", LATEST_RULES, 'unknown party "fnud"'),
        ("{fund=101}", LATEST_RULES, "holders.fund: expected a percentage from 0 to 100"),
        ('[{party="fund", rate=-1}]', LATEST_RULES, "rate: expected a percentage from 0 to 100"),
        ("{fund=0}", 3, "this needs rules version 4"),
    ],
)
def test_wrong_rate_of_a_holder_is_refused(holders: str, version: int, error: str) -> None:
    with pytest.raises(ScenarioErrors, match=error):
        load_text(text(holders=f", holders={holders}", version=version))


def warnings(source: str) -> list[str]:
    found: list = []
    load_text(source, report=found.append)
    return [it for it in found if "rules version" in str(it)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "step", [OPEN, OPEN.replace("at=", 'expect_code="OK", at='), rate(3, "fund", 0)]
)
def test_step_that_old_rules_refuse_names_the_upgrade_before_and_after_the_run(step: str) -> None:
    (warning,) = warnings(text(step, version=3))
    assert warning.startswith("workload[2].steps[0]: ")
    assert "needs rules version 4" in warning
    assert not warnings(text(step + UPGRADE, version=3))
    rows = build(load_text(text(step, version=3))).run().expectations
    assert sum("RULES_UPGRADE with version = 4" in it.got for it in rows) == 1
