"""Gives a change of consensus settings (a *retuning*) the warnings of ``[consensus]``.

``prepare_change`` also validates and completes a change for a network of real nodes.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from consensus.settings import Settings
from consensus.types import Committee
from scenarios.errors import ScenarioErrors
from scenarios.loading.cross_field_rules.retuning import change_problems
from scenarios.loading.stage4_warn.even_load import even_load_warnings
from scenarios.loading.stage4_warn.few_leaders import few_leaders_warnings, list_warnings
from scenarios.plan.retuning import TIMEOUTS, default_timeout_us, settings_to_send, with_changes
from scenarios.plan.seats import planned_retunings
from scenarios.schema import Scenario


def settings_warnings(scenario: Scenario) -> Iterator[tuple[str, str]]:
    """Yield the path and the text of each warning about a list of leaders, or about a changed block
    interval."""
    yield from few_leaders_warnings(scenario)
    for retuning in planned_retunings(scenario):
        if retuning.sent.block_interval_us not in (None, scenario.consensus.block_interval):
            texts = even_load_warnings(with_changes(scenario, retuning.sent))
            yield from ((f"{retuning.path}.block_interval", text) for text in texts)


def prepare_change(
    scenario: Scenario, committee: Committee, change: Settings
) -> tuple[Settings, list[str]]:
    """Return the settings to send for a ``change``, and the warnings about them.

    ``scenario`` is the one with which the chain began, and ``committee`` that of its latest epoch.
    ``change.leaders`` may contain selectors. Raises ``ScenarioErrors``, whose paths are settings.
    """
    earlier = [_stated_part(scenario, committee.settings)]
    sent = settings_to_send(scenario, earlier, change, committee.ids)
    before = with_changes(scenario, committee.settings)
    written = replace(sent, leaders=change.leaders)
    if errors := list(change_problems(before, written, sent, committee.ids)):
        raise ScenarioErrors("configure", errors)
    texts = list_warnings(scenario, sent.leaders, [committee.ids]) if sent.leaders else ()
    return sent, [f"leaders: {text}" for text in texts]


def _stated_part(scenario: Scenario, settings: Settings) -> Settings:
    """The settings of an epoch without the time-outs that have only followed its block interval.
    The ledger doesn't record that, so they are recognised by their value."""
    interval_us, cap_us = settings.block_interval_us, scenario.consensus.max_view_timeout
    for name in TIMEOUTS:
        value_us = getattr(settings, f"{name}_us")
        if interval_us and value_us == default_timeout_us(name, interval_us, cap_us):
            settings = replace(settings, **{f"{name}_us": None})
    return settings
