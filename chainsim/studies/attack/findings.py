"""Combines the answers of an attack test with the remedy and the test's assumptions."""

from __future__ import annotations

from collections.abc import Sequence

from chainsim.results.figures.validators.coalitions import ANALYSED, Prospect, sittings
from chainsim.studies.attack.market import AttackedMarket
from chainsim.studies.attack.plans import serves_operator
from chainsim.studies.attack.values import (
    Aim,
    AttackFindings,
    GoalResult,
    LeaderRemedy,
    Means,
    Power,
    SeatRemedy,
)
from scenarios.market.committee import listed_leaders


def findings_of(
    market: AttackedMarket, goals: Sequence[GoalResult], leader_remedy: LeaderRemedy | None = None
) -> AttackFindings:
    """The findings of a test whose goals have these results."""
    scenario, members = market.scenario, market.members
    protocol = scenario.consensus.protocol
    outsiders = members.others(party.id for party in market.genesis.parties)
    dependants = tuple(filter(members.serve, outsiders))
    used = {node for party in dependants for node in members.route(party)}
    has_freeze = any(row.goal is Aim.VETO_FREEZE and row.demonstration for row in goals)
    has_scripted_change = any(map(market.changes_validators, market.plan))
    return AttackFindings(
        scenario=scenario.name,
        protocol=protocol,
        validators=members.validators,
        members=members.seated,
        tolerated=members.tolerated,
        quorum=members.quorum,
        goals=tuple(goals),
        remedy=_remedy(market, goals) if protocol in ANALYSED else None,
        powers=tuple(power for power in Power if power in market.powers.shown),
        dependants=dependants,
        entry_nodes=tuple(sorted(used & members.owned)),
        has_open_bids=any(step.type == "BID" for step in market.plan),
        added_parties=tuple(market.added),
        has_own_freeze=has_freeze and market.own_freeze is not None,
        reaction_us=market.reaction_us,
        changes_validators=has_scripted_change or len(list(sittings(scenario))) > 1,
        unapplied_checks=scenario.expect.checks or (),
        evidence=tuple(market.powers.shown.values()),
        rules_version=market.genesis.rules_version,
        assumed_roles=tuple(market.assumed_roles),
        leaders=members.leaders if members.has_leader_list else (),
        leader_remedy=leader_remedy,
    )


def leaders_without_members(market: AttackedMarket) -> tuple[str, ...]:
    """A list of leaders that takes the lead from the members and their institutions. It is empty
    if they don't have the lead, or if f faults could stop all the others."""
    members = market.members
    others = [id_ for id_ in members.validators if id_ not in members.owned]
    if not members.may_lead or len(others) <= members.tolerated:
        return ()
    # The user's own list is a policy, so others join it only if too few of it would remain.
    kept = [id_ for id_ in listed_leaders(market.scenario) if id_ not in members.owned]
    if len(set(kept).intersection(others)) > members.tolerated:
        return tuple(kept)
    return tuple(dict.fromkeys((*kept, *others)))


def _remedy(market: AttackedMarket, goals: Sequence[GoalResult]) -> SeatRemedy:
    members = market.members
    # Some thresholds lie above f + 1, but the protocol promises progress only up to f.
    possible = (row for row in goals if row.is_open and row.prospect is not Prospect.IMPOSSIBLE)
    by_seats = (row.goal for row in possible if row.means is Means.SEATS)
    prevents = tuple(goal for goal in by_seats if not serves_operator(market, goal))
    prevents = tuple(goal for goal in prevents if not market.powers.reach(goal))
    if market.powers.changes_validators:
        prevents = ()
    return SeatRemedy(
        max_seats=members.tolerated,
        add_validators=max(0, 3 * len(members.seated) + 1 - len(members.validators)),
        prevents=prevents,
        is_reversible=market.powers.changes_validators,
        quorum_replies=Aim.FAKE_PAYMENT in prevents and not members.has_quorum,
    )
