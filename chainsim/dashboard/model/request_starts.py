"""Finds the time from which each request's wait counts, while the run goes on.

That is the time at which the request was due. But a *verb* (an action such as ``pay``) without a
planned time just follows the previous ones, so the time that those normally take is left out. The
summary's ``WaitStarts`` has the rules, and this module feeds it from the trace.
"""

from typing import Final

from chainsim.results.history.request_log import CREDIT_TYPES, RequestRow
from chainsim.results.tables.requests.wait_starts import WaitStarts, excuses_waits
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.runs.build import Simulation
from chainsim.trace.records import SeatDecided


class RequestStarts:
    """The starts of one execution's requests. Call ``begin`` and ``end`` in the order of time."""

    def __init__(self, simulation: Simulation) -> None:
        self._plan: Final = simulation.plan
        self._service: Final = simulation.measurement.service
        self._starts: Final = WaitStarts(self._service.normal_wait, self._outage_us)
        self._known_steps = 0
        """The number of planned steps that ``_excuses_waits`` covers. Typed verbs add steps."""
        self._excuses_waits = False
        self.end: Final = self._starts.end
        simulation.recorder.subscribe(SeatDecided, self._on_seat)

    def begin(self, request: RequestRow) -> int:
        """Notes a request that its client has just got, and returns its start."""
        step = request.step if request.cleans_up is None else request.cleans_up
        if step is None or step >= len(self._plan):
            return request.due_us
        plan = self._plan[step]
        if plan.type in CREDIT_TYPES:
            # The summary's longest wait omits credit, whose steps wait for other business.
            return request.offered_us or 0
        if plan.verb is None:
            return request.due_us
        if self._known_steps != len(self._plan):
            self._known_steps = len(self._plan)
            self._excuses_waits = excuses_waits(each.verb for each in self._plan if each.verb)
        excused = self._starts.begin(request, plan, step)
        if not self._excuses_waits:
            return request.due_us
        return request.due_us + sum(until_us - from_us for from_us, until_us in excused)

    def _on_seat(self, record: SeatDecided) -> None:
        if isinstance(record.step, int):
            self._starts.seat(record.step, record.at_us)

    def _outage_us(self, from_us: int, now_us: int) -> int:
        return self._service.read(now_us).spans(*OUTAGE_STATES).within(from_us, now_us)
