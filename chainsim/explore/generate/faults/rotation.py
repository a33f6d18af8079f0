"""Assigns attacks to seeds in rotation, so that even a short search (*sweep*) tries all of them.

An *attack* is a Byzantine behaviour, such as equivocation. Random draws would leave some attacks
out for hundreds of seeds. Here a fixed share of the seeds, evenly spaced, take the attacks in turn.
With a share of one half, seed 0 gets the first attack, seed 1 none, and seed 2 the second. The
attack depends only on the seed's number, so it is the same in every sweep.
"""

from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.explore.generate.declared import excluded_kinds
from chainsim.explore.generate.faults.byzantine import coalition_behaviours
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, FaultModel, behaviours_of, drawn_as, possible
from consensus.types import max_byzantine
from nodes.byzantine.sampling import Drawn
from scenarios.derived_facts import protocol_declaration
from scenarios.schema import Scenario
from scenarios.support.rng import PPM

AMONG_OTHER_KINDS: Final = 800_000
"""The factor (ppm) that reduces the share of attacked seeds if the sweep also draws other faults,
whose bugs an attacker could mask. With the defaults, 48 seeds still cover all attacks."""


class Turn(msgspec.Struct, frozen=True):
    """A seed's place in the rotation."""

    attack: str
    """The behaviour of the first Byzantine validator; empty if the seed gets no attack."""
    share_ppm: int
    """The share of all seeds that have an attack."""
    model: FaultModel
    """The fault model, limited to validator sets that are large enough for the attack."""


def turn_of(base: Scenario, model: FaultModel, seed: int) -> Turn | None:
    """The turn of a seed; None if the sweep has no rotation, and draws any attacks at random."""
    protocol, kinds = protocol_declaration(base), drawn_kinds(model)
    # If a protocol rules out faults on selected messages ("mangle"), most seeds use other search
    # strategies (`sweep/strategy_mix.py`). The attacks assigned to those seeds would never run.
    if BYZANTINE not in kinds or "mangle" in excluded_kinds(protocol):
        return None
    known = possible(behaviours_of(model), protocol)
    additions = drawn_as(Drawn.IN_ADDITION, known)  # these only accompany other behaviours
    attacks = [name for name in known if name not in additions]
    sizes = model.sizes or (len(base.validators),)
    # An attack by a coalition needs a set that tolerates at least two Byzantine validators.
    large_sizes = tuple(n for n in sizes if max_byzantine(n, protocol.fault_bound) > 1)
    of_coalitions = drawn_as(Drawn.IN_COALITION, coalition_behaviours(model, protocol))
    if large_sizes:
        attacks += (name for name in of_coalitions if name not in attacks)
    if not attacks:
        return None
    share_ppm = model.byzantine
    if kinds != (BYZANTINE,):
        share_ppm = share_ppm * AMONG_OTHER_KINDS // PPM
    # Of the seeds below n, ceil(n * share) get an attack. This seed does if it raises that count.
    turns_before = (seed * share_ppm + PPM - 1) // PPM
    if turns_before * PPM >= (seed + 1) * share_ppm:
        return Turn("", share_ppm, model)
    attack = attacks[turns_before % len(attacks)]
    if attack in of_coalitions and model.sizes and large_sizes:
        model = replace(model, sizes=large_sizes)
    return Turn(attack, share_ppm, model)
