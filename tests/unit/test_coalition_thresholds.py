"""The number of validators that each goal of a coalition needs."""

import pytest

import chainsim
from chainsim.results.figures.validators.coalitions import Goal, Prospect, attack_thresholds

SIZES = (4, 5, 6, 7, 10)
NEVER = (None,) * len(SIZES)
POSSIBLE_AND_CERTAIN = {
    Goal.HALT_BY_SILENCE: ((2, 2, 3, 3, 4), (2, 2, 3, 3, 4)),
    Goal.HALT: ((2, 2, 2, 3, 4), (2, 2, 3, 3, 4)),
    Goal.VETO: ((2, 2, 2, 3, 4), (2, 2, 3, 3, 4)),
    Goal.DELAY: ((1, 1, 1, 1, 1), (2, 2, 3, 3, 4)),
    Goal.SPEND_TWICE: ((2, 3, 2, 3, 4), (2, 3, 2, 3, 4)),
    Goal.FAKE_PAYMENT: ((2, 2, 2, 3, 4), (2, 2, 3, 3, 4)),
    Goal.SURVIVE_BY_NOT_SIGNING: ((1, 2, 3, 3, 4), (1, 2, 3, 3, 4)),
    Goal.SURVIVE_VOTE: ((1, 2, 2, 3, 4), (1, 2, 3, 3, 4)),
    Goal.SURVIVE_REVOCATION: ((1, 2, 2, 3, 4), (1, 2, 3, 3, 4)),
    Goal.EXPEL: ((None, 4, 4, 5, 7), (None, 4, 4, 5, 7)),
    Goal.FORGE: ((3, 4, 4, 5, 7), NEVER),
}
LATE = {"consensus": {"protocol": "qbft", "qbft": {"early_round_change": False}}}
RAFT = {"consensus": {"protocol": "raft"}}


def network(n, **fields):
    validators = [{"id": f"v{i}", "role": "exchange" if i < 2 else "bank"} for i in range(n)]
    return chainsim.load(
        {"schema": 6, "name": "seats", "duration": "1s", "validators": validators} | fields
    )


@pytest.mark.parametrize("goal", Goal)
def test_each_goal_has_its_thresholds(goal):
    needed = [attack_thresholds(network(n), n)[goal] for n in SIZES]
    possible, certain = POSSIBLE_AND_CERTAIN[goal]
    assert tuple(threshold.possible for threshold in needed) == possible
    assert tuple(threshold.certain for threshold in needed) == certain


@pytest.mark.parametrize(
    ("goal", "fields", "expected"),
    [
        (Goal.VETO, {}, "--?++++"),
        (Goal.VETO, LATE, "---++++"),
        (Goal.SPEND_TWICE, {}, "--+++--"),
        (Goal.SPEND_TWICE, LATE, "--???--"),
        (Goal.FAKE_PAYMENT, {"clients": {"replies": "quorum"}}, "----+++"),
        (Goal.FAKE_PAYMENT, {"clients": {"replies": 3}}, "---++++"),
        (Goal.EXPEL, {}, "----++-"),
        (Goal.HALT, RAFT, "-??++++"),
        (Goal.FORGE, RAFT, "-??????"),
    ],
)
def test_prospects_of_zero_to_six_members_of_six_follow_the_settings(goal, fields, expected):
    signs = {Prospect.IMPOSSIBLE: "-", Prospect.POSSIBLE: "?", Prospect.CERTAIN: "+"}
    scenario = network(6, **fields)
    threshold = attack_thresholds(scenario, 6)[goal]
    assert "".join(signs[threshold.prospect(size)] for size in range(7)) == expected


def test_seats_reports_that_two_of_six_may_hold_the_lead():
    report = chainsim.seats(network(6)).report["current"]
    assert (report["halt"]["validators"], report["hold_lead"]["validators"]) == (3, 2)
    assert report["goals"]["veto"] == {"possible": 2, "certain": 3, "max_members": None}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("n", "fields", "warns"), [(6, {}, True), (7, {}, False), (6, LATE, False), (6, RAFT, False)]
)
def test_halt_alone_never_passes_but_warns_if_a_group_may_hold_the_lead(n, fields, warns):
    result = chainsim.run(network(n, expect={"halt_alone_never": ["exchange"]}, **fields))
    (line,) = (line for line in result.summary.expectations if line.subject == "halt_alone_never")
    assert line.ok
    assert ("one role (exchange) has 2 of 6 validators" in (line.doubt or "")) is warns
