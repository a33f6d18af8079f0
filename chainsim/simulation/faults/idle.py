"""Explains why a fault had no effect, in a phrase for the summary of a run.

A fault consists of *primitives*, single actions such as slowing a link. ``Touched`` counts what the
fault did, and the chances that it had. ``Hostile`` makes a validator Byzantine, and ``Mangle``
drops, delays or alters selected messages. Each class has a default reason in ``IDLE``.
"""

from enum import IntEnum, auto
from typing import Final

from chainsim.support.text.names import names
from nodes.byzantine import behaviour_traits
from nodes.ledger.governance.validators import IN_PROGRESS
from nodes.ledger.values.receipts import Receipt
from nodes.touched import Deeds, Touched
from scenarios.faults.primitives import (
    PICKED,
    Hold,
    Hostile,
    HostileClient,
    Link,
    Mangle,
    OnLinks,
    Primitive,
)
from scenarios.support.rng import PPM

NOBODY: Final = "it hit nobody"
COVERED: Final = "covered by another fault"
NO_BOOT: Final = "the process could not boot from its disk"
NOT_ORDERED: Final = "the ledger didn't come to its order"
"""For a fault that works by a transaction, such as a key rotation, which was never executed."""
NOT_IN_FORCE: Final = "ordered, but not in force when the run ended"
NEVER_CAME: Final = "what it waited for never happened"
TOO_LATE: Final = "the run ended before it began"
ONE_AT_A_TIME: Final = "only one change of the validator set can be in progress"


class Processes(IntEnum):
    """The state of a process while a fault was aimed at it. For several processes, the highest
    value counts."""

    DOWN = auto()
    PAUSED = auto()
    RUNNING = auto()
    """It ran at some time."""
    LEADING = auto()
    """It ran at some time, and is the leader at the end."""


_STOPPED: Final = {
    Processes.DOWN: "its process was down",
    Processes.PAUSED: "its process was paused",
}


def reason(primitive: Primitive, touched: Touched, processes: Processes) -> str:
    """Explain why a fault's action had no effect, from what was observed while it was active."""
    wraps_node = isinstance(primitive, Hostile | HostileClient)
    if wraps_node and not touched.chances and processes in _STOPPED:
        return _STOPPED[processes]
    if isinstance(primitive, Hostile):
        return _explain_idle_behaviour(primitive, touched, processes)
    if isinstance(primitive, OnLinks) and not touched.chances:
        return OnLinks.IDLE
    if isinstance(primitive, Link):
        odds_ppm = primitive.loss_ppm, primitive.duplicate_ppm, primitive.reorder_ppm
        if 0 in odds_ppm and not any(odds_ppm):
            return "its probability is 0 %"
    if isinstance(primitive, Mangle) and touched.matches:
        if primitive.nth == PICKED and primitive.ppm == PPM:  # a list or a test chose the messages
            return "it picked no message that would have arrived"
        if touched.matches < (primitive.nth or 0):
            return f"fewer than {primitive.nth} messages matched"
        if primitive.ppm == PPM and (primitive.copies or primitive.replay_us is not None):
            return "messages matched, but a connection discards copies, or they were lost anyway"
        return "messages matched, but chance spared them or they were lost anyway"
    if isinstance(primitive, Hold) and not primitive.until_types:
        return Mangle.IDLE
    return primitive.IDLE or NOT_ORDERED


def _explain_idle_behaviour(primitive: Hostile, touched: Touched, processes: Processes) -> str:
    """Explain why a Byzantine behaviour had no effect."""
    kind = behaviour_traits(primitive.behaviour)
    if touched.chances and kind.IDLE:
        return kind.IDLE
    if kind.AS_PRIMARY and not touched.chances and processes is not Processes.LEADING:
        return "never led"
    if not touched.unchanged:
        return "it had no message to send while the fault was active"
    return f"it changed none of the messages that it sent ({names(sorted(touched.unchanged))})"


def explain_no_attack(primitive: Hostile, deeds: Deeds, processes: Processes) -> str:
    """Explain why a Byzantine validator never made the attack that its behaviour stands for."""
    kind = behaviour_traits(primitive.behaviour)
    if processes in _STOPPED:
        return _STOPPED[processes]
    if kind.AS_PRIMARY and not deeds.has_led and processes is not Processes.LEADING:
        return "it never led while the fault was active"
    return kind.NO_ATTACK or kind.IDLE or "it sent only what an honest validator would"


def not_triggered(matches: int, count: int) -> str:
    """Explain why a fault never began. It waited for ``count`` events, of which ``matches``
    came."""
    if matches >= count:
        return TOO_LATE
    return f"what it waited for happened only {matches} of {count} times" if matches else NEVER_CAME


def refusal(receipt: Receipt) -> str:
    """Explain why the ledger refused the request that a fault submitted."""
    detail = ONE_AT_A_TIME if receipt.detail.startswith(IN_PROGRESS) else receipt.detail
    return f"refused by the ledger: {receipt.code}" + (detail and f" ({detail})")
