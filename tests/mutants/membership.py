"""Mutants that show only after several changes of the validator set, with a list of leaders, or
after a change of settings.

Run them with ``python -m tools.campaigns --module tests.mutants.membership``. Number 904 needs
``--set consensus.protocol=tests.mutants.membership:Variant``.
"""

from contextlib import AbstractContextManager
from functools import partial

from msgspec.structs import replace

from chainsim.simulation.patching import swapped
from consensus.common.ballot import MORE, Ballot
from consensus.common.core import Core
from consensus.common.membership import Membership
from consensus.common.recovery import Recovery
from consensus.common.replica import Replica
from consensus.messages import Message, PrePrepare
from consensus.pbft.normal_case import NormalCase
from consensus.pbft.replica import Replica as PbftReplica
from consensus.types import Committee
from tests.mutants.edits import Row, table

_NO_FAST_PATH = (Ballot, "take_quietly", lambda *_: MORE)
"""Sends every vote through ``counts_vote``, as happens if a variant overrides that hook."""


class Variant(PbftReplica):
    """A correct variant of PBFT, which changes nothing."""

    DECLARATION = PbftReplica.DECLARATION
    _receive = PbftReplica._receive  # a place for the mutant's patch


def committees(replica: Replica) -> list[Committee]:
    """The validator sets of all epochs up to the replica's own."""
    return list(map(replica.core.configurations.of_epoch, range(replica.committee.epoch + 1)))


def one_spare_place() -> AbstractContextManager[None]:
    """The table of voters has room for only one validator beyond those of the genesis."""

    def counts_vote(self: Replica, vote: Message) -> bool:
        places = committees(self)[0].n + 1
        return original(self, vote) and self.committee.position(vote.sender) < places

    original = Replica.counts_vote
    return swapped((Replica, "counts_vote", counts_vote), _NO_FAST_PATH)


def tombstones() -> AbstractContextManager[None]:
    """The votes of a validator that was once removed never count again."""

    def counts_vote(self: Replica, vote: Message) -> bool:
        was_member = [vote.sender in committee for committee in committees(self)]
        return original(self, vote) and was_member == sorted(was_member)

    original = Replica.counts_vote
    return swapped((Replica, "counts_vote", counts_vote), _NO_FAST_PATH)


def only_listed_propose() -> AbstractContextManager[None]:
    """A backup accepts proposals only from listed leaders, even if none of them is left."""

    def on_pre_prepare(self: NormalCase, message: Message) -> None:
        listed = self.core.committee.listed_leaders
        if not listed or message.sender in listed:
            original(self, message)

    original = NormalCase.on_pre_prepare
    return swapped((NormalCase, "on_pre_prepare", on_pre_prepare))


def variant_ignores_list() -> AbstractContextManager[None]:
    """``Variant`` drops a proposal unless its sender would lead if all members took turns."""

    def _receive(self: Variant, message: Message) -> None:
        ids = self.committee.ids
        is_proposal = isinstance(message, PrePrepare) and message.epoch == self.committee.epoch
        if not is_proposal or message.sender == ids[message.view % len(ids)]:
            Replica._receive(self, message)

    return swapped((Variant, "_receive", _receive))


def drops_changes(owner: type, name: str) -> AbstractContextManager[None]:
    """In this method, a replica adopts an epoch's members and first leader, but keeps its old
    settings."""

    def method(self: Recovery | Membership, *arguments: object) -> None:
        core, before = self.core, self.core.committee
        original(self, *arguments)
        if (after := core.committee) is not before:
            settings = replace(before.settings, first_leader=after.settings.first_leader)
            core.set_committee(after.successor(after.epoch, after.members, settings))

    original = getattr(owner, name)
    return swapped((owner, name, method))


_ROWS: tuple[Row, ...] = (
    ("the votes of a second newcomer don't count", "liveness", one_spare_place),
    ("the votes of a validator that has returned don't count", "liveness", tombstones),
    ("nobody may propose once the listed leaders have left", "liveness", only_listed_propose),
    ("a variant expects all members to lead in turn", "liveness", variant_ignores_list),
    (
        "a replica forgets a change of settings at a restart",
        "liveness",
        partial(drops_changes, Recovery, "_apply"),
    ),
    (
        "a replica forgets a change of settings after a state transfer",
        "liveness",
        partial(drops_changes, Membership, "jumped"),
    ),
    (
        "a backup keeps the old block_max_txs",
        "liveness",
        ((Core, "batch_flaw", "self.parameters", "self._first_parameters"),),
    ),
)

MUTANTS = table(901, _ROWS)
