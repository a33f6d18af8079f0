"""Tracks the progress of one *verb* during a run, for the dispatcher that sends its transactions.

A verb is an action in a scenario, such as ``sell``. It consists of several transactions (*steps*).
If a step fails, a *clean-up* sends further transactions to undo what the earlier ones have
reserved.

*Governance* verbs change who takes part. ``admit`` gives a node a *seat* in the validator set: it
waits until the node has caught up, and then sends the validators' vote. ``expel`` takes a seat
away. ``move`` takes customers to a new custodian, and each customer's part (*lane*) runs
separately.

running ──> taking effect (only a change of seats) ──> succeeded
   │ a refusal, or the deadline
   v
cleaning ──> failed
   ^ │ the ledger is paused (E_PAUSED)
   │ v
  paused            (the verb has its outcome, and the clean-up goes on after UNPAUSE)
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from msgspec.structs import replace

from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_lines import Position
from chainsim.trace import records
from consensus.types import NodeId
from nodes.ledger.values.codes import E_PAUSED, E_STATE, OK
from scenarios.verbs.outcome import Stop, is_harmless_refusal, shows_trade_ended
from scenarios.verbs.spec import Leftover, PlannedVerb, Seat
from scenarios.workload.base import Submission


class VerbRun:
    """The state of a verb, or of one lane of a ``move``, whose first step is due."""

    def __init__(self, verb: PlannedVerb) -> None:
        self.verb: Final = verb
        self.steps: Final[list[DispatchStep]] = []
        """The steps that have been due so far."""
        self.succeeded = 0
        """The number of steps that have succeeded, which is the index of the current one."""
        self.unfinished = verb.length
        """The number of steps that are neither done nor dropped."""
        self.failure = ""
        """The code or reason with which the verb has stopped; empty while it hasn't."""
        self.stop: Stop | None = None
        """The step and the reason, if the dispatcher gave the verb up. None while the verb runs,
        and after a refusal by the ledger."""
        self.is_overdue = False
        """Whether the deadline has passed."""
        self.graces = self.grace_until_us = 0
        """How often a purchase has waited for the buyer's cash to arrive, and until when it
        waits."""
        self.earlier: Final[dict[DispatchStep, list[VerbStep]]] = {}
        """For each step, the earlier steps of other verbs that it must wait for."""
        self.behind: Final[dict[DispatchStep, list[Position[VerbStep]]]] = {}
        """For each step, the positions in lines whose earlier members it must wait for too."""
        self.prerequisites: Final[list[Position[VerbRun]]] = []
        """The same for the governance verbs that must end before this verb begins."""
        self.registrations: list[DispatchStep] = []
        """The steps of other workloads that must first register this verb's parties or accounts."""
        self.skipped: Final[list[int]] = []
        """The positions of the steps that were needless. They count as succeeded."""
        self.had_seat = False
        """Whether the party that a governance verb is about was a validator at the last step."""
        self.candidacy: DispatchStep | None = None
        """A placeholder step for the wait of an ``admit`` until its node has caught up."""
        self.is_candidate_late = False
        """Whether the node has taken longer than ``clients.patience`` to catch up."""
        self.is_withdrawn = False
        """Whether an ``expel`` of the same node cancelled this ``admit`` before its vote was
        sent."""
        self.withdrawn: Final[list[VerbRun]] = []
        """The admissions that this ``expel`` has withdrawn."""
        self.taking_effect: DispatchStep | None = None
        """A placeholder step for the wait until the verb's change of seats is in force."""
        self.seat: Seat | None = None
        """The verb's effect on its party's seat, such as "taken" or "lost"."""
        self.leftovers: tuple[Leftover, ...] = ()
        """The holdings that a ``move`` has left in the old accounts."""
        self.clean_up: Final[list[DispatchStep]] = []
        """The transactions of the clean-up so far."""
        self.cleaning: DispatchStep | None = None
        """The transaction of the clean-up that is under way."""
        self.undo: list[Submission] = []
        """The rest of the clean-up, beginning with the transaction that is under way or paused."""

    def nearest_prerequisites(self) -> Iterator[VerbRun]:
        """Yield the nearest verb that is not over in each line of ``prerequisites``."""
        for position in self.prerequisites:
            yield from islice(position.ahead(), 1)

    @property
    def has_outcome(self) -> bool:
        """Whether the verb has succeeded, or has failed and released all that it can for now."""
        if self.failure:
            return self.cleaning is None and not self._may_have_settled()
        return self.succeeded == self.verb.length and not self.taking_effect

    @property
    def awaits_absent_node(self) -> bool:
        """Whether an ``admit`` waits for a node that is late, before or after the vote."""
        if self.candidacy:
            return self.is_candidate_late
        return bool(self.taking_effect and self.taking_effect.absent)

    @property
    def is_before_vote(self) -> bool:
        """Whether an ``admit`` is under way, and has not sent its last transaction."""
        if self.failure or self.succeeded == self.verb.length:
            return False
        return len(self.steps) < self.verb.length or self.steps[-1].state != "sent"

    def _may_have_settled(self) -> bool:
        """Whether a sale that was given up may have succeeded after all.

        Its last step is still unanswered, and the clean-up found the trade closed already
        (E_STATE).
        """
        if not (self.stop and self.clean_up and self.clean_up[-1].code == E_STATE):
            return False
        return self.succeeded == self.verb.length - 1 and self.steps[-1].state == "sent"

    @property
    def current(self) -> DispatchStep | None:
        """The step that is to succeed next, or at which the verb failed; None if it isn't due."""
        return self.steps[self.succeeded] if self.succeeded < len(self.steps) else None

    def client_of(self, party: str) -> NodeId:
        """The client through which ``party`` sends a clean-up: the one that it used for its
        steps."""
        return next(step.client for step in self.steps if step.plan.party == party)

    def on_result(self, step: DispatchStep) -> None:
        """Handle a step's final result: advance to the next step, or fail and plan the clean-up."""
        code = _step_result_code(step)
        if self.failure:
            # The verb was given up after this step was sent. If this is its first step, no clean-up
            # was planned then. The step has now succeeded, so it must be undone.
            if code == OK and not self.succeeded:
                self.undo = list(step.plan.undo)
        elif code == OK:
            self.succeeded += 1
        else:
            self.fail(code)
            if shows_trade_ended(step.plan.type, code):
                self.undo.clear()

    def fail(self, code: str) -> None:
        """Stop the verb at its current step."""
        self.failure = code
        if self.succeeded:
            self.undo = list(self.steps[self.succeeded - 1].plan.undo)

    def give_up(self, code: str) -> None:
        """Stop the verb at its current step, which has not been refused."""
        self.stop = Stop(self.succeeded, code)
        self.fail(code)
        # Either side can cancel a trade, so prefer the side that is not holding the verb up.
        absent = self.steps[self.succeeded].plan.party
        if others := [plan for plan in self.undo if plan.party != absent]:
            self.undo = others

    def on_cleaned(self, step: DispatchStep) -> None:
        """Handle the result of a clean-up transaction, and decide what remains to be sent."""
        self.cleaning = None
        if step.code == E_PAUSED:
            return
        type_ = self.undo.pop(0).type
        # A second transaction of the same type is a fallback, needed only if the first is refused.
        has_fallback = bool(self.undo) and self.undo[0].type == type_
        if step.code == OK:
            if has_fallback:
                self.undo.pop(0)
        elif not has_fallback or shows_trade_ended(type_, step.code):
            self.undo.clear()  # going on could deliver assets although the verb has failed


VerbStep = tuple[VerbRun, DispatchStep]
"""A verb, and one of its steps."""


def lane_verb(verb: PlannedVerb, step: Submission) -> PlannedVerb:
    """Return the part of a ``move`` that concerns the customer of ``step``, as a verb of its
    own."""
    assert step.lane is not None
    customer, length = step.lane.customer, 1 + len(step.lane.holdings)
    newcomers = tuple(party for party in (customer, step.party) if party in verb.newcomers)
    for_customer = replace(verb, id=step.run_id, parties=(customer,), newcomers=newcomers)
    return replace(for_customer, length=length, binding=length - 1)


def _step_result_code(step: DispatchStep) -> str:
    """The step's result as the verb sees it: OK to go on, or else the reason for the failure."""
    if isinstance(step.answer, records.Refused) and not step.code:
        return step.answer.reason
    if step.plan.is_move and step.plan.type != "ACCOUNT_OPEN" and step.code:
        return OK  # a move goes on with its other assets even if one transfer is refused
    if is_harmless_refusal(step.plan.type, step.code, step.plan.verb):
        return OK
    return step.code or "unreadable"  # Only Byzantine validators send a reply without a code.
