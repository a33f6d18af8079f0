"""The causes that runs with a move beside a deal name agree with their traces."""

import warnings
from collections import Counter

import pytest

from tests.cases import sized
from tests.properties import cause_relations
from tests.properties.overtaken_markets import overtaken_market
from tests.properties.site_relations import Trial

pytestmark = pytest.mark.slow

RELATIONS = (
    cause_relations.causes_are_recorded,
    cause_relations.absent_parties_were_hit,
    cause_relations.refusals_after_moves_name_them,
    cause_relations.credits_after_moves_warn,
    cause_relations.stranded_holdings_are_the_difference,
)
SEEDS = (26, 29, 45)
"""Together, these markets meet every relation."""


def test_every_relation_on_causes_applies_to_some_market_and_holds_in_all():
    applied, breaches = Counter(), []
    for seed in sized(SEEDS, range(150)):
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            trial = Trial(overtaken_market(seed))
        for relation in RELATIONS:
            cases = list(relation(trial))
            applied[relation.__name__] += len(cases)
            breaches += (f"seed {seed}, {relation.__name__}: {case}" for case in cases if case)
    assert breaches == []
    assert [name for name, count in applied.items() if not count] == []
