"""Expands the ranges in ``--vary`` that stand for many targets or starts of a fault.

    faults[0].node=every:party,every:city
    faults[0].at=2021-03-04T09:00..2021-03-04T17:00/30m

- ``every:party``: For ``node`` or ``nodes``, the client of each party. Crowds (generated groups of
  investors) are left out, and so are idle parties if there are over 100.
- ``every:validator``, ``every:city``, ``every:owner``: For ``node`` or ``nodes``, each validator's
  id, each ``city:NAME``, or each ``owner:NAME``.
- ``every:STEP``: For ``at``, the market's opening on each day, and every ``STEP`` after it until
  the close. With days shorter than 24 hours, the range ends at the last planned transaction.
- ``FROM..TO/STEP``: For ``at``, ``FROM`` and every ``STEP`` after it, up to and including ``TO``.
  Times at which the market is closed are skipped.

A fault names its nodes by *selectors*: an id, or a group such as ``city:NAME``.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from functools import cache
from typing import Final, Literal

from chainsim.studies.planning.variation import require_small_grid
from chainsim.support.exit_codes import Refused
from chainsim.support.text.moments import clock_of, parse_time
from scenarios.errors import typo_hint
from scenarios.loading.cross_field_rules.placement import city_fault_obstacles, occupied_cities
from scenarios.market.node_groups import OWNER
from scenarios.plan.attackers import client_parties
from scenarios.plan.clients import active_parties
from scenarios.plan.newcomers import governance_verbs, newcomers
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.plan.owners import owners
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.syntax.overrides import parse_path, parse_value
from scenarios.syntax.toml_writer import to_inline_toml
from scenarios.values.client_ids import client_id
from scenarios.values.units import UnitError, parse_duration, show_duration

EVERY: Final = "every:"
_PERIOD: Final = re.compile(r"(.+?)\.\.(.+)/(.+)")


@cache
def chosen_by(path: str) -> Literal["target", "start", "day", "remedy"]:
    """What a varied setting chooses. The day is the sample of business that is tested."""
    match parse_path(path):
        case "faults", int(), "node" | "nodes":
            return "target"
        case "faults", int(), "at":
            return "start"
        case ("workload", int(), "rows") | ("workload", int(), "rows", "file"):
            return "day"
        case ("seed" | "duration",) | ("calendar", "start"):
            return "day"
    return "remedy"


def _party_selectors(scenario: Scenario) -> list[str]:
    """The clients of the parties. The members of a crowd have no ids that a fault could name."""
    active = set(active_parties(scenario, plan_of(scenario)))
    joining_later = newcomers(scenario)
    clients = client_parties(scenario) | {party: party for party in joining_later.parties}
    return [
        client_id(node, joining_later.nodes) for node, party in clients.items() if party in active
    ]


def _validator_selectors(scenario: Scenario) -> list[str]:
    """The initial validators, and those that the scenario admits during the run."""
    admitted = (verb.admit for verb in governance_verbs(scenario) if verb.admit)
    return list(dict.fromkeys((*(seat.id for seat in scenario.validators), *admitted)))


def _city_selectors(scenario: Scenario) -> list[str]:
    """The selector of each city. Raises ``UnitError`` if it is unknown who is there."""
    if reasons := list(city_fault_obstacles(scenario)):
        raise UnitError("; also, ".join(reasons))
    return [f"city:{city}" for city in occupied_cities(scenario)]


TARGETS: Final[dict[str, Callable[[Scenario], list[str]]]] = {
    "party": _party_selectors,
    "validator": _validator_selectors,
    "city": _city_selectors,
    "owner": lambda scenario: [OWNER + owner for owner in owners(scenario)],
}
"""For each word after ``every:``, the selectors that it stands for."""


def is_range(path: str, value: str) -> bool:
    """Whether a value of a varied setting stands for the targets or the starts of a fault."""
    if chosen_by(path) == "start" and _PERIOD.fullmatch(value):
        return True
    return value.startswith(EVERY) and path.startswith("faults[")


def expanded(path: str, values: Sequence[str], scenario: Scenario) -> list[str]:
    """The distinct values of a setting, with each range spelled out. Raises ``Refused``."""
    single_values: list[str] = []
    for value in values:
        try:
            single_values += (
                _expand_value(path, value, scenario) if is_range(path, value) else [value]
            )
        except UnitError as error:
            raise Refused(f"--vary {path}={value}: {error}") from None
    return list(dict.fromkeys(single_values))


def _expand_value(path: str, value: str, scenario: Scenario) -> list[str]:
    if chosen_by(path) == "start":
        clock = clock_of(scenario)
        moments = ((at_us, clock.moment(at_us)) for at_us in expand_starts_us(value, scenario))
        return [moment.isoformat() if moment else show_duration(at_us) for at_us, moment in moments]
    if chosen_by(path) != "target":
        raise UnitError("only a fault's node, nodes or at can have such a range")
    if (kind := value.removeprefix(EVERY)) not in TARGETS:
        listed = ", ".join(EVERY + word for word in TARGETS)
        raise UnitError(f"expected one of {listed}{typo_hint(kind, TARGETS)}")
    selectors = TARGETS[kind](scenario)
    if "nodes" in path:
        return [to_inline_toml([selector]) for selector in selectors]
    return list(map(as_override_value, selectors))


def as_override_value(selector: str) -> str:
    """A selector as the value of an override, in quotes if it could be read as a number."""
    return selector if parse_value(selector) == selector else to_inline_toml(selector)


def expand_starts_us(value: str, scenario: Scenario) -> list[int]:
    """Expand ``every:STEP`` or ``FROM..TO/STEP`` to start times within opening hours."""
    period = _PERIOD.fullmatch(value)
    step_us = parse_duration(period[3] if period else value.removeprefix(EVERY))
    if not step_us:
        raise UnitError("expected a step above zero")
    if period is None:
        first_us, last_us = 0, _last_useful_start_us(scenario)
    else:
        first_us, last_us = (parse_time(text.strip(), scenario) for text in period.group(1, 2))
        if last_us < first_us:
            raise UnitError("expected the earlier time first")
        if last_us > scenario.duration:
            raise UnitError("the period ends after the run; end it earlier, or raise duration")
    ranges = []
    for from_us, until_us in open_periods(scenario, first_us, last_us + 1):
        # ``FROM..TO`` keeps to multiples of the step after FROM. ``every:`` restarts at each
        # opening.
        offset_us = (first_us - from_us) % step_us if period else 0
        ranges.append(range(from_us + offset_us, until_us, step_us))
    require_small_grid([sum(map(len, ranges))])
    if not any(ranges):
        raise UnitError("none of these times is within the opening hours of a business day")
    return [at_us for period_starts in ranges for at_us in period_starts]


def _last_useful_start_us(scenario: Scenario) -> int:
    """The latest start for ``every:STEP``: the run's end if its days last 24 hours, and otherwise
    the time of its last planned transaction."""
    last_us = scenario.duration - 1
    if clock_of(scenario).is_real:
        return last_us
    return min(last_us, max((step.at_us for step in plan_of(scenario)), default=last_us))


def open_periods(scenario: Scenario, from_us: int, until_us: int) -> Iterator[tuple[int, int]]:
    """Yield (start, end) of each period in which the market is open, within the given times."""
    hours = hours_of(scenario) or real_weeks_of(scenario)
    return hours.periods(from_us, until_us) if hours else iter([(from_us, until_us)])
