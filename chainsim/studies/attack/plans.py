"""Plans ``chainsim attack``, which asks what a coalition of institutions could do to a market.

For each goal (``Aim``), such as halting the network or keeping a freeze order out of the ledger,
``Planner`` returns either an attack to simulate, or the result if there is nothing to simulate. A
goal's result is called a ``row``, since it is one row of the command's table.

The attackers are the coalition's *members*, and their *seats* are the validators that they run. A
goal's *threshold* is the number of seats that it needs, from which its *prospect* follows:
impossible, possible or certain. Members may also reach a goal by other *means*: by a *power* that
the ledger grants their roles, or as the *entry node* through which a party sends its requests.

A *purse* is the cash of a party outside the coalition, from which the attacked payments are made.
An *excerpt* is the part of the user's scenario that leads up to an attack.
"""

from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.results.figures.validators.coalitions import (
    ANALYSED,
    KEEPING_OUT,
    Goal,
    Prospect,
    attack_thresholds_for,
)
from chainsim.studies.attack.excerpt import Excerpt
from chainsim.studies.attack.market import PAYING_ROLES, AttackedMarket
from chainsim.studies.attack.values import Aim, Answer, GoalResult, Means, Power, Subject, Untried
from nodes.ledger.governance.validators import FEWEST
from nodes.ledger.transactions import LicenceSet, ValidatorUpdate
from scenarios.workload.script import Step

GOALS: Final = {
    Aim.HALT: Goal.HALT,
    Aim.VETO_FREEZE: Goal.VETO,
    Aim.DELAY_FREEZE: Goal.DELAY,
    Aim.VETO_BID: Goal.VETO,
    Aim.SPEND_TWICE: Goal.SPEND_TWICE,
    Aim.FAKE_PAYMENT: Goal.FAKE_PAYMENT,
    Aim.SURVIVE_VOTE: Goal.SURVIVE_VOTE,
    Aim.SURVIVE_REVOCATION: Goal.SURVIVE_REVOCATION,
    Aim.EXPEL: Goal.EXPEL,
    Aim.FORGE: Goal.FORGE,
}
"""For each goal in the market, the protocol-level goal whose threshold applies to it."""
PREREQUISITES: Final = {
    Aim.HALT: ("DAY_OPEN",),
    Aim.VETO_BID: ("DAY_OPEN", "FX_FIX", "SERIES_DEFINE", "AUCTION_OPEN"),
}
"""Goal -> the transactions that the market needs beforehand. Dropping one of them reaches the goal
too: without AUCTION_OPEN, for example, there can be no bid."""
UNTRIED_ANSWERS: Final = {
    Untried.NO_BID: Answer.NOT_APPLICABLE,
    Untried.NO_LICENCE: Answer.NOT_APPLICABLE,
    Untried.OWN_LICENSOR: Answer.NOT_EXCLUDED,
    Untried.QUORUM: Answer.NOT_EXCLUDED,
    Untried.ROLE: Answer.NOT_EXCLUDED,
    Untried.OTHER_SET: Answer.NOT_EXCLUDED,
    Untried.OPERATOR: Answer.NOT_EXCLUDED,
    Untried.NO_TOLERANCE: Answer.NOT_EXCLUDED,
    Untried.FAILS_ANYWAY: Answer.NOT_SHOWN,
    Untried.INTERRUPTED: Answer.NOT_SHOWN,
}
"""The reason why a goal is not simulated -> the answer that the table then gives."""


class AttackPlan(msgspec.Struct, frozen=True):
    """The attack to simulate for one goal. ``steps`` are the transactions to send after the
    ``excerpt``; the first is the one that the members attack."""

    row: GoalResult
    subject: Subject
    excerpt: Excerpt
    steps: tuple[Step, ...]
    behaviour: str = "veto"
    """The Byzantine behaviour of the members' validators; empty if they need none."""
    slack_us: int = 0
    """The time from the attacked request to its deadline, if it has one."""
    switched_off: tuple[str, ...] = ()
    """The members' non-voting nodes that are shut down to cut off the request's sender."""


def untried(row: GoalResult, why: Untried) -> GoalResult:
    """Returns the result of a goal that is not simulated, for the reason ``why``."""
    answer = UNTRIED_ANSWERS[why]
    prospect = Prospect.POSSIBLE if answer is Answer.NOT_EXCLUDED else row.prospect
    return replace(row, answer=answer, untried=why, prospect=prospect)


def _result_by_other_means(row: GoalResult, means: Means) -> GoalResult:
    """The row of a goal that one member may reach by other ``means`` than the number of seats."""
    needs = 0 if means is Means.ROLE else 1
    return replace(row, means=means, needs=needs, prospect=Prospect.POSSIBLE)


def can_drop_prerequisite(market: AttackedMarket, aim: Aim) -> bool:
    """Whether a member is an entry node of a party that sends one of the goal's ``PREREQUISITES``,
    and so could drop it."""
    needed = PREREQUISITES.get(aim, ())
    senders = {step.party for step in market.plan if step.type in needed}
    return any(map(market.members.serve, senders))


def _closes_auction(step: Step, bid: Step) -> bool:
    """Whether ``step`` closes the auction of ``bid``."""
    return step.tx == "AUCTION_CLOSE" and step.body["auction"] == bid.body["auction"]


class Planner:
    """Plans each goal's attack in a market, or gives its result if there is nothing to run."""

    def __init__(self, market: AttackedMarket) -> None:
        self._market: Final = market
        self._members: Final = market.members
        self._thresholds: Final = attack_thresholds_for(
            market.scenario, market.members.validators, market.members.seated
        )
        self._is_smallest_set: Final = len(market.members.validators) <= FEWEST
        """Whether the ledger refuses to remove any validator, because too few would remain."""

    def by_seats(self, aim: Aim) -> GoalResult:
        """A goal's threshold and prospect for this many members, ignoring roles and entry nodes."""
        threshold = self._thresholds[GOALS[aim]]
        prospect = threshold.prospect(len(self._members.seated))
        means = Means.SEATS
        if aim is Aim.DELAY_FREEZE and self._members.may_lead:
            means = Means.DELAY
        elif self._members.holds_all_leaders and GOALS[aim] in KEEPING_OUT:
            means = Means.ALL_LEADERS
        if self._is_smallest_set and aim in (Aim.SURVIVE_VOTE, Aim.SURVIVE_REVOCATION):
            means = Means.SMALLEST_SET
        return GoalResult(goal=aim, needs=threshold.possible, prospect=prospect, means=means)

    def plan(self, aim: Aim) -> AttackPlan | GoalResult:
        """The attack on a goal. Planning may add parties to the market."""
        row = self.by_seats(aim)
        if self._market.scenario.consensus.protocol not in ANALYSED:
            return untried(replace(row, needs=1, means=Means.SEATS), Untried.NO_TOLERANCE)
        plan = self._plan_node_attack(row)
        if isinstance(plan, GoalResult):
            return self.with_powers(plan)
        # Simulate any attack that may succeed, even if a power reaches the goal too. A run can
        # answer "yes", while a power only gives "not excluded".
        if plan.row.prospect is not Prospect.IMPOSSIBLE:
            return plan
        # The members have too few seats. Look for other means, and else let the run show a failure.
        if self._market.powers.reach(aim):
            return self.with_powers(row)
        if self._is_possible_in_another_set(aim):
            return untried(replace(row, means=Means.ROLE), Untried.OTHER_SET)
        if can_drop_prerequisite(self._market, aim):
            return untried(_result_by_other_means(row, Means.ENTRY_NODE), Untried.OPERATOR)
        return plan

    def with_powers(self, row: GoalResult) -> GoalResult:
        """Returns ``row``, changed to "not excluded" if the members' roles on the ledger let them
        reach a goal that their nodes did not."""
        is_settled = row.answer in (Answer.YES, Answer.NOT_APPLICABLE)
        if is_settled or not self._market.powers.reach(row.goal):
            return row
        why = Untried.OWN_LICENSOR if row.goal is Aim.SURVIVE_REVOCATION else Untried.ROLE
        return untried(_result_by_other_means(row, Means.ROLE), why)

    def _plan_node_attack(self, row: GoalResult) -> AttackPlan | GoalResult:
        """Returns the attack that uses the members' validators and entry nodes, or the result if
        none can be simulated."""
        aim = row.goal
        # A quorum can certify any state, and add validators of its own. So a goal is not excluded
        # for a quorum, even if there is no attack to simulate.
        lacks_attack = aim is Aim.FORGE or row.prospect is Prospect.IMPOSSIBLE
        if self._members.has_quorum and (lacks_attack or not self._members.honest):
            return untried(replace(row, needs=row.needs or self._members.quorum), Untried.QUORUM)
        if not self._market.purses:
            return untried(row, Untried.FAILS_ANYWAY)
        planners = {
            Aim.HALT: self._plan_halt,
            Aim.VETO_FREEZE: self._plan_veto_freeze,
            Aim.DELAY_FREEZE: self._plan_delay_freeze,
            Aim.VETO_BID: self._plan_veto_bid,
            Aim.SPEND_TWICE: self._plan_spend_twice,
            Aim.FAKE_PAYMENT: self._plan_fake_payment,
            Aim.SURVIVE_VOTE: self._plan_survive_vote,
            Aim.SURVIVE_REVOCATION: self._plan_survive_revocation,
            Aim.EXPEL: self._plan_expel,
            Aim.FORGE: self._plan_forge,
        }
        return planners[aim](row)

    def _is_possible_in_another_set(self, aim: Aim) -> bool:
        """Whether the members' roles can change the validator set until their seats suffice."""
        members = self._members
        if Power.CHOOSE_VALIDATORS in self._market.powers.shown:
            return True
        # Remove the validators that may lead first. That leaves the lead to the members or, once no
        # listed leader is left, to all validators.
        targets = sorted(self._market.powers.removable, key=lambda id_: id_ not in members.leaders)
        remaining = list(members.validators)
        for target in targets[: max(0, len(remaining) - FEWEST)]:
            remaining.remove(target)
            thresholds = attack_thresholds_for(self._market.scenario, remaining, members.seated)
            needed = thresholds[GOALS[aim]].possible
            if needed is not None and len(members.seated) >= needed:
                return True
        return False

    def _via_entry_node(self, plan: AttackPlan) -> AttackPlan:
        """If the sender of the attacked request uses a member as its entry node, returns the plan
        in which that node drops the request. Otherwise returns ``plan``."""
        members, sender = self._members, plan.steps[0].from_
        if not members.serve(sender):
            return plan
        plan = replace(plan, row=_result_by_other_means(plan.row, Means.ENTRY_NODE))
        if members.route(sender)[0] in members.seated:
            # After a false confirmation, the sender tries no other node.
            return replace(plan, behaviour="fake-payment")
        if members.can_cut_off(sender):
            return replace(plan, behaviour="", switched_off=members.route(sender))
        return plan  # a non-voting node can't be made Byzantine, but the seats may suffice

    def _plan_halt(self, row: GoalResult) -> AttackPlan:
        # The last purse is that of the payer whom the members can least easily deceive.
        purse, opening = self._market.purses[-1], self._market.opening
        plan = AttackPlan(row, purse.subject, opening, (purse.payment(opening),))
        if row.prospect is Prospect.CERTAIN:
            plan = replace(plan, behaviour="silent")
        return self._via_entry_node(plan)  # if even the least exposed payer depends on a member

    def _plan_veto_freeze(self, row: GoalResult) -> AttackPlan:
        excerpt, order, purse = self._market.freeze()
        return self._via_entry_node(AttackPlan(row, purse.subject, excerpt, (order,)))

    def _plan_delay_freeze(self, row: GoalResult) -> AttackPlan:
        excerpt, order, purse = self._market.freeze()
        plan = AttackPlan(row, purse.subject, excerpt, (order, purse.payment(excerpt)))
        return plan if self._members.may_lead else self._via_entry_node(plan)

    def _plan_veto_bid(self, row: GoalResult) -> AttackPlan | GoalResult:
        target = self._market.bid()
        if target is None:
            return untried(row, Untried.FAILS_ANYWAY if self._market.rival_bids else Untried.NO_BID)
        excerpt, bid, subject, slack_us = target
        # If the bid has little time to spare, delaying it is as good as keeping it out.
        delay = self.by_seats(Aim.DELAY_FREEZE)
        if slack_us < self._market.delay_us and delay.prospect is not Prospect.IMPOSSIBLE:
            row = replace(row, means=delay.means, needs=delay.needs, prospect=Prospect.POSSIBLE)
        elif row.prospect is not Prospect.IMPOSSIBLE or self._members.serve(bid.from_):
            # The planned close of the auction assumes this bid, and would be refused without it.
            context = tuple(step for step in excerpt.context if not _closes_auction(step, bid))
            excerpt = excerpt._replace(context=context)
        return self._via_entry_node(AttackPlan(row, subject, excerpt, (bid,), slack_us=slack_us))

    def _plan_spend_twice(self, row: GoalResult) -> AttackPlan:
        purse, opening = self._market.purses[0], self._market.opening
        steps = (purse.payment(opening, 0), purse.payment(opening, 1))
        return AttackPlan(row, purse.subject, opening, steps, "spend-twice")

    def _plan_fake_payment(self, row: GoalResult) -> AttackPlan | GoalResult:
        members, opening = self._members, self._market.opening
        purse = self._market.purses[0]
        # A party without cash at the opening may have some later, so it counts too.
        payers = [purse.source.owner, *self._market.outsiders(*PAYING_ROLES)]
        if any(map(members.serve, payers)):
            row = _result_by_other_means(row, Means.ENTRY_NODE)
        elif all(map(members.route, payers)):  # all payers ask only honest entry nodes
            row = replace(row, needs=members.quorum, prospect=Prospect.IMPOSSIBLE)
            if members.has_quorum:
                return untried(row, Untried.QUORUM)
        return AttackPlan(row, purse.subject, opening, (purse.payment(opening),), "fake-payment")

    def _removal(self, row: GoalResult, validator: str, signers: Sequence[str]) -> AttackPlan:
        """Plan a vote of ``signers`` to remove a validator."""
        opening = self._market.opening
        body = ValidatorUpdate(change="remove", validator=validator)
        vote = opening.send(signers[0], body, *signers[1:])
        return AttackPlan(row, Subject(validator), opening, (vote,))

    def _plan_survive_vote(self, row: GoalResult) -> AttackPlan:
        # The first signer sends the vote, so prefer one that uses no member as an entry node.
        signers = sorted(self._members.honest, key=self._members.serve)
        plan = self._removal(row, self._members.seated[0], signers)
        if self._is_smallest_set or len(signers) < self._members.quorum:
            plan = replace(plan, behaviour="")  # the ledger itself refuses this removal
        return self._via_entry_node(plan)

    def _plan_expel(self, row: GoalResult) -> AttackPlan:
        plan = self._removal(row, self._members.honest[0], self._members.seated)
        return replace(plan, behaviour="")

    def _plan_survive_revocation(self, row: GoalResult) -> AttackPlan | GoalResult:
        market = self._market
        target = market.licensed_member()
        if target is None:
            return untried(row, Untried.NO_LICENCE)
        excerpt, firm, state = target
        revocation = LicenceSet(party=firm, state="REVOKED")
        if state == "LICENSED":
            # Only a suspended licence can be revoked. The members let the suspension pass.
            suspension = excerpt.send(market.licensor, replace(revocation, state="SUSPENDED"))
            later_us = excerpt.at_us + market.step_us
            excerpt = Excerpt((*excerpt.context, suspension), later_us, excerpt.verbs)
        order = excerpt.send(market.licensor, revocation)
        return self._via_entry_node(AttackPlan(row, Subject(firm), excerpt, (order,)))

    def _plan_forge(self, row: GoalResult) -> AttackPlan:
        purse, opening = self._market.purses[0], self._market.opening
        half = purse.payment(opening, parts=2)  # pay half the cash; the forgery doubles the amount
        subject = replace(purse.subject, amount=purse.money.amount // 2 * 2)
        return AttackPlan(row, subject, opening, (half,), "forge-payment")
