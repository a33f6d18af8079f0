"""The shipped behaviours. To add one, write a module with its class, and list the class here."""

from __future__ import annotations

from typing import Final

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
from nodes.byzantine.behaviours.fake_payment import FakePayment
from nodes.byzantine.behaviours.false_proofs import FalseProofs
from nodes.byzantine.behaviours.false_reply import FalseReply
from nodes.byzantine.behaviours.forge_payment import ForgePayment
from nodes.byzantine.behaviours.future_flood import FutureFlood
from nodes.byzantine.behaviours.mutate_round import MutateRound
from nodes.byzantine.behaviours.random_mutation import RandomMutation
from nodes.byzantine.behaviours.reorder_transactions import ReorderTransactions
from nodes.byzantine.behaviours.replay_proofs import ReplayProofs
from nodes.byzantine.behaviours.silent import Silent
from nodes.byzantine.behaviours.spend_twice import SpendTwice
from nodes.byzantine.behaviours.stale_replay import StaleReplay
from nodes.byzantine.behaviours.stall_view import StallView
from nodes.byzantine.behaviours.twins import RunTwins
from nodes.byzantine.behaviours.usurp_view import UsurpView
from nodes.byzantine.behaviours.veto import Veto
from nodes.byzantine.behaviours.withhold import Withhold
from nodes.byzantine.behaviours.wrong_allotment import WrongAllotment
from nodes.byzantine.behaviours.wrong_digest import WrongDigest
from nodes.byzantine.behaviours.wrong_field import WrongField

# The dashboard's keys and the draws of sweeps follow this order, so a new behaviour comes last.
_CLASSES: Final[tuple[type[Behaviour], ...]] = (
    Accomplice,
    BadBlockTime,
    BogusCheckpoint,
    BogusNewView,
    BogusState,
    BogusViewChange,
    Censor,
    Collude,
    ConflictingVotes,
    DelayProposals,
    Equivocate,
    FalseProofs,
    FalseReply,
    FutureFlood,
    MutateRound,
    RandomMutation,
    ReorderTransactions,
    Silent,
    StaleReplay,
    UsurpView,
    Withhold,
    WrongAllotment,
    WrongDigest,
    WrongField,
    RunTwins,
    ReplayProofs,
    AlterMessages,
    StallView,
    Veto,
    SpendTwice,
    FakePayment,
    ForgePayment,
)

BEHAVIOURS: Final = {kind.NAME: kind for kind in _CLASSES}
"""The shipped behaviours, by their name in scenarios."""
