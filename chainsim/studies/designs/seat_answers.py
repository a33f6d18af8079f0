"""Answers the questions that follow from a design's validator set, as ``chainsim seats`` does."""

from collections import Counter
from collections.abc import Sequence

from chainsim.results.figures.validators.coalitions import leaders_among, to_fork, to_halt
from chainsim.runs.follow_ups.failover import yearly_downtime
from chainsim.studies.designs.values import Institutions, Profile, StateAlone, YearlyDowntime
from chainsim.studies.planning.seat_groups import seat_groups
from consensus.types import quorum_size
from scenarios.derived_facts import protocol_declaration, seats
from scenarios.market.node_groups import owner_of
from scenarios.plan.owners import named_owners
from scenarios.schema import Scenario, Validator


def state_alone(scenario: Scenario, profile: Profile) -> StateAlone:
    """Whether the ledger goes on without the private members."""
    of_state = [seat for seat in profile.seats if seat.is_state]
    quorum = quorum_size(len(profile.seats), protocol_declaration(scenario).fault_bound)
    return StateAlone(len(of_state) >= quorum and any(seat.may_lead for seat in of_state))


def fewest_to_halt(scenario: Scenario) -> Institutions:
    """The fewest institutions whose absence leaves no quorum, or no leader."""
    return _fewest_institutions(*_what_halts(scenario))


def fewest_to_fork(scenario: Scenario) -> Institutions:
    """The fewest institutions that can make honest validators decide differently."""
    members = seats(scenario)
    needed = to_fork(len(members), protocol_declaration(scenario).fault_bound)
    return _fewest_institutions(members, needed)


def fatal_cities(scenario: Scenario) -> list[str]:
    """The cities without whose validators the ledger stops, at least until a standby takes over."""
    coalitions = seat_groups(*_what_halts(scenario)).by_city
    return [coalition.groups[0] for coalition in coalitions if len(coalition.groups) == 1]


def downtime(scenario: Scenario) -> YearlyDowntime:
    """The expected downtime of a scenario that has ``[reliability]``. This simulates failovers."""
    assert scenario.reliability is not None
    expected = yearly_downtime(scenario, seats(scenario), scenario.reliability)
    return YearlyDowntime(expected.hours_per_year, expected.is_lower_bound)


def _what_halts(scenario: Scenario) -> tuple[Sequence[Validator], int, Sequence[str]]:
    """(the validators, the number whose absence halts them, the leaders, whose absence does too)"""
    members = seats(scenario)
    needed = to_halt(len(members), protocol_declaration(scenario).fault_bound)
    return members, needed, leaders_among(scenario, [member.id for member in members])


def _fewest_institutions(
    members: Sequence[Validator], needed: int, sufficient: Sequence[str] = ()
) -> Institutions:
    """The fewest owners that have ``needed`` validators, or all of those in ``sufficient``."""
    groups = seat_groups(members, needed, sufficient)
    if not named_owners(members):
        example = tuple(sufficient) if groups.validators < needed else ()
        return Institutions(groups.validators, example)
    # Large groups aren't listed, so the owners with most seats are a candidate too.
    candidates = [coalition.groups for coalition in groups.by_owner]
    owners = min((*candidates, _largest_owners(members, needed)), key=len)
    return Institutions(len(owners), owners)


def _largest_owners(members: Sequence[Validator], needed: int) -> tuple[str, ...]:
    owners: list[str] = []
    for owner, count in Counter(map(owner_of, members)).most_common():
        if needed > 0:
            owners.append(owner)
            needed -= count
    return tuple(owners)
