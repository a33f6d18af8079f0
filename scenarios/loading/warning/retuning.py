"""Warns of risky consensus settings, in ``[consensus]`` and after each planned change.

A *retuning* is a change of the settings on a running chain, which a scenario plans with the verb
``configure``. The changed settings get the same warnings as the initial ones.

``prepare_change`` serves networks of real nodes, where a change is not planned in advance. It
validates the change, completes it and returns its warnings.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from consensus.settings import Settings
from consensus.types import Committee
from scenarios.derived_facts import conduct
from scenarios.errors import ScenarioErrors
from scenarios.loading.cross_field_rules.retuning import change_problems
from scenarios.loading.warning.few_leaders import few_leaders_warnings, list_warnings
from scenarios.plan.retuning import (
    TIMEOUTS,
    default_timeout_us,
    settings_to_send,
    timeout_cap_us,
    with_changes,
)
from scenarios.plan.seats import planned_retunings
from scenarios.schema import Scenario
from scenarios.values.units import show_duration


def settings_warnings(scenario: Scenario) -> Iterator[tuple[str, str]]:
    """Yield the path and the text of each warning about a list of leaders or a short time-out."""
    yield from few_leaders_warnings(scenario)
    yield from (("consensus", text) for text in _short_timeout_warnings(scenario))
    current = scenario
    for retuning in planned_retunings(scenario):
        changed = with_changes(current, retuning.sent)
        if retuning.may_succeed:
            texts = _new_timeout_warnings(current, changed)
            yield from ((retuning.path, text) for text in texts)
            current = changed


def _short_timeout_warnings(scenario: Scenario) -> Iterator[str]:
    """Warn of time-outs that can expire while a healthy leader waits out the block interval."""
    consensus = scenario.consensus
    short = [
        f"{name} ({show_duration(getattr(consensus, name))})"
        for name in TIMEOUTS
        if getattr(consensus, name) <= consensus.block_interval
    ]
    # Raft's leader sends heartbeats during the interval. QBFT's timer normally excludes it.
    rules = conduct(scenario)
    is_fixed = consensus.protocol == "qbft" and not (rules.adapts_timeout or rules.follows_besu)
    if short and (consensus.protocol == "pbft" or is_fixed):
        yield (
            f"validators may replace a healthy leader; raise {' and '.join(short)} to twice "
            f"block_interval ({show_duration(consensus.block_interval)})"
        )


def _new_timeout_warnings(before: Scenario, after: Scenario) -> Iterator[str]:
    """Yield the warnings about short time-outs that apply after a change, but not before it."""
    known = set(_short_timeout_warnings(before))
    return (text for text in _short_timeout_warnings(after) if text not in known)


def prepare_change(
    scenario: Scenario, committee: Committee, change: Settings
) -> tuple[Settings, list[str]]:
    """Return the settings to send for a ``change``, and the warnings about them.

    ``scenario`` is the one with which the chain began, and ``committee`` that of its latest epoch.
    ``change.leaders`` may contain selectors, such as ``role:bank``. Raises ``ScenarioErrors``, in
    which each error's path is the name of a setting.
    """
    earlier = [_stated_part(scenario, committee.settings)]
    sent = settings_to_send(scenario, earlier, change, committee.ids)
    before = with_changes(scenario, committee.settings)
    written = replace(sent, leaders=change.leaders)
    if errors := list(change_problems(before, written, sent, committee.ids)):
        raise ScenarioErrors("configure", errors)
    texts = list_warnings(scenario, sent.leaders, [committee.ids]) if sent.leaders else ()
    timeouts = _new_timeout_warnings(before, with_changes(before, sent))
    return sent, [*(f"leaders: {text}" for text in texts), *timeouts]


def _stated_part(scenario: Scenario, settings: Settings) -> Settings:
    """The settings of an epoch, without the time-outs that are merely the default for its block
    interval. The ledger doesn't record whether a user stated a time-out, so a value that equals the
    default is taken to be unstated."""
    interval_us, cap_us = settings.block_interval_us, timeout_cap_us(scenario.consensus)
    for name in TIMEOUTS:
        value_us = getattr(settings, f"{name}_us")
        if interval_us and value_us == default_timeout_us(name, interval_us, cap_us):
            settings = replace(settings, **{f"{name}_us": None})
    return settings
