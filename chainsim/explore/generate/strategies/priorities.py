"""The search strategy ``pct`` (probabilistic concurrency testing), which ranks the validators.

After Burckhardt et al., "A Randomized Scheduler with Probabilistic Guarantees of Finding Bugs"
(ASPLOS 2010), and Musuvathi et al. The ranking changes at a few random messages, the *change
points*. If a bug needs d events in a certain order, d-1 change points find it with a probability
that falls only slowly with the length of a run. Timers keep running here, so instead of enforcing a
strict order, the fault ``priorities`` delays messages by their validator's rank.
"""

from typing import Final

from chainsim.explore.generate.budget import Budget
from chainsim.explore.generate.bursts import around_traffic
from chainsim.explore.generate.declared import admitted, sweep_declaration
from chainsim.explore.generate.environment import draw_environment, with_faults
from chainsim.explore.generate.faults.byzantine import draw_hostile, with_minimal_deviations
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import draw_faults, drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, FaultModel, cast_of
from scenarios.faults import Fault
from scenarios.faults.network import Priorities
from scenarios.schema import Scenario
from scenarios.support.rng import Stream

DEPTH: Final = 4
"""Maximum bug depth d: the number of change points plus one."""
MESSAGES: Final = 800
"""Each change point is one of the first ``MESSAGES`` messages under the fault."""
LENGTHS: Final = (4, 24)
"""Minimum and maximum duration of the fault ``priorities``, in view-change time-outs."""
HALVINGS: Final = (1, 6)
"""Range of k, where the delay per priority rank is a time-out divided by 2**k."""
OTHERS: Final = ("crash", "restart", "pause", "late-start", "power-loss")
"""Kinds of faults of which up to two are added. They affect processes and not messages."""
MAX_OTHERS: Final = 2


@around_traffic
def pct(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Add faults for probabilistic concurrency testing: message delays by validator priority, which
    changes up to three times, plus Byzantine validators and process faults."""
    # Leave out the fault kinds that the scenario's protocol is not designed to withstand.
    stream, model = Stream(seed, "explore/pct"), admitted(model, sweep_declaration(base, model))
    scenario = draw_environment(base, model, seed, stream)
    draw = Draw(stream, cast_of(scenario), model)
    draw.budget = min(draw.budget, Budget(scenario).spare)
    faults = draw_hostile(draw)
    if len(draw.cast.ids) > 1:
        faults.append(_draw_priorities(draw))
    kinds = process_fault_kinds(model)
    for _ in range(stream.between(0, MAX_OTHERS) if kinds else 0):
        faults += draw_faults(draw, stream.pick(kinds))
    return with_faults(scenario, with_minimal_deviations(faults, scenario, model, losses=False))


def pct_kinds(_base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The fault kinds that the strategy ``pct`` can generate."""
    byzantine = (BYZANTINE,) if BYZANTINE in drawn_kinds(model) else ()
    return ("priorities", *process_fault_kinds(model), *byzantine)


def process_fault_kinds(model: FaultModel) -> tuple[str, ...]:
    """Return the kinds of process faults (crash, pause etc.) that the fault model allows."""
    return tuple(kind for kind in drawn_kinds(model) if kind in OTHERS)


def _draw_priorities(draw: Draw) -> Fault:
    """Draw the ``priorities`` fault: a ranking, the delay per rank, and the change points."""
    stream = draw.stream
    order = list(draw.cast.ids)
    stream.shuffle(order)
    changes = {1 + stream.below(MESSAGES) for _ in range(stream.below(DEPTH))}
    step_us = max(1_000, draw.cast.timeout_us >> stream.between(*HALVINGS))
    return Priorities(
        order=tuple(order),
        step=step_us,
        changes=tuple(sorted(changes)),
        at=1,
        for_=draw.cast.timeout_us * stream.between(*LENGTHS),
    )
