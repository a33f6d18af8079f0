"""The drift bound is relative: a clock far from the majority's counts as Byzantine."""

from __future__ import annotations

import pytest

from chainsim.runs.build import build
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text
from scenarios.validation.fault_budget import clocks_apart

BASE = """
schema = 1
name = "clocks"
duration = "20s"
validators = 4
[expect]
safety = "ignore"
liveness = "ignore"
"""


def skew(nodes: str, by: str, more: str = "") -> str:
    return f'[[faults]]\nkind = "skew"\nnodes = [{nodes}]\nby = "{by}"\n{more}'


@pytest.mark.parametrize(
    ("faults", "apart"),
    [
        (skew('"v0", "v1", "v2", "v3"', "-1s"), ()),
        (skew('"v1"', "-1s"), ("v1",)),
        (skew('"v1", "v2", "v3"', "-1s"), ("v0",)),  # the only one that is right
        (skew('"v1"', "400ms"), ()),
        (skew('"v1"', "300ms") + skew('"v1"', "300ms"), ("v1",)),  # errors add up
        (
            skew('"v1"', "300ms", 'at = "1s"\nfor = "2s"\n') + skew('"v1"', "300ms", 'at = "5s"\n'),
            (),
        ),
        (skew('"v1"', "2s") + skew('"v1"', "-2s"), ()),
        ('[[faults]]\nkind = "drift"\nnode = "v2"\nrate = 1.02\n', ()),  # 400 ms in 20 s
        ('[[faults]]\nkind = "drift"\nnode = "v2"\nrate = 1.03\n', ("v2",)),
        ('[[faults]]\nkind = "drift"\nnodes = ["v0", "v1", "v2", "v3"]\nrate = 1.5\n', ()),
    ],
)
def test_clock_beyond_the_drift_bound_from_the_majority_counts_as_byzantine(
    faults: str, apart: tuple[str, ...]
) -> None:
    scenario = load_text(BASE + faults)
    assert clocks_apart(scenario) == apart
    assert build(scenario).context.honest == {"v0", "v1", "v2", "v3"} - set(apart)


def test_fault_budget_error_names_the_clock_fault_that_exceeds_it() -> None:
    text = BASE.replace('safety = "ignore"', 'safety = "holds"') + skew('"v0"', "1ms")
    load_text(text + skew('"v0", "v1", "v2", "v3"', "-9s"))
    with pytest.raises(ScenarioErrors, match=r"faults\[1\]: 2 validators may be Byzantine"):
        load_text(text + skew('"v2", "v3"', "-9s"))
