"""Compares a replay in the dashboard with the recorded run, while it plays.

The run's folder has its main events (*milestones*) and its *digest*, the hash of all its events.
"""

from pathlib import Path
from typing import Final

from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.scene import Statement
from chainsim.runs.replay import Comparison, legacy_of, read_recorded_summary, subscribe_comparison
from chainsim.support.exit_codes import ExitCode
from chainsim.trace.recorder import Recorder


class ReplayCheck:
    """Checks a replay against the recorded run: each main trace event, then the final digest."""

    def __init__(self, folder: Path) -> None:
        self._folder: Final = folder
        recorded = self._recorded = read_recorded_summary(folder)
        self.legacy: Final = legacy_of(recorded)
        """The behaviour of the release that made the recording."""
        self._digest: Final = (
            recorded.digest if recorded and recorded.ended != "interrupted" else None
        )
        """The recorded digest; None if the recorded run was interrupted."""
        self.cut_us: Final = recorded.cut_us if recorded else None
        """The time at which the recorded run was interrupted, if it was."""
        self._comparison: Comparison | None = None

    def recorder(self) -> Recorder:
        """Starts a new comparison and returns the recorder that feeds it."""
        recorder = Recorder()
        self._comparison = subscribe_comparison(self._folder, self._recorded, recorder)
        return recorder

    def equal(self, run: LiveRun) -> bool:
        """Whether the replay matches the recording so far, including its digest once it is over."""
        if self._comparison is not None and self._comparison.difference is not None:
            return False
        return run.result is None or self._digest in (None, run.result.digest)

    def exit_code(self, run: LiveRun) -> int:
        """The replay's exit code; if it is unfinished but matches so far, the recorded one."""
        if not self.equal(run):
            return ExitCode.DIVERGED
        ended = self._recorded if run.result is None else run.result
        return ExitCode.INTERRUPTED if ended is None else ended.exit_code

    def statement(self, run: LiveRun) -> Statement:
        return Statement("REPLAY", "good" if self.equal(run) else "bad", self.status(run))

    def status(self, run: LiveRun) -> str:
        """Status text: the replay matches so far, or where it differs."""
        comparison = self._comparison
        if comparison is not None and comparison.difference is not None:
            return f"DIFFERS from the recording: {comparison.difference}".replace("\n", " ")
        if not self.equal(run):
            return "DIFFERS from the recording: another digest"
        if comparison is None:
            return "no trace was recorded to compare with"
        if run.result is not None and self._digest is None:
            return f"equal as far as it was recorded: {comparison.compared:,} milestones"
        if run.result is not None:
            return f"equal to the recording: {comparison.compared:,} milestones and the digest"
        return f"equal to the recording so far: {comparison.compared:,} milestones"
