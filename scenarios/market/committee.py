"""The first committee of a scenario, for code that needs neither its keys nor its market."""

from __future__ import annotations

from consensus.types import Committee, Member
from scenarios.schema import Scenario, configured_bound, seats


def keyless_committee(scenario: Scenario) -> Committee:
    """The committee of the scenario's genesis, with empty keys. It tells quorums and leaders."""
    members = (Member(validator.id, b"") for validator in seats(scenario))
    return Committee(0, members, configured_bound(scenario))
