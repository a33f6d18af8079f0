"""Runs one seed of the search strategies ``aimed``, ``locks`` and ``stale``.

These strategies don't draw their faults in advance. An ``Aimer`` sees each message and decision
during the run, and injects faults in reaction, such as a crash just after a vote.

A run that doesn't pass within its duration is repeated from its scenario alone, with those faults.
Only the outcome of that second run counts, so every reported failure replays.
"""

from __future__ import annotations

from msgspec.structs import replace

from chainsim.explore.generate.strategies.aimed import DECIDED, Aimer, Sending
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import Outcome, in_sweep, run_scenario
from chainsim.runs.build import Simulation
from chainsim.simulation.host import SimHost
from chainsim.simulation.status import Progress
from chainsim.support.stopping import checkpoint
from consensus.messages import Message, Reply, Request
from scenarios.derived_facts import declared
from scenarios.faults import Fault
from scenarios.faults.base import SENT
from scenarios.schema import Scenario


class _Overtime(Exception):
    """Ends a first run that is likely to fail, so that only the second waits for the verdict."""


def run_aimed(job: Job, seed: int, scenario: Scenario, kind: type[Aimer] = Aimer) -> Outcome:
    """Run one seed in which an aimer of this ``kind`` injects faults in reaction to messages."""
    outcome, scenario = aim(job, scenario, kind)
    # ``found`` lists the violations. An undecided run ended with open requests and no verdict.
    if outcome.undecided and not outcome.found and not outcome.digest:  # it was given up
        outcome = in_sweep(outcome, seed, scenario)
    elif outcome.found or outcome.undecided:
        again = run_scenario(scenario, memoise=True, further=job.further, gives_up=True)
        outcome = in_sweep(again, seed, scenario)
    return replace(outcome, aimed_runs=1)


def aim(job: Job, scenario: Scenario, kind: type[Aimer] = Aimer) -> tuple[Outcome, Scenario]:
    """Run a scenario while injecting faults; return the outcome and the scenario plus faults."""
    aimer, faults = kind(scenario, job.model), list(scenario.faults)
    types = set(declared(scenario).types) - {Request.TYPE, Reply.TYPE}

    def begin(simulation: Simulation) -> None:
        world = simulation.world

        def watcher(
            now_us: int, event: str, host: SimHost, sequence: int | None, message: Message | None
        ) -> list[Fault]:
            added: list[Fault] = []
            if now_us >= aimer.stop_us:
                world.faults.watcher = None
            elif event == DECIDED and sequence is not None:
                added = aimer.faults_for_decision(now_us, host.id, sequence)
            elif message and host.kind == "validator" and message.TYPE in types:
                unsynced_and_primary = host.disk.has_unsynced, host is world.primary()
                sending = Sending(
                    now_us, host.id, message.fault_type, *message.slot(), *unsynced_and_primary
                )
                added = aimer.faults_for(sending)
            faults.extend(added)
            return added

        world.faults.watch((SENT, DECIDED), watcher)

    def progress(reached: Progress) -> None:
        checkpoint()
        if reached.now_us > scenario.duration:
            raise _Overtime

    outcome = run_scenario(
        scenario, memoise=True, further=job.further, begin=begin, progress=progress, gives_up=True
    )
    return outcome, replace(scenario, faults=tuple(faults))
