"""Compares the messages that an honest node asked to send with those that were really sent.

A Byzantine validator is an honest node whose output passes through a *behaviour* (an attack). The
wrapper uses this comparison to report what the attack did. Throughout, ``honest`` are the node's
own effects, and ``done`` are those that the behaviour made of them.
"""

from collections.abc import Callable, Iterable, Iterator
from operator import eq, is_

from consensus.effects import Effect
from consensus.messages import Message
from consensus.types import NodeId
from nodes.byzantine.base import SENDING, receivers
from nodes.touched import Act

Sending = tuple[NodeId, Message]
"""(receiver, message)."""


def alterations(honest: Iterable[Effect], done: Iterable[Effect]) -> Iterator[tuple[Act, Message]]:
    """Yield each message that was changed, added or withheld, once per receiver. Messages are
    compared by value, because a forgery may turn out to be the original."""
    missing, extra = _unmatched_sendings(sendings_in(honest), sendings_in(done), eq)
    replaced_steps = {*map(_replacement_key, missing)} & {*map(_replacement_key, extra)}
    for sending in extra:
        yield "changed" if _replacement_key(sending) in replaced_steps else "added", sending[1]
    for sending in missing:
        if _replacement_key(sending) not in replaced_steps:
            yield "withheld", sending[1]


def difference(honest: Iterable[Effect], done: Iterable[Effect]) -> int:
    """Count the messages that a Byzantine node built anew, added or dropped, once per receiver."""
    asked, actual = sendings_in(honest), sendings_in(done)
    return 0 if asked == actual else max(map(len, _unmatched_sendings(asked, actual, is_)))


def _unmatched_sendings(
    asked: list[Sending], actual: list[Sending], are_same: Callable[[Message, Message], bool]
) -> tuple[list[Sending], list[Sending]]:
    """The sendings that were only asked for, and those that only happened."""
    missing, extra = [], list(actual)
    for to, message in asked:
        for place, (receiver, other) in enumerate(extra):
            if receiver == to and are_same(message, other):
                del extra[place]
                break
        else:
            missing.append((to, message))
    return missing, extra


def _replacement_key(sending: Sending) -> object:
    """Receiver, type and (view, sequence). A message replaces another that has the same three."""
    return sending[0], sending[1].TYPE, sending[1].slot()


def sendings_in(effects: Iterable[Effect]) -> list[Sending]:
    """Each message that ``effects`` send, with its receiver."""
    pairs = []
    for effect in effects:
        if isinstance(effect, SENDING):
            pairs += [(to, effect.message) for to in receivers(effect)]
    return pairs
