"""Deals the attacks out to consecutive seeds, so that even a short search (*sweep*) tries all of
them.

An *attack* is a Byzantine behaviour, such as equivocation. Random draws would leave some attacks
out for hundreds of seeds. Here a fixed share of the seeds, evenly spaced, take the attacks in turn.
A seed's turn follows from its number alone, so it is the same in every sweep.
"""

from __future__ import annotations

from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.explore.generate.declared import excluded_kinds
from chainsim.explore.generate.faults.byzantine import coalition_behaviours
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, FaultModel, behaviours_of, drawn_as, possible
from consensus.types import max_byzantine
from nodes.byzantine.sampling import Drawn
from scenarios.derived_facts import declared
from scenarios.schema import Scenario
from scenarios.support.rng import PPM

AMONG_OTHER_KINDS: Final = 800_000
"""The factor (ppm) by which the share of attacked seeds shrinks if other kinds of fault are drawn
too, because an attacker can mask the bugs that those expose. By default, all attacks still come
within 48 seeds."""


class Turn(msgspec.Struct, frozen=True):
    """A seed's place in the rotation."""

    attack: str
    """The behaviour of the first Byzantine validator; empty if the seed is between two turns."""
    share_ppm: int
    """The share of all seeds that have an attack."""
    model: FaultModel
    """The fault model, with only those numbers of validators that have room for the attack."""


def turn_of(base: Scenario, model: FaultModel, seed: int) -> Turn | None:
    """The turn of a seed; None if the sweep has no rotation, and draws any attacks at random."""
    protocol, kinds = declared(base), drawn_kinds(model)
    # Without `mangle`, most seeds go to other strategies (`sweep/strategy_mix.py`), and would miss
    # turns.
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
    # The seeds below n have ceil(n * share) turns. A seed has a turn if it raises that number.
    turns_before = (seed * share_ppm + PPM - 1) // PPM
    if turns_before * PPM >= (seed + 1) * share_ppm:
        return Turn("", share_ppm, model)
    attack = attacks[turns_before % len(attacks)]
    if attack in of_coalitions and model.sizes and large_sizes:
        model = replace(model, sizes=large_sizes)
    return Turn(attack, share_ppm, model)
