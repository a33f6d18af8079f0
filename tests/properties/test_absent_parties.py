"""An absence delays a verb or fails it, but doesn't change what it means."""

import pytest

from tests.cases import sized
from tests.properties.absence_relations import breaches
from tests.properties.absent_markets import draw_market
from tests.reach import must_reach, reached

pytestmark = pytest.mark.slow

SEEDS = sized((1, 2, 3), range(60))
"""``make acceptance AREA=absences`` runs other markets."""


@must_reach(owners=70, owners_with_late_sales=4, failed_verbs=4)
def test_an_absence_changes_no_settled_deal_and_a_failed_verb_changes_nothing_unlisted():
    found = [breach for seed in SEEDS for breach in breaches(draw_market(seed), reached)]
    assert found == []


def test_the_markets_have_every_verb():
    from scenarios.verbs.table import VERBS  # Releases lack it, and can run the other test.

    steps = [step for seed in SEEDS for step in draw_market(seed).scenario["steps"]]
    assert {key for step in steps for key in step} >= set(VERBS) - {"call"}  # no contracts
