"""The strategy ``protocol``: each seed runs many schedules of the protocol alone."""

from __future__ import annotations

from hashlib import sha256
from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.protocol.moves import KINDS, allowed_moves
from chainsim.explore.protocol.schedules import Schedule
from chainsim.explore.sweep.coverage import MUTABLE
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import (
    CHILD_FAILURE,
    PROPERTY_KINDS,
    Found,
    Outcome,
    outcome_of_steps,
)
from chainsim.explore.sweep.reach import Survey
from chainsim.protocol_run.kernel import Kernel
from chainsim.protocol_run.replay import scenario_of
from chainsim.protocol_run.run import Finished, run_steps
from chainsim.stopping import checkpoint
from consensus.external import Packet, command_of
from consensus.protocol import is_external
from scenarios.loader import resolved_toml
from scenarios.rng import derive
from scenarios.schema import Scenario, declared

EVENTS: Final = 20_000
"""A seed starts no schedule after this many events, which take about as long as a full run.
Every schedule is fresh: continuing many times from a secret decision finds fewer bugs per event."""
PIPE_EVENTS: Final = 2_500
"""The limit on a seed's events for a protocol behind the pipe, where each event costs more."""
SETUP_EVENTS: Final = 50
"""The events that count for the start of a schedule, so that an idle protocol ends its seed too."""


def protocol_base(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """The scenario from which a seed's schedules take their settings. Raises ``CantDraw``."""
    if not is_external(base.consensus.protocol):
        raise CantDraw("only a chainsim.Node or an external protocol can run alone")
    if not allowed_moves(model, is_byzantine=declared(base).fault_model == "byzantine"):
        kinds = sorted({kind for each in KINDS.values() for kind in each})
        raise CantDraw(f"its moves need one of the fault kinds {', '.join(kinds)}")
    return replace(base, seed=seed)


def run_schedules(job: Job, seed: int, base: Scenario) -> Outcome:
    """Run a seed's schedules until one fails, and return their joint outcome."""
    budget = EVENTS if command_of(base.consensus.protocol) is None else PIPE_EVENTS
    digest, coverage = sha256(), set[str]()
    unjudged: tuple[str, ...] = PROPERTY_KINDS
    events = deliveries = number = cost = 0
    survey = Survey(seed)
    while True:
        number += 1
        checkpoint()
        own_seed = int.from_bytes(derive(seed, f"schedule/{number}", 4), "big")
        schedule = Schedule(base, job.model, own_seed)
        finished = schedule.run()
        survey.add(finished)
        outcome = outcome_of_steps(finished)
        digest.update(outcome.digest.encode())
        coverage.update(outcome.coverage, _faults_seen(finished.kernel))
        events += finished.kernel.events
        unjudged = tuple(kind for kind in unjudged if kind in outcome.unjudged)
        deliveries += outcome.deliveries
        cost += SETUP_EVENTS + finished.kernel.work
        if outcome.found or cost >= budget:
            break
    return replace(
        _confirmed(finished, outcome) if outcome.found else outcome,
        seed=seed,
        digest=digest.hexdigest(),
        coverage=tuple(sorted(coverage)),
        deliveries=deliveries,
        unjudged=unjudged,
        schedules=number,
        schedule_events=events,
        reach=survey.reach(),
    )


def _faults_seen(kernel: Kernel) -> set[str]:
    """Return a schedule's lies and restarts, under the coverage names that full runs use."""
    seen = {MUTABLE + (message.kind or Packet.TYPE) for message in kernel.sent if message.is_lie}
    if any(process.boots > 1 for process in kernel.honest):
        seen |= {"crash", "restart"}
    return seen


def _confirmed(finished: Finished, outcome: Outcome) -> Outcome:
    """Add the scenario to a failure, and check that it repeats the failure."""
    scenario = scenario_of(finished.kernel)
    again = outcome_of_steps(run_steps(scenario, recovers=False))
    found = outcome.found
    if not again.fails_like(outcome.worst):
        detail = (
            "The protocol is not deterministic: the same steps had another result. Look for "
            f"clocks, unseeded randomness and shared state. The first result: {found[0].detail}"
        )
        found = (Found(CHILD_FAILURE, "error", detail, category="nondeterminism"),)
    return replace(outcome, found=found, scenario=resolved_toml(scenario))
