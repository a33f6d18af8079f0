"""What a recording tells by itself, of a run that this version plays otherwise.

Its milestones have views, heights, faults, requests and who signed what. Messages are in it only if
they were traced; else those are known that were sent before the two runs part, since up to there
playing the run again gives the same one.
"""

from __future__ import annotations

from itertools import chain
from pathlib import Path
from typing import Final

from chainsim.report.messages import MessageLog
from chainsim.report.timeline import Timeline
from chainsim.report.workload import Workload
from chainsim.runs.replay import CHANGED, UNREADABLE, Replayed
from chainsim.text.quantities import seconds
from chainsim.trace.recorder import read_trace
from chainsim.trace.records import MessageMoved, Signed

MARKS: Final = 20_000
"""Signatures that are marked at most."""


def recording_of(trace: Path, replayed: Replayed) -> Recording:
    """The recording of a run that comes out differently when it is played again."""
    why = f"{replayed.by_another or CHANGED}; played again, it comes out differently"
    difference = replayed.difference
    if difference is None:
        return Recording(trace, why)
    where = f"milestone {difference.index:,}"
    if difference.at_us is not None:
        where = f"{seconds(difference.at_us)} on ({where})"
    return Recording(trace, f"{why} from {where}", difference.at_us or 0)


class Recording:
    """Reads ``trace`` into what pictures are drawn from."""

    def __init__(self, trace: Path, why: str, parts_us: int = 0) -> None:
        self._trace: Final = trace
        self.why: Final = why
        """Why the run isn't shown as it is played now."""
        self.parts_us: Final = parts_us
        """Up to then the run is known as if it were played."""
        self.signed: dict[str, list[Signed]] = {}
        """By type, in order."""
        self.traced = False
        """Whether it holds the messages."""
        self.records = 0
        self.damage = ""
        """Why it can't be read to its end."""

    def tell(self, timeline: Timeline, workload: Workload, messages: MessageLog) -> None:
        """Each record, to whoever listens to it."""
        try:
            for record in read_trace(self._trace):
                self.records += 1
                if isinstance(record, Signed):
                    self.signed.setdefault(record.type, []).append(record)
                elif isinstance(record, MessageMoved):
                    self.traced = True
                    messages.on_message(record)
                    workload.on_message(record)
                for listener in (timeline, workload):
                    if type(record) in listener.subscribes:
                        listener.on_record(record)
        except FileNotFoundError:
            pass  # ``--trace off``
        except UNREADABLE as error:
            self.damage = str(error)
        if not self.traced:
            for record in chain.from_iterable(self.signed.values()):
                workload.on_signed(record)

    def marks(self) -> dict[str, list[Signed]]:
        """The signatures to draw: of a long run those for some sequences, at regular distances;
        none where messages tell more."""
        if self.traced:
            return {}
        every = -(-sum(map(len, self.signed.values())) // MARKS) or 1
        return {
            kind: [record for record in signed if record.sequence % every == 0]
            for kind, signed in self.signed.items()
        }

    @property
    def missing(self) -> str:
        """What can't be shown, in words."""
        if self.damage:
            return f"everything after {self.records:,} records: the trace is damaged there"
        if not self.records:
            return "everything over time: no trace was recorded"
        if self.traced:
            return "what messages said, and the work of CPUs"
        after = f" after {seconds(self.parts_us)}" if self.parts_us else ""
        return f"single messages{after}, their sizes and losses, and the work of CPUs"
