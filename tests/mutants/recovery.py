"""Mutants of recovery, replayed proofs, membership and round changes.

Run ``python -m tools.campaigns --module tests.mutants.recovery --only ...``. 501 to 507 and 520
to 523 are in shared code, 518 and 519 in PBFT. 502 and 508 to 517 need
``--set consensus.protocol=qbft``.
"""

from contextlib import AbstractContextManager
from typing import Any

from msgspec.structs import replace

from chainsim.simulation.patching import swapped
from consensus import certificates
from consensus.common.checkpoints import Checkpoints
from consensus.common.core import Core as SharedCore
from consensus.common.replica import Replica
from consensus.pbft.core import Core as PbftCore
from consensus.qbft import justification
from consensus.qbft.agreement import Agreement
from consensus.qbft.core import Core
from consensus.qbft.proposing import Proposer
from consensus.qbft.rounds import Rounds
from nodes import durable
from nodes.ledger.execution import Ledger
from nodes.ledger.governance import validators
from nodes.validator import Validator
from tests.mutants.edits import Row, table


def balances_lost_in_a_snapshot() -> AbstractContextManager[None]:
    """Installing a snapshot takes over its hash tree, but keeps the old balances."""

    def install(self: Ledger, *snapshot: Any) -> None:
        values = self._state.values
        old = {key: value for key, value in values.items() if key[0] == "balance"}
        original(self, *snapshot)
        values.update(old)

    original = Ledger.install
    return swapped((Ledger, "install", install))


def commits_of_another_height() -> AbstractContextManager[None]:
    """The COMMITs in a certificate may be for another sequence number."""

    def decides(vote: Any, certificate: Any) -> bool:
        return original(replace(vote, sequence=certificate.sequence), certificate)

    original = certificates._matches_decision
    return swapped((certificates, "_matches_decision", decides))


def _edit(name: str, breaks: str, owner: Any, function: str, right: str, wrong: str) -> Row:
    return name, breaks, ((owner, function, right, wrong),)


SHARED: tuple[Row, ...] = (
    ("balances lost in a snapshot", "equal state roots", balances_lost_in_a_snapshot),
    _edit(
        "signatures of another epoch count in proofs",
        "agreement",
        SharedCore,
        "authentic",
        "message.epoch != self.committee.epoch",
        "False",
    ),
    ("COMMITs of another height certify a block", "agreement", commits_of_another_height),
    _edit(
        "CHECKPOINTs of another height prove a state",
        "liveness",
        certificates,
        "stable_proof_flaw",
        "vote.sequence == sequence and vote.digest == wanted",
        "vote.digest == proof[0].digest",
    ),
    _edit(
        "a damaged vote log is cut off like blocks",
        "one signed digest",
        durable,
        "find",
        "reading.damage and format_.binds",
        "False",
    ),
    _edit(
        "a second membership change replaces a scheduled one",
        "liveness",
        validators,
        "_changeable_configuration",
        "current.scheduled is not None",
        "False",
    ),
    _edit(
        "an installed snapshot isn't written to disk",
        "recovery after a crash",
        Validator,
        "_install",
        "self._file.snapshot(snapshot, certified.proof, order.epochs),",
        "",
    ),
)
QBFT: tuple[Row, ...] = (
    _edit(
        "prepared block lost at log compaction",
        "agreement after a crash",
        Core,
        "records",
        "height.prepared is not None",
        "False",
    ),
    _edit(
        "own ROUND-CHANGE lost at log compaction",
        "agreement after a crash",
        Core,
        "records",
        "height.own is not None",
        "False",
    ),
    _edit(
        "accepted proposal lost at log compaction",
        "agreement after a crash",
        Core,
        "records",
        "height.proposal is not None",
        "False",
    ),
    _edit(
        "ROUND-CHANGEs of another height justify",
        "agreement",
        justification,
        "_support_flaw",
        "(proposal.view, proposal.sequence)",
        "(proposal.view, change.sequence)",
    ),
    _edit(
        "ROUND-CHANGEs of another round justify",
        "agreement",
        justification,
        "_support_flaw",
        "(proposal.view, proposal.sequence)",
        "(change.view, proposal.sequence)",
    ),
    _edit(
        "PREPAREs of another height prove a block",
        "agreement",
        justification,
        "prepares_flaw",
        "vote.sequence",
        "place[1]",
    ),
    _edit(
        "one ROUND-CHANGE moves the round",
        "no needless view change",
        Rounds,
        "follow",
        "core.committee.weak_quorum",
        "1",
    ),
    _edit(
        "the round timer runs on into the next height",
        "no needless view change",
        Rounds,
        "begin_height",
        "self.restart()",
        "self.watch()",
    ),
    _edit(
        "a single request isn't proposed in round 0",
        "no needless view change",
        *(
            Proposer,
            "_waits_for_interval",
            "    full =",
            "    if 0 < len(core.pool) < 2:\n        return True\n    full =",
        ),
    ),
    _edit(
        "COMMIT after f+1 PREPAREs",
        "agreement",
        Agreement,
        "_check_prepared",
        "core.committee.quorum",
        "core.committee.weak_quorum",
    ),
)
PBFT: tuple[Row, ...] = (
    _edit(
        "prepared certificates lost at log compaction",
        "agreement after a crash",
        PbftCore,
        "records",
        "slot.certificate is not None",
        "False",
    ),
    _edit(
        "own VIEW-CHANGE lost at log compaction",
        "agreement after a crash",
        PbftCore,
        "records",
        "self.current_view.left is not None",
        "False",
    ),
)

DIVERGENCE: tuple[Row, ...] = (
    _edit(
        "a stable checkpoint of another state is accepted",
        "equal state roots",
        Checkpoints,
        "_adopt",
        "state.digest != digest",
        "False",
    ),
    _edit(
        "a diverged validator fetches the state and votes on",
        "equal state roots",
        SharedCore,
        "diverged",
        "not self.muted",
        "False",
    ),
)


def former_keys_count(*, of_members: bool) -> AbstractContextManager[None]:
    """A key of genesis still votes, after its owner has got another key or has been removed."""

    def counts_vote(self: Replica, vote: Any) -> bool:
        core, first = self.core, self.core.configurations.at(1)
        if original(self, vote):
            return True
        is_affected = vote.sender in first and (vote.sender in core.committee) == of_members
        if not is_affected or vote.epoch != core.committee.epoch:
            return False
        return core.verify(first.public_key(vote.sender), vote.signing_bytes, vote.signature)

    original = Replica.counts_vote
    return swapped((Replica, "counts_vote", counts_vote))


FORMER_KEYS: tuple[Row, ...] = (
    (
        "the votes of a removed validator count",
        "chain integrity",
        lambda: former_keys_count(of_members=False),
    ),
    (
        "the votes of a key that was rotated out count",
        "chain integrity",
        lambda: former_keys_count(of_members=True),
    ),
)

MUTANTS = table(501, (*SHARED, *QBFT, *PBFT, *DIVERGENCE, *FORMER_KEYS))
