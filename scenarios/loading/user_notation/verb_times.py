"""Reads the time in a *verb* (an action such as ``sell``) that is added to a run."""

from typing import Any

from scenarios.errors import quoted
from scenarios.loading.user_notation.notation import Notation
from scenarios.loading.user_notation.scenario_toml import scenario_to_document
from scenarios.schema import Scenario
from scenarios.values.units import UnitError
from scenarios.verbs.spec import VerbError


def rewrite_settle_at(fields: dict[str, Any], scenario: Scenario) -> None:
    """Replace a date or a time of day in a verb's ``settle_at`` by the time since the start of the
    run, as the loader does for a file. Raises ``VerbError``."""
    if (typed := fields.get("settle_at")) is None:
        return
    notation = Notation(scenario_to_document(scenario), {}, ())
    try:
        fields["settle_at"] = notation.plain("time", typed, "settle_at")
    except UnitError as error:
        raise VerbError("settle_at", f"{error}, got {quoted(typed)}") from None
