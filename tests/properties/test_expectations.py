"""A green verdict means that the file's business went as expected, however a fault was added."""

from copy import deepcopy
from functools import cache

import pytest

from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.expecting_markets import (
    KINDS,
    falsified,
    market,
    missed,
    ran,
    with_true_expectations,
)

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]


@pytest.mark.parametrize("seed", sized([3], range(1, 101)))
def test_a_fault_misses_the_same_expectations_in_the_file_and_as_an_option(seed):
    document, fault = market(seed)
    document = with_true_expectations(document, ran(document))
    # Many faults spoil nothing, and two empty sets would prove little.
    document = falsified(document, KINDS[seed % len(KINDS)], Stream(seed, "false"))
    in_file, as_option = ran(document | {"faults": [fault]}), ran(document, fault)
    assert in_file.digest == as_option.digest
    assert missed(in_file) == missed(as_option)
    assert as_option.exit_code == in_file.exit_code


@cache
def truthful_market(seed):
    """A market whose expectations all hold under its fault, and that fault."""
    document, fault = market(seed)
    document = with_true_expectations(document, ran(document, fault))
    assert missed(ran(document, fault)) == set()
    return document, fault


CASES = sized(
    [(5, kind) for kind in KINDS], [(seed, KINDS[seed % len(KINDS)]) for seed in range(1, 101)]
)


@pytest.mark.parametrize(("seed", "kind"), CASES)
def test_a_false_expectation_of_business_is_named_and_never_leaves_a_green_verdict(seed, kind):
    document, fault = deepcopy(truthful_market(seed))
    document = falsified(document, kind, Stream(seed, "false"))
    # The test above shows that a fault misses the same expectations as an option.
    in_file = ran(document | {"faults": [fault]})
    for run in [in_file, ran(document, fault)] if sized(False, True) else [in_file]:
        assert run.summary.outcome.tone == "bad"
        assert kind in {subject for subject, _, _ in missed(run)}
