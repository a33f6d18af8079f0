"""The basic moves of a *directed run*, a search that steers a consensus protocol towards a fork.

The *kernel* is the simulator that runs the nodes. The driver makes it deliver messages, fire timers
and restart nodes, and queues the messages that result. The search partitions the network: the
*group* is the set of validators that can currently talk to each other, and other messages are held
back. A *token* is a client's request. *Gossip* is a message that only forwards tokens or asks for a
status. A ``ValueSet`` is a bit mask of proposed values.

The driver learns to tell two sorts of timer apart, and notes them in the ``ProtocolProfile``. A
*poll* restarts itself and changes no state, like a heartbeat. A *time-out* makes its node act,
usually by leaving the round.
"""

from collections.abc import Hashable
from typing import Final

from chainsim.explore.protocol.directed.message_pool import Envelope, MessagePool, phase_of
from chainsim.explore.protocol.directed.profile import ProtocolProfile
from chainsim.explore.protocol.directed.value_tracking import ValueSet
from chainsim.users_protocols.protocol_run.kernel import Kernel, token_text
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from chainsim.users_protocols.protocol_run.programs.node_program import NodeInstance


class Driver(MessagePool):
    """Drives a kernel that has started. Once a check has failed, it takes no further step."""

    def __init__(self, kernel: Kernel, profile: ProtocolProfile) -> None:
        super().__init__(kernel, profile)
        self.last_index = 1
        """A node that has decided this index gets no further token, so that runs stay short."""
        self._polls: Final[dict[tuple[str, str], list[Message]]] = {}
        """(process, timer) -> the messages that this poll last sent; the timer "" stands for gossip
        that forwards tokens. Such messages would quickly repair what the partitions have achieved,
        so they are kept here until the group is idle and ``release_polls`` is called."""
        self._delivered: Final[set[Hashable]] = set()
        self._slow_disks: Final[list[Process]] = []
        self._collected = 0
        """The number of the kernel's sent messages that ``take_sent`` has returned."""
        self._last_token = 0
        self._tokens: Final[dict[str, tuple[int, int]]] = {}
        """Process -> (the number of its last token, how often it had booted by then)."""
        self._last_offers: Final[dict[str, tuple[int, int, int]]] = {}
        """Process -> its (boots, term, decided index) when it last got a token as a leader."""
        self.collect()

    @property
    def has_ended(self) -> bool:
        return self.kernel.judge.has_failed or self.kernel.is_spent

    def take_sent(self) -> list[Message]:
        """Return the messages sent since the last call, for the caller to queue or drop."""
        self._sync()
        sent = self.kernel.sent[self._collected :]
        self._collected += len(sent)
        return sent

    def collect(self, cause: ValueSet = 0) -> None:
        """Queue the messages sent since the last call. ``cause`` is the set of proposed values that
        the triggering event was about, which helps to tell what these messages are about."""
        self._send_all(self.take_sent(), cause)

    def _send_all(self, messages: list[Message], cause: ValueSet = 0) -> None:
        for message in messages:
            self.send(message, cause)
            cause = self.values_of(message) or cause  # a leader votes for its own proposal at once

    # Messages

    def deliver(self, envelope: Envelope) -> None:
        if self.has_ended:
            return
        self.held_back.pop(envelope, None)
        process = self.active[envelope.receiver]
        decided = process.decided
        self._delivered.add(self._delivery_key(envelope))
        self.kernel.deliver(process, envelope.message)
        self.collect(self.values_of(envelope.message))
        if process.decided > decided and not process.is_byzantine:
            self.progress += 1

    def release_polls(self, *, everything: bool) -> None:
        """Queue the messages of the group's last polls, except gossip, for the members that have
        not received them. With ``everything``, queue all of them for all members."""
        names = [process.name for process in self.members]
        start = len(self.queue)
        for (name, _), messages in self._polls.items():
            if name not in names:
                continue
            for message in messages:
                if everything or not self.is_gossip(message):
                    self.send(message, is_resend=True)
        if not everything:
            self.queue[start:] = filter(self._is_new, self.queue[start:])

    def release_current(self) -> None:
        """Queue the held-back messages within the group, except those of rounds that every member
        has left."""
        first_round = min(self.rounds[process.name] for process in self.members)
        for envelope in self.held_back:
            message = envelope.message
            is_current = message.is_labelled and message.round >= first_round
            is_within = message.id in self.group and envelope.receiver in self.group
            if is_current and is_within and self._is_new(envelope):
                self.queue.append(envelope)

    def _is_new(self, envelope: Envelope) -> bool:
        return self._delivery_key(envelope) not in self._delivered

    def _delivery_key(self, envelope: Envelope) -> Hashable:
        """A key that is equal for two deliveries if the second tells its receiver nothing new."""
        message = envelope.message
        process = self.active[envelope.receiver]
        return process.name, process.boots, message.id, phase_of(message), self.values_of(message)

    def reset_links(self) -> None:
        """Drop the messages in flight on the group's FIFO links, which would block newer ones."""
        for process in self.members:
            for peer in self.members:
                if process.links.get(peer.id) and not self.has_ended:
                    self.kernel.reset(process, peer)
                    self.collect()

    # Timers

    def next_time_out(self, process: Process) -> str:
        """The name of a process's earliest timer that is not a poll; empty if it has none."""
        names = [name for name in process.timers if not self.profile.is_poll(name)]
        return min(names, key=process.timers.__getitem__, default="")

    def expire_late(self, process: Process) -> bool:
        """Advance the clock to a process's next time-out, and then call ``expire``. Jumping there
        lets a poll that is due earlier expire only once, instead of once per period."""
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
        # Sending the first message of a new round also counts as a change. But a known poll may
        # just forward a later round's certificate, so it is exempt once a real time-out has been
        # seen.
        if not (self.profile.is_poll(name) and self.profile.time_out_timers):
            is_unchanged &= not any(self.begins_round(message) for message in sent)
        # A timer that starts itself again and changes nothing only polls or resends.
        if is_unchanged and name in process.timers:
            self.profile.periodic_timers.add(name)
            self._polls[process.name, name] = sent
            return False
        if is_unchanged and not sent:
            return False
        self.profile.time_out_timers.add(name)
        for message in sent:
            if message.kind not in self.profile.normal_case_kinds:
                self.profile.view_change_kinds.add(message.kind)
        self._send_all(sent)
        return True

    def poll(self, process: Process) -> None:
        """Let a process's first timer expire, unless it is known to be a time-out."""
        if process.first_timer not in self.profile.time_out_timers:
            self.expire(process)

    # Restarts and disks

    def restart(self, process: Process, *, amnesia: bool = False) -> None:
        """Restart a process; with ``amnesia``, it loses its disk. A node with a mempool then gets
        its token again, because a client would resend it."""
        if self.has_ended:
            return
        self.kernel.restart(process, amnesia=amnesia)
        self.positions.pop(process.name, None)
        if amnesia:
            self.statements_by.pop(process.name, None)
            self._tokens.pop(process.name, None)
        self.collect()
        # Many nodes repeat their last votes at once, also to themselves.
        if process.timers and process.timers[process.first_timer][0] <= self.kernel.now_us:
            self.expire(process)
        if self.kernel.has_mempool:
            self.offer_token(process)

    def delay_syncs(self) -> None:
        """From now on, let a sync finish only once an action waits for it. A restart then loses
        every write that a node has not waited for."""
        for process in self.kernel.honest:
            if isinstance(process.instance, NodeInstance) and not self.has_ended:
                self.kernel.slow_down(process)
                self._slow_disks.append(process)

    def _sync(self) -> None:
        """Finish the delayed disk syncs that nodes are waiting for."""
        for process in self._slow_disks:
            while isinstance(process.instance, NodeInstance) and process.instance.is_waiting:
                if self.has_ended or not self.kernel.sync(process):
                    break

    # Tokens

    def offer_token(self, process: Process, *, to_followers: bool = False) -> bool:
        """Give a process a token of its own if it can use one, and return whether it got one.

        A node with a mempool gets one whenever it has no undecided one. A node without a mempool
        gets one in each term in which it leads, and after each decision. With ``to_followers``, it
        also gets one after each boot, even if it doesn't lead.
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
            is_due = process.leader == process.id and self._last_offers.get(process.name) != state
            if not (is_due or (to_followers and boots != process.boots)):
                return False
            self._last_offers[process.name] = state
        if not is_open:
            number = self._last_token = self._last_token + 1
        self._tokens[process.name] = number, process.boots
        kernel.submit(process, number)
        # Keep back the gossip. If every node had every token, no two proposals would conflict.
        sent = self.take_sent()
        self._polls[process.name, ""] = [message for message in sent if self.is_gossip(message)]
        others = [message for message in sent if not self.is_gossip(message)]
        self._send_all(others, self.tracker.of_token(token_text(number)))
        return True
