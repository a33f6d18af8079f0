"""Runs a scenario that has a ``[schedule]``."""

from __future__ import annotations

from hashlib import sha256
from typing import Final, NamedTuple

from chainsim.external import ChildFailure
from chainsim.protocol_run.kernel import Kernel
from chainsim.protocol_run.replay import Recovery, Replay
from chainsim.results.summary_parts.schedule_values import UnknownName
from consensus.errors import IncomparableClaims
from scenarios.schema import Scenario

PROTOCOL_ERRORS: Final = (ChildFailure, IncomparableClaims)
"""The exceptions by which an error of the protocol ends a run."""


class Finished(NamedTuple):
    """A run that is over."""

    kernel: Kernel
    error: Exception | None = None
    skipped: tuple[int, ...] = ()
    """The places of the impossible steps."""
    has_decided: bool = False
    """Whether the healthy network after the steps has decided."""
    unknown_names: tuple[UnknownName, ...] = ()

    @property
    def digest(self) -> str:
        """A hash of the run's decisions, its length and the time of its end."""
        kernel = self.kernel
        skipped = len(self.skipped)
        facts = kernel.events, kernel.now_us, len(kernel.sent), skipped, kernel.judge.decisions
        return sha256(repr(facts).encode()).hexdigest()


def run_steps(scenario: Scenario, *, recovers: bool = True, is_told: bool = False) -> Finished:
    """Take the scenario's steps. If they violate nothing and the run ``recovers``, go on over a
    healthy network. ``is_told`` keeps the kernel's journal."""
    assert scenario.schedule is not None
    kernel = Kernel(scenario, tuple(dict.fromkeys(scenario.schedule.byzantine)))
    kernel.journal = [] if is_told else None
    replay = Replay(kernel)
    has_decided = False
    try:
        with kernel.program.running(lambda: kernel.events):
            kernel.start()
            replay.take_all(scenario.schedule.steps)
            if recovers and not kernel.judge.has_failed:
                told = len(kernel.journal or ())
                has_decided = Recovery(kernel).decides()
                if kernel.journal and not kernel.judge.has_failed:
                    del kernel.journal[told:]
    except PROTOCOL_ERRORS as error:
        kernel.drop_records()
        return Finished(kernel, error, tuple(replay.skipped))
    unknown = () if kernel.judge.has_failed else replay.unknown_names(scenario.schedule.steps)
    return Finished(kernel, None, tuple(replay.skipped), has_decided, unknown)
