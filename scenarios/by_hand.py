"""Changes by hand: ``--validators``, ``--fault`` and commands typed into the dashboard.

A scenario's expectations were written for the unchanged run, so such a change sets them aside.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from scenarios.expect_spec import Expect
from scenarios.schema import Scenario
from scenarios.validation.fault_budget import within_fault_budget

SANDBOX: Final = "sandbox"
"""The shipped market for runs that name no scenario."""

_KEPT: Final = ("safety", "liveness", "checks", "beside", "set_aside")
_SET_ASIDE: Final = tuple(key for key in Expect.__struct_fields__ if key not in _KEPT)


def changed_by_hand(scenario: Scenario) -> Scenario:
    """The scenario as judged only by safety, money, liveness and the user's checks."""
    expect, default = scenario.expect, Expect()
    stated = [key for key in _SET_ASIDE if getattr(expect, key) != getattr(default, key)]
    names = tuple(dict.fromkeys((*(expect.set_aside or ()), *stated)))
    expect = replace(expect, set_aside=names, **{key: getattr(default, key) for key in stated})
    return within_fault_budget(replace(scenario, expect=expect))
