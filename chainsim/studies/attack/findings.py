"""Combines the answers of an attack test with the remedy and the test's assumptions."""

from __future__ import annotations

from collections.abc import Sequence

from chainsim.results.figures.validators.coalitions import ANALYSED, Prospect, sittings
from chainsim.studies.attack.market import AttackedMarket
from chainsim.studies.attack.plans import serves_operator
from chainsim.studies.attack.values import Aim, AttackFindings, GoalResult, Means, Power, SeatRemedy


def findings_of(market: AttackedMarket, goals: Sequence[GoalResult]) -> AttackFindings:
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
    )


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
