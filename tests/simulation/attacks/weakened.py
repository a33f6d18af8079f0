"""Patches that each remove one defence of the protocol, in addition to ``tests/mutants``."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

import msgspec

import consensus.types
from chainsim.simulation.patching import swapped
from consensus.common import membership
from consensus.messages import Batch, PrePrepare, Request
from consensus.outcomes import Reason
from consensus.pbft import view_change
from consensus.pbft.normal_case import NormalCase
from consensus.pbft.timeouts import Timeouts
from nodes.chain import Chain
from nodes.ledger import request_execution
from nodes.ledger.issuance import allotment, auction_outcome
from nodes.ledger.values.replies import ReplyScope, ReplyWindow
from nodes.responder import Responder
from nodes.validator import Validator

Patch = AbstractContextManager[None]


def everybody_must_vote() -> Patch:
    """Q = n: a decision needs all validators."""
    return swapped((consensus.types, "quorum_size", lambda n, *_: n))


def proofs_unchecked() -> Patch:
    """The proofs inside a VIEW-CHANGE aren't checked, only its signature."""
    return swapped(
        (
            view_change,
            "view_change_flaw",
            lambda message, _c, _w, authentic, *_: (
                None if authentic(message) else Reason.BAD_SIGNATURE
            ),
        )
    )


@contextmanager
def no_filter_of_repeats() -> Iterator[None]:
    """A repeated request is ordered and executed again."""
    with swapped(
        (ReplyScope, "is_stale", lambda self, party, number: False),
        (Responder, "_answer_again", lambda self, request, now_us: None),
        (Validator, "_acceptable", lambda self, request: True),
    ):
        yield


def digest_believed() -> Patch:
    """The digest of a proposed batch isn't computed, but taken from the PRE-PREPARE (rule 3)."""

    def on_pre_prepare(self: NormalCase, message: PrePrepare) -> None:
        if message.batch is not None:
            batch = Batch(message.batch.time_us, message.batch.requests)
            batch.__dict__["digest"] = message.digest
            message = message.with_batch(batch)
        original(self, message)

    original = NormalCase.on_pre_prepare
    return swapped((NormalCase, "on_pre_prepare", on_pre_prepare))


def one_deadline_for_all() -> Patch:
    """Each executed request resets the deadlines of all clients (rule 18)."""

    def executed(self: Timeouts, batch: Batch, fresh: bool) -> None:
        original(self, batch, fresh)
        due = self.core.now_us + self.request_timeout_us
        self._deadlines = {client: (number, due) for client, (number, _) in self._deadlines.items()}

    original = Timeouts.executed
    return swapped((Timeouts, "executed", executed))


def no_window() -> Patch:
    """A client's requests are refused unless their numbers rise (rule 30)."""

    def is_stale(self: ReplyWindow, number: int, width: int) -> bool:
        return number <= self.highest

    return swapped((ReplyWindow, "is_stale", is_stale))


def time_may_fall() -> Patch:
    """A block has the proposed time, even if its parent's is later (rule 8)."""
    return swapped((Chain, "tip_time_us", property(lambda self: 0)))


def clock_not_asked() -> Patch:
    """Proposals from the future are accepted at once (rule 8)."""
    return swapped((NormalCase, "_is_ahead_of_clock", lambda self, batch: False))


def own_key_will_do() -> Patch:
    """A transaction may be signed with any key, not only its sender's registered one."""

    def opened(block: Any, replies: Any, window: str, request: Request, transaction: Any) -> Any:
        party = block.get(("party", request.sender))
        if party is not None:
            request = msgspec.structs.replace(request, public_key=party.public_key)
        return original(block, replies, window, request, transaction)

    original = request_execution.open_envelope
    return swapped((request_execution, "open_envelope", opened))


def first_come_first_served() -> Patch:
    """Among bids of one price, the first that arrived is filled first."""

    def rank(bid: allotment.RankedBid) -> tuple[int, int]:
        return -bid.price_e4, bid.number

    return swapped((allotment, "rank", rank), (auction_outcome, "rank", rank))


def proofs_of_states_unchecked() -> Patch:
    """The signers of the CHECKPOINTs that prove a stable state aren't checked (rule 10)."""
    return swapped((membership, "certified_state_flaw", lambda *_: None))
