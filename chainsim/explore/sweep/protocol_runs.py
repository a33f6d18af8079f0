"""The search strategy ``protocol``: each seed makes many quick runs of a user's protocol alone.

Such a run has no ledger and no clients. A ``Kernel`` executes a *schedule* of deliveries, time-outs
and restarts, which an adversary draws from its *moves* (kinds of disturbance). A *lie* is a message
that a Byzantine node has forged.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.protocol.moves import KINDS, allowed_moves
from chainsim.explore.protocol.schedules import Runs
from chainsim.explore.sweep.coverage import MUTABLE
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import (
    CHILD_FAILURE,
    Found,
    Outcome,
    of_series,
    outcome_of_steps,
)
from chainsim.explore.sweep.reach import Reach, reach_of
from chainsim.support.stopping import checkpoint
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.replay import replay_scenario_of
from chainsim.users_protocols.protocol_run.run import Finished, run_steps
from consensus.declaring.external import Packet, command_of
from consensus.declaring.lookup import is_external
from scenarios.derived_facts import protocol_declaration
from scenarios.loader import resolved_toml
from scenarios.schema import Scenario

EVENTS: Final = 40_000
"""A seed starts no further run after this many events, including those that the adversary only
tries out on copies of nodes. This takes about twice as long as one full simulation."""
PIPE_EVENTS: Final = 4_000
"""The same limit for a protocol in another process, where each event goes through a pipe."""


def protocol_base(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """The scenario from which a seed's runs take their settings. Raises ``CantDraw``."""
    if not is_external(base.consensus.protocol):
        raise CantDraw("only a chainsim.Node or an external protocol can run alone")
    if not allowed_moves(
        base, model, is_byzantine=protocol_declaration(base).fault_model == "byzantine"
    ):
        moves = allowed_moves(base, FaultModel(), is_byzantine=True)
        kinds = sorted({kind for move in moves for kind in KINDS[move]})
        raise CantDraw(f"its moves need one of the fault kinds {', '.join(kinds)}")
    return replace(base, seed=seed)


def run_schedules(job: Job, seed: int, base: Scenario) -> Outcome:
    """Make a seed's runs until one fails, and return their joint outcome."""
    budget = EVENTS if command_of(base.consensus.protocol) is None else PIPE_EVENTS
    outcomes: list[Outcome] = []
    events, reach = 0, Reach()
    runs = Runs(base, job.model, seed)
    for finished in runs.within(budget):
        checkpoint()  # lets Ctrl-C or a deadline interrupt the seed
        events += finished.kernel.events
        # ``Reach`` sums up how far the runs exercised the protocol.
        reach += reach_of(finished.kernel)
        outcome = outcome_of_steps(finished)
        outcome = replace(outcome, coverage=(*outcome.coverage, *_faults_seen(finished.kernel)))
        outcomes.append(_replay_failure(finished, outcome) if outcome.found else outcome)
        if outcome.found:
            break
    # ``undirected`` says why the search couldn't steer any run towards conflicting decisions.
    if runs.undirected:
        reach += Reach(undirected={runs.undirected: 1})
    return replace(
        of_series(outcomes, seed),
        deliveries=sum(outcome.deliveries for outcome in outcomes),
        schedules=len(outcomes),
        schedule_events=events,
        reach=reach,
    )


def _faults_seen(kernel: Kernel) -> set[str]:
    """Name the lies and restarts of a run as full simulations do, for the coverage table."""
    seen = {MUTABLE + (message.kind or Packet.TYPE) for message in kernel.sent if message.is_lie}
    if any(process.boots > 1 for process in kernel.honest):
        seen |= {"crash", "restart", "fault:restart"}
    if kernel.byzantine:
        seen.add("fault:byzantine")
    return seen


def _replay_failure(finished: Finished, outcome: Outcome) -> Outcome:
    """Replay a failing run from its recorded steps, and attach them to the outcome as a scenario.
    If the replay doesn't fail alike, report the protocol as nondeterministic instead."""
    scenario = replay_scenario_of(finished.kernel)
    again = outcome_of_steps(run_steps(scenario, recovers=False))
    found = outcome.found
    if not again.fails_like(outcome.worst):
        detail = (
            "The protocol is not deterministic: the same steps had another result. Look for "
            f"clocks, unseeded randomness and shared state. The first result: {found[0].detail}"
        )
        found = (Found(CHILD_FAILURE, "error", detail, category="nondeterminism"),)
    return replace(outcome, found=found, scenario=resolved_toml(scenario))
