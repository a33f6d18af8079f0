import warnings

import pytest

from chainsim import Advice, ScenarioWarning
from chainsim.api.arguments import issue_loader_warnings
from chainsim.support.advisories import Inconclusive, exempt_from_blanket_errors, issue_advisory
from scenarios.errors import Advisory


def test_a_blanket_filter_shows_an_advisory_at_its_caller_and_does_not_raise_it():
    with warnings.catch_warnings(record=True, action="error") as caught:
        issue_loader_warnings([Advisory("doubt")])
    assert [(each.category, each.filename) for each in caught] == [(ScenarioWarning, __file__)]


def test_a_filter_that_names_the_class_raises_an_advisory():
    named = warnings.catch_warnings(action="error", category=ScenarioWarning)
    with named, pytest.raises(ScenarioWarning, match="doubt"):
        issue_loader_warnings([Advisory("doubt")])


def test_a_blanket_filter_raises_any_other_warning_of_the_loader():
    with warnings.catch_warnings(action="error"), pytest.raises(UserWarning, match="doubt"):
        issue_loader_warnings(["doubt"])


def test_advice_is_no_warning_of_an_earlier_release():
    assert Advice.__bases__ == (Warning,)


def issue_as_pytest_passes_it_on(warning):
    exempt_from_blanket_errors()
    warnings.warn(warning, stacklevel=1)


@pytest.mark.parametrize("issue", [issue_advisory, issue_as_pytest_passes_it_on])
@pytest.mark.parametrize("category", [Advice, Inconclusive])
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ("error", "shown"),
        ("error:doubt", "shown"),
        ("error::named", "raised"),
        ("error::named error", "raised"),
        ("error::named ignore", "hidden"),
        ("error::named ignore error:::other", "hidden"),
        ("error::named ignore::named error", "hidden"),
        ("error:other:named error", "shown"),
        ("error::named:other error", "shown"),
        ("error ignore::named", "hidden"),
        ("ignore::named error", "hidden"),
        ("ignore::named error:::other", "hidden"),
        ("ignore::named error:other", "hidden"),
        ("ignore:doubt error:::other", "hidden"),
        ("ignore:other:named error", "shown"),
        ("error error:::other", "shown"),
    ],
)
def test_only_an_error_filter_without_the_class_is_skipped(issue, category, options, expected):
    """``options`` are written as for ``-W``, so the last one that matches decides."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.resetwarnings()
        for option in options.split():
            action, message, named, module = [*option.split(":"), "", "", ""][:4]
            warnings.filterwarnings(action, message, category if named else Warning, module)
        try:
            issue(category("doubt"))
            outcome = "shown" if caught else "hidden"
        except category:
            outcome = "raised"
    assert outcome == expected


def issue_two_warnings():
    issue_advisory(ScenarioWarning("expected"))
    issue_advisory(Advice("new"))


@pytest.mark.filterwarnings("error")
def test_advice_that_pytest_warns_passes_on_is_not_raised():
    with warnings.catch_warnings(record=True) as caught, pytest.warns(ScenarioWarning):
        issue_two_warnings()
    assert [each.category for each in caught] == [Advice]
