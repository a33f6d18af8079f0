"""What generated runs say about their Byzantine validators agrees with their traces."""

from collections import Counter

import pytest

from nodes.byzantine import BEHAVIOURS
from tests.cases import sized
from tests.own_attacks import SECOND_VOTE
from tests.properties.attack_relations import examine
from tests.properties.attacks import attack_market

pytestmark = pytest.mark.slow


def test_generated_attacks_have_every_behaviour_under_both_protocols():
    drawn = {"pbft": set(), "qbft": set()}
    for market in map(attack_market, range(100)):
        drawn[market["consensus"]["protocol"]] |= {it.get("behaviour") for it in market["faults"]}
    # The missing one is only for external protocols.
    assert {*BEHAVIOURS, SECOND_VOTE} - drawn["pbft"] == {"alter-messages"}
    assert drawn["pbft"] - drawn["qbft"] == {"bogus-new-view", "bogus-view-change", "usurp-view"}


def test_every_relation_applies_and_holds_in_generated_attacks():
    applied = Counter()
    cases = [(seed, "") for seed in sized((0, 1, 6, 20), range(100))]
    for seed, behaviour in (*cases, (2, "veto"), (3, "fake-payment")):
        findings = examine(seed, behaviour)
        assert (seed, findings.broken) == (seed, [])
        applied.update(findings.applied)
    assert [name for name, count in applied.items() if not count] == []
