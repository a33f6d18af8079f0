"""The search strategies ``random``, ``swarm`` and ``coverage``, which draw faults of any kind.

Each adds faults to a *base* scenario, at random times or protocol events. The *fault model* says
what may be drawn, and the *fault budget* keeps the faults within what a correct protocol must
survive. Most generators have a random stream of their own, so that changing one doesn't alter what
the others draw for a seed.

A ``Draw`` holds a random stream, the model, and facts about the cluster (``cast``). The line
``admitted(model, swept(…))`` removes the faults that don't suit the protocol. ``@around_traffic``
moves the faults of a long, mostly idle scenario into one burst of its traffic.
"""

from collections.abc import Callable
from typing import Final

import msgspec

from chainsim.explore.generate.budget import Budget
from chainsim.explore.generate.bursts import around_traffic
from chainsim.explore.generate.declared import admitted, sweep_declaration
from chainsim.explore.generate.environment import draw_environment, with_faults, with_steady_traffic
from chainsim.explore.generate.faults.byzantine import (
    draw_attack,
    draw_hostile,
    with_minimal_deviations,
)
from chainsim.explore.generate.faults.client_paths import (
    with_backlog,
    with_damaged_links,
    with_entry_nodes,
    with_large_requests,
)
from chainsim.explore.generate.faults.combinations import (
    with_needed_laggard,
    with_one_type_sent,
    with_two_alterations,
)
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.long_outage import with_long_outage
from chainsim.explore.generate.faults.lost_leader import draw_lost_leader
from chainsim.explore.generate.faults.other_nodes import draw_other_nodes, with_forged_answers
from chainsim.explore.generate.faults.patterns import (
    OFTEN,
    draw_departures,
    draw_double_departures,
    draw_outages,
    draw_rounds,
)
from chainsim.explore.generate.faults.rare_faults import (
    draw_rare_faults,
    rare_kinds,
    with_divergence,
    with_intruder,
    with_outsider,
    with_own_stream,
)
from chainsim.explore.generate.faults.reconfiguration import with_joiner, with_licences
from chainsim.explore.generate.faults.recovery import draw_recovery
from chainsim.explore.generate.faults.rotation import Turn, turn_of
from chainsim.explore.generate.faults.single_faults import draw_faults, drawn_kinds, weighted_kinds
from chainsim.explore.generate.faults.succession import with_succession
from chainsim.explore.generate.faults.view_changes import draw_view_changes
from chainsim.explore.generate.limits import slows_transfers
from chainsim.explore.generate.model import BYZANTINE, FaultModel, behaviours_of, cast_of, drawn_as
from chainsim.explore.generate.options import with_drawn_options, with_real_signatures
from chainsim.explore.generate.settings_changes import with_settings_changes
from chainsim.explore.generate.strategies.bare_quorum import draw_bare_quorum
from nodes.byzantine.sampling import Drawn
from scenarios.faults import Fault
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

ADDITIONS: Final[dict[str, Callable[[Draw, Scenario], Scenario]]] = {
    "long-outage": with_long_outage,
    "forged-answers": with_forged_answers,
    "entry-nodes": with_entry_nodes,
    "large-requests": with_large_requests,
    "backlog": with_backlog,
    "damaged-links": with_damaged_links,
    "real-signatures": with_real_signatures,
    "needed-laggard": with_needed_laggard,
    "one-type-sent": with_one_type_sent,
    "two-alterations": with_two_alterations,
    "settings-changes": with_settings_changes,
}
"""Optional extras that are applied to a drawn scenario in this order. Each key names the
generator's random stream. An addition that exceeds the fault budget is left out."""


@around_traffic
def random(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Return the scenario ``base`` plus random faults of any kind that the model allows."""
    model = admitted(model, sweep_declaration(base, model))
    return _add_faults(base, model, seed, Stream(seed, "explore/random"), model)


@around_traffic
def swarm(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Draw faults from a random subset of kinds (Groce et al., "Swarm Testing", ISSTA 2012).

    One kind can mask another: a crash may hide the effect of a bad link. So each seed omits some.

    To cover all Byzantine behaviours, they are assigned to seeds in rotation (``turn``). Some other
    seeds get a run in which just a quorum of validators works (``bare_quorum``).
    """
    stream, model = Stream(seed, "explore/swarm"), admitted(model, sweep_declaration(base, model))
    turn = turn_of(base, model, seed)
    if turn is not None and turn.attack:
        model = turn.model
    elif bare := draw_bare_quorum(base, model, seed, PPM - (turn.share_ppm if turn else 0)):
        return bare
    return _add_faults(base, narrow_model(model, stream), seed, stream, model, turn)


@around_traffic
def coverage(base: Scenario, model: FaultModel, seed: int) -> Scenario:
    """Generate a fresh scenario for coverage-guided search, from a random subset of fault kinds."""
    stream, model = (
        Stream(seed, "explore/coverage"),
        admitted(model, sweep_declaration(base, model)),
    )
    return _add_faults(base, narrow_model(model, stream), seed, stream, model)


def timed_kinds(_base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The fault kinds that these strategies can generate."""
    return (*drawn_kinds(model), *rare_kinds(model))


def narrow_model(model: FaultModel, stream: Stream) -> FaultModel:
    """Return the fault model, limited to a random subset of its fault kinds and behaviours."""
    kinds = _random_subset(drawn_kinds(model), stream) if drawn_kinds(model) else ()
    if BYZANTINE not in kinds and BYZANTINE in drawn_kinds(model) and stream.chance(PPM // 2):
        kinds = (*kinds, BYZANTINE)
    known = behaviours_of(model)
    common = drawn_as(Drawn.USUALLY, known)
    rest = tuple(name for name in known if name not in common)
    behaviours = (*(_random_subset(common, stream) if common else ()), *rest)
    kinds = (*kinds, *rare_kinds(model))
    return msgspec.structs.replace(model, kinds=kinds, behaviours=behaviours)


def _random_subset(items: tuple[str, ...], stream: Stream) -> tuple[str, ...]:
    kept = tuple(item for item in items if stream.chance(PPM // 2))
    return kept or (stream.pick(items),)


def _add_faults(
    base: Scenario,
    model: FaultModel,
    seed: int,
    stream: Stream,
    full: FaultModel,
    turn: Turn | None = None,
) -> Scenario:
    """Return ``base`` with random faults. Single faults come from ``model``, which may be narrowed,
    and most patterns of several faults from the unnarrowed model ``full``."""
    scenario = draw_environment(base, model, seed, stream)
    cast = cast_of(scenario)
    rare, later = Stream(seed, "explore/rare"), Stream(seed, "explore/later")
    draw = Draw(stream, cast, model, rare, later)
    budget = Budget(scenario)
    draw.budget = min(draw.budget, budget.spare)
    faults = _draw_attackers(draw, turn)
    faults += _draw_benign_faults(draw)
    crashes: list[Fault] = []
    # ``earliest_us`` is set if the base's own faults need an undisturbed run until that time.
    if not budget.earliest_us:  # these patterns change settings that apply from the start
        succession = with_own_stream(draw, seed, "succession", full)
        scenario, faults = with_succession(succession, scenario, faults)
        draw.budget = succession.budget
        recovery = with_own_stream(draw, seed, "recovery", full)
        scenario, crashes = draw_recovery(recovery, scenario)
        draw.budget = recovery.budget
    crashes += draw_lost_leader(with_own_stream(draw, seed, "lost-leader", full))
    faults += draw_rare_faults(with_own_stream(draw, seed), scenario)
    faults += draw_departures(Stream(seed, "explore/departures"), draw)
    outages = draw_outages(Stream(seed, "explore/outages"), cast, model)
    if outages:  # compact the disks often, so that an outage can hit a compaction
        disk = msgspec.structs.replace(scenario.disk, rewrite_after=OFTEN)
        scenario = msgspec.structs.replace(scenario, disk=disk)
    faults = with_minimal_deviations(faults, scenario, full)

    def complete(faulty: Scenario) -> Scenario:
        """Add the parties, observers and traffic that the faults need."""
        faulty = with_licences(with_joiner(faulty))
        # Don't add load to a slowed state transfer: peers could discard the state before it is
        # fetched.
        if not slows_transfers(faulty, base):
            faulty = with_steady_traffic(faulty, model)
        return with_intruder(faulty)

    faults = [*faults, *outages, *crashes]
    faults += draw_double_departures(with_own_stream(draw, seed, "double-departures", full), faults)
    faults += draw_view_changes(with_own_stream(draw, seed, "view-changes", full))
    faulty = with_drawn_options(with_faults(scenario, faults, complete), full)
    if budget.earliest_us:  # further nodes would change the run before then
        return faulty
    # Each further addition is kept only if the budget still allows the result.
    extended = draw_other_nodes(with_own_stream(draw, seed, "other-nodes", full), scenario, faulty)
    if extended == faulty or budget.allows(extended):
        faulty = extended
    faulty = with_divergence(with_own_stream(draw, seed, "divergence", full), scenario, faulty)
    for name, add in ADDITIONS.items():
        extended = add(with_own_stream(draw, seed, name, full), faulty)
        if extended is not faulty and budget.allows(extended):
            faulty = extended
    return with_outsider(with_own_stream(draw, seed, "outsider", full), faulty)


def _draw_attackers(draw: Draw, turn: Turn | None) -> list[Fault]:
    """Draw the Byzantine validators: with the behaviour that the rotation assigns, or at random."""
    if turn is None:
        return draw_hostile(draw) if BYZANTINE in drawn_kinds(draw.model) else []
    return draw_attack(draw, turn.attack) if turn.attack else []


def _draw_benign_faults(draw: Draw) -> list[Fault]:
    """Draw the faults that are not Byzantine."""
    model, stream = draw.model, draw.stream
    kinds = [kind for kind in drawn_kinds(model) if kind != BYZANTINE]
    faults: list[Fault] = []
    count = stream.between(model.min_faults, model.max_faults)
    if not kinds or len(draw.cast.ids) < 2:
        return faults
    # Losses that are aligned with the protocol's rounds replace most of the single faults.
    if "mangle" in kinds and stream.chance(model.aligned):
        faults += draw_rounds(draw)
        count = stream.between(0, max(0, model.min_faults - 1))
    likely = weighted_kinds(kinds)
    for _ in range(count):
        faults += draw_faults(draw, stream.pick(likely))
    return faults
