"""Minimal reference scenarios detect their mutants, and shrinking approaches their size."""

import pytest

from chainsim.explore.generate.model import FaultModel
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.shrink.passes import size_of
from chainsim.explore.sweep.outcome import run_scenario
from scenarios.loader import load_text
from tests.mutants.by_hand import BY_HAND
from tests.unit.explore.support import NETWORK_KINDS, quick_base
from tools.campaigns.search import Hunt, shrunk
from tools.goals.rating import MAX_SHRUNK_RATIO as WITHIN

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("number", "words"),
    [
        (4, "it took a second proposal, or forgot the first (PBFT rules 3 and 23)"),
        (6, "v1's is for batch "),
        (13, "v3 were waiting for slot 1 in view 7: the proposal from v3, who proposed slot 2"),
        (18, "though none of its timers had expired, it had seen no misbehaviour"),
        (20, "would not resend v3's VIEW-CHANGE if v0 lacked it"),
        (21, "has no deadline within one time-out for the request of dealer-a (rule 18)"),
        (23, "lost it, so check that a block is stored before the answer leaves"),
        (26, "too few: the client took less than f+1 answers"),
    ],
)
def test_a_reference_scenario_fails_only_with_its_mutant_and_names_the_cause(
    number: int, words: str
) -> None:
    scenario = load_text(BY_HAND[number])
    with planted(Planted("tests.mutants", number)):
        found = run_scenario(scenario).found
    details = [detail for each in found for detail in (each.detail, *each.others)]
    assert any(words in detail for detail in details), details
    assert run_scenario(scenario).found == ()


@pytest.mark.acceptance
def test_a_failure_shrinks_to_about_the_size_of_its_reference_scenario() -> None:
    base, model = quick_base(), FaultModel(kinds=NETWORK_KINDS)
    found = Hunt(strategy="random", runs=1, seed=1, check="agreement")
    small = shrunk(Planted("tests.mutants", 23), base, model, found)
    by_hand = size_of(load_text(BY_HAND[23]))
    assert small.complete
    assert small.sizes[1] <= WITHIN * by_hand, small.toml
    assert small.sizes[1] < small.sizes[0]
