"""Mutants of PBFT that need two conditions at once.

Run them with ``python -m tools.campaigns --module tests.mutants.combined``.
"""

from contextlib import AbstractContextManager

from chainsim.simulation.patching import swapped
from consensus.common.replica import Replica
from consensus.messages import Message, State
from consensus.pbft.normal_case import NormalCase
from consensus.pbft.timeouts import Timeouts
from consensus.records import AcceptedRecord
from tests.mutants.edits import Row, table


def early_proposals_unchecked() -> AbstractContextManager[None]:
    """A proposal that was ahead of the clock is accepted when it is due, as if it had passed all
    checks. But it was postponed before the signatures of its requests were checked."""

    def held_timer_fired(self: NormalCase) -> None:
        held, self._held = self._held, {}
        for message in held.values():
            slot = self.core.slot(message.sequence)
            is_open = slot is not None and slot.pre_prepare is None and slot.decision is None
            if not is_open or self._is_ahead_of_clock(message.batch):
                self.on_pre_prepare(message)
                continue
            self.core.persist(AcceptedRecord(message))
            self.core.pool.mark_selected(message.batch.requests)
            self.accept(slot, message)

    return swapped((NormalCase, "held_timer_fired", held_timer_fired))


def status_is_a_heartbeat() -> AbstractContextManager[None]:
    """A backup goes on waiting for a primary whose STATUS messages arrive, unless that primary has
    asked for another view."""

    def request_timer_fired(self: Timeouts) -> None:
        core = self.core
        heard_us = core.catch_up._heard_us.get(core.leader)
        interval_us = core.parameters.status_interval_us
        is_alive = heard_us is not None and core.now_us - heard_us < 2 * interval_us
        has_proposed = any(slot.sequence > core.executed for slot in core.slots.values())
        if core.active and is_alive and not has_proposed and core.leader not in core.views.received:
            self.view_entered()  # restarts the deadlines
        else:
            original(self)

    original = Timeouts.request_timer_fired
    return swapped((Timeouts, "request_timer_fired", request_timer_fired))


def waits_for_its_source() -> AbstractContextManager[None]:
    """After a state transfer, a replica ignores proposals and votes until the member that sent the
    last piece has shown it where the chain is, by any further message. That member may be gone."""

    def _receive(self: Replica, message: Message) -> None:
        core = self.core
        if core.transferring:
            if isinstance(message, State):
                vars(self)["source"] = message.sender
        elif message.sender == vars(self).get("source") and not isinstance(message, State):
            del vars(self)["source"]
        elif "source" in vars(self) and message.TYPE in core.guard.TYPES:
            return
        original(self, message)

    original = Replica._receive
    return swapped((Replica, "_receive", _receive))


_ROWS: tuple[Row, ...] = (
    ("an early proposal's requests are never checked", "validity", early_proposals_unchecked),
    ("a primary's STATUS counts as progress", "liveness", status_is_a_heartbeat),
    ("a replica waits for the source of its state", "liveness", waits_for_its_source),
)

MUTANTS = table(801, _ROWS)
