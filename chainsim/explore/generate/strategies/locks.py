"""The search strategy ``locks``: tries to make validators lock conflicting values in successive
views, which exposes bugs in a protocol's view change.

A validator *locks* a value when it promises to support it in later views, as PBFT's replicas do
once prepared. ``Splitter`` watches a run and adds faults as messages are sent:

1. It takes the types of message before the first decision as the protocol's *phases*.
2. It *cuts* a view: one phase reaches only a few *favourites*, who may thus lock or decide alone.
3. It usually drops the favourites' own messages for a while, so that they go *unheard*. The next
   view can then lock another value at other favourites.
4. After a *series* of such cuts, it may crash other validators for good. Every quorum must then
   include the holders of the conflicting locks.
"""

from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.model import BYZANTINE, FaultModel, hostile_in
from chainsim.explore.generate.strategies.aimed import (
    MAX_VIEW,
    Aimer,
    Sending,
    aimed_kinds,
    short_run,
)
from consensus.types import quorum_size
from scenarios.faults import Fault
from scenarios.faults.network import Mangle
from scenarios.faults.process import Crash
from scenarios.schema import Scenario

SERIES: Final = (1, 2, 2, 2, 2, 3, 4)
"""The number of cuts in a series is drawn from these."""
LENGTHS: Final = (3, 4, 6)
"""The possible lengths of a cut, in time-outs."""
ATTACKED_RUNS: Final = (14, 18, 22)
"""If a validator is Byzantine, the attack's length in time-outs is drawn from these. They are
longer than usual, so that this validator gets a turn as the leader."""
ATTACKED_SERIES: Final = (1, 1, 1, 2, 2)
"""Replaces ``SERIES`` with a Byzantine validator, so that time-outs stay short and many leaders get
a turn."""


def locks_kinds(base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The fault kinds that the strategy ``locks`` can generate for this scenario."""
    return tuple(
        kind for kind in aimed_kinds(base, model) if kind in ("mangle", "crash", BYZANTINE)
    )


def locks_scenario(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Build a seed's short scenario, to which ``Splitter`` adds faults. Raises ``CantDraw``."""
    if "mangle" not in locks_kinds(base, model):
        raise CantDraw("it needs the fault mangle, and links that are not ordered")
    # Raise the odds of a Byzantine validator by half: it can forge certificates only in view
    # changes, and these runs have many.
    model = replace(model, byzantine=model.byzantine * 3 // 2)
    longer = short_run(base, model, seed, "locks", ATTACKED_RUNS)
    return longer if hostile_in(longer) else short_run(base, model, seed, "locks")


class Splitter(Aimer):
    """Cuts views while a run executes. From ``Aimer`` it also takes brief crashes (``_blinks``).
    ``_cast`` describes the validators, of which ``hostile`` are the Byzantine ones."""

    def __init__(self, scenario: Scenario, model: FaultModel) -> None:
        super().__init__(scenario, model)
        size = len(self._cast.ids)
        self._spare: Final = size - quorum_size(size, self._cast.protocol.fault_bound)
        """The number of validators that a quorum can do without."""
        self._phases: Final[list[str]] = []
        self._phase, self._cuts_left = "", 0
        self._favoured: list[str] = []
        """The favourites of the present series of cuts."""
        self._unheard: tuple[str, ...] = ()
        """The validators whose messages are withheld until the latest cut ends."""
        self._until_us = 0
        """The end of the latest cut."""
        self._taken_until_us: Final[dict[tuple[object, ...], int]] = {}
        """Key of a fault -> when it ends. This keeps ``_take`` from adding the same fault twice."""
        # The odds of this run, in percent.
        pick = self._stream.pick
        self._skip: Final = pick((0, 0, 0, 40))  # a view is spared its cut
        self._late: Final = pick((0, 0, 50))  # withheld messages are delayed rather than lost
        self._is_narrow: Final = self._chance(25)
        """Whether to use *narrow* cuts, which suit protocols that leave a view only after a quorum
        of votes. Just a quorum gets the proposal, and the others miss only the favourites'
        votes."""
        self._restarts: Final = self._chance(20 if self._cast.hostile else 50)
        # The odds of crashing validators for good after a series.
        self._stop: Final = 80 if "crash" in self._kinds and not self._cast.hostile else 0

    def faults_for_decision(self, now_us: int, node: str, sequence: int) -> list[Fault]:
        """At a new decision, plan the next series of cuts if the last one is over. A decision by an
        unheard validator is ignored, since the others don't know of it."""
        if sequence > self._decided and node not in self._unheard and self._phases:
            self._decided = sequence
            if not self._cuts_left:
                series = ATTACKED_SERIES if self._cast.hostile else SERIES
                self._cuts_left, self._favoured = self._stream.pick(series), []
                # Prefer the middle phases, which lock. The first proposes, and the last decides.
                self._phase = self._stream.pick(self._phases + 2 * self._phases[1:-1])
        return []

    def faults_for(self, sending: Sending) -> list[Fault]:
        """Returns the faults to add because a node is sending this message."""
        now_us, node, type_, view = sending[:4]
        self._sends[node, type_, view] += 1
        # A fault that begins now must not match a message that has already left.
        is_first = self._last_us.get((type_, view), 0) < now_us - 1
        self._last_us[type_, view] = now_us
        message = type_, view, sending.sequence
        is_new, is_repeated = message not in self._seen, (node, *message) in self._seen
        self._seen.update((message, (node, *message)))
        if not self._decided and now_us > 1 and type_ not in self._phases:
            self._phases.append(type_)
        if not self._decided or self._faults_left <= 0 or view > MAX_VIEW:
            return []
        faults: list[Fault] = []
        if is_first and is_new and self._cuts_left:
            faults += self._at_new_message(sending)
        if is_first and self._unheard and now_us < self._until_us:
            faults += self._silence(sending)
        if self._restarts and self._favoured and not is_repeated and self._faults_left > 0:
            faults += self._blinks(sending, 1)
        self._faults_left -= len(faults)
        return faults

    def _at_new_message(self, sending: Sending) -> list[Fault]:
        """React to a phase's first message: cut its view, or narrow the audience of a proposal."""
        hostile = self._cast.hostile
        if sending.node in hostile and sending.type == self._phases[0]:
            return []  # let a Byzantine leader's proposal arrive, or its lie would test nothing
        length_us = self._stream.pick(LENGTHS) * self._cast.timeout_us
        until_us = sending.now_us + (length_us // 2 if hostile else length_us)
        if sending.type == self._phase:
            is_due = self._take((sending.view,), sending.now_us, until_us)
            return self._cut(sending, until_us) if is_due and not self._chance(self._skip) else []
        if self._is_narrow and sending.type == self._phases[0]:
            self._unheard = ()
            others = [id_ for id_ in self._by_favour() if id_ != sending.node]
            return self._withhold(sending, until_us, (), tuple(others[::-1][: self._spare]))
        return []

    def _cut(self, sending: Sending, until_us: int) -> list[Fault]:
        """Let this phase of this view reach only new favourites."""
        order = self._by_favour()
        is_eligible = sending.node not in (*self._favoured, *self._cast.hostile)
        if is_eligible and (self._is_narrow or self._chance(20)):
            order.sort(key=lambda id_: id_ != sending.node)
        count = 1 if self._chance(75) else self._stream.between(0, len(order) - 1)
        favourites, others = tuple(order[:count]), tuple(order[count:])
        faults = self._withhold(sending, until_us, favourites if self._is_narrow else (), others)
        self._favoured += favourites
        self._cuts_left -= 1
        self._until_us = until_us
        # Either the favourites go unheard, or others do, so that the next quorum needs them.
        is_hidden = self._chance(90 if self._cuts_left else 50)
        self._unheard = tuple((favourites if is_hidden else self._by_favour())[: self._spare])
        if self._is_narrow and self._chance(70):
            self._unheard = ()
        if self._chance(20):
            self._phase = self._stream.pick(self._phases)
        if not self._cuts_left and self._chance(self._stop):
            faults += self._crash_spare(sending.now_us + self._cast.timeout_us // 2)
        return faults

    def _by_favour(self) -> list[str]:
        """Returns the validators in the order in which they may become favourites: random, but with
        Byzantine ones and then earlier favourites last."""
        ids = self._stream.sample(self._cast.ids, len(self._cast.ids))
        return sorted(ids, key=lambda id_: (id_ in self._favoured, id_ in self._cast.hostile))

    def _silence(self, sending: Sending) -> list[Fault]:
        """Drop or delay the unheard validators' messages of this type and view. Proposals and votes
        are dropped only if an unheard favourite sends them, since they could reveal its lock."""
        unheard = self._unheard
        is_ahead = sending.node in unheard and sending.node in self._favoured
        if sending.type in self._phases and not is_ahead:
            return []
        if not self._take((unheard, sending.type, sending.view), sending.now_us, self._until_us):
            return []
        others = tuple(id_ for id_ in self._cast.ids if id_ not in unheard)
        return self._withhold(sending, self._until_us, unheard, others)

    def _crash_spare(self, at_us: int) -> list[Fault]:
        """Crash as many validators for good as a quorum can spare, and add no faults after that."""
        nodes = tuple(self._by_favour()[: self._spare])
        self._faults_left, self._unheard = 0, ()
        return [Crash(nodes=nodes, at=at_us)] if nodes else []

    def _take(self, key: tuple[object, ...], now_us: int, until_us: int) -> bool:
        """Reserve ``key`` for a new fault; False if an earlier one still has it."""
        if is_free := self._taken_until_us.get(key, 0) <= now_us:
            self._taken_until_us[key] = until_us
        return is_free

    def _withhold(
        self, sending: Sending, until_us: int, senders: tuple[str, ...], to: tuple[str, ...]
    ) -> list[Fault]:
        """Lose or delay the messages of this kind and view; without ``senders``, everybody's."""
        fields: dict[str, Any] = {"type": sending.type, "view": sending.view, "from_": senders}
        fields |= {"delay": self._length_us()} if self._chance(self._late) else {"drop": True}
        return [Mangle(at=sending.now_us - 1, until=until_us, to=to, **fields)] if to else []
