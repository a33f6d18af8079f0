"""Effects with which nodes announce what they have done, such as executing a block.

Unlike those of ``consensus.effects``, they ask the host for no action. They become records in the
run's trace, which checks and figures read. A *light observer* is a node that keeps no ledger, and
verifies proofs of single blocks, receipts and balances instead.
"""

from consensus.effects import Effect
from consensus.messages import Request
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block, Header
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import Balance


class BlockExecuted(Effect, frozen=True):
    """A validator executed ``block``; ``replayed`` when it did so from its own disk at boot."""

    block: Block
    replayed: bool = False


class StateInstalled(Effect, frozen=True):
    """A validator installed the state after ``header``, fetched from peers or (``replayed``) read
    from its disk at boot. The roots are those of the installed state."""

    header: Header
    state_root: Digest
    reply_root: Digest
    replayed: bool = False


class RequestSigned(Effect, frozen=True):
    """A client has signed and stored ``request``, and is about to send it, or to resend it after a
    restart. ``ticket`` is the number of the ``events.Submit`` that asked for it."""

    request: Request
    ticket: int = 0
    via: NodeId = ""


class SubmissionRefused(Effect, frozen=True):
    """The submission ``ticket`` will never get a result.

    ``reason`` is queue-full (``number`` is 0), window-passed (the ledger no longer has the result
    of request ``number``) or key-replaced (validators ignore that request).
    """

    ticket: int
    number: int
    reason: str


class RequestFinal(Effect, frozen=True):
    """A client holds f+1 equal replies (rule 31): ``result`` is final for it."""

    client: NodeId
    number: int
    result: bytes
    digest: Digest
    via: NodeId = ""
    """The entry node whose reply the client has accepted instead, if it sends through one."""


class EntryChosen(Effect, frozen=True):
    """A client sends through the entry node ``node`` from now on."""

    node: NodeId


class BlocksProven(Effect, frozen=True):
    """A light observer verified the quorum-signed ``header``. ``proven`` counts the new blocks that
    it linked by hash, including this one; ``skipped`` counts those that were unavailable."""

    header: Header
    proven: int
    skipped: int


class ReceiptProven(Effect, frozen=True):
    """A light observer verified ``receipt``, which concerns ``subject``."""

    subject: str
    receipt: Receipt


class BalanceProven(Effect, frozen=True):
    """A light observer verified an account's balance after block ``height``."""

    height: Sequence
    account: str
    asset: str
    balance: Balance
