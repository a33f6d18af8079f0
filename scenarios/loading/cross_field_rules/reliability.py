"""Validates a scenario's ``[reliability]`` table, from which yearly downtime is estimated.

The table gives the mean time between failures (``mtbf``) and to repair (``mttr``) for validators,
cities and owners. Each kind has a default, which entries for single names can override.
"""

from collections.abc import Collection, Iterator

from scenarios.derived_facts import ledger_nodes
from scenarios.errors import ScenarioError, join, unknown
from scenarios.market.node_groups import owner_of
from scenarios.schema import Scenario
from scenarios.syntax.conversion import is_fully_converted
from scenarios.tables.reliability_spec import ADDED_PREFIX, OVERRIDES, FailureTimes, Kind


def reliability_problems(
    scenario: Scenario, cities: Collection[str] | None, invalid: Collection[str]
) -> Iterator[ScenarioError]:
    """Report incomplete times and unknown names.

    ``cities`` are those of the latency matrix, if there is one. ``invalid`` are the paths of values
    that are already reported.
    """
    table = scenario.reliability
    # Values that failed to parse are reported elsewhere.
    if table is None or not is_fully_converted(table):
        return
    nodes = ledger_nodes(scenario)
    known: dict[Kind, Collection[str] | None] = {
        "validator": [node.id for node in nodes],
        "city": cities,
        "owner": list(dict.fromkeys(map(owner_of, nodes))),
    }
    errors: list[ScenarioError] = []
    for kind, plural in OVERRIDES.items():
        default = getattr(table, kind)
        if default is not None:
            errors += _errors(f"reliability.{kind}", default, default)
        for name, times in table.overrides(kind).items():
            path = join(f"reliability.{plural}", name)
            errors += _errors(path, times, default or times)
            names = known[kind]
            # Validators that ``chainsim seats --add`` adds later are not in the scenario yet.
            if names is not None and not (kind == "validator" and name.startswith(ADDED_PREFIX)):
                errors += unknown(path, kind, name, names)
    yield from (error for error in errors if error.path not in invalid)
    is_empty = not any(getattr(table, kind) or table.overrides(kind) for kind in OVERRIDES)
    if is_empty and not any(path.startswith("reliability.") for path in invalid):
        example = 'validator = { mtbf = "90d", mttr = "4h" }'
        yield ScenarioError("reliability", f"expected failure and repair times, like {example}")


def _errors(path: str, times: FailureTimes, default: FailureTimes) -> Iterator[ScenarioError]:
    """Report times of zero. Also report missing times, unless ``default`` is another table that can
    supply them."""
    for field, example in (("mtbf", "90d"), ("mttr", "4h")):
        if getattr(times, field) == 0:
            yield ScenarioError(f"{path}.{field}", "expected a duration above zero")
        elif getattr(times, field) is None and times is default:
            yield ScenarioError(
                f"{path}.{field}", f'missing; expected a duration, like "{example}"'
            )
