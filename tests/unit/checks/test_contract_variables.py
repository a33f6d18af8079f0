"""Resetting a contract's global variables leaves its late imports usable."""

import sys
from types import ModuleType

import pytest

from chainsim.checks.safety.contract_variables import Variables

BY_HAND = """
math = pi = None
def area():
    global math, pi
    if math is None:
        import math
        pi = math.pi
    return math.floor(pi)
"""
LAZY = """
lazy import math
lazy from math import pi
def area():
    return math.floor(pi)
"""
IMPORTS = [BY_HAND, LAZY] if sys.version_info >= (3, 15) else [BY_HAND]


def module_of(source, monkeypatch):
    mine = ModuleType("mine")
    monkeypatch.setitem(sys.modules, "mine", mine)
    exec(f"from chainsim.contracts import Contract\nclass C(Contract): pass\n{source}", vars(mine))
    return mine


@pytest.mark.parametrize("source", IMPORTS)
def test_a_late_import_works_during_a_reset_and_after_it(source, monkeypatch):
    mine = module_of(source, monkeypatch)
    variables = Variables([mine.C])
    before = mine.area()
    with variables.as_at_first():
        during = mine.area()
    assert (before, during, mine.area()) == (3, 3, 3)
    assert "math" not in variables.changed_names()


def test_a_function_that_is_defined_during_a_run_survives_a_reset(monkeypatch):
    mine = module_of("count = 0", monkeypatch)
    variables = Variables([mine.C])
    mine.helper, mine.count = len, 1
    with variables.as_at_first():
        assert (mine.helper, mine.count) == (len, 0)
