"""The chain of a generated fork is its longest branch, and passes the checks of money."""

from collections import Counter

import pytest

from tests.cases import sized
from tests.properties.attacks import Trial
from tests.properties.chain_relations import CHAIN_RELATIONS, judge_chain
from tests.properties.fork_relations import Ledgers
from tests.properties.forks import fork_market

pytestmark = pytest.mark.slow


def test_every_relation_of_the_chain_applies_and_holds_in_generated_forks():
    applied = Counter()
    for seed in sized((2, 7, 8, 9), range(100)):
        ledgers = Ledgers()
        trial = Trial(fork_market(seed), ledgers.listen)
        cases = judge_chain(trial.result, ledgers, trial.context)
        assert (seed, [name for name, problems in cases.items() if any(problems)]) == (seed, [])
        applied.update(name for name, problems in cases.items() if problems)
    assert set(applied) == set(CHAIN_RELATIONS)
