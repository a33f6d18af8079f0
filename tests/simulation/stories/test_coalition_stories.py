"""The summary of a coalition's attack says what the attack achieved, and no more."""

import pytest

from chainsim.report.wording.settlements.changes import changes_headline
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text
from tests.simulation.stories.event_table import events
from tests.unit.cli.printed import told

pytestmark = pytest.mark.slow

NETWORK = """
schema = 6
name = "cartel"
duration = 2027-03-01T13:00:00
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00" }
consensus.signatures = "fast"
validators = 7
cities = ["dubai", "dubai", "karachi", "singapore", "islamabad", "karachi", "islamabad"]
expect = { beside = "undisturbed", safety = "ignore" }

[genesis]
include = "none"
parties = [
  { id = "central-bank", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "a", role = "bank", city = "dubai" },
  { id = "b", role = "bank" },
  { id = "c", role = "bank" },
]
accounts = [
  { id = "a/cash", owner = "a", balance = ["50.00 PKR"] },
  { id = "b/cash", owner = "b" },
  { id = "c/cash", owner = "c" },
]
"""
REMOVAL = '{ kind = "remove-validator", node = "v0", at = 2027-03-01T10:01:00 }'


def step(party, type_, body, minute=1):
    when = f"at = 2027-03-01T10:0{minute}:00, wait = false"
    return f'{{ {when}, from = "{party}", tx = "{type_}", body = {{ {body} }} }}'


def pay(payee, amount=50, minute=1):
    body = f'source = "a/cash", target = "{payee}/cash", amount = "{amount}.00 PKR"'
    return step("a", "TRANSFER", body, minute)


FREEZE = step("regulator", "FREEZE", 'account = "a/cash", order = "o1"')


def attack(behaviour, members, *steps, protocol="pbft", fault=""):
    """The summary of a run, and its text. A veto aims at the regulator, and other attacks at a."""
    target = "regulator" if behaviour == "veto" else "a"
    who = f"nodes = {[f'v{n}' for n in range(members)]}, clients = {[target]}"
    when = 'at = 2027-03-01T10:00:00, for = "3m"'
    overrides = [
        f"consensus.protocol={protocol}",
        f'workload=[{{ kind = "days" }}, {{ kind = "script", steps = [{", ".join(steps)}] }}]',
        f'faults=[{{ kind = "byzantine", behaviour = "{behaviour}", {who}, {when} }}, {fault}]',
    ]
    scenario = load_text(NETWORK, overrides=overrides)
    summary = summarise(scenario, build(scenario).run(), 0)
    return summary, told(summary)


def test_a_faked_payment_that_reached_only_the_leader_stays_unpaid():
    summary, story = attack("fake-payment", 3, pay("b"))
    assert summary.ended == "settled"
    assert "stayed unpaid" in story
    assert (
        "censored a accepted a false confirmation of a transfer that no block contains |" in story
    )


def test_a_run_waits_for_a_faked_payment_that_honest_validators_hold():
    _, story = attack("fake-payment", 3, pay("b"), protocol="qbft")
    assert "| settled 1 of 1" in story
    assert "accepted a false confirmation of a transfer that had not been executed" in story


def test_a_fake_within_the_tolerance_deceives_no_client():
    _, story = attack("fake-payment", 2, pay("b"))
    assert (
        "censored the ledger accepted the transfer in the end, after 6.3 s; "
        "no client accepted a false confirmation |"
    ) in story


def test_a_split_that_only_swaps_two_payments_is_blamed_on_its_leader():
    _, story = attack("spend-twice", 2, pay("b"), pay("c"), protocol="qbft")
    assert "held up" not in story
    assert "because the leader v1 reordered transactions" in story


@pytest.mark.parametrize(("amount", "twice"), [(50, 50), (30, 10), (25, 0)])
def test_money_is_spent_twice_as_far_as_the_payments_exceed_the_funds(amount, twice):
    summary, story = attack("spend-twice", 3, pay("b", amount), pay("c", amount))
    assert sum(minor for _, _, minor in summary.fork.differences.spent_twice) == 100 * twice
    assert (f"{twice}.00 PKR of a/cash was spent twice" in story) == bool(twice)


def test_a_blocked_removal_is_no_idle_fault():
    summary, _ = attack("veto", 3, pay("b", minute=2), fault=REMOVAL)
    (vote,) = (row for row in events(summary) if row.startswith("contested vote"))
    assert "the removal of v0" in vote
    assert vote.endswith("v1 and v2 refused to sign")
    assert "received no transaction" not in str(summary.faults[0].what_each_did(summary.clock))


def test_a_censored_removal_is_told_as_a_membership_change():
    summary, story = attack("veto", 2, pay("b", minute=2), fault=REMOVAL)
    assert "censored 1 membership change sent by" in story
    assert "resisted" not in summary.outcome.concerns


def test_a_vetoed_freeze_is_blamed_on_censorship():
    summary, story = attack("veto", 3, FREEZE, pay("b", minute=2))
    assert story.startswith("50.00 PKR escaped a freeze")
    assert "censored 1 freeze of regulator" in story
    assert "censored the ledger accepted the freeze in the end |" in story
    assert "1 from censorship" in changes_headline(summary.changes)
    assert summary.throughput_remark == "100 % final on the day"


def test_an_enforced_freeze_is_no_concern():
    summary, story = attack("veto", 2, FREEZE, pay("b", minute=2))
    assert "failed" not in summary.outcome.concerns
    assert "50.00 PKR was blocked" in story
