"""Gives a scenario the settings that it plans for later, for studies that don't run its plan."""

from typing import NamedTuple

from consensus.settings import Settings
from scenarios.plan.retuning import with_changes
from scenarios.plan.seats import planned_retunings
from scenarios.schema import Scenario


class Retuned(NamedTuple):
    """The scenario as if it began with the change of ``settings`` that it orders at ``at_us``, and
    with all earlier ones."""

    at_us: int
    settings: Settings
    scenario: Scenario


def retuned_scenarios(scenario: Scenario) -> list[Retuned]:
    """An entry for each change of settings that is meant to succeed, in order of time."""
    entries = []
    for retuning in planned_retunings(scenario):
        if retuning.may_succeed:
            scenario = with_changes(scenario, retuning.sent)
            entries.append(Retuned(retuning.at_us, retuning.sent, scenario))
    return entries


def with_last_settings(scenario: Scenario) -> Scenario:
    """The scenario as if it began with the settings that it ends with."""
    entries = retuned_scenarios(scenario)
    return entries[-1].scenario if entries else scenario
