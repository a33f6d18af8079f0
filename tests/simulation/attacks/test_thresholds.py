"""The thresholds of coalitions are tight; ``make acceptance AREA=thresholds`` tries all sizes."""

import pytest

import chainsim
import consensus.types
from chainsim.results.figures.validators.coalitions import Goal, attack_thresholds
from nodes.chain_spec import Clients
from tests.cases import sized
from tests.simulation.attacks.thresholds import (
    THRESHOLDS,
    Attempt,
    attempts,
    document_of,
    payment,
    succeeds,
)

pytestmark = pytest.mark.slow

GOALS = {
    "silence": Goal.HALT_BY_SILENCE,
    "veto-all": Goal.HALT,
    "veto-one": Goal.VETO,
    "spend-twice": Goal.SPEND_TWICE,
    "fake": Goal.FAKE_PAYMENT,
    "fake-quorum": Goal.FAKE_PAYMENT,
    "stay": Goal.SURVIVE_VOTE,
}


def is_hard(attempt):
    """Whether the members stand where the expected result is least likely."""
    return (attempt.placement == "first") == (attempt.expected == "impossible")


def is_sampled(attempt):
    """Below full size, the protocols take turns by goal."""
    turn = list(THRESHOLDS).index(attempt.goal) % 2
    return sized(attempt.protocol == ("pbft", "qbft")[turn], True)


HARD = [attempt for attempt in attempts(1) if attempt.n == 5 and is_hard(attempt)]
SAMPLE = [attempt for attempt in HARD if is_sampled(attempt)]


@pytest.mark.parametrize("attempt", SAMPLE, ids=lambda attempt: "-".join(map(str, attempt)))
def test_what_is_certain_succeeds_and_what_is_impossible_fails(attempt):
    assert succeeds(attempt) == (attempt.expected == "certain")


@pytest.mark.parametrize("goal", GOALS)
def test_chainsims_arithmetic_gives_the_literal_thresholds(goal):
    for attempt in attempts(1):
        if attempt.n > sized(7, attempt.n):
            continue
        if attempt.goal == goal and attempt.protocol == "pbft" and is_hard(attempt):
            scenario = chainsim.load(document_of(attempt))
            answer = attack_thresholds(scenario, attempt.n)[GOALS[goal]].prospect(attempt.count)
            assert answer.value == attempt.expected, attempt


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_quorum_that_is_one_too_small_lets_too_few_members_spend_twice(monkeypatch, protocol):
    attempt = next(each for each in HARD if each[:4] == ("spend-twice", protocol, 5, 2))
    right = consensus.types.quorum_size
    monkeypatch.setattr(consensus.types, "quorum_size", lambda *given: right(*given) - 1)
    assert attempt.expected == "impossible"
    assert succeeds(attempt)


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_clients_that_accept_f_replies_let_too_few_members_fake_a_payment(monkeypatch, protocol):
    attempt = next(each for each in HARD if each[:4] == ("fake", protocol, 5, 1))
    monkeypatch.setattr(Clients, "replies_needed", lambda _, committee: committee.weak_quorum - 1)
    assert attempt.expected == "impossible"
    assert succeeds(attempt)


def test_a_coalition_takes_the_lead_of_an_idle_network_as_soon_as_its_fault_begins():
    late = {f"workload[0].steps[{step}].at": "15s" for step in (0, 1)} | {"faults[0].at": "14s"}
    assert succeeds(Attempt("spend-twice", "pbft", 6, 2, "scattered"), late)


@pytest.mark.diagonal
@pytest.mark.parametrize("goal", ["veto-one", "spend-twice"])
@pytest.mark.parametrize("option", [("early_round_change", False), ("gossip", True)])
def test_members_that_no_quorum_can_spare_win_under_besus_rules(goal, option):
    settings = {"consensus.qbft": dict([option])}
    assert succeeds(Attempt(goal, "qbft", 4, 2, "scattered"), settings)


@pytest.mark.parametrize(
    ("protocol", "n", "count", "seed"), [("pbft", 8, 4, 70282), ("qbft", 7, 3, 70318)]
)
def test_distant_victims_decide_before_they_can_fetch_the_other_block(protocol, n, count, seed):
    assert succeeds(Attempt("spend-twice", protocol, n, count, "first", seed))


def test_a_first_payment_stays_out_while_its_payers_other_requests_pass():
    other = {"at": "4s", "from": "payer", "tx": "NOOP", "body": {}, "wait": False}
    steps = [payment("3s", "payer", "north"), other, payment("30s", "payer", "south")]
    assert succeeds(Attempt("spend-twice", "pbft", 4, 2, "first"), {"workload[0].steps": steps})
