"""Forges the JSON messages of a user's external protocol, within what a Byzantine sender can do.

Full runs and protocol-only runs choose their forgeries differently, but both make them here. So one
place enforces the rules: only *mutable* fields change (those that the protocol declares as the
sender's own claims), a receiver could parse the result, and every signature of another validator is
a copy of one that the forger has seen.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, Final, NamedTuple

import msgspec

from consensus.declaring.external import TOKEN, Path, field_at, values_in
from nodes.byzantine.forging.false_certificates import Certificates, Recipe

DEFAULT_RANGE: Final = (-1, 2**31 - 1)
"""The ends that ``min`` and ``max`` give a field without a declared range."""


class Forgery(NamedTuple):
    """A false message."""

    data: bytes
    changes: dict[str, tuple[Any, Any]]
    """The true and the false value of each field that has changed."""


class Forger(Certificates):
    """Makes the false messages of one Byzantine validator, from the messages that it has learnt."""

    def forge(
        self,
        data: bytes,
        mutable: Mapping[str, Path],
        values: Mapping[str, Any],
        admits: Callable[[Any], bool],
    ) -> Forgery | None:
        """Put ``values`` into the ``mutable`` fields of a message, except those that a receiver
        wouldn't admit. None if the result needs the signature of another validator."""
        document = msgspec.json.decode(data)
        changes = {}
        for name, old in values_in(msgspec.json.decode(data), mutable).items():
            new = values.get(name, old)
            if new == old:
                continue
            *parents, last = mutable[name]
            with suppress(LookupError):  # a field around this one may have changed
                before = field_at(document, mutable[name])
                field_at(document, parents)[last] = msgspec.json.decode(msgspec.json.encode(new))
                if admits(document):
                    changes[name] = old, new
                else:
                    field_at(document, parents)[last] = before
        if self.is_forged(document):
            return None
        return Forgery(msgspec.json.encode(document), changes)

    def rebuilt(self, document: Any, path: Path, recipe: Recipe) -> Any:
        """The part of a message at ``path`` once its certificates are false. Raises
        ``LookupError`` if the path leads through a certificate that has become shorter."""
        return field_at(self.falsified(document, recipe), path)

    def with_rivals(self, path: Path, value: Any, rivals: Mapping[str, str]) -> Any:
        """Replace each token (a string that stands for a batch) in a field by its entry in
        ``rivals``. A field that contains a certificate stays as it is."""
        if self.occur_in(path[-1], value):
            return value
        text = msgspec.json.encode(value).decode()
        return msgspec.json.decode(TOKEN.sub(lambda token: rivals.get(token[0], token[0]), text))


def changed_number(
    operation: str, value: int, far: int, limits: tuple[int, int] | None, seen: Iterable[int]
) -> int:
    """Apply ``next``, ``previous``, ``far``, ``min`` or ``max`` within the field's ``limits``.
    Without limits, a negative number might not parse, unless the field was ``seen`` with one."""
    if operation in ("min", "max"):
        return (limits or DEFAULT_RANGE)[operation == "max"]
    step = {"next": 1, "previous": -1, "far": far}[operation]
    low, high = limits or (min(0, value, *seen), value + step)
    return max(low, min(high, value + step))


def changed_list(operation: str, value: list[Any]) -> list[Any]:
    """Apply ``shorter``, ``repeated`` or ``empty``."""
    return {"shorter": value[:-1], "repeated": value[:1] * len(value), "empty": []}[operation]
