"""Takes the steps of a directed run on its kernel, and sorts the messages that they cause."""

from __future__ import annotations

from collections.abc import Hashable
from typing import Final

from chainsim.explore.protocol.directed.habits import Habits
from chainsim.explore.protocol.directed.transit import Mail, Transit, phase_of
from chainsim.protocol_run.kernel import Kernel, token_text
from chainsim.protocol_run.messages import Message
from chainsim.protocol_run.node_program import NodeInstance
from chainsim.protocol_run.process import Process


class Driver(Transit):
    """Drives a kernel that has started. Once a check has failed, it takes no further step."""

    def __init__(self, kernel: Kernel, habits: Habits) -> None:
        super().__init__(kernel, habits)
        self.last_index = 1
        """A node that has decided this index gets no further token, so that runs stay short."""
        self._polls: Final[dict[tuple[str, str], list[Message]]] = {}
        """By process and timer: the messages of its last poll. Those without a timer forward a
        token. They would repair what the scenes have done, so they arrive only when needed."""
        self._heard: Final[set[Hashable]] = set()
        self._lazy: Final[list[Process]] = []
        self._collected = 0
        self._last_token = 0
        self._tokens: Final[dict[str, tuple[int, int]]] = {}
        """The number of each process's last token, and its boots at that time."""
        self._served: Final[dict[str, tuple[int, int, int]]] = {}
        """The boots, term and decisions of each process when it last got a token as a leader."""
        self.collect()

    @property
    def has_ended(self) -> bool:
        return self.kernel.judge.has_failed or self.kernel.is_spent

    def take_sent(self) -> list[Message]:
        """Return the messages of the last steps, which the caller then sends or drops."""
        self._sync()
        sent = self.kernel.sent[self._collected :]
        self._collected += len(sent)
        return sent

    def collect(self, cause: int = 0) -> None:
        """Send the messages of the last steps, which an event of the colour ``cause`` began."""
        for message in self.take_sent():
            self.send(message, cause)
            cause = self.colour(message) or cause  # a leader votes for its own proposal at once

    # Messages

    def deliver(self, mail: Mail) -> None:
        if self.has_ended:
            return
        self.held_back.pop(mail, None)
        process = self.acting[mail.receiver]
        decided = process.decided
        self._heard.add(self._hearing(mail))
        self.kernel.deliver(process, mail.message)
        self.collect(self.colour(mail.message))
        if process.decided > decided and not process.is_byzantine:
            self.news += 1

    def release_polls(self, *, repeats: bool) -> None:
        """Send the group's last resends to the members that have not heard them. If it ``repeats``,
        send them to all, and also the last chatter."""
        names = [process.name for process in self.members]
        start = len(self.queue)
        for (name, _), messages in self._polls.items():
            if name not in names:
                continue
            for message in messages:
                if repeats or message.kind not in self.habits.chatter:
                    self.send(message, is_resend=True)
        if not repeats:
            resends = self.queue[start:]
            self.queue[start:] = [
                mail for mail in resends if self._hearing(mail) not in self._heard
            ]

    def release_current(self) -> None:
        """Queue what members have sent each other in the rounds that some have yet to leave."""
        first_round = min(self.rounds[process.name] for process in self.members)
        for mail in self.held_back:
            message = mail.message
            is_current = message.is_labelled and message.round >= first_round
            is_within = message.id in self.group and mail.receiver in self.group
            if is_current and is_within and self._hearing(mail) not in self._heard:
                self.queue.append(mail)

    def _hearing(self, mail: Mail) -> Hashable:
        """Identifies what a delivery tells the present instance of its receiver."""
        message = mail.message
        process = self.acting[mail.receiver]
        return process.name, process.boots, message.id, phase_of(message), self.colour(message)

    def reset_links(self) -> None:
        """Lose what the group's ordered links hold, since it would precede all new messages."""
        for process in self.members:
            for peer in self.members:
                if process.links.get(peer.id) and not self.has_ended:
                    self.kernel.reset(process, peer)
                    self.collect()

    # Timers

    def next_time_out(self, process: Process) -> str:
        """The first of a process's timers that is no poll; empty if it has none."""
        names = [name for name in process.timers if not self.habits.is_poll(name)]
        return min(names, key=process.timers.__getitem__, default="")

    def expire_late(self, process: Process) -> bool:
        """Like ``expire``, but only when the next time-out is due. Each poll before it then expires
        once, and not many times."""
        if name := self.next_time_out(process):
            self.kernel.now_us = max(self.kernel.now_us, process.timers[name][0])
        return self.expire(process)

    def expire(self, process: Process) -> bool:
        """Let a process's first timer expire, if it has one. Return whether that was a time-out."""
        name = process.first_timer
        before = process.term, process.disk.writes, process.decided
        if self.has_ended or not self.kernel.fire(process, name):
            return False
        sent = self.take_sent()
        is_unchanged = before == (process.term, process.disk.writes, process.decided)
        # A known poll may forward a later round's certificate. A protocol's only timer does both.
        if not (self.habits.is_poll(name) and self.habits.time_outs):
            is_unchanged &= not any(self.begins_round(message) for message in sent)
        # A timer that starts itself again and changes nothing only polls or resends.
        if is_unchanged and name in process.timers:
            self.habits.periodic.add(name)
            self._polls[process.name, name] = sent
            return False
        if is_unchanged and not sent:
            return False
        self.habits.time_outs.add(name)
        cause = 0
        for message in sent:
            if message.kind not in self.habits.usual:
                self.habits.reports.add(message.kind)
            self.send(message, cause)
            cause = self.colour(message) or cause
        return True

    def poll(self, process: Process) -> None:
        """Let a process's first timer expire, unless it is known to be a time-out."""
        if process.first_timer not in self.habits.time_outs:
            self.expire(process)

    # Restarts and disks

    def restart(self, process: Process, *, amnesia: bool = False) -> None:
        """Boot a process again. A mempool gets its token again, as its client would send it."""
        if self.has_ended:
            return
        self.kernel.restart(process, amnesia=amnesia)
        self.reached.pop(process.name, None)
        if amnesia:
            self.said.pop(process.name, None)
            self._tokens.pop(process.name, None)
        self.collect()
        # Many nodes repeat their last votes at once, also to themselves.
        if process.timers and process.timers[process.first_timer][0] <= self.kernel.now_us:
            self.expire(process)
        if self.kernel.has_mempool:
            self.serve(process)

    def make_disks_lazy(self) -> None:
        """From now on, let a sync finish only once an action waits for it. A restart then loses
        all that a node has said without waiting for its disk."""
        for process in self.kernel.honest:
            if isinstance(process.instance, NodeInstance) and not self.has_ended:
                self.kernel.slow_down(process)
                self._lazy.append(process)

    def _sync(self) -> None:
        for process in self._lazy:
            while isinstance(process.instance, NodeInstance) and process.instance.is_waiting:
                if self.has_ended or not self.kernel.sync(process):
                    break

    # Tokens, after "Submitting" in the pipe's reference

    def serve(self, process: Process, *, insists: bool = False) -> bool:
        """Give a process a token of its own if it can use one, and return whether it got one.

        A mempool gets one whenever it has none. Any other node gets one in each term in which it
        leads, and after each decision; if a client ``insists``, also once as a follower.
        """
        kernel = self.kernel
        if process.decided >= self.last_index or process.instance is None or self.has_ended:
            return False
        number, boots = self._tokens.get(process.name, (0, 0))
        is_open = kernel.has_mempool and number and token_text(number) not in kernel.log.values()
        if is_open and boots == process.boots:
            return False
        if not kernel.has_mempool:
            state = process.boots, process.term, process.decided
            is_due = process.leader == process.id and self._served.get(process.name) != state
            if not (is_due or (insists and boots != process.boots)):
                return False
            self._served[process.name] = state
        if not is_open:
            number = self._last_token = self._last_token + 1
        self._tokens[process.name] = number, process.boots
        kernel.submit(process, number)
        # Forwarded tokens would make all proposals alike.
        forwarded = self._polls[process.name, ""] = []
        cause = self.colours.of_token(token_text(number))
        for message in self.take_sent():
            if message.kind in self.habits.chatter:
                forwarded.append(message)
            else:
                self.send(message, cause)
                cause = self.colour(message) or cause
        return True
