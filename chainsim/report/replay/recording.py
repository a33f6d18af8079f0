"""Reads report data from a run's stored trace, when the run can't be replayed to its end.

The HTML report normally gets its details by replaying the run. The stored trace has less: only the
*milestones*, which are records of views, heights, faults, requests and signatures. It has single
messages only if the user asked for them. Without messages, the report's diagram draws *marks*: a
dot for each message that a node signed.
"""

from itertools import chain
from pathlib import Path
from typing import Final

from chainsim.report.replay.workload import Workload
from chainsim.runs.replay import CHANGED, Replayed
from chainsim.simulation.scheduler import gc_disabled
from chainsim.support.text.moments import Clock
from chainsim.trace.recorder import UNREADABLE, Recorder, read_trace
from chainsim.trace.records import FaultChanged, MessageMoved, Signed

MAX_MARKS: Final = 20_000
"""Limit on the signatures drawn in the diagram, apart from those that follow a fault."""
MARKS_AFTER_FAULT: Final = 1_000
"""This many signatures after each start or end of a fault are drawn without sampling."""


def recording_of(trace: Path, replayed: Replayed, clock: Clock) -> Recording:
    """Returns the ``Recording`` of a run whose replay diverged, with why and when it did."""
    why = f"{replayed.by_another or CHANGED}; a replay diverges"
    difference = replayed.difference
    if difference is None:
        return Recording(trace, why)
    where = f"milestone {difference.index:,}"
    if difference.at_us is not None:
        where = f"{clock.at(difference.at_us)} on ({where})"
    return Recording(trace, f"{why} from {where}", difference.at_us or 0)


class Recording:
    """A trace file as the source of a report's data."""

    def __init__(
        self, trace: Path, why: str, diverges_us: int = 0, *, is_abridged: bool = False
    ) -> None:
        self._trace: Final = trace
        self.why: Final = why
        """The reason why the report can't use a replay."""
        self.is_abridged: Final = is_abridged
        """Whether the replay agrees with the recording, and was stopped to save time."""
        self.diverges_us = diverges_us
        """Time at which the replay diverges from the recording, or was stopped."""
        self._after_faults: Final[set[Signed]] = set()
        """The signatures just after a fault began or ended, which sampling must keep."""
        self.signed: dict[str, list[Signed]] = {}
        """Signature records by message type, in trace order."""
        self.traced = False
        """Whether the trace contains message records."""
        self.records = 0
        """The number of records read."""
        self.damage = ""
        """The error that stopped reading the trace; empty if it is intact."""

    @gc_disabled()
    def feed(self, recorder: Recorder, workload: Workload) -> None:
        """Reads the trace, and passes each record to the subscribers of ``recorder``."""
        to_keep = 0
        try:
            for record in read_trace(self._trace):
                self.records += 1
                if isinstance(record, Signed):
                    self.signed.setdefault(record.type, []).append(record)
                    if to_keep:
                        to_keep -= 1
                        self._after_faults.add(record)
                elif isinstance(record, FaultChanged) and len(self._after_faults) < MAX_MARKS:
                    to_keep = MARKS_AFTER_FAULT
                elif isinstance(record, MessageMoved):
                    self.traced = True
                recorder.take(record)
        except FileNotFoundError:
            pass  # ``--trace off``
        except UNREADABLE as error:
            self.damage = str(error)
        if not self.traced:
            for record in chain.from_iterable(self.signed.values()):
                workload.on_signed(record)

    def marks(self) -> dict[str, list[Signed]]:
        """Returns the signatures to draw, by message type; none if the trace has messages. A long
        run is sampled by sequence number, so that a block keeps all its signatures or none."""
        if self.traced:
            return {}
        every = -(-sum(map(len, self.signed.values())) // MAX_MARKS) or 1
        return {
            kind: [
                record
                for record in signed
                if record.sequence % every == 0 or record in self._after_faults
            ]
            for kind, signed in self.signed.items()
        }

    @property
    def missing(self) -> str:
        """Describes the data that the report lacks."""
        if self.damage:
            return f"everything after {self.records:,} records: the trace is damaged there"
        if not self.records:
            return "all timelines: no trace was recorded"
        if self.traced:
            return "message contents and CPU work"
        after = " from then on" if self.diverges_us else ""
        return f"single messages{after}, their sizes and losses, and CPU work"
