"""The model of the network that screening uses: which client can be served when, and how fast.

*Screening* estimates an outage's cost without simulating consensus. ``probe`` measures these values
in a short simulation, and ``market`` follows them in place of a network. ``Spans`` is a set of
periods (from, until), and a *halt* is a period in which the network serves no client.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cache

import msgspec
from msgspec.structs import replace

from chainsim.results.values.spans import Spans
from chainsim.simulation.dispatch.interface import Conditions
from consensus.types import NodeId


class Pace(msgspec.Struct, frozen=True, kw_only=True):
    """The speed of a lightly loaded network from ``at_us`` on."""

    at_us: int
    interval_us: int
    """The time between two blocks while requests keep arriving."""
    agreement_us: int
    """The time from a block's proposal to its first execution."""
    links_us: Mapping[NodeId, int]
    """For each client: the time from an execution to its result. A request travels as long."""


class DeadLeader(msgspec.Struct, frozen=True):
    """A period in which the leader is down, but is replaced only once a request waits for it."""

    from_us: int
    until_us: int
    failover_us: int
    """The time from the first waiting request until a new leader serves it."""


class Doubled(msgspec.Struct, frozen=True):
    """A part of a halt in which a quorum is back, but waits for a time-out that has doubled."""

    from_us: int
    until_us: int
    slack_us: int
    """How much later the timers could have started, with the quorum still meeting in the same
    round."""


class OutageSchedule(msgspec.Struct, frozen=True, kw_only=True):
    """The effect of a scenario's faults on the service."""

    changes: Sequence[Conditions | Pace] = ()
    """The changes of the network's state and speed, each with its time."""
    unserved: Mapping[NodeId, Spans] = {}
    """The times at which no request of a client can be executed."""
    away: Mapping[NodeId, Spans] = {}
    """The times at which clients and validators are down or cut off."""
    halts: Spans = Spans()
    """The times at which the network serves no one."""
    dead_leader: DeadLeader | None = None
    doubled: Doubled | None = None
    """If set, the schedule is a worst case: a real run's halt may be shorter, depending on which
    validator leads next."""

    def longest_halt_us(self, duration_us: int) -> int:
        """The length of the longest halt within a run of this duration."""
        halts = self.halts.between(0, duration_us)
        return max((until_us - from_us for from_us, until_us in halts), default=0)

    @property
    def end_us(self) -> int:
        """The time from which all clients are served, and nothing changes any more."""
        ends_us = [until_us for spans in self.unserved.values() for _, until_us in spans]
        return max((0, *ends_us, *(change.at_us for change in self.changes)))

    @property
    def starts_us(self) -> list[int]:
        """The sorted times at which a client may cease to be served."""
        starts_us = {from_us for spans in self.unserved.values() for from_us, _ in spans}
        if self.dead_leader:
            starts_us.add(self.dead_leader.from_us)
        return sorted(starts_us)

    def served_from(self, client: NodeId, at_us: int) -> int:
        """The first time from ``at_us`` on at which a request of the client can be executed."""
        for from_us, until_us in self.unserved.get(client, ()):
            if from_us <= at_us < until_us:
                return until_us
        return at_us

    def moved(self, move: Callable[[int], int]) -> OutageSchedule:
        """The schedule with ``move``, an increasing function, applied to all its times."""

        # A market may have thousands of clients, but most of them have the same periods.
        @cache
        def moved(*periods: tuple[int, int]) -> Spans:
            return Spans((move(from_us), move(until_us)) for from_us, until_us in periods)

        if doubled := self.doubled:
            doubled = Doubled(move(doubled.from_us), move(doubled.until_us), doubled.slack_us)
        return OutageSchedule(
            doubled=doubled,
            changes=[replace(change, at_us=move(change.at_us)) for change in self.changes],
            unserved={client: moved(*spans) for client, spans in self.unserved.items()},
            away={node: moved(*spans) for node, spans in self.away.items()},
            halts=moved(*self.halts),
        )
