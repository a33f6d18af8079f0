"""A load needs only its kind and its rate: the run gives its end, and the steps its accounts."""

import pytest

import chainsim
from scenarios.loader import ScenarioErrors, load_text, resolved_toml

SECOND = 1_000_000
MARKET = 'parties = ["ann", "ben", "cy"]\nduration = "10s"\n'
TRANSFERS = 'workload = [{ kind = "transfers", rate = "2/s" }]\n'


def issue(party: str, more: str = "", currency: str = "USD") -> str:
    return f'{{ issue = "100000 {currency}", to = "{party}"{more} }}'


def with_steps(*steps: str) -> str:
    return f"{MARKET}{TRANSFERS}steps = [{', '.join(steps)}]"


def test_a_load_without_a_stop_lasts_until_the_duration() -> None:
    text = MARKET + 'workload = [{ kind = "requests", rate = "2/s" }]'
    assert load_text(text).workload[0].stop == 10 * SECOND
    assert load_text(text, overrides=["duration=1m"]).workload[0].stop == 60 * SECOND


@pytest.mark.parametrize(
    ("steps", "owners", "start_s"),
    [
        ([issue("ann"), issue("ben")], "ann ben", 2),
        ([issue("ann", currency="EUR"), issue("bank", currency="EUR")], "ann bank", 2),
        ([issue("ann"), '{ pay = "50000 USD", from = "ann", to = "cy" }'], "ann cy", 2),
        ([issue("ann"), issue("ben", ', at = "5s"'), issue("cy", ', at = "8s"')], "ann ben", 6),
        ([issue("ann"), '{ onboard = "dee", by = "bank" }', issue("dee")], "ann dee", 2),
    ],
)
def test_transfers_run_among_the_accounts_that_earlier_steps_fund(steps, owners, start_s) -> None:
    # Even arrivals leave the last transfer time to become final.
    scenario = load_text(with_steps(*steps), overrides=["workload[0].arrivals=even"])
    [load] = (load for load in scenario.workload if hasattr(load, "rate"))
    assert [account.partition("/")[0] for account in load.between] == owners.split()
    assert load.start == start_s * SECOND
    assert load_text(resolved_toml(scenario), stored=True).workload == scenario.workload
    run = chainsim.run(scenario)
    assert (run.ok, run.summary.transactions.failed, run.summary.transactions.open) == (True, 0, 0)


def test_transfers_between_listed_accounts_start_after_the_steps_that_fund_them() -> None:
    text = with_steps(issue("ann"), issue("ben"), issue("cy"))
    run = chainsim.run(text, {"workload[0].between": ["ann/cash", "cy/cash"]})
    assert (run.scenario.workload[0].start, run.summary.transactions.failed) == (2 * SECOND, 0)


@pytest.mark.parametrize(
    "second",
    [
        issue("ann"),
        issue("ben", ', at = "9.5s"'),
        '{ pay = "1m USD", from = "ann", to = "ben", expect_code = "E_FREE_BAL" }',
    ],
)
def test_transfers_are_refused_unless_two_accounts_are_funded_in_time(second: str) -> None:
    with pytest.raises(ScenarioErrors, match="issue to them before the load stops"):
        load_text(with_steps(issue("ann"), second))
