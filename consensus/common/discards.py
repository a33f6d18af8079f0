"""Finds the messages that a replica had kept for later, but has dropped without handling them.

The answer comes from the contents of the buffers, and not from reports of the code that prunes
them. So it also holds for a variant that prunes too much, or too little.
"""

from collections.abc import Iterable, Iterator

from consensus.common.core import Core
from consensus.messages import Checkpoint, Message, NewView
from consensus.outcomes import Reason


def departures(core: Core, kept: Iterable[Message]) -> Iterator[tuple[Message, Reason]]:
    """Yield each of the ``kept`` messages that is in no buffer any more, with its outcome."""
    buffered = [*core.kept_messages(), *core.checkpoints.beyond_window]
    for of_next_epoch in core.membership.early.values():
        buffered += of_next_epoch.values()
    for message in _missing(kept, buffered):
        yield message, _reason_for_departure(core, message)


def _missing(kept: Iterable[Message], buffered: Iterable[Message]) -> list[Message]:
    """The ``kept`` messages that are not ``buffered``. An equal copy doesn't stand for one."""
    by_place: dict[object, list[Message]] = {}
    for message in buffered:
        by_place.setdefault((message.sender, message.slot()), []).append(message)
    missing = []
    for message in kept:
        candidates = by_place.get((message.sender, message.slot()), ())
        if not any(candidate is message for candidate in candidates):
            missing.append(message)
    return missing


def _reason_for_departure(core: Core, message: Message) -> Reason:
    if message in core.checkpoints.proof:
        return Reason.ACCEPTED  # a CHECKPOINT counts even while it is beyond the window
    if message.epoch < core.committee.epoch:
        return Reason.EPOCH_PASSED
    if message.epoch > core.committee.epoch:
        return Reason.EVICTED
    view, sequence = message.slot()
    if isinstance(message, Checkpoint):
        return Reason.HEIGHT_PASSED if sequence <= core.stable else Reason.EVICTED
    if not isinstance(message, NewView) and sequence <= core.last_old_height:
        return Reason.HEIGHT_PASSED
    return Reason.VIEW_PASSED if view < core.view else Reason.EVICTED
