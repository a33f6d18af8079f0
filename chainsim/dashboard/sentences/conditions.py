"""The condition of a validator: its faults, and what it has done if it is Byzantine."""

from __future__ import annotations

from typing import Final

from chainsim.dashboard.model.lanes import MAX_LAG
from chainsim.dashboard.model.probe import NodeProbe
from chainsim.dashboard.model.scene import Scene
from chainsim.trace.inability import Inability
from nodes.touched import Deeds

LABELS: Final = {
    Inability.HALTED: "halted",
    Inability.MUTED: "no longer voting",
    Inability.DISPUTING: "diverged",
    Inability.PAUSED: "frozen",
    Inability.DISK_FULL: "out of disk space",
    Inability.KEY_LOST: "without a valid key",
    Inability.FEW_LINKS: "too few links",
}
"""The short words for the states of running validators. Silence is shown as an attack."""


def faults_of(scene: Scene, node: NodeProbe | None) -> list[str]:
    """The faults of a validator other than Byzantine ones, worst first. Each can follow "is"."""
    if node is None or not node.up:  # a party can be a committee member without running a node
        return ["down"]
    states = {label: scene.unable[node.id] is why for why, label in LABELS.items()}
    states |= {
        "frozen": node.paused,
        "diverged": node.diverged and not scene.has_halted(node),
        "cut off": node.id in scene.cut_off,
        "not caught up": node.id in scene.model.catching_up,
        "waiting alone": scene.absent.get(node.id) is Inability.ALONE,
        "losing writes": node.loses_fsyncs,
        f"slow (x{node.slow})": node.slow > 1,
        f"slow to write (x{node.slow_disk})": node.slow_disk > 1 and node.slow <= 1,
    }
    return [label for label, holds in states.items() if holds]


def deeds_of(scene: Scene, node: NodeProbe) -> list[Deeds]:
    """The attacks that a validator has made under the Byzantine faults that are active."""
    active = {line.index for line in scene.model.history.faults if line.until_us is None}
    all_deeds = (deeds for index in sorted(active) for deeds in scene.probe.deeds.get(index, ()))
    return [deeds for deeds in all_deeds if deeds.node == node.id and deeds.attacked]


def state_of(scene: Scene, node: NodeProbe) -> tuple[str, str]:
    """The words and the style of a validator's state; no words if there is nothing to say.

    The words name its faults. It is "Byzantine" once it has attacked, and has "no attack yet"
    before that. Without a fault, it is "behind" if it lacks more than ``MAX_LAG`` blocks.
    """
    labels = faults_of(scene, node)
    style = "bad" if scene.has_halted(node) or node.loses_fsyncs or not node.up else "fault"
    if node.up and node.byzantine:
        if deeds_of(scene, node):
            labels, style = ["Byzantine", *labels], "bad"
        else:
            labels.append("no attack yet")
    if node.id in scene.model.candidates and node.id not in scene.committee:
        progress = f"{max(0, scene.model.height - node.executed):,} behind"
        return ", ".join(["candidate", progress, *labels]), style if labels else "warn"
    if node.id not in scene.committee:  # observers sync only at checkpoints, so lag is normal
        return ", ".join(["observer", *labels]), style if labels else "dim"
    if not labels and scene.model.height - node.executed > MAX_LAG:
        return "behind", "warn"
    return ", ".join(labels), style
