"""Reads the body of a SETTINGS_UPDATE that an operator gives to ``chainsim submit``.

The body is written like the table of the verb ``configure``, and gets the same errors and warnings.
The ledger checks much less: it would accept a value under which no block could undo the change.
A long interval or time-out also delays the block that would undo it, so it must be confirmed.
"""

from typing import Any, Final

from chainsim.processes.deployed.folder import Unusable
from chainsim.support.text.quantities import long_duration
from consensus.settings import Settings
from consensus.types import Committee
from scenarios.errors import ScenarioErrors
from scenarios.loading.warning.retuning import prepare_change
from scenarios.plan.node_names import NodeNames
from scenarios.plan.retuning import with_changes
from scenarios.schema import Scenario
from scenarios.syntax.conversion import Converter
from scenarios.tables.configure_spec import ALL, Configure
from scenarios.values.units import MINUTE_US

CONFIRMED: Final = "confirmed"
"""The field with which a body confirms a long duration. It isn't sent."""
LONGEST_UNCONFIRMED_US: Final = {
    "block_interval": MINUTE_US,
    "request_timeout": 10 * MINUTE_US,
    "view_change_timeout": 10 * MINUTE_US,
}


def read_settings(
    fields: dict[str, Any], scenario: Scenario, committee: Committee
) -> tuple[Settings, list[str]]:
    """Returns the settings to send, and the warnings about them. The chain began with ``scenario``,
    and ``committee`` is that of its latest known epoch. Raises ``Unusable``."""
    fields = dict(fields)
    is_confirmed = fields.pop(CONFIRMED, False)
    if not isinstance(is_confirmed, bool):
        raise Unusable(f"--body: {CONFIRMED}: expected true or false")
    if isinstance(exported := fields.get("settings"), dict) and fields.keys() <= {
        "settings",
        "type",
    }:
        fields = _as_in_a_scenario(exported)
    converter = Converter({})
    change = converter.struct(Configure, fields)
    try:
        if converter.errors:
            raise ScenarioErrors("body", converter.errors)
        change = NodeNames.of(scenario).in_configure(change)
        settings, warnings = prepare_change(scenario, committee, change.settings)
    except ScenarioErrors as refusal:
        raise Unusable(f"--body: {'; '.join(map(str, refusal.errors))}") from None
    if not is_confirmed:
        _refuse_long_durations(settings, with_changes(scenario, committee.settings))
    return settings, warnings


def _refuse_long_durations(settings: Settings, current: Scenario) -> None:
    """Raises ``Unusable`` if ``settings`` raise a duration above its limit."""
    for name, limit_us in LONGEST_UNCONFIRMED_US.items():
        value_us = getattr(settings, f"{name}_us") or 0
        if value_us > max(limit_us, getattr(current.consensus, name)):
            raise Unusable(
                f"--body: {name}: {long_duration(value_us)} is above "
                f"{long_duration(limit_us)}. The network could stand still for that long, even for "
                f"the change that would undo it. If you mean it, add {CONFIRMED} = true to the body"
            )


def _as_in_a_scenario(exported: dict[str, Any]) -> dict[str, Any]:
    """Converts the ledger's form of the settings, which exports and scripts have."""
    fields = {}
    for name, value in exported.items():
        if name.endswith("_us") and type(value) is int:
            fields[name.removesuffix("_us")] = f"{value}us"
        elif name == "leaders" and value == []:
            fields[name] = ALL
        else:
            fields[name] = value
    return fields
