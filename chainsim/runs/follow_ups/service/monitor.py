"""The *monitor*: a client that keeps one request waiting for as long as that can reveal an outage.

A *phase* is the time from one change of the faults, processes or validators to the next. The
monitor wakes when a phase begins, and sends its next request as soon as the last is answered. Doing
so for a month would take hours, so it rests until the next phase in two cases:

- Enough requests in a row were answered on time, and nothing is left to chance.
- Delays recur, as beside a dead proposer under QBFT, or are random. The requests so far are then a
  *sample*, which stands for the rest of the phase.

Each request to a large network costs hundreds of messages, and so tests many losses at once. A
sample of lost messages therefore ends early if such a network copes with them.
"""

from dataclasses import dataclass
from fractions import Fraction
from typing import Final

from chainsim.results.values.spans import NEVER_US
from chainsim.runs.play import Play
from chainsim.simulation.faults.windows import Window
from chainsim.trace import records
from scenarios.faults import Fault
from scenarios.faults.network import Flapping, Link, Mangle
from scenarios.support.rng import PPM
from scenarios.values.client_ids import MONITOR

FEW_REQUESTS: Final = 4
"""The punctual requests that show that a lasting leader serves beside nodes that are simply out."""
SAMPLE: Final = 100
"""The number of requests in a sample of delays that recur."""
RANDOM_SAMPLE: Final = 400
"""The number of requests in a sample of delays that are left to chance."""
SAMPLED_CYCLES: Final = 4
"""A sample covers at least this many rounds of turns to lead, or cycles of a flapping link."""
SHORT_SAMPLE: Final = 35
SHORT_SAMPLE_MESSAGES: Final = 20_000
"""A sample of lost messages may end once it has ``SHORT_SAMPLE`` requests and this many messages.
Four validators seldom send that many in a full sample."""
MAX_LATE_SHARE: Final = Fraction(1, 5)
"""If a larger share of the answers is late, outages are near, and the sample doesn't end early."""


@dataclass
class Sample:
    """The requests that stand for the rest of their phase."""

    from_us: int
    """An answer early in the phase, but after any failover, which doesn't recur."""
    until_us: int
    """The last answer."""
    is_random: bool
    phase_end_us: int = NEVER_US


class Monitor:
    """Sends ``operation`` from the party ``MONITOR``, whose client ``probe`` must have. With
    ``in_full``, no sample ends early."""

    def __init__(self, probe: Play, operation: bytes, *, in_full: bool) -> None:
        self._in_full: Final = in_full
        self._probe: Final = probe
        self._operation: Final = operation
        self._client: Final = probe.nodes.client_of(MONITOR)
        self.samples: Final[list[Sample]] = []
        self.is_waiting = False
        """Whether a request is open. Otherwise the monitor rests."""
        self._is_disturbed = False
        """Whether a first phase has begun. Before it, the network is healthy."""
        self._answers = self._punctual_answers = 0
        """The number of answers in this phase, and of the last ones that were all on time."""
        self._late_answers = 0
        self._earlier_messages = 0
        """The number of messages that were sent before this phase's sample began."""
        self._sent_us = self._sample_from_us = 0
        subscribe = probe.recorder.subscribe
        subscribe(records.FaultChanged, lambda record: self.begin_phase(record.at_us))
        for kind in (records.NodeChanged, records.Moved):
            subscribe(kind, self._on_change)
        subscribe(records.Reached, self._on_change, ("epoch-entered",))
        for answer in (records.Final, records.Refused):
            subscribe(answer, self._on_answer)

    def begin_phase(self, at_us: int) -> None:
        """Wakes the monitor, because the network may behave differently from now on."""
        self._is_disturbed = True
        self._answers = self._punctual_answers = self._late_answers = 0
        if self.samples:
            self.samples[-1].phase_end_us = min(self.samples[-1].phase_end_us, at_us)
        if not self.is_waiting:
            self._send(at_us)

    def has_slow_cycle(self, fault: Flapping) -> bool:
        """Whether a link flaps too slowly for a sample to cover several cycles. The caller must
        then begin a phase whenever it fails or recovers."""
        interval_us = self._probe.parameters.block_interval_us
        return SAMPLED_CYCLES * (fault.down + fault.up) > RANDOM_SAMPLE * interval_us

    def _on_change(self, record: records.Record) -> None:
        if self._is_disturbed:
            self.begin_phase(record.at_us)

    def _send(self, now_us: int) -> None:
        self.is_waiting, self._sent_us = True, now_us + 1
        self._probe.world.submit(self._sent_us, self._client, self._operation)

    def _on_answer(self, record: records.Record) -> None:
        if record.node != self._client:
            return
        now_us, settings = record.at_us, self._probe.measurement.history.settings.now
        self.is_waiting = False
        self._answers += 1
        if self._answers == 2:  # The first request may have been under way before the phase.
            self._sample_from_us = now_us
            self._earlier_messages = self._probe.world.traffic()[0]
        # A request that meets a failed leader waits for about a whole time-out.
        is_late = (
            now_us - self._sent_us > settings.block_interval_us + settings.request_timeout_us // 2
        )
        if is_late:
            self._late_answers += 1
            self._punctual_answers = 0
        else:
            self._punctual_answers += 1

        is_random = self._is_left_to_chance()
        punctual_needed = self._punctual_answers_needed()
        if not is_random and self._punctual_answers >= punctual_needed:
            return
        size = max(RANDOM_SAMPLE if is_random else SAMPLE, SAMPLED_CYCLES * self._turns())
        if is_random and self._copes_with_losses(now_us):
            size = SHORT_SAMPLE
        if self._answers > max(size, 2 * punctual_needed):
            self.samples.append(Sample(self._sample_from_us, now_us, is_random))
        else:
            self._send(now_us)

    def _copes_with_losses(self, now_us: int) -> bool:
        """Whether this phase has had many messages, no outage, and few late answers."""
        if self._in_full or self._late_answers > MAX_LATE_SHARE * self._answers:
            return False
        # These faults strike at certain times or messages, so other messages don't test them.
        faults = (window.planned.fault for window in self._active_faults())
        if any(isinstance(fault, Flapping | Mangle) for fault in faults):
            return False
        messages = self._probe.world.traffic()[0] - self._earlier_messages
        if self._answers <= SHORT_SAMPLE or messages < SHORT_SAMPLE_MESSAGES:
            return False
        outages = self._probe.measurement.service.read(now_us).outages()
        return not any(outage.from_us >= self._sample_from_us for outage in outages)

    def _turns(self) -> int:
        """The number of blocks in which every possible leader has had a turn."""
        probe = self._probe
        return len(probe.world.validators) if probe.context.protocol.rounds else 1

    def _punctual_answers_needed(self) -> int:
        """The number of punctual answers in a row after which no later one can be late."""
        needed = max(FEW_REQUESTS, self._turns() + 1)
        if all(_only_takes_nodes_out(window.planned.fault) for window in self._active_faults()):
            return needed
        # Other faults may keep checkpoints from becoming stable, which stops the chain only once
        # its window of blocks is full.
        genesis = self._probe.genesis
        return max(needed, genesis.window + genesis.checkpoint_interval)

    def _is_left_to_chance(self) -> bool:
        """Whether a delay may come at any time, however many requests were punctual before."""
        return bool(self._probe.scenario.network.loss) or any(
            map(self._is_irregular, self._active_faults())
        )

    def _is_irregular(self, window: Window) -> bool:
        fault = window.planned.fault
        if isinstance(fault, Flapping):
            return not self.has_slow_cycle(fault)
        if isinstance(fault, Mangle):
            return fault.probability < PPM
        is_damaging = isinstance(fault, Link) and fault.corrupt is not None
        return not fault.is_outage() and (window.is_random or is_damaging)

    def _active_faults(self) -> list[Window]:
        return self._probe.world.faults.active


def _only_takes_nodes_out(fault: Fault) -> bool:
    """Whether a fault stops its nodes or cuts their links, for all messages alike."""
    return fault.is_outage() and not fault.is_selective()
