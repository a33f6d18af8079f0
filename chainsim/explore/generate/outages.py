"""Draws power cuts while disks rewrite their files.

At a stable checkpoint a validator replaces two files, one after the other. A power cut between the
two must do no harm, nor must a second cut after the following boot. A fault drawn by time hardly
ever hits the first of these moments, let alone both.
"""

from __future__ import annotations

from typing import Any, Final

from chainsim.explore.generate.drawing import drawn_kinds
from chainsim.explore.generate.model import Cast, FaultModel, last_beginning_us
from scenarios.faults import FAULTS, Fault, When
from scenarios.faults.mangle import Mangle
from scenarios.rng import PPM, Stream

OFTEN: Final = 1
"""The ``disk.rewrite_after`` of such runs: files are rewritten at every checkpoint if that saves
anything."""
CHANCE: Final = 60_000
"""The chance (ppm) that a run has such power cuts."""
_CHECKPOINTS: Final = 4
"""The last checkpoint that a power cut may wait for, in a run of explore-base."""
_TIMEOUTS: Final = 8
"""For so many time-outs after the last fault may begin, crashes tear writes."""


def draw_outages(stream: Stream, cast: Cast, model: FaultModel) -> list[Fault]:
    """Usually no faults; otherwise torn writes for all validators, and two or three power cuts that
    hit some of them."""
    known = drawn_kinds(model)
    if not {"power-loss", "torn-write"} <= set(known) or not stream.chance(CHANCE):
        return []
    lasts_us = last_beginning_us(cast, model) + _TIMEOUTS * cast.timeout_us
    torn: dict[str, Any] = {"nodes": cast.ids, "at": 1, "for_": lasts_us}
    faults = [FAULTS["torn-write"](**torn)]
    if stream.chance(PPM // 2):  # what was rewritten has to last for longer
        begins = When(event="checkpoint-stable", count=stream.between(1, len(cast.ids) * 2))
        length_us = cast.timeout_us * stream.between(1, 6)
        faults.append(Mangle(type="checkpoint", drop=True, when=begins, for_=length_us))
    for _ in range(stream.between(2, 3)):
        count = stream.between(1, len(cast.ids))
        hit = sorted(stream.sample(cast.ids, count), key=cast.ids.index)
        event = stream.pick(("checkpoint-stable", "checkpoint-stable", "committed", "executed"))
        most = _CHECKPOINTS * (1 if event == "checkpoint-stable" else 3)
        node = stream.pick(hit)
        cut: dict[str, Any] = {
            "nodes": tuple(hit),
            "boundary": stream.pick(("written", "written", "synced")),
            "when": When(event=event, node=node, count=stream.between(1, most)),
            "for_": cast.timeout_us * stream.between(1, 8) // 8,
        }
        faults.append(FAULTS["power-loss"](**cut))
    return faults
