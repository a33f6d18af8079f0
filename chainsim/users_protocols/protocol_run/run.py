"""Runs a scenario that has a ``[schedule]``: a list of *steps*, such as deliveries, time-outs and
restarts, which a search for failures has usually saved.

The *kernel* is the simulator that takes these steps. It runs a user's consensus protocol alone,
without a ledger or clients. After the last step, the run continues on a *healthy network*, without
faults, to show that the protocol can still decide. The kernel's *journal* lists all events, and the
*account* is a short narrative made from it.

Disks, submitted batches, links, forged messages and the limits of a node follow the same rules as
in a full simulation, except that the sizes of small messages are estimated.

The commands for runs accept a scenario with a ``[schedule]``, with these differences:

- ``replay --timeline`` prints the account. With a filter or ``--all`` it lists events, as for any
  other run, and so does ``report --format perfetto``.
- ``export``, charts and the ledger's tables of a ``Run`` are empty, with a note.
- ``run --vary`` repeats the steps with each value.
- ``chainsim when``, which estimates when a failure became likely, keeps the steps up to each moment
  that it tests, and draws new steps from there.
- ``explore``, ``costs`` and ``cluster(scenario=)`` ignore the steps. They simulate the scenario's
  nodes and network under the workload of the shipped scenario ``explore-protocol``.
- ``--live`` is refused.
"""

from hashlib import sha256
from typing import Final, NamedTuple

from chainsim.results.values.schedule import UnknownName
from chainsim.users_protocols.external import ChildFailure
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.replay import Recovery, Replay
from chainsim.users_protocols.protocol_run.turns import TimedJournal
from consensus.errors import IncomparableClaims
from scenarios.schema import Scenario

PROTOCOL_ERRORS: Final = (ChildFailure, IncomparableClaims)
"""The exceptions by which an error of the protocol ends a run."""


class Finished(NamedTuple):
    """A run that is over."""

    kernel: Kernel
    error: Exception | None = None
    skipped: tuple[int, ...] = ()
    """The positions in the schedule of the steps that were impossible."""
    has_decided: bool = False
    """Whether the nodes reached a decision on the healthy network after the steps."""
    unknown_names: tuple[UnknownName, ...] = ()
    """The names in the steps that the protocol never used. With any, the run has tested nothing."""
    first_healthy_step: int = 0
    """How many of the steps taken came from the schedule. The healthy network added the rest."""
    account_length: int | None = None
    """The number of the journal's entries that the account covers; None for all."""

    @property
    def digest(self) -> str:
        """A hash of the run's decisions, its length and the time of its end."""
        kernel = self.kernel
        skipped = len(self.skipped)
        facts = kernel.events, kernel.now_us, len(kernel.sent), skipped, kernel.judge.decisions
        return sha256(repr(facts).encode()).hexdigest()


def run_steps(
    scenario: Scenario, *, recovers: bool = True, keeps_journal: bool = False
) -> Finished:
    """Take the scenario's steps. If ``recovers`` is set and no check has failed, continue on a
    healthy network. If ``keeps_journal`` is set, keep the journal, which is needed to narrate the
    run."""
    assert scenario.schedule is not None
    kernel = Kernel(scenario, tuple(dict.fromkeys(scenario.schedule.byzantine)))
    kernel.journal = TimedJournal(kernel) if keeps_journal else None
    replay = Replay(kernel)
    error = None
    has_decided = False
    account_length, taken = None, None
    try:
        with kernel.program.running(lambda: kernel.events):
            kernel.start()
            replay.take_all(scenario.schedule.steps)
            if recovers and not kernel.judge.has_failed:
                taken, entries = len(kernel.taken), len(kernel.journal or ())
                has_decided = Recovery(kernel).decides()
                # Narrate the healthy network's part only if a check failed in it.
                if not kernel.judge.has_failed:
                    account_length = entries
    except PROTOCOL_ERRORS as raised:
        error = raised
        kernel.drop_records()  # frees the simulated disks, which the traceback would keep alive
    has_passed = error is None and not kernel.judge.has_failed
    return Finished(
        kernel,
        error,
        skipped=tuple(replay.skipped),
        has_decided=has_decided,
        unknown_names=replay.unknown_names(scenario.schedule.steps) if has_passed else (),
        first_healthy_step=len(kernel.taken) if taken is None else taken,
        account_length=account_length,
    )
