"""Reads the body of a SETTINGS_UPDATE that an operator gives to ``chainsim submit``.

The body is written like the table of the verb ``configure``, and gets the same errors and warnings.
The ledger checks much less: it would accept a value under which no block could undo the change.
"""

from typing import Any

from chainsim.processes.deployed.folder import Unusable
from consensus.settings import Settings
from consensus.types import Committee
from scenarios.errors import ScenarioErrors
from scenarios.loading.stage4_warn.retuning import prepare_change
from scenarios.plan.node_names import NodeNames
from scenarios.schema import Scenario
from scenarios.syntax.conversion import Converter
from scenarios.tables.configure_spec import ALL, Configure


def read_settings(
    fields: dict[str, Any], scenario: Scenario, committee: Committee
) -> tuple[Settings, list[str]]:
    """Returns the settings to send, and the warnings about them. The chain began with ``scenario``,
    and ``committee`` is that of its latest known epoch. Raises ``Unusable``."""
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
        return prepare_change(scenario, committee, change.settings)
    except ScenarioErrors as refusal:
        raise Unusable(f"--body: {'; '.join(map(str, refusal.errors))}") from None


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
