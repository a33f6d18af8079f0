"""Ends the waits of a *verb*, a scenario's action such as a sale, 24 hours after its planned time.

The verb is then *overdue*, and stops waiting for other verbs. If it still lacks a step
(transaction) of an unresponsive party, it is given up with E_DEADLINE, unless it is *binding*: too
far along to be undone.

A client can't recall what it has been given. So a verb is not given up while it has a step under
way that could not be undone; it goes on when that step has its result.

A sale that the ledger had refused fails with the code of that refusal. A revoked licence or a
maturity can make a sale or an issue fail before its deadline. A verb that has failed changes no
holding, party or licence later, although a vault's attestation or a price may still arrive.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping
from typing import Final

from chainsim.simulation.dispatch.interface import Alarm, Effect
from chainsim.simulation.dispatch.moves import Moves
from chainsim.simulation.dispatch.steps import DispatchStep, Sender
from chainsim.simulation.dispatch.verb_holds import VerbHolds
from chainsim.simulation.dispatch.verb_progress import VerbProgress
from chainsim.simulation.dispatch.verb_run import VerbRun
from consensus.types import NodeId
from nodes.ledger.values.codes import E_DEADLINE
from scenarios.verbs.register import REGISTERED_TYPES
from scenarios.verbs.spec import DEADLINE_US


class VerbDeadlines:
    """The deadlines of the verbs that have begun. Alarms are appended to ``effects``."""

    def __init__(
        self,
        senders: Mapping[NodeId, Sender],
        progress: VerbProgress,
        holds: VerbHolds,
        moves: Moves,
        effects: list[Effect],
    ) -> None:
        self._senders: Final = senders
        self._progress: Final = progress
        self._holds: Final = holds
        self._moves: Final = moves
        self._effects: Final = effects
        self._deadlines: Final[deque[tuple[int, str]]] = deque()
        """The deadline and the id of each verb, in order of time. The first has an alarm."""

    def begin(self, now_us: int, run: VerbRun) -> None:
        """Set the deadline of a verb that begins now."""
        if not self._deadlines:
            self._effects.append(Alarm(now_us + DEADLINE_US, "deadline"))
        self._deadlines.append((now_us + DEADLINE_US, run.verb.id))

    def on_alarm(self, now_us: int) -> None:
        """Let the verbs whose deadline has come stop waiting."""
        while self._deadlines:
            deadline_us, id_ = self._deadlines[0]
            if (run := self._progress.runs.get(id_)) is not None:
                if deadline_us > now_us:
                    self._effects.append(Alarm(deadline_us, "deadline"))
                    return
                self._on_deadline(now_us, run)
            self._deadlines.popleft()

    def _on_deadline(self, now_us: int, run: VerbRun) -> None:
        run.is_overdue = True
        step = _abandonable_step(run)
        # For a step without an order, only the deadline itself shows that a party is absent.
        if step and (step.place is None or self._lacks_absent_party(step)):
            self._progress.give_up(now_us, run, E_DEADLINE)
        self._holds.review(now_us, run.steps)

    def enforce(self, now_us: int, run: VerbRun) -> None:
        """Give a verb up if it is overdue, and lacks an absent party."""
        if not run.is_overdue:
            return
        step = _abandonable_step(run)
        if step and self._lacks_absent_party(step):
            self._progress.give_up(now_us, run, E_DEADLINE)

    def _lacks_absent_party(self, step: DispatchStep) -> bool:
        if step.state == "held" and self._moves.delayed_move_before(step):
            return True
        if step.place is None:
            return False
        if step.plan.type == "DVP_SETTLE":  # The trade expires now, whatever has delayed it.
            return True
        return step.state == "parked" or self._senders[step.client].is_absent


def _abandonable_step(run: VerbRun) -> DispatchStep | None:
    """The current step of a verb, if the verb could still end there without a later effect."""
    step = run.current
    if run.failure or step is None or run.succeeded >= run.verb.binding:
        return None
    # The steps of a deal expire or are cleaned up. An attestation or a price only states a fact.
    is_lasting = step.plan.type in REGISTERED_TYPES or step.plan.is_move
    if is_lasting and step.state == "sent":
        return None
    return step
