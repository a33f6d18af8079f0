"""Byzantine validators: one file per behaviour, each a wrapper around an honest node.

To add one, write a file with a ``Behaviour`` and a row in ``BEHAVIOURS``.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from nodes.byzantine.attacker import Accessory, Attacker, Draws, Options
from nodes.byzantine.base import Behaviour
from nodes.byzantine.behaviours.accomplice import Accomplice
from nodes.byzantine.behaviours.alter_messages import AlterMessages
from nodes.byzantine.behaviours.bad_block_time import BadBlockTime
from nodes.byzantine.behaviours.bogus_checkpoint import BogusCheckpoint
from nodes.byzantine.behaviours.bogus_new_view import BogusNewView
from nodes.byzantine.behaviours.bogus_state import BogusState
from nodes.byzantine.behaviours.bogus_view_change import BogusViewChange
from nodes.byzantine.behaviours.censor import Censor
from nodes.byzantine.behaviours.collude import Collude
from nodes.byzantine.behaviours.conflicting_votes import ConflictingVotes
from nodes.byzantine.behaviours.delay_proposals import DelayProposals
from nodes.byzantine.behaviours.equivocate import Equivocate
from nodes.byzantine.behaviours.false_proofs import FalseProofs
from nodes.byzantine.behaviours.false_reply import FalseReply
from nodes.byzantine.behaviours.future_flood import FutureFlood
from nodes.byzantine.behaviours.mutate_round import MutateRound
from nodes.byzantine.behaviours.random_mutation import RandomMutation
from nodes.byzantine.behaviours.reorder_transactions import ReorderTransactions
from nodes.byzantine.behaviours.replay_proofs import ReplayProofs
from nodes.byzantine.behaviours.silent import Silent
from nodes.byzantine.behaviours.stale_replay import StaleReplay
from nodes.byzantine.behaviours.stall_view import StallView
from nodes.byzantine.behaviours.usurp_view import UsurpView
from nodes.byzantine.behaviours.withhold import Withhold
from nodes.byzantine.behaviours.wrong_allotment import WrongAllotment
from nodes.byzantine.behaviours.wrong_digest import WrongDigest
from nodes.byzantine.behaviours.wrong_field import WrongField
from nodes.byzantine.twins import Twins
from nodes.byzantine.wrapper import Byzantine, Disguise, HostileNode
from nodes.node import Node

BEHAVIOURS: Final[dict[str, type[Behaviour]]] = {
    "accomplice": Accomplice,
    "bad-block-time": BadBlockTime,
    "bogus-checkpoint": BogusCheckpoint,
    "bogus-new-view": BogusNewView,
    "bogus-state": BogusState,
    "bogus-view-change": BogusViewChange,
    "censor": Censor,
    "collude": Collude,
    "conflicting-votes": ConflictingVotes,
    "delay-proposals": DelayProposals,
    "equivocate": Equivocate,
    "false-proofs": FalseProofs,
    "false-reply": FalseReply,
    "random-mutation": RandomMutation,
    "mutate-round": MutateRound,
    "reorder-transactions": ReorderTransactions,
    "silent": Silent,
    "stale-replay": StaleReplay,
    "withhold": Withhold,
    "wrong-allotment": WrongAllotment,
    "wrong-digest": WrongDigest,
    "future-flood": FutureFlood,
    "usurp-view": UsurpView,
    "wrong-field": WrongField,
    "replay-proofs": ReplayProofs,
    "alter-messages": AlterMessages,
    "stall-view": StallView,
}
"""Behaviour classes by scenario name. ``twins`` wraps two nodes and is built separately."""

IN_COMPANY: Final = ("accomplice", "collude", "false-proofs")
"""Behaviours worth exploring only with more than f Byzantine validators or a light observer."""

COALITION: Final = "collude"
"""The name of the only behaviour whose attackers hold each other's keys."""


def disguise(behaviour: str, attacker: Attacker, second: Callable[[], Node]) -> Disguise:
    """Return the wrapper that makes a validator Byzantine. Its state survives the node's crashes.

    ``behaviour`` is a key of ``BEHAVIOURS``, or ``twins``, for which ``second`` builds the copy.
    """
    if behaviour == "twins":
        return lambda inner: Twins(inner, second(), attacker)
    instance = BEHAVIOURS[behaviour](attacker)
    return lambda inner: Byzantine(inner, instance)


__all__ = [
    "BEHAVIOURS",
    "COALITION",
    "IN_COMPANY",
    "Accessory",
    "Attacker",
    "Behaviour",
    "Byzantine",
    "Disguise",
    "Draws",
    "HostileNode",
    "Options",
    "Twins",
    "disguise",
]
