"""Lets the other clients go on while one doesn't respond, and resumes that client on its return.

Clients send their *steps* (planned transactions) in order: a step is *held* until the earlier steps
on which it depends have results. So one crashed bank could stop the whole market. To prevent that,
a client that gets no result while the network serves others is declared *absent* (see
``Patience``), and its steps are *deferred*: later steps may overtake them. There are two
exceptions. Business still waits for the step that opens its day, and the later steps of a deal,
such as a trade, are deferred along with the earlier ones.

A client is back once it is online again or gets a result. Its steps are then no longer deferred, so
they are sent in their planned order, before any later step that is still held. A client that is
offline, or has only just returned, overtakes no deferred step. Thus clients that return together
don't race.
"""

from collections.abc import Mapping
from typing import Final

from chainsim.simulation.dispatch.interface import Alarm, Effect, Withheld
from chainsim.simulation.dispatch.patience import Patience
from chainsim.simulation.dispatch.steps import DispatchStep, Sender
from chainsim.simulation.dispatch.waiting import Waiting
from chainsim.trace.records import Awaited
from consensus.types import NodeId


class Absences:
    """Defers and resumes the steps of clients. Alarms and records are appended to ``effects``."""

    def __init__(
        self,
        senders: Mapping[NodeId, Sender],
        patience: Patience,
        waiting: Waiting,
        effects: list[Effect],
    ) -> None:
        self._senders: Final = senders
        self._patience: Final = patience
        self._waiting: Final = waiting
        self._effects: Final = effects
        self._withheld: Final[list[DispatchStep]] = []
        """The steps that ``wait_for_return`` holds back while their clients are offline, or have
        only just returned."""
        self._will_check = False
        """Whether an alarm is already set for ``mark_absent_clients``."""

    def set_alarm(self, now_us: int) -> None:
        """Ask to be woken when the next client may count as absent."""
        if not self._will_check and (first := self._patience.first(now_us)):
            _, left_us = first  # the client whose patience runs out first
            # Only time in which the network serves counts towards an absence. During an outage, an
            # alarm would find nothing changed.
            if left_us <= 0 or self._patience.is_running:
                self._will_check = True
                self._effects.append(Alarm(now_us + max(0, left_us), "patience"))

    def mark_absent_clients(self, now_us: int) -> None:
        """Mark as absent the clients that have waited too long while the network served others."""
        self._will_check = False
        while (first := self._patience.first(now_us)) and first[1] <= 0:
            self.set_absent(now_us, first[0], is_absent=True)

    def note_if_overdue(self, now_us: int, client: NodeId) -> None:
        """Record in the trace that a returning client was absent, if it has waited too long. While
        no step is held, no alarm looks for absences, so this one may have gone unnoticed until
        now."""
        if self._patience.is_overdue(now_us, client):
            steps = self._senders[client].steps
            self._effects.extend(Awaited(now_us, client, step.index) for step in steps)

    def on_return(self, now_us: int, client: NodeId) -> None:
        """Make the others wait for a client that has come back, while it sends its steps again."""
        if (sender := self._senders.get(client)) is None:
            return
        self.note_if_overdue(now_us, client)
        if sender.is_waiting:
            self._patience.renew(now_us, client)
        else:
            self._patience.forget(client)
        if sender.is_absent:
            self.set_absent(now_us, client, is_absent=False)
        self.review_withheld()

    def set_absent(self, now_us: int, client: NodeId, *, is_absent: bool) -> None:
        """Defer all steps of an absent client, or make others wait for them again on its return."""
        sender = self._senders[client]
        sender.is_absent = is_absent
        if is_absent:
            self._patience.forget(client)
        for step in sender.steps:
            if step.state != "parked":
                self._waiting.defer(now_us, step, client if is_absent else "")
            if step.state == "held":
                self._waiting.unexamined.append(step)
        if not is_absent:
            self.review_withheld()

    def wait_for_return(self, now_us: int, step: DispatchStep) -> bool:
        """Hold back a step that would overtake a deferred one, around an outage of its client.

        Several clients may come back together, and the deferred step should then go first. So the
        step waits while its client is offline, and for one grace period after that. Returns whether
        it waits.
        """
        client, patience = step.client, self._patience
        is_offline, until_us = client in patience.offline, patience.grace_until_us(client)
        if not (is_offline or now_us < (step.resumes_us or until_us)) or not step.would_overtake():
            return False
        if is_offline:
            patience.expect(now_us, client)
            self._effects.append(Withheld(client))
        elif not step.resumes_us:
            step.resumes_us = until_us
            self._effects.append(Alarm(until_us, "resume"))
        self._withheld.append(step)
        return True

    def review_withheld(self) -> None:
        """Queue the steps that ``wait_for_return`` has held back, to be examined again."""
        self._waiting.unexamined.extend(self._withheld)
        self._withheld.clear()
