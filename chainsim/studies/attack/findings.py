"""Assembles the findings of ``chainsim attack``: its results, its assumptions and a remedy.

The command asks which *goals*, such as halting the ledger, a coalition of institutions (the
*members*) can reach. They have three means: their *seats* (places in the validator set), their
*powers* (what the ledger permits their roles), and the *entry nodes* that they run, through which
other parties send requests. A *remedy* is a change to the network that would stop them.
"""

from collections.abc import Sequence

from chainsim.results.figures.validators.coalitions import ANALYSED, Prospect
from chainsim.studies.attack.market import AttackedMarket
from chainsim.studies.attack.plans import can_drop_prerequisite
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


def attack_findings(
    market: AttackedMarket, goals: Sequence[GoalResult], leader_remedy: LeaderRemedy | None = None
) -> AttackFindings:
    """Return the findings, given the result for each goal."""
    scenario, members = market.scenario, market.members
    protocol = scenario.consensus.protocol
    outsiders = members.others(party.id for party in market.genesis.parties)
    # The other parties that send their requests through one of the members' nodes.
    dependants = tuple(filter(members.serve, outsiders))
    used = {node for party in dependants for node in members.route(party)}
    has_freeze = any(row.goal is Aim.VETO_FREEZE and row.demonstration for row in goals)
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
        changes_validators=market.has_later_validators,
        unapplied_checks=scenario.expect.checks or (),
        evidence=tuple(market.powers.shown.values()),
        rules_version=market.genesis.rules_version,
        assumed_roles=tuple(market.assumed_roles),
        leaders=members.leaders if members.has_leader_list else (),
        leader_remedy=leader_remedy,
        assumes_last_settings=market.is_retuned,
    )


def leaders_without_members(market: AttackedMarket) -> tuple[str, ...]:
    """Propose a list of the validators that may lead, without any that the members own.

    It is empty if the members can't lead anyway, or if at most f others remain, since f faults
    could then leave no leader.
    """
    members = market.members
    others = [id_ for id_ in members.validators if id_ not in members.owned]
    if not members.may_lead or len(others) <= members.tolerated:
        return ()
    # Prefer the scenario's own list of leaders, and extend it only if at most f of it would remain.
    still_listed = [id_ for id_ in listed_leaders(market.scenario) if id_ not in members.owned]
    if len(set(still_listed).intersection(others)) > members.tolerated:
        return tuple(still_listed)
    return tuple(dict.fromkeys((*still_listed, *others)))


def _remedy(market: AttackedMarket, goals: Sequence[GoalResult]) -> SeatRemedy:
    """Work out how to reduce the members' share of the seats to at most f, and which goals they
    could then no longer reach."""
    members = market.members
    # Some goals need more than f + 1 seats. The remedy still aims at f, since only then does the
    # protocol guarantee progress.
    possible = (row for row in goals if row.is_open and row.prospect is not Prospect.IMPOSSIBLE)
    by_seats = (row.goal for row in possible if row.means is Means.SEATS)
    # Fewer seats don't help if they can also reach a goal as entry nodes or by their roles.
    prevents = tuple(goal for goal in by_seats if not can_drop_prerequisite(market, goal))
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
