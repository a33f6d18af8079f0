"""The values that the hooks of a PBFT or QBFT replica get.

A *hook* is a method of ``consensus.common.replica.Replica`` that a user's subclass overrides to
change one rule of the protocol. The hooks' docstrings explain each value.
"""

from typing import Literal

import msgspec

from consensus.settings import EpochSettings
from consensus.types import Committee, Member, View

ProposalFlaw = Literal[
    "not-the-leader",
    "second-proposal",
    "wrong-digest",
    "too-many-requests",
    "bad-signature",
    "ahead-of-clock",
    "too-soon",
    "forged-request",
]
"""A reason for which the shipped replicas refuse or postpone a proposal."""

RecordKind = Literal["vote", "lock", "view", "checkpoint", "halt"]
"""What a record on the disk tells a booting replica, in words that fit both protocols."""

EpochPath = Literal["checkpoint", "state-transfer", "boot"]
"""The way in which a replica reaches an epoch."""


class Epoch(msgspec.Struct, frozen=True, kw_only=True):
    """A replica's idea of an *epoch*, the period in which one validator set is in force."""

    number: int
    members: tuple[Member, ...]
    quorum: int
    """The votes that a decision needs. It is kept between 2 and the number of members."""
    settings: EpochSettings
    """The changes since the genesis, such as ``block_max_txs``, and the first leader."""
    view: View
    """The replica's last view in an epoch that ends, and its first in one that begins. QBFT's
    rounds begin anew after each block, so there an epoch ends in round 0."""

    @staticmethod
    def of(committee: Committee, view: View) -> Epoch:
        return Epoch(
            number=committee.epoch,
            members=committee.members,
            quorum=committee.quorum,
            settings=committee.settings,
            view=view,
        )

    def committee_after(self, earlier: Committee) -> Committee:
        """This epoch's committee, with the fault model and the leader rule of ``earlier``."""
        committee = earlier.successor(self.number, self.members, self.settings)
        if committee.quorum == self.quorum:
            return committee
        return committee.under(msgspec.structs.replace(committee.fault_bound, quorum=self.quorum))
