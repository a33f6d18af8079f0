"""The states of single replicas and their transitions, for the model checker.

The model checker visits every state that a small PBFT network can reach within a ``Bound`` (limits
on views, time-outs and so on). A *global* state consists of one *local* state for each honest
replica. A transition depends only on the local state and the event, so it is computed once, by
running the real replica, and reused in every global state.

Messages are numbered, and a set of them is an integer with one bit for each. A *label* is the
content of a message or state without its signatures; things with equal labels count as equal. A
*renaming* swaps interchangeable replicas. Global states that differ only by a renaming count as one
(symmetry reduction).
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cache
from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.exhaust.bound import Bound, Setting, byzantine_messages
from chainsim.explore.exhaust.host import Facts, ReplicaHost
from chainsim.explore.exhaust.labels import Label, Labels, is_vote, renamed
from consensus.declaring.lookup import declaration_of
from consensus.messages import Message, NewView, ViewChange

WIDTH: Final = 24
"""Bits per replica in a packed global state; allows 16 million local states."""

Event = int | str
"""The index of a delivered message, or the name of an expiring timer."""


class MessageTable:
    """A table that assigns an index to each distinct message of the search."""

    def __init__(self, labels: Labels) -> None:
        self._labels: Final = labels
        self._numbers: Final[dict[tuple[Label, tuple[str, ...]], int]] = {}
        self.labels: Final[list[Label]] = []
        self.messages: Final[list[Message]] = []
        self.receivers: Final[list[tuple[str, ...]]] = []

    def number(self, message: Message, to: tuple[str, ...]) -> int:
        """Return the message's index, adding it if its content and receivers are new."""
        label = self._labels.message(message)
        index = self._numbers.setdefault((label, to), len(self.messages))
        if index == len(self.messages):
            self.labels.append(label)
            self.messages.append(message)
            self.receivers.append(to)
        return index

    def named_by(self, message: NewView) -> set[Label]:
        """The labels (content without signatures) of the VIEW-CHANGEs that a NEW-VIEW cites."""
        return {self._labels.digest(digest) for _, digest in message.view_changes}


@dataclass(slots=True, eq=False, repr=False)
class Local:
    """One state of one replica: the events that lead to it, its sent messages and its decisions."""

    number: int
    """The state's index in ``Actors.locals``."""
    owner: int
    """The replica's index among the honest replicas."""
    parent: Local | None
    events: tuple[Event, ...]
    """The events that lead from ``parent`` to this state."""
    outbox: dict[str, int]
    """For each receiver, a bit set of the indices of the messages sent to it."""
    facts: int
    """The index in ``Actors.facts`` of the digests that the replica prepared and executed."""
    forms: tuple[int, ...]
    """This state's part of the global state's key, under each renaming. The key is an integer with
    ``WIDTH`` bits per replica. Each entry is the id of the renamed local state, already shifted
    into the renamed replica's bits, so the key is the sum over all replicas."""
    fault: str
    """A description of a violation that this replica shows on its own; empty if there is none."""
    spent: bool
    """Whether the replica has used all time-outs that the bound allows."""
    timers: tuple[str, ...]
    view: int
    waits: bool
    """Whether the replica is in a view change."""


class Actors:
    """Computes and caches the local states and transitions of all honest replicas."""

    def __init__(self, bound: Bound, setting: Setting) -> None:
        self.bound: Final = bound
        self._setting: Final = setting
        self.labels: Final = Labels(setting.batches, proofs=bound.views > 1, votes=bound.plain)
        self.mail: Final = MessageTable(self.labels)
        self.renamings: Final = bound.renamings(setting)
        self.primary: Final = cache(setting.primary)
        self.locals: Final[list[Local]] = []
        self.facts: Final[list[Facts]] = []
        self._by_key: Final[dict[Any, Local]] = {}
        self._forms: Final[dict[Any, int]] = {}
        """The id of each renamed local state; see ``Local.forms``."""
        self._fact_numbers: Final[dict[Any, int]] = {}
        self._steps: Final[
            dict[tuple[int, tuple[Event, ...]], tuple[Local, tuple[Event, ...]]]
        ] = {}
        """Cache of (state, offered events) -> (next state, consumed events)."""
        self._moves: Final[dict[tuple[int, int], tuple[Local, ...]]] = {}
        """Cache of ``moves``, by (state, bit set of arriving messages)."""
        self.byzantine: Final = _mask(
            self.mail.number(m, bound.honest) for m in byzantine_messages(bound, setting)
        )
        """The bit set of all messages that Byzantine replicas can send."""
        shipped = replace(setting, protocol=declaration_of(setting.protocol).family)
        self._inherited: Final = set(vars(ReplicaHost(bound, shipped, bound.names[0]).replica))
        """The attribute names of the built-in replica, which keeps all its state in ``core``. Any
        other attribute is state that a user's subclass has added."""
        self.start: Final = tuple(
            self._intern(ReplicaHost(bound, setting, name), None, ()) for name in bound.honest
        )

    # -- states -----------------------------------------------------------------------------

    def _intern(self, host: ReplicaHost, parent: Local | None, events: tuple[Event, ...]) -> Local:
        """Return the ``Local`` for the current state of ``host``, creating it if it is new."""
        sent = [self.mail.number(message, to) for message, to in host.sent]
        timers = tuple(sorted(host.timers.items()))
        added = {k: v for k, v in vars(host.replica).items() if k not in self._inherited}
        replica = self.labels.replica(host.replica.core, host.pool), self.labels.added(added)
        contents = (replica, host.fired, timers, host.fault)
        key = (host.name, contents, _mask(sent))
        local = self._by_key.get(key)
        if local is None:
            honest, receivers = self.bound.honest, self.mail.receivers
            local = self._by_key[key] = Local(
                number=len(self.locals),
                owner=honest.index(host.name),
                parent=parent,
                events=events,
                outbox={name: _mask(n for n in sent if name in receivers[n]) for name in honest},
                facts=self._number_of(host.facts),
                forms=tuple(self._forms_of(host.name, contents, sent)),
                fault=host.fault,
                spent=host.fired >= self.bound.timeouts,
                timers=tuple(host.timers),
                view=host.replica.view,
                waits=not host.replica.active,
            )
            self.locals.append(local)
        return local

    def _number_of(self, facts: Facts) -> int:
        key = (frozenset(facts.prepared.items()), facts.executed)
        number = self._fact_numbers.setdefault(key, len(self.facts))
        if number == len(self.facts):
            self.facts.append(facts)
        return number

    def _forms_of(self, name: str, contents: Any, sent: Iterable[int]) -> Iterator[int]:
        """Yield ``Local.forms`` for replica ``name``, given its contents and its sent messages."""
        # Compare the receivers as sets, because a renaming changes their order.
        outbox = frozenset((self.mail.labels[n], frozenset(self.mail.receivers[n])) for n in sent)
        state = (name, contents, outbox)
        for names in self.renamings:
            key = renamed(state, names) if names else state
            slot = self.bound.honest.index(names.get(name, name))
            yield self._forms.setdefault(key, len(self._forms)) << WIDTH * slot

    def _host(self, local: Local) -> ReplicaHost:
        """Rebuild a replica in state ``local`` by replaying its events from boot."""
        path: list[Event] = []
        at: Local | None = local
        while at is not None:
            path.extend(reversed(at.events))
            at = at.parent
        host = ReplicaHost(self.bound, self._setting, self.bound.honest[local.owner])
        for event in reversed(path):
            self._apply(host, event)
        return host

    def _apply(self, host: ReplicaHost, event: Event) -> None:
        if isinstance(event, str):
            host.fire(event)
        else:
            host.receive(self.mail.messages[event])

    # -- steps ------------------------------------------------------------------------------

    def moves(self, local: Local, arriving: int) -> tuple[Local, ...]:
        """The states that a replica can reach in one step, given a bit set of messages for it."""
        key = (local.number, arriving)
        states = self._moves.get(key)
        if states is None:
            after: dict[int, Local] = {}
            for step in self._possible_steps(local, arriving):
                reached, _ = self._step(local, step)
                if reached is not local:
                    after[reached.number] = reached
            states = self._moves[key] = tuple(after.values())
        return states

    def events_between(self, local: Local, arriving: int, after: Local) -> tuple[Event, ...]:
        """The deliveries or time-outs that take a replica from state ``local`` to ``after``."""
        for step in self._possible_steps(local, arriving):
            reached, taken = self._step(local, step)
            if reached is after:
                return taken
        raise AssertionError("no single step connects the two states")

    def _possible_steps(self, local: Local, arriving: int) -> Iterator[tuple[Event, ...]]:
        """Yield the events of each step that the replica can take: deliveries, then time-outs."""
        if self.bound.plain:
            yield from ((number,) for number in bit_positions(arriving))
        else:
            yield from self._delivery_groups(local, arriving)
        if not local.spent and local.view + 1 < self.bound.views:
            for timer in local.timers:
                yield (timer,)

    def _step(self, local: Local, events: tuple[Event, ...]) -> tuple[Local, tuple[Event, ...]]:
        """Apply ``events`` to a state; return the next state and the events that were consumed.

        With ``bound.plain``, a step is a single event. Otherwise it can be a group of votes, which
        are delivered until the replica makes progress. If it makes none, the step is discarded, so
        that states with a partial count of votes are never stored.
        """
        key = (local.number, events)
        result = self._steps.get(key)
        if result is None:
            host = self._host(local)
            before = host.progress
            taken: list[Event] = []
            for event in events:
                self._apply(host, event)
                taken.append(event)
                if not self.bound.plain and host.progress > before and self._is_vote(event):
                    break
            moved = self.bound.plain or not self._is_vote(events[0]) or host.progress > before
            reached = self._intern(host, local, tuple(taken)) if moved else local
            result = self._steps[key] = reached, tuple(taken)
        return result

    def _is_vote(self, event: Event) -> bool:
        return not isinstance(event, str) and is_vote(self.mail.messages[event])

    def _delivery_groups(self, local: Local, arriving: int) -> Iterator[tuple[Event, ...]]:
        """Yield the groups of messages to deliver in one step, skipping those without effect.

        All votes for the same thing form one group. Each is in it twice, to expose a replica that
        counts duplicates. A VIEW-CHANGE is a group of its own only if the replica can use it. A
        NEW-VIEW is grouped with the VIEW-CHANGEs that it cites.
        """
        votes: dict[Label, list[int]] = {}
        changes: dict[Label, int] = {}
        for number in bit_positions(arriving):
            message = self.mail.messages[number]
            if is_vote(message):
                kind, _sender, *what = self.mail.labels[number]
                votes.setdefault((kind, *what), []).append(number)
            elif isinstance(message, ViewChange):
                changes[self.mail.labels[number]] = number
                if self._can_use(local, message):
                    yield (number,)
        for matching in votes.values():
            yield (*matching, *matching)
        for number in bit_positions(arriving):
            message = self.mail.messages[number]
            if isinstance(message, NewView):
                named = self.mail.named_by(message)
                yield (number, *(n for label, n in changes.items() if label in named))
            elif not is_vote(message) and not isinstance(message, ViewChange):
                yield (number,)

    def _can_use(self, local: Local, message: ViewChange) -> bool:
        """Whether the replica can use this VIEW-CHANGE to join a later view or start its own."""
        if local.view < message.view:
            return True
        is_primary = self.primary(message.view) == self.bound.honest[local.owner]
        return is_primary and local.view == message.view and local.waits


def bit_positions(mask: int) -> Iterator[int]:
    """Yield the positions of the set bits, lowest first."""
    while mask:
        low = mask & -mask
        yield low.bit_length() - 1
        mask ^= low


def _mask(places: Iterable[int]) -> int:
    return sum(1 << place for place in set(places))
