"""Every fault has an example that loads."""

from __future__ import annotations

import re

import pytest

from scenarios import loader
from scenarios.faults import FAULTS
from tests.docs import faults


@pytest.mark.parametrize("kind", FAULTS)
def test_each_fault_example_loads(kind: str) -> None:
    text = faults.example(kind)
    scenario = loader.load_text(faults.BASE_SCENARIO + text)
    assert isinstance(scenario.faults[0], FAULTS[kind])


def test_examples_name_each_fault_kind_once() -> None:
    text = faults.examples()
    named = re.findall(r'kind = "(.+)"', text)
    for kinds in re.findall(r"# Likewise: (.+)\.", text):
        named += kinds.split(", ")
    assert sorted(named) == sorted(FAULTS)
