"""Finds the validators that vote, but too slowly to stand in for one that fails.

The others outvote such a validator, so it does no harm until its vote is needed. It is too slow if
a block that waited for it in each step would outlast a time-out, or if it loses many messages.
"""

from typing import Final

from chainsim.checks.liveness.bounds import STEPS
from chainsim.dashboard.model.scene import Scene
from consensus.types import NodeId
from scenarios.faults.effects import OnMessages, Slowdown
from scenarios.values.units import PPM

MAX_LOSS_PPM: Final = PPM // 10
"""From this loss on, a third of the blocks that need the validator wait for a retransmission."""


def is_too_slow(scene: Scene, node: NodeId, since_us: int) -> bool:
    """Judges a validator by its queues since ``since_us``, and by the effects of its faults, which
    are known even while the network is idle."""
    bounds, context = scene.lanes.cluster.bounds, scene.lanes.cluster.context
    step_us = max(bounds.queue_us(node, queue, since_us) for queue in ("cpu", "disk", "downlink"))
    indices = {stretch.mark.fault for stretch in scene.present(node)}
    faults = (scene.scenario.faults[index] for index in indices if index is not None)
    for fault in faults:
        # A validator may do without a certain link or message.
        for effect in () if fault.is_selective() else fault.effects():
            if isinstance(effect, Slowdown):
                usual_us = context.cpu_us if effect.part == "CPU" else context.fsync_us
                step_us = max(step_us, usual_us * effect.factor_ppm // PPM)
            elif isinstance(effect, OnMessages) and (effect.share_ppm or 0) >= MAX_LOSS_PPM:
                if effect.fate in ("lost", "damaged"):
                    return True
                # Messages to a throttled validator queue at their senders.
                senders = scene.committee.ids if effect.fate == "throttled" else ()
                queues_us = [bounds.queue_us(sender, "link", since_us) for sender in senders]
                step_us = max(step_us, effect.delay_us, *queues_us)
    return STEPS * step_us > bounds.min_timeout_us
