"""Executes a recorded run again and compares it with its recording, record by record.

``Comparison`` listens to a run that is played again and reads the recorded trace along with
it. Message records and violations are passed over: neither is part of the digest, and whether
messages were recorded must not matter.
"""

from __future__ import annotations

import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

import msgspec

from chainsim import __version__
from chainsim.checks import ON_REQUEST
from chainsim.exit_codes import ExitCode
from chainsim.results import run_folder
from chainsim.results.summary import RunSummary
from chainsim.runs.build import build
from chainsim.runs.recorded import play, summarise
from chainsim.simulation.standing import Progress, WorldKind
from chainsim.trace.recorder import Recorder, read_trace, without_shared
from chainsim.trace.records import MILESTONES, NOTES, MessageMoved, Record
from scenarios.schema import Scenario

UNREADABLE: Final = (OSError, EOFError, zlib.error, msgspec.MsgspecError, UnicodeDecodeError)
"""What reading a damaged or unfinished trace raises."""


CHANGED: Final = "the scenario, the code of its protocol or the recording was changed since"
"""Why a run differs that this version recorded."""


REAL: Final = "real processes made the run, and what they did can't be repeated"
"""Why a run can't be played again."""


class Difference(msgspec.Struct, frozen=True):
    """The first place where a replay and its recording part; empty text stands for "nothing"."""

    index: int
    """Counting milestones from 0."""
    recorded: str
    replayed: str
    at_us: int | None = None
    """Up to then the two are the same; None if that isn't known."""

    def __str__(self) -> str:
        recorded = self.recorded or "nothing more"
        replayed = self.replayed or "nothing more"
        return f"milestone {self.index}\n  recorded: {recorded}\n  replayed: {replayed}"


class Judged(msgspec.Struct, frozen=True):
    """A check of a recorded run."""

    name: str


class Recorded(msgspec.Struct, frozen=True):
    """As much of a ``summary.json`` as a replay is held against."""

    digest: str
    ended: str
    version: str
    format: int | None = None
    """None of a version that didn't name it yet."""
    checks: tuple[Judged, ...] = ()
    world: WorldKind = "simulated"

    @property
    def real(self) -> bool:
        """Whether it was no simulation, so that it can't be played again."""
        return self.world == "processes"

    @property
    def further(self) -> tuple[str, ...]:
        """The checks that somebody had asked for."""
        return tuple(check.name for check in self.checks if check.name in ON_REQUEST)

    @property
    def by_another(self) -> str:
        """Which other version recorded the run, in words; empty if it was this one."""
        if self.version != __version__:
            return f"another version recorded the run: {self.version}, this is {__version__}"
        if self.format is None:
            return f"another version recorded the run: an earlier state of {__version__}"
        return ""


class Replayed(msgspec.Struct, frozen=True, kw_only=True):
    """A run played again, beside what its folder says of it."""

    summary: RunSummary
    recorded: Recorded | None
    """None if the run died before it wrote its summary."""
    compared: int | None
    """Milestones held against the recorded trace; None if none was recorded."""
    difference: Difference | None

    @property
    def interrupted(self) -> bool:
        """Whether it is the replay that was cut short, so that nothing can be said."""
        return self.summary.ended == "interrupted"

    @property
    def comparable(self) -> bool:
        """Whether the folder holds anything to compare with."""
        return self.compared is not None or self._whole is not None

    @property
    def equal(self) -> bool:
        """Nothing differs."""
        whole = self._whole
        return self.difference is None and (whole is None or whole.digest == self.summary.digest)

    @property
    def by_another(self) -> str:
        """Which other version recorded the run, in words; empty if it was this one."""
        return "" if self.recorded is None else self.recorded.by_another

    @property
    def _whole(self) -> Recorded | None:
        """The recording, if its digest is that of a whole run."""
        recorded = self.recorded
        return None if recorded is None or recorded.ended == "interrupted" else recorded

    def __str__(self) -> str:
        milestones = "" if self.compared is None else f"{self.compared:,} milestones, "
        if self.equal:
            if self._whole is None:
                return f"equal as far as it was recorded: {milestones}then it was cut short"
            return f"equal: {milestones}digest {self.summary.digest}"
        lines = ["the replay differs from the recording"]
        if self.by_another:
            lines.append(self.by_another)
        if self.difference is not None:
            lines.append(f"first at {self.difference}")
        elif self._whole is not None:
            lines.append(f"recorded digest: {self._whole.digest}")
            lines.append(f"replayed digest: {self.summary.digest}")
        return "\n".join(lines)

    def verdict(self, run: str) -> dict[str, object]:
        """For ``--json``."""
        return {
            "run": run,
            "equal": self.equal,
            "exit_code": int(ExitCode.OK if self.equal else ExitCode.DIVERGED),
            "digest": self.summary.digest,
            "recorded_digest": None if self.recorded is None else self.recorded.digest,
            "milestones": self.compared,
            "difference": self.difference,
            "by_another_version": bool(self.by_another),
        }


def replay(
    scenario: Scenario,
    folder: Path,
    progress: Callable[[Progress], None] | None = None,
    *,
    listen: Callable[[Recorder], None] | None = None,
    until_us: int | None = None,
) -> Replayed:
    """Plays ``scenario`` and compares with what ``folder`` recorded of it; writes nothing.

    ``listen`` may subscribe to the run before it starts. ``until_us``: only so far, as a run
    that was cut short.
    """
    recorded = recorded_of(folder)
    recorder = Recorder()
    simulation = build(scenario, recorder, further=recorded.further if recorded else ())
    comparison = comparison_with(folder, recorded, recorder)
    if listen is not None:
        listen(recorder)
    result, wall_s = play(simulation, progress, until_us)
    difference = None
    if comparison is not None and (until_us is not None or result.ended != "interrupted"):
        difference = comparison.finish()
    return Replayed(
        summary=summarise(scenario, result, wall_s),
        recorded=recorded,
        compared=None if comparison is None else comparison.compared,
        difference=difference,
    )


def comparison_with(
    folder: Path, recorded: Recorded | None, recorder: Recorder
) -> Comparison | None:
    """Compares what ``recorder`` will take with the trace in ``folder``; None if it has none."""
    trace = folder / run_folder.TRACE
    if not trace.exists():
        return None
    comparison = Comparison(trace, prefix=recorded is None or recorded.ended == "interrupted")
    comparison.listen_to(recorder)
    return comparison


def recorded_of(folder: Path) -> Recorded | None:
    """What a run's summary says; None if there is none, or no whole one."""
    try:
        return msgspec.json.decode((folder / run_folder.SUMMARY).read_bytes(), type=Recorded)
    except (OSError, msgspec.MsgspecError):
        return None


class Comparison:
    """Compares each milestone as it comes; keeps the first that differs.

    ``prefix``: the recording may end early (an interrupted run's).
    """

    def __init__(self, trace: Path, *, prefix: bool = False) -> None:
        self.difference: Difference | None = None
        self.compared = 0
        self._prefix = prefix
        self._recorded = milestones(trace, prefix=prefix)
        self._ended = False

    def listen_to(self, recorder: Recorder) -> None:
        """Subscribes to all milestones of the run to come."""
        for kind in MILESTONES:
            recorder.subscribe(kind, self.on_record)

    def on_record(self, record: Record) -> None:
        """Takes one record of the replay, in trace order."""
        if self.difference is not None or self._ended:
            return
        recorded = next(self._recorded, None)
        if recorded is None and self._prefix:
            self._ended = True
            return
        replayed = without_shared(record)
        if recorded != replayed:
            self._part(recorded, replayed)
        else:
            self.compared += 1

    def finish(self) -> Difference | None:
        """The replay is over: the recording must be too."""
        if self.difference is None and not self._ended:
            left = next(self._recorded, None)
            if left is not None:
                self._part(left, None)
        return self.difference

    def _part(self, recorded: Record | str | None, replayed: Record | None) -> None:
        times = [record.at_us for record in (recorded, replayed) if isinstance(record, Record)]
        self.difference = Difference(
            self.compared, record_text(recorded), record_text(replayed), min(times, default=None)
        )


def milestones(trace: Path, *, prefix: bool = False) -> Iterator[Record | str]:
    """The recorded ones. A damaged file ends with a text that says so, unless it is known to be
    only a ``prefix`` of its run."""
    try:
        for record in read_trace(trace):
            if not isinstance(record, (MessageMoved, *NOTES)):
                yield record
    except UNREADABLE as error:
        if not prefix:
            yield f"unreadable ({error})"


def record_text(record: Record | str | None) -> str:
    """One side of a ``Difference``."""
    if record is None or isinstance(record, str):
        return record or ""
    return msgspec.json.encode(record).decode()
