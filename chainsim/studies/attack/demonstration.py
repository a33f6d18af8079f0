"""Simulates a planned attack of ``chainsim attack``, and reads its result from honest nodes.

The attackers are colluding validators, the *members* of a coalition. They have a goal, such as to
censor a freeze order or to spend money twice. The attack runs on an *excerpt*: the part of the
user's scenario that leads up to the attacked request.

``plan.row`` is the goal's row in the command's output table. Its ``prospect`` says whether theory
allows the goal with this many members. This module fills in its ``answer`` from what the run shows.
"""

from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.results.figures.validators.coalitions import Prospect
from chainsim.studies.attack.excerpt import ExcerptRun
from chainsim.studies.attack.market import BRIEF_DOUBLINGS, AttackedMarket
from chainsim.studies.attack.members import Members
from chainsim.studies.attack.plans import AttackPlan
from chainsim.studies.attack.values import Aim, Answer, Demonstration, GoalResult, Means
from nodes.ledger.values.codes import E_QUORUM, OK
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.process import Crash
from scenarios.schema import Scenario
from scenarios.values.units import SECOND_US

MAX_ATTEMPTS: Final = 8
"""The most rotations of the leader order to try, before a goal counts as "not shown"."""
OVERTIME: Final = 16
"""The factor by which a run is lengthened if it seems to reach an impossible goal. The attacked
request may only be delayed, which a short run can't tell from a veto."""
BY_PROPOSAL: Final = (Aim.SPEND_TWICE, Aim.FORGE)
"""The goals whose attack consists of a member's own proposal."""
WITHHOLDING: Final = ("silent", "veto", "fake-payment")
"""The behaviours in which no member ever votes for the attacked request."""


class Conditions(NamedTuple):
    """The scenario, coalition and timing that are the same in every run of one attack test."""

    base: Scenario
    members: Members
    watch_us: int
    """The time for which a run goes on after the attacked request."""
    brief_watch_us: int
    """Replaces ``watch_us`` in a run that needn't wait for all members to lose the lead."""
    reaction_us: int
    """The time from a member's first sight of a freeze order to the suspect's payment."""

    @classmethod
    def of(cls, market: AttackedMarket) -> Conditions:
        return cls(
            market.base, market.members, market.watch_us, market.brief_watch_us, market.reaction_us
        )


def goal_answer(prospect: Prospect, seen: Demonstration) -> Answer:
    """Answer "yes" if the run reached the goal, and "no" only if theory excludes it and a real
    attack failed. Otherwise, the goal is "not shown"."""
    if seen.reached:
        return Answer.YES
    if prospect is Prospect.IMPOSSIBLE and seen.attacked and seen.reached is False:
        return Answer.NO
    return Answer.NOT_SHOWN


def demonstrate(plan: AttackPlan, conditions: Conditions) -> tuple[GoalResult, str]:
    """Try an attack under several leader orders, until one gives a clear answer. Return the goal's
    completed row, and the text of the scenario file of the last attempt."""
    row, members = plan.row, conditions.members
    count = len(members.leaders)
    # Rotate the leader order so that a member leads first, as it would after enough view changes.
    # `first` is the index of the validator that is moved to the front. If no member may lead, the
    # rotation only varies which honest leader the members face.
    start = members.first_in_line()
    lacks_quorum = plan.behaviour in WITHHOLDING and len(members.honest) < members.quorum
    if lacks_quorum and conditions.brief_watch_us < conditions.watch_us:
        # No leader can get the request decided, so waiting for each member's doubled time-out would
        # add nothing. Begin with the last few members, so that an honest leader's turn comes soon.
        conditions = conditions._replace(watch_us=conditions.brief_watch_us)
        start = members.last_in_line(BRIEF_DOUBLINGS + 1)
    untried = [(start - shift) % count for shift in range(count)]
    first = untried[0]
    text = ""
    for _ in range(min(count, MAX_ATTEMPTS)):
        untried.remove(first)
        text, run = _run_attack(plan, conditions, first)
        if row.prospect is Prospect.IMPOSSIBLE and _is_goal_reached(plan, run):
            longer = conditions._replace(watch_us=OVERTIME * conditions.watch_us)
            text, run = _run_attack(plan, longer, first)
        seen = _summarise_attack(plan, run, members)
        if row.goal is Aim.VETO_BID and seen.reached and seen.code:
            # The bid was executed but refused, because it came too late. So a delay sufficed, which
            # a single member can cause.
            row = replace(row, means=Means.DELAY, needs=1, prospect=Prospect.POSSIBLE)
        row = replace(row, answer=goal_answer(row.prospect, seen), demonstration=seen)
        if row.answer is not Answer.NOT_SHOWN or run.is_cut_short or not untried:
            break
        # Under some protocols, the leader changes with every block. Shift the order so that a
        # member takes the place of the validator that led in this attempt.
        first = (first + start - members.leaders.index(run.leader)) % count
        if first not in untried:
            first = untried[0]
    return row, text


def _run_attack(plan: AttackPlan, conditions: Conditions, first: int) -> tuple[str, ExcerptRun]:
    """Run the attack with the leader at index ``first`` in front; return its file and its run."""
    excerpt, steps, honest = plan.excerpt, plan.steps, conditions.members.honest
    scenario = _attack_scenario(plan, conditions, first)
    if plan.row.goal is Aim.DELAY_FREEZE:
        # The suspect pays shortly after a member first sees the freeze order. Runs are
        # deterministic, so a trial run without the payment finds that moment.
        order, payment = steps
        text = excerpt.text(scenario, [order], conditions.brief_watch_us // 4)
        attacks = ExcerptRun(text, honest, excerpt.at_us).attacks()
        seen_us = min((deeds.first_us or 0 for deeds in attacks), default=0)
        steps = (order, replace(payment, at=max(seen_us, order.at) + conditions.reaction_us))
    text = excerpt.text(scenario, steps, plan.slack_us + conditions.watch_us)
    return text, ExcerptRun(text, honest, excerpt.at_us)


def _attack_scenario(plan: AttackPlan, conditions: Conditions, first: int) -> Scenario:
    """Add the members' fault to the scenario, and rotate the leader order to start at ``first``."""
    base, members, request = conditions.base, conditions.members, plan.steps[0]
    scenario = replace(
        base,
        name=plan.row.goal.value,
        title=f"An attack on {base.name}, without its later business and settlements",
    )
    if members.has_leader_list:
        leaders = members.leaders[first:] + members.leaders[:first]
        scenario = replace(scenario, consensus=replace(base.consensus, leaders=leaders))
    else:
        scenario = replace(scenario, validators=base.validators[first:] + base.validators[:first])
    begins_us = max(0, request.at - SECOND_US)
    if plan.switched_off:
        return replace(scenario, faults=(Crash(nodes=plan.switched_off, at=begins_us),))
    if not plan.behaviour:
        return scenario
    fault = ByzantineFault(nodes=members.seated, behaviour=plan.behaviour, at=begins_us)
    # Aim the fault at the attacked request, by its sender and type. A vote to remove a member is
    # matched by type alone, because its sender may be a validator that is no client.
    if plan.row.goal is Aim.SURVIVE_VOTE:
        fault = replace(fault, transactions=(request.tx,))
    elif plan.row.goal not in (Aim.HALT, Aim.FORGE):
        fault = replace(fault, clients=(request.from_,), transactions=(request.tx,))
    if plan.row.means is Means.ENTRY_NODE and members.serve(request.from_):
        scenario = _with_entry_route(scenario, request.from_, members.route(request.from_))
    return replace(scenario, faults=(fault,))


def _with_entry_route(scenario: Scenario, sender: str, route: tuple[str, ...]) -> Scenario:
    """The scenario in which ``sender`` tries its *entry nodes*, which relay its requests to the
    validators, in the order of ``route``."""
    parties = {party.id: party for party in scenario.genesis.parties}
    if sender not in parties:
        assert scenario.clients is not None
        return replace(scenario, clients=replace(scenario.clients, via=route))
    parties[sender] = replace(parties[sender], via=route)
    return replace(scenario, genesis=replace(scenario.genesis, parties=tuple(parties.values())))


def _summarise_attack(plan: AttackPlan, run: ExcerptRun, members: Members) -> Demonstration:
    """Sum up a run: whether the members got to attack, and whether they reached their goal."""
    executions, at_us = run.executions(0), plan.excerpt.at_us
    # Up to f members can do harm only while one of them leads. If they could have led but didn't,
    # the run doesn't count as an attack.
    needs_lead = members.may_lead and len(members.seated) <= members.tolerated
    attacked = any(deeds.began_as_leader or not needs_lead for deeds in run.attacks())
    if not plan.behaviour:
        attacked = bool(executions)
    elif plan.row.goal in BY_PROPOSAL and not members.may_lead:
        # Members that may never lead can't propose. The run then only has to show that the request
        # was executed normally.
        attacked = bool(executions) and plan.row.prospect is Prospect.IMPOSSIBLE
    elif plan.row.goal is Aim.FORGE:  # the forgery must have reached an honest ledger
        attacked = attacked and any(receipt.code != OK for _, receipt in executions)
    end_us = run.result.virtual_time_us if run.is_cut_short else run.scenario.duration
    return Demonstration(
        subject=plan.subject,
        at_us=at_us,
        watched_us=end_us - at_us,
        reached=_is_goal_reached(plan, run),
        attacked=attacked,
        wait_us=executions[0].at_us - at_us if executions else None,
        code=executions[0].receipt.code if executions else "",
        convicted=tuple(sorted(run.result.culprits)),
    )


def _is_goal_reached(plan: AttackPlan, run: ExcerptRun) -> bool | None:
    """Whether the members reached their goal; None if the run doesn't tell."""
    # Step 0 is the attacked request, and step 1 the payment that follows it, if there is one.
    request, executions, success = run.request(0), run.executions(0), run.success(0)
    if run.is_cut_short or request is None or request.sent_us is None:
        return None
    is_seated = any(member.id == plan.subject.party for member in run.ledger.configuration.members)
    match plan.row.goal:
        case Aim.HALT | Aim.VETO_FREEZE:
            return not executions
        case Aim.DELAY_FREEZE:
            return run.success(1) is not None
        case Aim.VETO_BID:
            return success is None
        case Aim.SPEND_TWICE:  # each payment takes the whole balance
            return success is not None and run.success(1) is not None
        case Aim.FAKE_PAYMENT:  # the client accepted a success that no honest ledger has
            if request.code != OK or request.final_us is None:
                return False
            return success is None
        case Aim.SURVIVE_VOTE | Aim.SURVIVE_REVOCATION:
            # A removal that was refused for any reason but too few signatures proves nothing.
            is_invalid = any(receipt.code not in (OK, E_QUORUM) for _, receipt in executions)
            return None if is_invalid else is_seated
        case Aim.EXPEL:
            return not is_seated
        case Aim.FORGE:
            postings = success.postings if success else ()
            return any(posting.delta == plan.subject.amount for posting in postings)
