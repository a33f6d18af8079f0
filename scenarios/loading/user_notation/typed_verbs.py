"""Reads the time, price and yield of a *verb* (an action such as ``sell``) that joins a run."""

from decimal import Decimal
from typing import Any, Final

from scenarios.errors import quoted
from scenarios.loading.user_notation.notation import Notation
from scenarios.loading.user_notation.percentages import PercentNotation
from scenarios.loading.user_notation.scenario_toml import scenario_to_document
from scenarios.schema import Scenario
from scenarios.values.units import UnitError
from scenarios.verbs.spec import VerbError

_UNITS: Final = {"settle_at": "time", "price": "price-or-change"}
"""The unit of each field whose text can be read only with the scenario at hand."""
_STEP: Final = "workload[0].steps[0]"


def rewrite_typed_fields(fields: dict[str, Any], scenario: Scenario) -> None:
    """Rewrite a verb's fields in place, as the loader does for a file: a date or a time of day
    becomes the time since the start of the run, and a price loses its currency. Raises
    ``VerbError``."""
    _require_clear_yield(fields.get("yield", fields.get("yield_")))
    for key, unit in _UNITS.items():
        typed = fields.get(key)
        if typed is None or (key == "price" and not isinstance(typed, str)):
            continue
        # The notation reads a price together with the step around it.
        document = scenario_to_document(scenario)
        step = {name: fields[name] for name in ("issue", "sell", "fix") if name in fields}
        document["workload"] = [{"kind": "verbs", "steps": [step]}, *document.get("workload", ())]
        try:
            fields[key] = Notation(document, {}, ()).plain(unit, typed, f"{_STEP}.{key}")
        except UnitError as error:
            raise VerbError(key, f"{error}, got {quoted(typed)}") from None


def _require_clear_yield(typed: object) -> None:
    """Refuse a number such as 0.13, which was probably meant as 13 %."""
    if isinstance(typed, float | Decimal):
        percentages = PercentNotation(())
        percentages.plain(Decimal(str(typed)), "yield")
        if doubt := dict(percentages.doubts()).get("yield"):
            raise VerbError("yield", doubt)
