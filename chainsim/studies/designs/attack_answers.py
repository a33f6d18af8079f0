"""Answers the questions on what a design's private members can do, as ``chainsim attack`` does.

The attacks are really run, since a count of seats would miss the members' roles and entry nodes.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.attack.demonstration import Conditions, demonstrate
from chainsim.studies.attack.market import AttackedMarket, require_attackable
from chainsim.studies.attack.members import resolve_node_ids
from chainsim.studies.attack.plans import AttackPlan, Planner
from chainsim.studies.attack.values import Aim, Answer, GoalResult, Means
from chainsim.studies.designs.design import LoadedDesign
from chainsim.studies.designs.values import Cell, Chance, Finding, OpenAttacks, Question, Threat
from chainsim.studies.planning.variation import RunRow

GOALS: Final[dict[Question, tuple[Aim, ...]]] = {
    Question.CAN_HALT: (Aim.HALT,),
    Question.CAN_BLOCK_FREEZE: (Aim.VETO_FREEZE,),
    Question.CAN_BLOCK_REMOVAL: (Aim.SURVIVE_VOTE, Aim.SURVIVE_REVOCATION),
    Question.OPEN_ATTACKS: tuple(Aim),
}
"""The goals of ``chainsim attack`` on which each question rests."""


class DesignAttacks:
    """The attacks on one design. Raises ``Refused`` if ``chainsim attack`` would."""

    def __init__(self, design: LoadedDesign, attackers: Sequence[str]) -> None:
        self._results: Final[dict[Aim, GoalResult]] = {}
        self._market: AttackedMarket | None = None
        """None if the attackers have no seat, so that there is nothing to try."""
        self._command = ""
        nodes = resolve_node_ids(design.scenario, attackers)
        if any(validator.id in nodes for validator in design.scenario.validators):
            require_attackable(design.scenario)
            self._market = AttackedMarket(design.scenario, attackers)
            self._command = design.command("attack", design.plain, attackers)

    def start(self, forks: Forks[RunRow], on_goal: Callable[[], None]) -> None:
        """Start the attacks in ``forks``. ``on_goal`` is called once for each ``Aim``."""
        if self._market is None:
            for _ in Aim:
                on_goal()
            return
        planner = Planner(self._market)

        def keep(result: GoalResult) -> None:
            self._results[result.goal] = result
            on_goal()

        def keep_demonstrated(demonstrated: tuple[GoalResult, str]) -> None:
            keep(planner.with_powers(demonstrated[0]))

        # Planning may add parties to the market, so it comes before the conditions are fixed.
        plans = [planner.plan(aim) for aim in Aim]
        conditions = Conditions.of(self._market)
        for plan in plans:
            if isinstance(plan, AttackPlan):
                forks.start(partial(demonstrate, plan, conditions), keep_demonstrated)
            else:
                keep(plan)

    def cell(self, question: Question) -> Cell[Finding] | None:
        """The answer to one of the questions in ``GOALS``; None until its attacks have ended."""
        goals = GOALS[question] if self._market else ()
        if not all(goal in self._results for goal in goals):
            return None
        # What counts is whether an attack is ruled out. Under Raft none succeeds, as none is tried.
        results = [self._results[goal] for goal in goals]
        open_goals = [result.goal for result in results if result.is_open]
        if question is Question.OPEN_ATTACKS:
            total = sum(result.is_applicable for result in results)
            return Cell(OpenAttacks(tuple(map(str, open_goals)), total), self._command)
        if reached := [result for result in results if result.answer is Answer.YES]:
            is_by_minimum = all(result.means is Means.SMALLEST_SET for result in reached)
            return Cell(Threat(Chance.YES, is_by_minimum), self._command)
        return Cell(Threat(Chance.POSSIBLY if open_goals else Chance.NO), self._command)
