"""Times the attacks that ``explore --worst`` tries on a long scenario, so that they hit something.

Such a scenario, say a week of trading, is idle nearly all the time. Its *business* happens at a few
moments: its planned transactions (*steps*). Between them lie *gaps*, which the simulator skips.

- A brief fault at a random time would hit nothing, so ``aimed`` moves it to a step.
- A lasting fault may keep the simulator from skipping, which makes the run very slow. So
  ``confined`` makes it *rest* (switches it off) in the gaps.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Collection, Iterable, Iterator
from itertools import pairwise
from operator import itemgetter
from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.bursts import activity_times_us
from chainsim.explore.generate.model import FaultModel, cast_of
from scenarios.derived_facts import is_long_run, protocol_declaration
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Link
from scenarios.faults.process import Pause
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.support.rng import Stream

AFTERMATH: Final = 8
"""The number of request time-outs for which an attack goes on after a step."""
TWIN_REST_US: Final = 600_000_000
"""The shortest gap in which a *twin*, a second copy of a Byzantine validator, rests. It is long
because each new twin must rebuild the ledger."""


class Business:
    """The moments at which a step is planned, or a fault of the scenario begins or ends."""

    def __init__(self, base: Scenario) -> None:
        timeout_us = cast_of(base).timeout_us
        self._lead_us: Final = timeout_us // 4
        """How long before a step a fault may begin."""
        self._moments_us: Final = activity_times_us(base, plan_of(base), FaultModel())
        aftermath_us, last_us = AFTERMATH * timeout_us, self._moments_us[-1]
        self.end_us: Final = min(base.duration, last_us + aftermath_us)
        # The two added moments make the first gap start at 0, and the last one end with the run.
        between = pairwise((-aftermath_us, *self._moments_us, base.duration + self._lead_us))
        gaps = ((before + aftermath_us, after - self._lead_us) for before, after in between)
        self._gaps: Final = [(from_us, to_us) for from_us, to_us in gaps if from_us < to_us]
        self._base: Final = base

    def aimed(self, faults: list[Fault], stream: Stream) -> list[Fault]:
        """Shift all faults by the same time, so that the first is active at a random moment of
        business. If the first waits for an event (``when``) or repeats (``every``), nothing
        moves."""
        if not faults or faults[0].when or faults[0].every:
            return faults
        first = faults[0]
        lead_us = stream.below(min(self._lead_us, first.length_us() or self._lead_us) + 1)
        shift_us = max(1, stream.pick(self._moments_us) - lead_us) - (first.at or 0)
        return [replace(fault, at=(fault.at or 0) + shift_us) for fault in faults]

    def gaps_during(self, waits: Iterable[tuple[int, int]]) -> set[int]:
        """The starts of the gaps that overlap any of the intervals ``waits``."""
        starts_us: set[int] = set()
        for from_us, to_us in waits:
            first = bisect_right(self._gaps, from_us, key=itemgetter(1))
            last = bisect_left(self._gaps, to_us, key=itemgetter(0))
            starts_us.update(start_us for start_us, _ in self._gaps[first:last])
        return starts_us

    def confined(self, attacked: Scenario, bridged_us: Collection[int]) -> Scenario:
        """Return ``attacked`` with the attack's costly faults switched off in the gaps. They stay
        on in the gaps whose start times are in ``bridged_us``."""
        base_faults = self._base.faults
        added = attacked.faults[len(base_faults) :]
        parts = (part for fault in added for part in self._parts(fault, bridged_us))
        return replace(attacked, faults=(*base_faults, *parts))

    def _parts(self, fault: Fault, bridged_us: Collection[int]) -> Iterator[Fault]:
        """Yield a copy of a fault for each period between its rests."""
        start_us = fault.at or 0
        length_us = fault.length_us() or self._base.duration
        end_us = min(fault.until or start_us + length_us, self._base.duration)
        gaps = [
            (from_us, to_us)
            for from_us, to_us in self._gaps
            if start_us < to_us and from_us < end_us and from_us not in bridged_us
        ]
        if isinstance(fault, ByzantineFault) and fault.traits.HAS_TWIN:
            gaps = [(from_us, to_us) for from_us, to_us in gaps if to_us - from_us > TWIN_REST_US]
        if fault.when or not gaps or self._is_cheap_while_idle(fault):
            yield fault
            return
        # Each part lasts from the end of one gap to the start of the next.
        for (_, from_us), (to_us, _) in pairwise(((0, start_us), *gaps, (end_us, 0))):
            if from_us < to_us and fault.every:
                yield replace(fault, at=from_us, until=to_us)
            elif from_us < to_us:
                yield replace(fault, at=from_us, for_=to_us - from_us, until=None)

    def _is_cheap_while_idle(self, fault: Fault) -> bool:
        """Whether idle time can be skipped while a fault is active.

        The fault's effect must be constant, without repetitions or random losses. A pause also
        prevents skipping on ordered links, where the node must read every message when it
        continues.
        """
        is_lossy = isinstance(fault, Link) and bool(fault.loss)
        piles_up = isinstance(fault, Pause) and protocol_declaration(self._base).links == "ordered"
        return fault.is_steady() and not (fault.every or is_lossy or piles_up)


def business_of(base: Scenario) -> Business | None:
    """The business of a long scenario; None for a short one, whose attacks never rest."""
    return Business(base) if is_long_run(base) else None
