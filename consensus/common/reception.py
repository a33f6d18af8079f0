"""The way in for messages, which the replicas of PBFT, QBFT and Raft share: a user's hook sees each
message, and an observer hears what became of it."""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Final

from consensus.messages import Message
from consensus.outcomes import OutcomeObserver, Reason


class Reception(ABC):
    """Base class of the replicas that have the hook ``before_handling``, and report outcomes."""

    def __init__(self) -> None:
        hook = getattr(self.before_handling, "__func__", None)
        self.screens_messages: Final = hook is not _SHIPPED_HOOK
        """Whether a user has overridden ``before_handling``. If not, its calls are saved."""

    def before_handling(self, message: Message) -> Message | None:
        """Gets each message before any check, so it may be forged. Return it, a changed copy to
        check and handle, or None to drop it. An early message comes again when it leaves its
        buffer. The ledger's queries and executed requests don't come here."""
        return message

    @abstractmethod
    def report_outcomes_to(self, observer: OutcomeObserver) -> None:
        """Tell ``observer`` the outcome of each message from now on."""

    def departures(self, kept: Iterable[Message]) -> Iterable[tuple[Message, Reason]]:
        """Those of the ``kept`` messages that the replica no longer holds, with their outcomes."""
        del kept
        return ()

    def _screened(self, message: Message) -> Message | None:
        """Call ``before_handling``. Raises ``TypeError`` if it returns another type of value."""
        result = self.before_handling(message)
        if result is not None and not isinstance(result, type(message)):
            raise TypeError(
                f"before_handling must return a {type(message).__name__} when it is given one, or "
                f"None to drop it, not {type(result).__name__}"
            )
        return result


_SHIPPED_HOOK: Final = Reception.before_handling
