"""Enforces the 24-hour deadline of *verbs*: a scenario's actions, such as a sale.

A verb consists of several transactions (*steps*). 24 hours after its planned time it is *overdue*,
and stops waiting for other verbs. If it then waits for an unresponsive (*absent*) party, it is
given up with E_DEADLINE, or with the ledger's code if that had refused the sale. There are two
exceptions:

- The verb is *binding*: so many of its steps have succeeded that it can't be undone.
- A step with a lasting effect is already with its client, which can't recall it. The verb then
  waits for that step's result.

So a failed verb never changes a holding, party or licence afterwards. Only a harmless step, such as
a vault's attestation or a price, may still reach the ledger.
"""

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
        """Set the deadline of a verb whose 24 hours begin now."""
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
        # A step without a ``place`` isn't ordered against other steps, and nothing tracks whether
        # its party is absent. The missed deadline is taken as the evidence.
        if step and (step.place is None or self._awaits_absent_party(step)):
            self._progress.give_up(now_us, run, E_DEADLINE)
        self._holds.review(now_us, run.steps)

    def enforce(self, now_us: int, run: VerbRun) -> None:
        """Give a verb up if it is overdue, and waits for an absent party."""
        if not run.is_overdue:
            return
        step = _abandonable_step(run)
        if step and self._awaits_absent_party(step):
            self._progress.give_up(now_us, run, E_DEADLINE)

    def _awaits_absent_party(self, step: DispatchStep) -> bool:
        """Whether a step is stuck because of an absent party."""
        # A "move" is an investor's change of custodian, which later steps must not overtake.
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
    # Registrations and moves have lasting effects. A trade's steps expire or are cancelled later.
    is_lasting = step.plan.type in REGISTERED_TYPES or step.plan.is_move
    if is_lasting and step.state == "sent":
        return None
    return step
