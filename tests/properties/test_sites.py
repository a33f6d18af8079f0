"""What generated markets say about parties and outages agrees with their traces."""

from tests.cases import sized
from tests.properties.site_relations import survey

SEEDS = (160, 201, 166, 235, 3017, 20_200)
"""Together, these few markets meet every relation. The last one once had an unknown cause."""


def test_every_relation_applies_to_some_market_and_holds_in_all():
    applied, breaches = survey(sized(SEEDS, range(60)))
    assert breaches == []
    assert [name for name, count in applied.items() if not count] == []
