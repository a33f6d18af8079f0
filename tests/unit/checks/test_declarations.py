"""Every check is registered and declares what the report needs."""

import pkgutil
from importlib import import_module

import pytest

from chainsim import checks
from chainsim.checks.base import Check
from chainsim.checks.suite import RANKS

BY_CATEGORY = {"liveness", "participation", "no-needless-view-change", "sometimes"}
"""The checks whose failures the report describes by category, or as an unmet expectation."""


def test_every_named_check_of_the_package_is_registered_under_a_unique_name() -> None:
    found = pkgutil.walk_packages(checks.__path__, f"{checks.__name__}.")
    named = {
        value
        for module in found
        for value in vars(import_module(module.name)).values()
        if isinstance(value, type) and issubclass(value, Check) and "name" in vars(value)
    }
    assert named == set(RANKS)
    assert len({check.name for check in RANKS}) == len(RANKS)


@pytest.mark.parametrize("check", RANKS, ids=lambda check: check.name)
def test_every_check_declares_a_phrase_for_reports(check: type[Check]) -> None:
    assert vars(check).get("phrase") or check.name in BY_CATEGORY
