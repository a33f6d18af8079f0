"""Forges the JSON messages of a user's external protocol, within what a Byzantine sender can do.

An external protocol is one that runs in another process. Simulations of a whole network and runs of
the protocol alone both make their forgeries here, so that one place enforces three rules:

- Only *mutable* fields change. The protocol declares these as the sender's own statements.
- The receiver can still parse the message.
- Every signature of another validator is a copy of one that the forger has seen.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, Final, NamedTuple

import msgspec

from consensus.declaring.external import TOKEN, Path, field_at, values_in
from nodes.byzantine.forging.false_certificates import Certificates, Recipe

DEFAULT_RANGE: Final = (-1, 2**31 - 1)
"""The values to which ``min`` and ``max`` set a number whose field declares no range."""


class Forgery(NamedTuple):
    """A false message."""

    data: bytes
    changes: dict[str, tuple[Any, Any]]
    """The true and the false value of each field that has changed."""


class Forger(Certificates):
    """Makes one Byzantine validator's false messages, reusing the signatures that it has seen."""

    def forge(
        self,
        data: bytes,
        mutable: Mapping[str, Path],
        values: Mapping[str, Any],
        admits: Callable[[Any], bool],
    ) -> Forgery | None:
        """Put ``values`` into the ``mutable`` fields of the JSON message ``data``.

        A change is undone if ``admits`` says that a receiver could not parse the result. Returns
        None if the forgery would need a signature that the forger can't make or copy.
        """
        document = msgspec.json.decode(data)
        changes = {}
        for name, old in values_in(msgspec.json.decode(data), mutable).items():
            new = values.get(name, old)
            if new == old:
                continue
            *parents, last = mutable[name]
            with suppress(LookupError):  # an earlier change may have removed the field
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
        """Falsify a message's certificates by ``recipe``, and return the field at ``path``. Raises
        ``LookupError`` if that field was in an entry that the false certificate lacks."""
        return field_at(self.falsified(document, recipe), path)

    def with_rivals(self, path: Path, value: Any, rivals: Mapping[str, str]) -> Any:
        """Make a field's value name conflicting batches. A *token* is a string that stands for a
        batch, and ``rivals`` maps it to its substitute. Certificates are left unchanged."""
        if self.occur_in(path[-1], value):
            return value
        text = msgspec.json.encode(value).decode()
        return msgspec.json.decode(TOKEN.sub(lambda token: rivals.get(token[0], token[0]), text))


def forged_number(
    operation: str, value: int, far: int, limits: tuple[int, int] | None, seen: Iterable[int]
) -> int:
    """Return a false number: ``value`` plus 1 (``next``), minus 1 (``previous``) or plus ``far``,
    or an end of the field's range (``min``, ``max``). The result stays within ``limits``."""
    if operation in ("min", "max"):
        return (limits or DEFAULT_RANGE)[operation == "max"]
    step = {"next": 1, "previous": -1, "far": far}[operation]
    # A field without limits may be unsigned, so go no lower than 0 or a value already ``seen``.
    low, high = limits or (min(0, value, *seen), value + step)
    return max(low, min(high, value + step))


def forged_list(operation: str, value: list[Any]) -> list[Any]:
    """Return a false list: without its last entry, with only copies of its first, or empty."""
    return {"shorter": value[:-1], "repeated": value[:1] * len(value), "empty": []}[operation]
