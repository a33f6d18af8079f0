"""A script signs as a party that it registers, so a takeover is an ordinary scenario."""

import pytest

import chainsim
from chainsim.checks.money import authority
from nodes.ledger.compliance import parties
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text

TAKEOVER = """
schema = 6
name = "takeover"
duration = "8s"
validators = 4
consensus.signatures = "fast"
genesis.include = "market"
[[workload]]
kind = "script"
steps = [
  { at = "1s", from = "pvara", tx = "PARTY_REGISTER", body = { id = "own", role = "sbp" } },
  { at = "2s", from = "own", tx = "ACCOUNT_OPEN", body = { id = "own/cash", owner = "own" } },
  { at = "3s", from = "pvara", cosigners = ["own"], tx = "PAUSE" },
  { at = "4s", from = "bank-a", tx = "NOOP", expect_code = "OK" },
]
"""
STEPS = "workload[0].steps"
JOINTLY = f'{STEPS}[0].cosigners=["mof"]'


def outcome(*settings):
    """The number of accepted steps, the failed checks, and the checks that warn."""
    summary = chainsim.run(load_text(TAKEOVER, overrides=settings)).summary
    failed = [check.name for check in summary.checks if not check.ok]
    warning = [check.name for check in summary.checks if check.doubt]
    return summary.transactions.by_code["OK"], failed, warning


@pytest.mark.slow
# Old version: up to rules version 7, one authority could register another.
@pytest.mark.parametrize("setting", ["schema=4", "genesis.rules_version=7"])
def test_older_rules_allow_the_takeover_with_a_warning(setting):
    assert outcome(setting) == (4, [], ["authority"])


@pytest.mark.slow
def test_the_steps_of_a_refused_party_neither_stall_the_run_nor_hold_up_others():
    assert outcome() == (1, [], [])


@pytest.mark.slow
@pytest.mark.parametrize("at", ["1s", "2s"])
def test_a_jointly_registered_party_acts_once_it_is_registered(at):
    assert outcome(JOINTLY, f"{STEPS}[1].at={at}") == (4, [], [])


@pytest.mark.slow
def test_the_takeover_fails_the_run_if_ledger_and_audit_both_lack_the_rule(monkeypatch):
    monkeypatch.setattr(parties, "needs_two_authorities", lambda *_: False)
    monkeypatch.setattr(authority, "PRIVILEGED", ())
    assert outcome() == (4, ["authority"], [])


@pytest.mark.parametrize(
    ("setting", "problem"),
    [
        (f"{STEPS}[0].at=5s", "is registered only later"),
        (f"{STEPS}[0].body.public_key={'ab' * 32}", "no private key"),
        (f"{STEPS}[0].body.id=3", 'unknown party "own"'),
        ('observers=[{id="own", light=true}]', "rename one of the two"),
    ],
)
def test_a_party_that_could_not_sign_is_an_error(setting, problem):
    with pytest.raises(ScenarioErrors, match=problem):
        load_text(TAKEOVER, overrides=[setting])
