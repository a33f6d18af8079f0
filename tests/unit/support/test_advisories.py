import warnings

import pytest

from chainsim import ScenarioWarning
from chainsim.api.arguments import warn_of
from scenarios.errors import Advisory


def test_a_blanket_filter_shows_an_advisory_at_its_caller_and_does_not_raise_it():
    with warnings.catch_warnings(record=True, action="error") as caught:
        warn_of([Advisory("doubt")])
    assert [(each.category, each.filename) for each in caught] == [(ScenarioWarning, __file__)]


def test_a_filter_that_names_the_class_raises_an_advisory():
    named = warnings.catch_warnings(action="error", category=ScenarioWarning)
    with named, pytest.raises(ScenarioWarning, match="doubt"):
        warn_of([Advisory("doubt")])


def test_a_blanket_filter_raises_any_other_warning_of_the_loader():
    with warnings.catch_warnings(action="error"), pytest.raises(UserWarning, match="doubt"):
        warn_of(["doubt"])
