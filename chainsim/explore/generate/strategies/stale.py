"""The fault-search strategy ``stale``: it delivers messages late, or repeats old ones.

A message of an earlier view is most dangerous just after its receiver has voted in a later view.
That moment lasts for one round trip, so a random delay hardly ever hits it. ``Holder`` aims at it,
by adding faults while the run executes.

It needs no knowledge of the protocol. The message types that it sees before the first decision are
taken as the protocol's *phases*, such as PRE-PREPARE, PREPARE and COMMIT. A ``mangle`` fault then
holds back the messages of one phase, until their receiver has sent a message in a later view.

In some runs a Byzantine leader also *stalls*: it repeats one message instead of sending the next.
"""

from statistics import median_high
from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.environment import with_faults
from chainsim.explore.generate.model import BYZANTINE, FaultModel, cast_of
from chainsim.explore.generate.strategies.aimed import Aimer, Sending, aimed_kinds, short_run
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import Fault
from scenarios.faults.byzantine import STALL, ByzantineFault
from scenarios.faults.network import Mangle
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

RUN_LENGTHS: Final = (10, 14, 18)
"""The possible lengths, in time-outs, of the period in which faults begin."""
HOLD_LENGTHS: Final = (4, 5, 8)
"""The possible maximum lengths of a hold, in time-outs; enough for two view changes."""
STALLED: Final = 400_000
"""The probability (ppm) that a run has a leader that stalls its views."""


def stale_kinds(base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The fault kinds that the strategy ``stale`` can generate for this scenario."""
    is_tolerated = protocol_declaration(base).fault_model == "byzantine"
    may_stall = is_tolerated and model.byzantine and STALL in (model.behaviours or (STALL,))
    kinds = ("mangle", BYZANTINE) if may_stall else ("mangle",)
    return tuple(kind for kind in aimed_kinds(base, model) if kind in kinds)


def run_to_hold(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Build a seed's short scenario, to which ``Holder`` adds faults. Raises ``CantDraw``."""
    kinds, stream = stale_kinds(base, model), Stream(seed, "explore/stall")
    if not kinds:
        raise CantDraw(f"it needs {STALL}, or the fault mangle and links that are not ordered")
    scenario = short_run(base, replace(model, byzantine=0), seed, "stale", RUN_LENGTHS)
    if BYZANTINE not in kinds or ("mangle" in kinds and not stream.chance(STALLED)):
        return scenario
    # Pick one of the first two leaders, since the others may never get a turn in a short run. The
    # fault has no end, because it is up to the honest validators to depose the leader.
    node, chance = stream.pick(cast_of(scenario).leaders[:2]), stream.pick((PPM // 2, PPM))
    return with_faults(scenario, [ByzantineFault(node=node, behaviour=STALL, chance=chance)])


class Holder(Aimer):
    """Watches a run, and after each decision adds faults that hold back messages of the next."""

    def __init__(self, scenario: Scenario, model: FaultModel) -> None:
        super().__init__(scenario, model)
        self._phases: Final[list[str]] = []
        self._periodic: Final[list[str]] = []
        """The types of message, besides the phases, that are sent during the warm-up, such as
        heartbeats. They may carry the content of a held message."""
        self._warm_up_us: Final = self._cast.timeout_us * 9 // 8
        """The end of the warm-up, in which message types are learnt. At just over one time-out, it
        includes the periodic messages, but mostly not those of a view change."""
        self._until_us = self._warm_up_us
        """The earliest time at which a whole phase may be held again."""

    def faults_for(self, sending: Sending) -> list[Fault]:
        """Learn the protocol's types of message; add no fault."""
        if sending.type not in self._phases and sending.type not in self._periodic:
            if not self._decided and sending.now_us > 1:
                self._phases.append(sending.type)
            elif sending.now_us <= self._warm_up_us:
                self._periodic.append(sending.type)
        return []

    def faults_for_decision(self, now_us: int, node: str, sequence: int) -> list[Fault]:
        """Hold one message of the next decision, or a whole phase, which forces a view change."""
        is_new = sequence > self._decided
        self._decided = max(sequence, self._decided)
        if not (is_new and self._phases and self._faults_left > 0 and "mangle" in self._kinds):
            return []
        stream, ids = self._stream, self._cast.ids
        is_typical = self._chance(75)  # per cent; the other holds are drawn more freely
        hold = self._draw_hold(now_us, is_typical=is_typical)
        faults: list[Fault] = [replace(hold, to=(stream.pick(ids),), nth=1)]
        if now_us > self._until_us and self._chance(80):
            self._until_us = hold.until or 0
            faults = [replace(hold, to=ids if is_typical else self._subset(ids, len(ids)))]
            if self._periodic and (is_typical or self._chance(50)):
                # Drop the periodic messages too, or they would deliver what is held.
                lost = tuple(self._periodic)
                faults.append(Mangle(at=hold.at, until=hold.until, type=lost, drop=True))
        self._faults_left -= len(faults)
        return faults

    def _draw_hold(self, now_us: int, *, is_typical: bool) -> Mangle:
        """Draw the phase to hold, and the phases whose messages in a later view release it.

        A typical hold ends when the receiver sends the phase before the held one. The stale message
        then arrives just when the receiver expects a fresh one of the same type.
        """
        stream, count = self._stream, len(self._phases)
        # The first phase only proposes and the last one decides, so prefer those in the middle.
        held = median_high(stream.below(count) for _ in range(3))
        release = max(0, held - 1) if is_typical else stream.below(count)
        return Mangle(
            at=now_us + 1,
            until=now_us + stream.pick(HOLD_LENGTHS) * self._cast.timeout_us,
            type=self._phases[held],
            hold_until=tuple(self._phases[release:]),
        )
