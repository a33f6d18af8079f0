"""The methods through which a replica's shared components reach its protocol, PBFT or QBFT.

Each protocol's ``Core`` implements them. Rule numbers are those of ``consensus/pbft/README.md``.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Any

from consensus.checkpoint_state import CheckpointState
from consensus.messages import Message, Request
from consensus.types import NodeId, Sequence, View


class ProtocolHooks(ABC):
    """The abstract part of ``Core``."""

    @property
    @abstractmethod
    def is_primary(self) -> bool:
        """Whether this replica is the current leader and may propose blocks."""

    @property
    @abstractmethod
    def leader(self) -> NodeId:
        """The current proposer, as known to this replica."""

    @property
    @abstractmethod
    def request_timeout_us(self) -> int:
        """The current time a request may wait before this replica starts a view change."""

    @property
    @abstractmethod
    def last_old_height(self) -> Sequence:
        """The highest sequence number whose proposals and votes are no longer needed."""

    @abstractmethod
    def kept_messages(self) -> Iterable[Message]:
        """The messages in the protocol's buffers and ballots, where some wait to be used."""

    @abstractmethod
    def propose_soon(self) -> None:
        """Propose pending work, now or after the block interval, if this replica leads."""

    @abstractmethod
    def deliver_next(self) -> None:
        """Hand the next decided batch to the validator, strictly in order."""

    @abstractmethod
    def request_waiting(self, request: Request) -> None:
        """Start the execution deadline of a request that entered the pool."""

    @abstractmethod
    def fill_waiting(self) -> None:
        """Start the deadline by which the leader must fill the epoch's remaining slots (rule
        27)."""

    @abstractmethod
    def restart_deadlines(self) -> None:
        """Restart all deadlines with their full time-out after a state transfer."""

    @abstractmethod
    def stable_moved(self) -> None:
        """Drop agreement state up to the new low watermark."""

    @abstractmethod
    def window_moved(self) -> None:
        """Resume work that waited for the window to advance; called after log compaction."""

    @abstractmethod
    def records(self) -> Iterable[Any]:
        """The protocol's vote log records that must survive compaction (rule 23)."""

    @abstractmethod
    def epoch_reset(self) -> None:
        """Reset agreement to view 0 and an empty log for a new committee."""

    @abstractmethod
    def begin_epoch_in(self, view: View) -> None:
        """Move a new epoch from view 0 to ``view``, as only ``before_entering_epoch`` can ask."""

    @abstractmethod
    def epoch_left(self) -> None:
        """Drop the messages buffered for the previous committee."""

    @abstractmethod
    def epoch_entered(self) -> None:
        """Start proposing in an epoch that was reached without a state transfer."""

    @abstractmethod
    def installed(self, state: CheckpointState) -> None:
        """Continue agreement above a state installed by state transfer."""

    @abstractmethod
    def vote_again(self) -> None:
        """Vote on the proposals accepted during a state transfer that has now ended."""
