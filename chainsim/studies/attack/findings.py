"""Combines the answers of ``chainsim attack`` with the remedy and the test's assumptions.

The test asks which *goals*, such as halting the ledger, a coalition of *members* can reach. They
may do so by their *seats* (places in the validator set), by their *powers* (what the ledger permits
their roles), or as the *entry nodes* through which other parties send their requests.
"""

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
    # The other parties that send their requests through one of the members' nodes.
    dependants = tuple(filter(members.serve, outsiders))
    used = {node for party in dependants for node in members.route(party)}
    has_freeze = any(row.goal is Aim.VETO_FREEZE and row.demonstration for row in goals)
    # Scripts may change the validator set. ``sittings`` lists the sets that faults and verbs plan.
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
    """Propose a list of leaders that leaves out the members and their institutions.

    It is empty if they can't lead anyway, or if f faults could stop all the other validators.
    """
    members = market.members
    others = [id_ for id_ in members.validators if id_ not in members.owned]
    if not members.may_lead or len(others) <= members.tolerated:
        return ()
    # The user's own list is a policy, so others join it only if too few of it would remain.
    still_listed = [id_ for id_ in listed_leaders(market.scenario) if id_ not in members.owned]
    if len(set(still_listed).intersection(others)) > members.tolerated:
        return tuple(still_listed)
    return tuple(dict.fromkeys((*still_listed, *others)))


def _remedy(market: AttackedMarket, goals: Sequence[GoalResult]) -> SeatRemedy:
    """Work out how to bring the members within f, and which goals that would rule out."""
    members = market.members
    # Some thresholds lie above f + 1, but the protocol promises progress only up to f.
    possible = (row for row in goals if row.is_open and row.prospect is not Prospect.IMPOSSIBLE)
    by_seats = (row.goal for row in possible if row.means is Means.SEATS)
    # Fewer seats don't help if they can also reach a goal as entry nodes or by their roles.
    prevents = tuple(goal for goal in by_seats if not serves_operator(market, goal))
    prevents = tuple(goal for goal in prevents if not market.powers.reach(goal))
    if market.powers.changes_validators:
        prevents = ()
    return SeatRemedy(
        max_seats=members.tolerated,
        # The protocols tolerate f Byzantine validators among 3f + 1.
        add_validators=max(0, 3 * len(members.seated) + 1 - len(members.validators)),
        prevents=prevents,
        is_reversible=market.powers.changes_validators,
        quorum_replies=Aim.FAKE_PAYMENT in prevents and not members.has_quorum,
    )
