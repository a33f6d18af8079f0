"""The name, declaration and message types of a protocol that runs in another process.

Such an *external* protocol is a user's program, which exchanges JSON with the simulator. It orders
*tokens*, short strings that stand for batches of requests, and its messages travel as ``Packet``.

The protocol's name is ``exec:COMMAND`` until the command has answered the ``hello`` handshake. The
answer declares its properties, such as the faults that it tolerates, and becomes part of the name:
``exec+crash+ordered+5000000us:COMMAND``. So a stored scenario or run can be read without starting
the program. ``chainsim/users_protocols/external`` runs the process.

A *milestone* is a named event that a node records in the run's trace.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import cache, cached_property
from typing import Any, ClassVar, Final, Literal, cast

import msgspec

from consensus.declaration import Declaration
from consensus.declaring.opaque import OpaqueDeclaration
from consensus.encoding import encode
from consensus.messages import NULL_DIGEST, Message, Reply, Request
from consensus.types import Digest, NodeId, Sequence, View

NOTE: Final = "note"
"""The milestone for a node's free-form note."""
INVALID_DECISION: Final = "invalid-decision"
"""The milestone of a node that decided a value which was never submitted."""
PARENT: Final = "parent"
"""The milestone that names the block on which a decided block builds."""
LOOPBACK: Final = ("loopback",)
"""The key of the timer that delivers a node's messages to itself."""
MAX_SHOWN: Final = 500
"""The number of characters of a packet's data that traces and reports show."""
TOKEN: Final = re.compile("[0-9a-f]{16}")
"""Matches the result of ``token_of``."""

Path = tuple[str | int, ...]
"""The keys and indexes that lead to a part of a JSON value."""

_NAME: Final = re.compile(
    r"exec(?:\+(crash|byzantine)\+(ordered|datagram)(?:\+([0-9]{1,15})us)?"
    r"(?:\+([0-9]+f(?:[+-][0-9]+)?))?(\+diskless)?)?:(.*)",
    re.DOTALL,
)
"""Its groups: fault model, links, progress bound, resilience, ``+diskless``, command."""


class Packet(Message, frozen=True, dict=True, tag="packet"):
    """A message between two nodes of an external protocol. The simulator doesn't interpret it."""

    TYPE: ClassVar[str] = "packet"
    WAITS_FOR_DISK: ClassVar[bool] = False

    to: NodeId
    view: View
    sequence: Sequence
    data: bytes
    """A JSON value."""
    payload_bytes: int = 0
    """The size of the requests that the tokens in ``data`` stand for."""
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.to, self.view, self.sequence, self.data

    def slot(self) -> tuple[View, Sequence]:
        return self.view, self.sequence

    def text(self) -> str:
        """The data as JSON text for display, cut after ``MAX_SHOWN`` characters."""
        text = self.data[: 4 * MAX_SHOWN + 1].decode(errors="replace")  # up to 4 bytes a character
        return text if len(text) <= MAX_SHOWN else text[:MAX_SHOWN] + "…"

    # The next five attributes tell a Byzantine sender how to forge variants of this packet. These
    # are their defaults. They are no struct fields, so they don't change its size or signature.

    @cached_property
    def mutable(self) -> Mapping[str, Path]:
        """Name -> path of each value in ``data`` that may be altered."""
        return {}

    @cached_property
    def signer_keys(self) -> tuple[str | int, ...]:
        """The keys and indexes under which ``data`` names the nodes that signed something."""
        return ()

    @cached_property
    def ranges(self) -> Mapping[str, tuple[int, int]]:
        """Name -> the declared (minimum, maximum) of each number that may be altered."""
        return {}

    @cached_property
    def rivals(self) -> Mapping[str, str]:
        """Each token in ``data`` -> another valid token that can replace it."""
        return {}

    @cached_property
    def admits(self) -> Callable[[Any], bool]:
        """A test of whether a receiver could parse an altered version of ``data``."""
        return lambda _document: True

    def mutable_values(self) -> dict[str, Any]:
        """The current values, by name, of the fields that a Byzantine sender may alter."""
        return values_in(msgspec.json.decode(self.data), self.mutable) if self.mutable else {}

    @cached_property
    def wire_size(self) -> int:
        """The wire size in bytes, counting the batches that the packet refers to by token."""
        return len(encode(self)) + self.payload_bytes

    def sign_in_place(self, sign: Callable[[bytes], bytes]) -> None:
        Message.sign_in_place(self, sign)
        self.__dict__["wire_size"] += self.payload_bytes


@cache
def packet_type(kind: str) -> type[Packet]:
    """The ``Packet`` subclass for an external protocol's message type ``kind``. The kind is not a
    struct field, so it affects no packet's size or signature, and no random choice in a run."""
    if kind in ("", Packet.TYPE):
        return Packet

    class Named(Packet, frozen=True, dict=True, tag="packet"):
        KIND: ClassVar[str] = f"packet:{kind}" if kind in (Request.TYPE, Reply.TYPE) else kind

    return Named


def field_at(document: Any, path: Iterable[str | int]) -> Any:
    """The part of a JSON value that keys and indexes lead to. Raises ``LookupError``."""
    for key in path:
        if not isinstance(document, list if isinstance(key, int) else dict):
            raise LookupError(key)
        document = cast("Any", document)[key]
    return document


def values_in(document: Any, mutable: Mapping[str, Path]) -> dict[str, Any]:
    """The values, by name, of the mutable fields that a message has."""
    values = {}
    for name, path in mutable.items():
        with suppress(LookupError):
            values[name] = field_at(document, path)
    return values


def known_term(view: View | None) -> View | None:
    """Returns the term (view) of an external node or its decision, or None if it is unknown.
    Reporting a term is optional, and the view stays 0 without it, so 0 counts as unknown."""
    return view or None


def decision_text(batch_digest: Digest, own_digest: str) -> str:
    """Format a decision for display, such as ``token 5f0c1e77a2b94d03 with digest b7``."""
    what = "a no-op" if batch_digest == NULL_DIGEST else f"token {token_of(batch_digest)}"
    return f"{what} with digest {own_digest}" if own_digest else what


def token_of(batch_digest: Digest) -> str:
    """The short string by which an external protocol refers to a batch."""
    return batch_digest[:8].hex()


class DiskRecord(msgspec.Struct, frozen=True, tag="external"):
    """A JSON value that an external protocol wrote to its disk."""

    data: bytes


def command_of(name: str) -> str | None:
    """The command in a protocol name; None unless the protocol is external."""
    match = _NAME.fullmatch(name)
    return None if match is None else match[6]


def name_of(
    command: str,
    fault_model: Literal["byzantine", "crash"],
    links: Literal["datagram", "ordered"],
    progress_us: int,
    resilience: str = "",
    has_disk: bool = True,
) -> str:
    """Build an external protocol's name, which encodes its command and its declared properties."""
    progress = f"+{progress_us}us" if progress_us else ""
    needs = f"+{resilience.replace(' ', '')}" if resilience else ""
    disk = "" if has_disk else "+diskless"
    return f"exec+{fault_model}+{links}{progress}{needs}{disk}:{command}"


class HostedDeclaration(OpaqueDeclaration, frozen=True, kw_only=True, dict=True):
    """The declaration of a user's own protocol: a ``chainsim.Node`` class or an external
    program."""

    @property
    def is_hosted(self) -> bool:
        return True


@cache
def declaration_in(name: str) -> Declaration | None:
    """The declaration stored in an external protocol's name; None if the name has none."""
    match = _NAME.fullmatch(name)
    if match is None or match[1] is None:
        return None
    return HostedDeclaration(
        fault_model="crash" if match[1] == "crash" else "byzantine",
        links="ordered" if match[2] == "ordered" else "datagram",
        progress_us=int(match[3] or 0),
        resilience=match[4] or "",
        has_disk=not match[5],
        others=(Packet,),
        log_record=DiskRecord,
    )
