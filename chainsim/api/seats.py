"""Works out which coalitions can halt or fork a validator set, and its yearly downtime.

This serves ``chainsim seats`` and ``chainsim.seats``; a *seat* is a place in the validator set. The
downtime follows from the failure and repair times in the scenario's table ``[reliability]``.
"""

from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from chainsim.api.table import Table
from chainsim.results.figures.validators.coalitions import (
    attack_thresholds_for,
    cities_needed,
    leaders_among,
    members_at,
    to_fork,
    to_halt,
    to_hold_lead,
)
from chainsim.results.wording.downtime import NO_LEADER, cause
from chainsim.runs.follow_ups.failover import yearly_downtime
from chainsim.studies.planning.seat_groups import require_known_rules, seat_groups
from chainsim.support.exit_codes import Refused
from chainsim.support.text.hints import GivesHints
from consensus.types import max_byzantine, max_faulty, quorum_size
from scenarios.derived_facts import protocol_declaration, seats
from scenarios.errors import did_you_mean, join
from scenarios.places.cities import city_matrix, matrix_names
from scenarios.places.sites import standby_cities
from scenarios.plan.later_settings import retuned_scenarios
from scenarios.plan.node_names import NodeNames
from scenarios.schema import Scenario, Validator
from scenarios.syntax.shorthands import city_key
from scenarios.tables.reliability_spec import ADDED_PREFIX, OVERRIDES, Reliability
from scenarios.tables.table import ROLES


class Seats(GivesHints):
    """The result of ``seats`` for the ``current`` validator set and any ``changed`` one, both under
    the first settings, and for the ``configured`` one after each planned change of settings."""

    def __init__(
        self, scenario: Scenario, add: Iterable[str], remove: Iterable[str], move: Iterable[str]
    ) -> None:
        """``add``, ``remove`` and ``move`` use the command line's syntax. Raises ``Refused``."""
        require_known_rules(scenario)
        current, reliability = seats(scenario), scenario.reliability
        changed = _validators_after_changes(scenario, add, remove, move)
        self.fault_model: Final = protocol_declaration(scenario).fault_model
        self.fault_bound: Final = protocol_declaration(scenario).fault_bound
        self.sets: Final = {"current": current} | (
            {} if changed == current else {"changed": changed}
        )
        """The validator sets by name: ``current``, ``changed``, ``configured``, ``configured-2``
        and so on."""
        self.scenarios: Final = dict.fromkeys(self.sets, scenario)
        """For each set, the scenario with the consensus settings that it assumes."""
        self.ordered_us: Final[dict[str, int]] = {}
        """For each configured set, the time for which its change is planned."""
        for retuning in retuned_scenarios(scenario):
            # Settings other than the leaders affect only the downtime.
            if retuning.settings.leaders is not None or reliability is not None:
                name = f"configured-{len(self.ordered_us) + 1}" if self.ordered_us else "configured"
                self.sets[name] = list(members_at(scenario, retuning.at_us))
                self.scenarios[name], self.ordered_us[name] = retuning.scenario, retuning.at_us
        self.downtime: Final = {
            name: yearly_downtime(self.scenarios[name], members, reliability)
            for name, members in self.sets.items()
            if reliability is not None
        }
        """The expected downtime of each set; empty without ``[reliability]``."""
        self.warnings: Final = () if reliability is None else tuple(self._unused(reliability))

    @cached_property
    def report(self) -> dict[str, Any]:
        """The fields of ``seats --json``."""
        described = {name: msgspec.to_builtins(self._describe(name)) for name in self.sets}
        return {"current": None, "changed": None} | described

    @cached_property
    def table(self) -> Table:
        """One row per validator set. Its downtime is None without ``[reliability]``, and
        ``at_least`` marks a lower bound.
        """
        rows = []
        for name, members in self.sets.items():
            described, down = self.report[name], self.downtime.get(name)
            sizes = (
                len(members),
                described["quorum"],
                described["halt"]["validators"],
                described["fork"]["validators"],
            )
            at_least = down and down.is_lower_bound
            rows.append((name, *sizes, down and down.hours_per_year, at_least))
        sized = ("set", "validators", "quorum", "to_halt", "to_fork")
        return Table.of((*sized, "downtime_hours_per_year", "at_least"), rows)

    @cached_property
    def coalitions(self) -> Table:
        """The smallest groups of up to four roles, cities or owners that can halt or fork the
        network.
        """
        return Table.of(
            ("set", "can", "by", "names", "size", "validators"),
            (
                (
                    name,
                    can,
                    by,
                    " + ".join(coalition["groups"]),
                    len(coalition["groups"]),
                    coalition["members"],
                )
                for name in self.sets
                for can in ("halt", "fork")
                for by in ("role", "city", "owner")
                for coalition in self.report[name][can][f"by_{by}"]
            ),
        )

    @cached_property
    def causes(self) -> Table:
        """The main causes of the time that each validator set spends without a quorum, or
        without a leader.
        """
        rows = []
        for name, down in self.downtime.items():
            if down.no_leader_hours_per_year:
                rows.append((name, NO_LEADER, down.no_leader_hours_per_year))
            rows += [
                (name, cause(contributor), contributor.hours_per_year)
                for contributor in down.no_quorum.contributors
            ]
        return Table.of(("set", "cause", "hours_per_year"), rows)

    def __repr__(self) -> str:
        return repr(self.table)

    def _repr_html_(self) -> str:
        return self.table._repr_html_()

    def _describe(self, name: str) -> dict[str, object]:
        """One validator set in ``report``.

        - ``validators``: The members of the set.
        - ``quorum``: The number of votes that decide.
        - ``fault_model``: The kind of faults that the protocol tolerates.
        - ``max_faulty``, ``max_byzantine``: The numbers of faulty and of Byzantine validators that
          the set tolerates.
        - ``halt``, ``fork``, ``hold_lead``: The coalitions that can halt the network, fork it, or
          keep requests out for good. In each, ``validators`` is the fewest that it takes.
        - ``by_role``, ``by_city``, ``by_owner``: In each of those three, the smallest groups that
          have enough validators. Those with all ``leaders`` can halt it and keep requests out.
        - ``goals``: The size of the coalition that each goal of an attack needs.
        - ``cities_needed``: The number of cities over which the validators must spread to survive
          losing any one city; null if no number is enough.
        - ``downtime``: The yearly downtime; null without ``[reliability]``.
        - ``leaders``: The ids of the members that may lead, in the order of their turns.
        - ``ordered_us``: Only in a set that the verb ``configure`` leads to: its planned time.
        """
        members, bound, scenario = self.sets[name], self.fault_bound, self.scenarios[name]
        ids, n = [member.id for member in members], len(members)
        leaders = leaders_among(scenario, ids)
        goals = attack_thresholds_for(scenario, ids, ids)
        return {
            "validators": members,
            "quorum": quorum_size(n, bound),
            "max_byzantine": max_byzantine(n, bound),
            "halt": seat_groups(members, to_halt(n, bound), leaders),
            "fork": seat_groups(members, to_fork(n, bound)),
            "downtime": self.downtime.get(name),
            "fault_model": self.fault_model,
            "max_faulty": max_faulty(n, bound),
            "cities_needed": cities_needed(n, bound) if len(leaders) > 1 else None,
            "hold_lead": seat_groups(members, to_hold_lead(scenario, n), leaders),
            "goals": {goal.value: needed for goal, needed in goals.items()},
            "leaders": leaders,
        } | ({"ordered_us": self.ordered_us[name]} if name in self.ordered_us else {})

    def _unused(self, reliability: Reliability) -> Iterator[str]:
        """Warns of failure and repair times that are set for names that no validator has."""
        used = {
            (unit.kind, unit.name) for downtime in self.downtime.values() for unit in downtime.units
        }
        for kind, table in OVERRIDES.items():
            for name in reliability.overrides(kind):
                if (kind, name) not in used:
                    yield f"{join(f'reliability.{table}', name)} applies to no validator"


def _validators_after_changes(
    scenario: Scenario, add: Iterable[str], remove: Iterable[str], move: Iterable[str]
) -> list[Validator]:
    """The validators after ``--add``, ``--remove`` and ``--move``. Raises ``Refused``."""
    members = {validator.id: validator for validator in seats(scenario)}
    names = NodeNames.of(scenario)
    cities = _known_cities(scenario)
    for text in move:
        id_, _, city = text.partition(":")
        if not city:
            raise Refused(f'--move requires ID:CITY, like "sbp:lahore", got "{text}"')
        id_ = _require_known_validator(names.selector(id_), members)
        moved = members[id_]
        city = _spelled(city, cities)
        members[id_] = replace(moved, city=city)
        if moved.second_site and moved.second_site.city == city:
            raise Refused(f"{id_} has its standby in {moved.second_site.city}; name another city")
    for id_ in remove:
        del members[_require_known_validator(names.selector(id_), members)]
    for number, text in enumerate(add, 1):
        role, _, city = text.partition(":")
        if not role or not city:
            raise Refused(f'--add requires ROLE:CITY, like "exchange:dubai", got "{text}"')
        if role not in ROLES:
            raise Refused(f'unknown validator role "{role}"{did_you_mean(role, ROLES)}')
        id_ = ADDED_PREFIX + (role if number == 1 else f"{role}-{number}")
        while id_ in members:
            id_ += f"-{number}"
        city = _spelled(city, cities)
        members[id_] = Validator(id=id_, role=role, city=city)  # type: ignore[arg-type]
    if not members:
        raise Refused("these changes would remove every validator")
    return list(members.values())


def _known_cities(scenario: Scenario) -> list[str]:
    cities = [validator.city for validator in seats(scenario)]
    cities += standby_cities(scenario)
    if scenario.reliability is not None:
        cities += scenario.reliability.overrides("city")
    if (latency := scenario.network.latency) in matrix_names():
        cities += city_matrix(latency).cities
    return cities


def _spelled(city: str, cities: list[str]) -> str:
    """The city as ``cities`` spells it; a second spelling would count as another site. A new city
    is appended to ``cities``."""
    for known in cities:
        if city_key(known) == city_key(city):
            return known
    cities.append(city)
    return city


def _require_known_validator(id_: str, members: dict[str, Validator]) -> str:
    if id_ not in members:
        raise Refused(f'unknown validator "{id_}"{did_you_mean(id_, members)}')
    return id_
