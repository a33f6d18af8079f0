"""Draws faults that crash validators just after a rare event, for the random bug search.

Log compaction, the installation of a snapshot and the end of an epoch (a change of the validator
set) are too rare and too short for faults at random times to hit. Each *pattern* here is a function
that provokes one of these events, and crashes validators when it occurs. All patterns take the
same arguments: ``draw`` (the random stream and the faults' limits) and the checkpoint interval.
"""

from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.laggards import draw_laggard
from chainsim.explore.generate.faults.reconfiguration import may_change
from chainsim.explore.generate.faults.single_faults import DRAWERS, drawn_kinds
from chainsim.explore.generate.faults.transfers import draw_state_transfer
from scenarios.faults import FAULTS, Fault, When
from scenarios.faults.disk import BitRot, PowerLoss
from scenarios.faults.network import Isolate, Mangle
from scenarios.faults.process import Crash
from scenarios.schema import Scenario
from scenarios.support.rng import PPM

CHANCE: Final = 180_000
"""Probability (ppm) that a run has one of these patterns."""
DAMAGE_CHANCE: Final = 300_000
"""Probability (ppm) that a crashed validator's disk is damaged too. The validator then counts as
Byzantine, so this happens only while the protocol can tolerate one more."""
CHANGES: Final = ("add-validator", "remove-validator", "rotate-key")
_CHECKPOINTS: Final = 3
"""``_compaction_faults`` aims at one of this many first checkpoints."""


def draw_recovery(draw: Draw, scenario: Scenario) -> tuple[Scenario, list[Fault]]:
    """Return the scenario to run and, with probability ``CHANCE``, the faults of one pattern.

    With a pattern, the scenario's checkpoint interval and window are halved, so that even a short
    run reaches a checkpoint. A model without small limits keeps them.
    """
    # The patterns aim at particular messages, which can't be read in an *opaque* protocol.
    kinds = set() if draw.cast.protocol.opaque else set(drawn_kinds(draw.model))
    patterns = [pattern for pattern, needs in _PATTERNS if needs <= kinds]
    if not patterns or len(draw.cast.ids) < 2 or not draw.stream.chance(CHANCE):
        # A run without one of these patterns may get a disturbed state transfer or a lagging
        # validator.
        scenario, faults = draw_state_transfer(draw, scenario)
        return (scenario, faults) if faults else draw_laggard(draw, scenario)
    consensus = scenario.consensus
    if draw.model.small_limits != 0:
        interval = max(1, consensus.checkpoint_interval // 2)
        window = max(2 * interval, consensus.window // 2)
        consensus = replace(consensus, checkpoint_interval=interval, window=window)
    faults = draw.stream.pick(patterns)(draw, consensus.checkpoint_interval)
    return replace(scenario, consensus=consensus), faults


def _compaction_faults(draw: Draw, interval: int) -> list[Fault]:
    """Draw faults that delay a checkpoint and stall the next block, to test log compaction."""
    stream, cast = draw.stream, draw.cast
    sequence = interval * stream.between(1, _CHECKPOINTS)
    delay_us = cast.timeout_us * stream.between(2, 6) // 2
    during: dict[str, Any] = {
        "when": When(event="committed", sequence=sequence),
        "for_": delay_us + cast.timeout_us * stream.between(1, 3),
    }
    lost_type = stream.pick(cast.protocol.agreement)
    victims = draw.ordered(stream.sample(cast.ids, stream.between(1, len(cast.ids))))
    # In two of three cases, also drop view-change requests, so that no new view ends the stall.
    view_changes = cast.protocol.moves[:1] if stream.chance(PPM * 2 // 3) else ()
    return [
        *(Mangle(type=type_, drop=True, **during) for type_ in view_changes),
        Mangle(type="checkpoint", sequence=sequence, delay=delay_us, **during),
        Mangle(type=lost_type, sequence=sequence + 1, drop=True, **during),
        *_draw_crashes(draw, victims, "checkpoint-stable", sequence),
    ]


def _snapshot_faults(draw: Draw, interval: int) -> list[Fault]:
    """Draw faults that isolate a validator until it needs a state snapshot, and then crash it."""
    del interval
    stream, timeout_us = draw.stream, draw.cast.timeout_us
    victim = stream.pick(draw.cast.ids)
    at_us = 1 + stream.below(timeout_us)
    away_us = draw.begin_us + timeout_us * stream.between(0, 4)
    # Also crash it well after it returns, when its snapshot is durable and blocks may follow that.
    later_us = at_us + away_us + timeout_us * stream.between(4, 16) // 4
    later = Crash(node=victim, at=later_us, for_=1 + timeout_us // 4)
    at_once = _draw_crashes(draw, (victim,), "state-transferred") if stream.chance(PPM // 2) else []
    return [Isolate(node=victim, at=at_us, for_=away_us), *at_once, later]


def _epoch_end_faults(draw: Draw, interval: int) -> list[Fault]:
    """Draw up to three membership changes in quick succession, and crashes as one takes effect."""
    del interval
    stream, faults = draw.stream, []
    at_us = 1 + stream.below(draw.begin_us)
    for _ in range(stream.between(2, 3)):
        allowed = [k for k in CHANGES if k in drawn_kinds(draw.model) and may_change(draw, k)]
        if allowed:
            kind = stream.pick(allowed)
            faults.append(FAULTS[kind](**{**DRAWERS[kind](draw), "at": at_us}))
            # The next change follows within two time-outs, within one, or within half of one.
            at_us += 1 + stream.below(2 * draw.cast.timeout_us >> stream.below(3))
    return [*faults, *_draw_crashes(draw, draw.some(len(draw.cast.ids)), "epoch-entered")]


def _draw_crashes(
    draw: Draw, victims: tuple[str, ...], event: str, sequence: int | None = None
) -> list[Fault]:
    """Draw a crash or power loss for each of ``victims``, triggered when it reaches ``event``."""
    stream, kinds = draw.stream, drawn_kinds(draw.model)
    faults: list[Fault] = []
    for victim in victims:
        fields: dict[str, Any] = {
            "node": victim,
            "when": When(event=event, node=victim, sequence=sequence),
            "for_": draw.cast.timeout_us * stream.between(1, 4) // 8,
        }
        may_damage = draw.budget > 0 and victim not in draw.hostile and "bit-rot" in kinds
        if may_damage and stream.chance(DAMAGE_CHANCE):
            draw.make_byzantine((victim,))
            faults += [BitRot(area=stream.pick(("log", "blocks")), **fields), Crash(**fields)]
        elif "power-loss" in kinds and stream.chance(PPM * 3 // 4):
            faults.append(
                PowerLoss(boundary=stream.pick(("written", "synced", "synced")), **fields)
            )
        else:
            faults.append(Crash(**fields))
    return faults


_PATTERNS: Final[tuple[tuple[Callable[[Draw, int], list[Fault]], set[str]], ...]] = (
    (_compaction_faults, {"crash", "mangle"}),
    (_snapshot_faults, {"crash", "isolate"}),
    (_epoch_end_faults, {"crash", "rotate-key"}),
)
"""Each pattern, with the fault kinds that the model must allow for it."""
