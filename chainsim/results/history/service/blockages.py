"""Finds the *blockages* of a run: periods in which faults rule out any service.

The service history of a run uses them to explain its outages. A blockage follows from the state of
validators and links alone, such as the lack of a quorum, so it is an outage even if no request
waits.

A *flapping* link goes down and up periodically. An *untraced* validator is a real node whose trace
is missing, so that its state is unknown. Clients may send through *entry nodes* rather than to all
validators.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Mapping
from itertools import chain, pairwise
from operator import attrgetter
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.checks.context import CheckContext
from chainsim.results.values.service.periods import Period, State, append_uncovered
from chainsim.results.values.service.reasons import Kind, Reason
from chainsim.trace.entry_access import Loss
from chainsim.trace.inability import Inability
from chainsim.trace.quorums import Reach
from chainsim.trace.records import Hindered
from chainsim.trace.voting import Voting
from consensus.types import NodeId

MAX_FLAPS: Final = 20_000
"""The most changes of flapping links that are tracked while the faults stay the same. Beyond that
the links count as lossy, and an outage shows only if requests wait."""


class _Conditions(NamedTuple):
    """The state of links and validators from ``since_us`` on, kept to find the faults to blame."""

    since_us: int
    links: Hindered
    running: frozenset[NodeId]
    """The members that can vote."""
    obstacles: frozenset[Loss]
    """The (message type, link) pairs whose loss cuts off all clients; empty if some are served."""

    def causes(self, reason: Reason) -> Iterator[int]:
        """Yield the index of each fault that drops the messages whose lack ``reason`` describes."""
        # In ``losses``, empty ``types`` mean that the fault drops messages of every type.
        for index, types, links in self.links.losses:
            if reason.kind == "clients-cut-off":
                needed = {link for name, link in self.obstacles if not types or name in types}
                if not needed.isdisjoint(links):
                    yield index
            elif reason.kind == "leaders-out":
                leaders = self.running.intersection(reason.nodes)
                if not types and any(src in leaders and to in self.running for src, to in links):
                    yield index
            elif (not types or reason.subject in types) and any(
                map(self.running.issuperset, links)
            ):
                yield index


class Blockages:
    """Collects the periods in which there was no quorum, no possible leader, no way to deliver a
    message type that every block needs, or no client that could reach the validators."""

    def __init__(self, context: CheckContext) -> None:
        self.out: Mapping[NodeId, Inability] = dict.fromkeys(context.committee.ids, Inability.DOWN)
        """The members that couldn't vote even if all links worked, each with the reason."""
        self._links = Hindered(0, "", (), (), 0, 0)
        self._reach = Reach(context.committee, context.pattern, self.out)
        self._clients_cut_off = False
        self._entry_states: Mapping[NodeId, str] = {}
        self._since_us = 0
        self._conditions: Final[list[_Conditions]] = []
        self._periods: Final[list[Period]] = []
        self._blockage_cache: dict[tuple[bool, ...], tuple[State, Reason] | None] = {}
        """The cache of ``_blockage_while``, which is valid until the next change."""
        self._untraced: Final[list[tuple[int, tuple[NodeId, ...]]]] = []
        """(time of a change, the untraced validators on which the quorum then depends)."""
        self.working: frozenset[NodeId] = frozenset()
        """The members that take part while all flapping links are up; empty without a quorum."""

    def change(
        self, at_us: int, now: Voting, obstacles: frozenset[Loss], entry: Mapping[NodeId, str]
    ) -> None:
        """Record a new state of validators and links. If all clients are cut off, ``obstacles`` has
        the losses to blame, and ``entry`` describes the state of their entry nodes."""
        append_uncovered(self._periods, self._pending(at_us))
        self._reach, self.out, self.working = now.reach, now.out, now.working
        self._links, self._clients_cut_off = now.links, bool(obstacles)
        self._entry_states = entry
        running = frozenset(now.committee.ids).difference(now.out)
        self._conditions.append(_Conditions(at_us, now.links, running, obstacles))
        self._since_us, self._blockage_cache = at_us, {}
        is_certain = len(now.working - now.untraced) >= now.committee.quorum
        self._untraced.append((at_us, () if is_certain else (*sorted(now.working & now.untraced),)))

    def periods(self, until_us: int) -> list[Period]:
        """All blockages up to ``until_us``, which is at or after the last change."""
        return append_uncovered([*self._periods], self._pending(until_us))

    def causes(self, period: Period) -> tuple[int, ...]:
        """The indexes of the link faults that cause a period; none if it has another reason."""
        of_links = ("links-cut", "leaders-out", "messages-lost", "clients-cut-off")
        if period.reason.kind not in of_links:
            return ()
        since = attrgetter("since_us")
        first = max(0, bisect_right(self._conditions, period.from_us, key=since) - 1)
        during = self._conditions[first : bisect_left(self._conditions, period.until_us, key=since)]
        return tuple(
            sorted({index for conditions in during for index in conditions.causes(period.reason)})
        )

    def lack_of_leaders(self) -> Reason:
        """Build the reason "leaders-out", which says why each possible leader can't take part."""
        leaders = self._reach.committee.leaders
        states = tuple(self.out.get(node, Inability.CUT_OFF).words for node in leaders)
        return Reason("leaders-out", leaders, states=states)

    def unknown(self, until_us: int) -> list[Period]:
        """The periods in which a quorum depended on untraced validators."""
        return [
            Period("unknown", from_us, end_us, reason=Reason("untraced", nodes))
            for (from_us, nodes), (end_us, _) in pairwise([*self._untraced, (until_us, ())])
            if nodes
        ]

    def first(self, from_us: int, now_us: int) -> Period | None:
        """The first blockage that lasted until ``from_us`` or later."""
        index = bisect_left(self._periods, from_us, key=lambda period: period.until_us)
        periods = chain(self._periods[index : index + 1], self._pending(now_us, from_us - 1))
        return next(periods, None)

    def _pending(self, until_us: int, from_us: int = 0) -> Iterator[Period]:
        """Yields the blockages since the last change, following flapping links up and down."""
        at_us, flapping = max(from_us, self._since_us), self._links.flapping
        flaps = sum(
            2 * (until_us - self._since_us) // (flap.down_us + flap.up_us) for flap in flapping
        )
        # Ignore flapping if the network is blocked with the links up, or works with them down.
        is_steady = not self.working or not self._blockage_while((True,) * len(flapping))
        if is_steady or flaps > MAX_FLAPS:
            flapping = ()
        while at_us < until_us:
            next_us = min((until_us, *(flap.next_change_us(at_us) for flap in flapping)))
            if blockage := self._blockage_while(tuple(flap.is_down(at_us) for flap in flapping)):
                yield Period(blockage[0], at_us, next_us, reason=blockage[1])
            at_us = next_us

    def _blockage_while(self, down: tuple[bool, ...]) -> tuple[State, Reason] | None:
        """The blockage, if any, while each flapping link is down or up as ``down`` says."""
        if down not in self._blockage_cache:
            flapped = (
                flap.links for flap, off in zip(self._links.flapping, down, strict=False) if off
            )
            reach = replace(self._reach, cut=self._reach.cut.union(*flapped))
            self._blockage_cache[down] = self._blockage(reach)
        return self._blockage_cache[down]

    def _blockage(self, reach: Reach) -> tuple[State, Reason] | None:
        """The service state and its reason, if ``reach`` or the clients' links rule out service."""
        if reach.lacks_leader:
            return "no-leader", self.lack_of_leaders()
        if not reach.voters:
            are_enough = len(reach.alive) >= reach.committee.quorum
            kind: Kind = "links-cut" if are_enough else "validators-out"
            # Name the running members only if the links single out one side as cut off.
            is_one_side = set(reach.unlinked.values()) == {Inability.CUT_OFF}
            out = reach.absent if is_one_side else reach.out
            states = tuple(why.words for why in out.values())
            return "no-quorum", Reason(kind, tuple(out), states=states)
        if reach.lost_type:
            return "stalled", Reason("messages-lost", subject=reach.lost_type)
        if not self._clients_cut_off:
            return None
        nodes = self._entry_states
        return "stalled", Reason("clients-cut-off", tuple(nodes), states=tuple(nodes.values()))
