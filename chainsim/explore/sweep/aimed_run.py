"""Runs one seed of the search strategies ``aimed``, ``locks`` and ``stale``.

These strategies don't draw their faults in advance. An ``Aimer`` sees each message and decision
during the run, and injects faults in reaction, such as a crash just after a vote.

If that run hasn't passed by the end of the scenario's duration, the injected faults are written
into the scenario, which then runs again without the aimer. Only the outcome of this second run
counts, so every reported failure can be replayed from a scenario file.
"""

from msgspec.structs import replace

from chainsim.explore.generate.strategies.aimed import DECIDED, Aimer, Sending
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import Outcome, run_scenario, with_seed_and_scenario
from chainsim.runs.build import Simulation
from chainsim.simulation.host import SimHost
from chainsim.simulation.status import Progress
from chainsim.support.stopping import checkpoint
from consensus.messages import Message, Reply, Request
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import Fault
from scenarios.faults.base import SENT
from scenarios.schema import Scenario


class _Overtime(Exception):
    """Aborts the first run when it outlasts the scenario's duration. It is then likely to fail, and
    the second run decides that anyway."""


def run_aimed(job: Job, seed: int, scenario: Scenario, kind: type[Aimer] = Aimer) -> Outcome:
    """Run one seed in which an aimer of this ``kind`` injects faults in reaction to messages."""
    outcome, scenario = aim(job, scenario, kind)
    # ``outcome.found`` lists the violations. An undecided run ended with open requests and no
    # verdict. If it has no digest either, it was aborted for lack of progress, and isn't repeated.
    if outcome.undecided and not outcome.found and not outcome.digest:
        outcome = with_seed_and_scenario(outcome, seed, scenario)
    elif outcome.found or outcome.undecided:
        replay = run_scenario(scenario, memoise=True, further=job.further, gives_up=True)
        outcome = with_seed_and_scenario(replay, seed, scenario)
    return replace(outcome, aimed_runs=1)


def aim(job: Job, scenario: Scenario, kind: type[Aimer] = Aimer) -> tuple[Outcome, Scenario]:
    """Run a scenario while injecting faults; return the outcome and the scenario plus faults."""
    aimer = kind(scenario, job.model)
    faults = list(scenario.faults)
    consensus_types = set(protocol_declaration(scenario).types) - {Request.TYPE, Reply.TYPE}

    def begin(simulation: Simulation) -> None:
        world = simulation.world

        def watcher(
            now_us: int, event: str, host: SimHost, sequence: int | None, message: Message | None
        ) -> list[Fault]:
            """Returns the faults to inject when ``host`` sends a message or decides a block."""
            added: list[Fault] = []
            if now_us >= aimer.stop_us:
                world.faults.watcher = None
            elif event == DECIDED and sequence is not None:
                added = aimer.faults_for_decision(now_us, host.id, sequence)
            elif message and host.kind == "validator" and message.TYPE in consensus_types:
                unsynced_and_primary = host.disk.has_unsynced, host is world.primary()
                sending = Sending(
                    now_us, host.id, message.fault_type, *message.slot(), *unsynced_and_primary
                )
                added = aimer.faults_for(sending)
            faults.extend(added)
            return added

        world.faults.watch((SENT, DECIDED), watcher)

    def progress(reached: Progress) -> None:
        checkpoint()  # raises if the sweep was cancelled or is out of time
        if reached.now_us > scenario.duration:
            raise _Overtime

    outcome = run_scenario(
        scenario, memoise=True, further=job.further, begin=begin, progress=progress, gives_up=True
    )
    return outcome, replace(scenario, faults=tuple(faults))
