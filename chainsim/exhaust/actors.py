"""The states of each single replica, and the events that lead from one to the next.

What a replica does depends only on its own state and the event, so each pair of those is
worked out once, however many states of all together it occurs in.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any, Final

from chainsim.exhaust.bound import Bound, Setting, lies_of
from chainsim.exhaust.host import Facts, Host
from chainsim.exhaust.labels import Label, Labels, is_vote, renamed
from consensus.messages import Message, NewView, ViewChange

WIDTH: Final = 24
"""Bits for the number of a replica's state: sixteen millions each."""

Event = int | str
"""The number of a message that arrives, or the name of a timer that runs out."""


class Mail:
    """All messages that anybody may ever send within the bound, by number."""

    def __init__(self, labels: Labels) -> None:
        self._labels: Final = labels
        self._numbers: Final[dict[tuple[Label, tuple[str, ...]], int]] = {}
        self.labels: Final[list[Label]] = []
        self.messages: Final[list[Message]] = []
        self.receivers: Final[list[tuple[str, ...]]] = []

    def number(self, message: Message, to: tuple[str, ...]) -> int:
        """Of the message; those that say the same to the same are one."""
        label = self._labels.message(message)
        found = self._numbers.setdefault((label, to), len(self.messages))
        if found == len(self.messages):
            self.labels.append(label)
            self.messages.append(message)
            self.receivers.append(to)
        return found

    def named_by(self, message: NewView) -> set[Label]:
        """Labels of the VIEW-CHANGEs that a NEW-VIEW names."""
        return {self._labels.digest(digest) for _, digest in message.view_changes}


@dataclass(slots=True, eq=False, repr=False)
class Local:
    """One state of one replica: a way that leads to it, and what the search asks of it."""

    number: int
    owner: int
    parent: Local | None
    events: tuple[Event, ...]
    outbox: dict[str, int]
    """To whom -> messages, as bits."""
    facts: int
    """The number of what it prepared and executed."""
    forms: tuple[int, ...]
    """By renaming: the number of what this state looks like under it, shifted to the place of its
    new name. The sum over all replicas stands for the whole network."""
    fault: str
    spent: bool
    """No timer of it may run out any more within the bound."""
    timers: tuple[str, ...]
    view: int
    waits: bool
    """In a view change."""


class Actors:
    """All honest replicas of a bound."""

    def __init__(self, bound: Bound, setting: Setting) -> None:
        self.bound: Final = bound
        self._setting: Final = setting
        self.labels: Final = Labels(setting.batches, proofs=bound.views > 1, votes=bound.plain)
        self.mail: Final = Mail(self.labels)
        self.renamings: Final = bound.renamings
        self.locals: Final[list[Local]] = []
        self.facts: Final[list[Facts]] = []
        self._by_key: Final[dict[Any, Local]] = {}
        self._forms: Final[dict[Any, int]] = {}
        self._fact_numbers: Final[dict[Any, int]] = {}
        self._steps: Final[
            dict[tuple[int, tuple[Event, ...]], tuple[Local, tuple[Event, ...]]]
        ] = {}
        """What events lead a state to, and those of them that were taken."""
        self._moves: Final[dict[tuple[int, int], tuple[Local, ...]]] = {}
        self.lies: Final = _mask(self.mail.number(m, bound.honest) for m in lies_of(bound, setting))
        self.start: Final = tuple(
            self._intern(Host(bound, setting, name), None, ()) for name in bound.honest
        )

    # -- states -----------------------------------------------------------------------------

    def _intern(self, host: Host, parent: Local | None, events: tuple[Event, ...]) -> Local:
        sent = [self.mail.number(message, to) for message, to in host.sent]
        timers = tuple(sorted(host.timers.items()))
        inside = (self.labels.replica(host.replica.core, host.pool), host.fired, timers, host.fault)
        key = (host.name, inside, _mask(sent))
        found = self._by_key.get(key)
        if found is None:
            honest, receivers = self.bound.honest, self.mail.receivers
            found = self._by_key[key] = Local(
                number=len(self.locals),
                owner=honest.index(host.name),
                parent=parent,
                events=events,
                outbox={name: _mask(n for n in sent if name in receivers[n]) for name in honest},
                facts=self._number_of(host.facts),
                forms=tuple(self._forms_of(host.name, inside, sent)),
                fault=host.fault,
                spent=host.fired >= self.bound.timeouts,
                timers=tuple(host.timers),
                view=host.replica.view,
                waits=not host.replica.active,
            )
            self.locals.append(found)
        return found

    def _number_of(self, facts: Facts) -> int:
        key = (frozenset(facts.prepared.items()), facts.executed)
        number = self._fact_numbers.setdefault(key, len(self.facts))
        if number == len(self.facts):
            self.facts.append(facts)
        return number

    def _forms_of(self, name: str, inside: Any, sent: Iterable[int]) -> Iterator[int]:
        # Receivers come in proposer order, which a renaming disturbs.
        outbox = frozenset((self.mail.labels[n], frozenset(self.mail.receivers[n])) for n in sent)
        state = (name, inside, outbox)
        for names in self.renamings:
            key = renamed(state, names) if names else state
            place = self.bound.honest.index(names.get(name, name))
            yield self._forms.setdefault(key, len(self._forms)) << WIDTH * place

    def _host(self, local: Local) -> Host:
        """The replica in this state: it is taken there from the start."""
        path: list[Event] = []
        at: Local | None = local
        while at is not None:
            path.extend(reversed(at.events))
            at = at.parent
        host = Host(self.bound, self._setting, self.bound.honest[local.owner])
        for event in reversed(path):
            self._take(host, event)
        return host

    def _take(self, host: Host, event: Event) -> None:
        if isinstance(event, str):
            host.fire(event)
        else:
            host.receive(self.mail.messages[event])

    # -- steps ------------------------------------------------------------------------------

    def moves(self, local: Local, arriving: int) -> tuple[Local, ...]:
        """The states that one step leads to, where ``arriving`` are the messages, as bits, that
        others sent it."""
        key = (local.number, arriving)
        found = self._moves.get(key)
        if found is None:
            after: dict[int, Local] = {}
            for step in self._possible(local, arriving):
                reached, _ = self._step(local, step)
                if reached is not local:
                    after[reached.number] = reached
            found = self._moves[key] = tuple(after.values())
        return found

    def way(self, local: Local, arriving: int, after: Local) -> tuple[Event, ...]:
        """The events that lead from one state to another, of those that are possible here."""
        for step in self._possible(local, arriving):
            reached, taken = self._step(local, step)
            if reached is after:
                return taken
        raise AssertionError("one step leads from one state to the next")

    def _possible(self, local: Local, arriving: int) -> Iterator[tuple[Event, ...]]:
        if self.bound.plain:
            yield from ((number,) for number in bits(arriving))
        else:
            yield from self._thresholds(local, arriving)
        if not local.spent and local.view + 1 < self.bound.views:
            for timer in local.timers:
                yield (timer,)

    def _step(self, local: Local, events: tuple[Event, ...]) -> tuple[Local, tuple[Event, ...]]:
        key = (local.number, events)
        found = self._steps.get(key)
        if found is None:
            host = self._host(local)
            before = host.progress
            taken: list[Event] = []
            for event in events:
                self._take(host, event)
                taken.append(event)
                if not self.bound.plain and host.progress > before and self._is_vote(event):
                    break
            moved = self.bound.plain or not self._is_vote(events[0]) or host.progress > before
            reached = self._intern(host, local, tuple(taken)) if moved else local
            found = self._steps[key] = reached, tuple(taken)
        return found

    def _is_vote(self, event: Event) -> bool:
        return not isinstance(event, str) and is_vote(self.mail.messages[event])

    def _thresholds(self, local: Local, arriving: int) -> Iterator[tuple[Event, ...]]:
        """Steps that change something. Votes for one thing arrive together, up to the one that
        completes a quorum (and again, for who would count one twice); a VIEW-CHANGE where it is
        counted; a NEW-VIEW with the VIEW-CHANGEs that it names."""
        votes: dict[Label, list[int]] = {}
        changes: dict[Label, int] = {}
        for number in bits(arriving):
            message = self.mail.messages[number]
            if is_vote(message):
                kind, _, *what = self.mail.labels[number]
                votes.setdefault((kind, *what), []).append(number)
            elif isinstance(message, ViewChange):
                changes[self.mail.labels[number]] = number
                if self._counts(local, message):
                    yield (number,)
        for several in votes.values():
            yield (*several, *several)
        for number in bits(arriving):
            message = self.mail.messages[number]
            if isinstance(message, NewView):
                named = self.mail.named_by(message)
                yield (number, *(n for label, n in changes.items() if label in named))
            elif not is_vote(message) and not isinstance(message, ViewChange):
                yield (number,)

    def _counts(self, local: Local, message: ViewChange) -> bool:
        """Whether it may make f+1 that are joined, or a quorum for whoever leads that view."""
        if local.view < message.view:
            return True
        mine = self.bound.primary(message.view) == self.bound.honest[local.owner]
        return mine and local.view == message.view and local.waits


def bits(mask: int) -> Iterator[int]:
    """Places of the bits that are set, from the lowest."""
    while mask:
        low = mask & -mask
        yield low.bit_length() - 1
        mask ^= low


def _mask(places: Iterable[int]) -> int:
    return sum(1 << place for place in set(places))
