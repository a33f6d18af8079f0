"""Finds and replaces lists of signed messages inside other messages, such as a certificate's votes.

The attack ``replay-proofs`` uses this to swap such a list for genuine messages of another height,
view or epoch, which it takes from an ``Archive``.
"""

from collections.abc import Iterator
from operator import ne
from typing import Any, Final

import msgspec

from consensus.messages import Batch, Message, Request
from consensus.types import NodeId
from nodes.byzantine.attacker import Draws
from nodes.byzantine.base import put_bounded

SLOTS_KEPT: Final = 32
"""Maximum number of slots for which messages of one type are archived."""
_NESTING: Final = (tuple, msgspec.Struct)

Path = tuple[str | int, ...]
"""Field names and tuple indexes that lead to a part of a message."""


def lists_in(value: Any, path: Path = ()) -> Iterator[tuple[Path, tuple[Message, ...]]]:
    """Find the lists of messages nested in a message, such as the votes of a certificate.

    Yield each non-empty list with its path of field names and indexes. The client requests in a
    batch are skipped.
    """
    if isinstance(value, tuple):
        if value and isinstance(value[0], Message):
            yield path, value
            return
        for index, item in enumerate(value):
            yield from lists_in(item, (*path, index))
    elif isinstance(value, msgspec.Struct) and not isinstance(value, Batch):
        for name in value.__struct_fields__:
            if isinstance(field := getattr(value, name), _NESTING):
                yield from lists_in(field, (*path, name))


def with_list(value: Any, path: Path, items: tuple[Message, ...]) -> Any:
    """A copy of ``value`` with ``items`` at ``path``. Nothing is signed again."""
    if not path:
        return items
    step, rest = path[0], path[1:]
    if isinstance(step, int):
        return (*value[:step], with_list(value[step], rest, items), *value[step + 1 :])
    return msgspec.structs.replace(value, **{step: with_list(getattr(value, step), rest, items)})


def _subject(message: Message) -> tuple[Any, ...]:
    """The (epoch, view, sequence, digest or None) that a message is about."""
    view, sequence = message.slot()
    return message.epoch, view, sequence, getattr(message, "digest", None)


class Archive:
    """Recent messages by type, subject and sender, without their unsigned attachments."""

    def __init__(self) -> None:
        self._kept: Final[dict[type[Message], dict[tuple[Any, ...], dict[NodeId, Message]]]] = {}

    def add(self, message: Message) -> None:
        if isinstance(message, Request):
            return
        groups, subject = self._kept.setdefault(type(message), {}), _subject(message)
        if subject not in groups:
            put_bounded(groups, subject, {}, SLOTS_KEPT)
        groups[subject].setdefault(message.sender, getattr(message, "header", message))

    def nearest(self, items: tuple[Message, ...], draws: Draws) -> tuple[Message, ...]:
        """Pick archived messages to put in place of the certificate entries ``items``; empty if
        there are too few. Prefer the most similar epoch, view, sequence and digest, as the hardest
        to reject."""
        wanted = _subject(items[0])
        by_distance: dict[int, list[tuple[Message, ...]]] = {}
        for subject, group in self._kept.get(type(items[0]), {}).items():
            # The distance is the number of those four fields that differ. At distance 0 the
            # certificate would be genuine, so that is skipped.
            distance = sum(map(ne, wanted, subject))
            usable = [m for m in group.values() if len(items) > 1 or m.sender == items[0].sender]
            if distance and len(usable) >= len(items):
                by_distance.setdefault(distance, []).append(tuple(usable[: len(items)]))
        if not by_distance:
            return ()
        distance = draws.pick((min(by_distance), draws.pick(sorted(by_distance))))
        return draws.pick(by_distance[distance])
