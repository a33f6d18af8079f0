"""Warns if a script and the ``days`` workload both set a currency's exchange rate on one day.

The ledger accepts one rate a day. From schema 3 of the file format, ``days`` gives way to the
script, so only older files get the warning.
"""

from __future__ import annotations

from collections.abc import Iterator

from nodes.ledger.values.codes import E_DUP
from scenarios.plan.context import cheap_context
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries
from scenarios.workload.days import Days
from scenarios.workload.script import Script


def scripted_rate_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield a warning for the first rate of each ``days`` workload that a script also fixes."""
    steps = (step for load in scenario.workload if isinstance(load, Script) for step in load.steps)
    if scenario.meanings.scripted_rates or all(step.tx != "FX_FIX" for step in steps):
        return
    context = cheap_context(scenario)
    for path, days in entries("workload", scenario.workload, Days):
        if scripted := days.scripted_rates(context):
            day, currency = min(scripted)
            yield (
                f"{path} and a script both fix the rate of {currency} on {day}, so the ledger will "
                f"refuse the second with {E_DUP}. With schema = 3, the script's rate applies from "
                f"that day on; {path}.rate_changes does the same under any schema"
            )
