"""The entries of a run's *timeline*, the list of events with which users debug a protocol.

A *step* is one event at a node, such as a received message, with the effects that answer it. Each
event or effect is an ``Item``. The ``of_*`` functions build items from two sources: the JSON lines
of a user's protocol (``wire``), and the events and effects of a built-in replica.

A *token* is a string that stands for a batch of requests. A *claim* is a node's statement of an
invariant, such as its vote in a round. A ``Node`` is a user's protocol in Python.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final, Literal

import msgspec
from msgspec import Raw, Struct
from msgspec.structs import replace

from chainsim.users_protocols.external import wire
from chainsim.users_protocols.external.values import as_python_source
from consensus import effects as do
from consensus import events
from consensus.declaration import LEADER_ELECTED
from consensus.declaring.external import Packet
from consensus.messages import Batch, Message, Reply, Request

# The values of ``Item.fate`` for a message that never left its sender, or that an attacker changed.
UNSENT: Final = "not sent"
ALTERED: Final = "altered"
NO_OP: Final = "no-op"
# Groups of values of ``Item.what``. "begins" and "ends" mark the start and the end of a fault.
OUTAGES: Final = ("begins", "ends", "boot", "down", "paused", "resumed", "panic")
LEADERSHIP: Final = ("elected", "view-change-started", "new-view-entered")
CHANGES: Final = (*OUTAGES, *LEADERSHIP, "write", "replace", "decide", "snapshot", "synced")
MILESTONE_ITEMS: Final = {"committed": "decide", LEADER_ELECTED: "elected"}
"""The milestones whose ``Item.what`` is not their own name."""
MAX_TEXT: Final = 4_000
"""The maximum number of characters that are kept of one message or record."""
_NUMBER: Final = re.compile(r"\b[0-9a-f]*[0-9][0-9a-f]*\b")
"""A decimal or hexadecimal number."""
_TOKEN: Final = re.compile(r"\b[0-9a-f]{8}(?:[0-9a-f]{8})?\b")
"""A token (16 hexadecimal digits) or a shortened digest (8)."""
_IMPLIED: Final = frozenset(
    (
        "instance",
        "now_us",
        "chain",
        "epoch",
        "signature",
        "to",
        "kind",
        "peers",
        "seed",
        "padding",
        "mutable",
    )
)
"""The fields that are not shown, because they follow from the context or would be noise."""


class Item(Struct, omit_defaults=True):
    """An event or an effect. ``what`` is its type, such as "send", or the name of a step of the
    protocol, such as "prepared"."""

    what: str
    text: str = ""
    """The protocol's own data for a message or record; otherwise the other fields, for display."""
    kind: str = ""
    """The kind of a message or record, or the rule of a claim."""
    peer: str = ""
    index: int = 0
    """The log position that it concerns; 0 if unknown."""
    fate: str = ""
    """The reason why a message didn't arrive as the protocol sent it; empty if it did."""
    term: int | None = None
    tokens: tuple[str, ...] = ()
    """The tokens, or the digests of batches, that it contains or decides."""
    digest: str = ""
    """The digest of a milestone, or an external protocol's own digest of a decision."""
    name: str = ""
    """The name of a timer, or the key of a claim."""
    after_us: int = 0
    by: tuple[str, ...] = ()
    """The signers that a claim about a quorum lists."""
    synced_us: int = 0
    """The time at which the disk sync that a ``Node``'s effect waited for ended; 0 for no wait."""

    @property
    def shape(self) -> tuple[str, str]:
        """A key that is equal for items that differ only in numbers, such as two rounds' votes."""
        return self.what, self.kind or self.name or _NUMBER.sub("", self.text)

    @property
    def subject(self) -> object:
        """A key that groups votes on the same matter: (term, index), or else the message's text."""
        return self.text if self.term is None and not self.index else (self.term, self.index)


class TimelineStep(Struct, omit_defaults=True):
    """An event with its effects. ``lane`` is the id of its node, or empty for a fault."""

    number: int
    at_us: int
    lane: str
    event: Item
    effects: list[Item] = []
    cause: int = 0
    """The number of the step that sent this message, or that began this disk sync; 0 if none."""
    height: int = 0
    """The last block that the node executed or installed before its next step; 0 if none."""
    traced_us: list[int] = []
    """The times at which its messages and milestones reached the trace, and so the checks. They are
    later than ``at_us`` if the effects waited for the CPU or the disk."""

    @property
    def items(self) -> tuple[Item, ...]:
        return self.event, *self.effects

    @property
    def actions(self) -> list[Item]:
        """The effects other than claims and changes of timers."""
        return [item for item in self.effects if item.what not in ("timer", "cancel", "claim")]

    @property
    def pattern(self) -> frozenset[tuple[str, str]]:
        """A key that groups steps with similar events and effects, whichever node took them."""
        return frozenset(item.shape for item in (self.event, *self.actions))

    def has(self, *whats: str) -> bool:
        """Whether the step's event or one of its effects has one of the given types."""
        return any(item.what in whats for item in self.items)


class Timeline(Struct):
    """Consecutive steps of a run, numbered from 1 at its start."""

    steps: list[TimelineStep] = []
    is_cut: bool = False
    """Whether the run went on after the last step."""
    format: Literal[1, 2] = 1
    """The version of the saved file. ``stored.py`` upgrades version 1."""


def in_python(line: wire.Line) -> wire.Line:
    """Replace the JSON of the messages and records in a ``Node``'s line by Python source, such as
    ``Vote(round=4)``, which its author recognises."""
    match line:
        case wire.Send() | wire.Receive() | wire.Write():
            return replace(line, data=_json_to_source(line.data))
        case wire.Replace(records):
            return replace(line, records=tuple(map(_json_to_source, records)))
        case wire.Boot(disk=disk):
            return replace(line, disk=tuple(map(_json_to_source, disk)))
    return line


def _json_to_source(data: Raw | bytes) -> Raw:
    """Rewrite a ``Node``'s JSON value as Python source, or return it unchanged if it is invalid."""
    try:
        return Raw(as_python_source(msgspec.json.decode(data)).encode())
    except ValueError, TypeError, RecursionError:  # an attacker may send anything
        return Raw(bytes(data))


def item_of_line(line: wire.Line, node: str) -> Item:
    """Convert a line exchanged with an external protocol to a timeline item."""
    match line:
        case wire.Send(to, data, term, index, tokens, kind):
            text = shortened(_text(data))
            tokens = tokens or tokens_in(text)
            return Item("send", text, (kind or "").strip(), to, index, term=term, tokens=tokens)
        case wire.Receive(sender=sender, data=data):
            return Item("receive", shortened(_text(data)), peer=sender)
        case wire.Write(data):
            text = shortened(_text(data))
            return Item("write", text, tokens=tokens_in(text))
        case wire.Submit(token=token):
            return Item("submit", _format_fields(line), tokens=(token,))
        case wire.Timer(name=name) | wire.Cancel(name):
            return Item(str(line.__struct_config__.tag), _format_fields(line), name=name)
        case wire.SetTimer(name, after_us):
            return Item("timer", _format_fields(line), name=name, after_us=after_us)
        case wire.Decide(index, token, digest):
            text = (token or NO_OP) + (f" digest={digest}" if digest else "")
            tokens = (token,) if token else ()
            return Item("decide", text, index=index, tokens=tokens, digest=digest or "")
        case wire.Claim(key, value, rule):
            return Item("claim", shortened(_text(value)), rule, name=key, by=line.by or ())
        case wire.Snapshot(index):
            return Item("snapshot", index=index)
        case wire.Leader(term, leader) if leader == node:
            return Item("elected", f"term={term}", term=term)
        case wire.Note(text) | wire.Panic(text):
            return Item(str(line.__struct_config__.tag), shortened(text))
    return Item(str(line.__struct_config__.tag), _format_fields(line))


def item_of_message(what: str, peer: str, message: Message, *, is_node: bool = False) -> Item:
    """Convert the sending or receipt of a message to a timeline item. A ``Packet`` wraps a message
    of a user's protocol, which is shown as Python if ``is_node``."""
    if isinstance(message, Packet):
        text = _text(_json_to_source(message.data) if is_node else Raw(message.data))
    else:
        text = _format_fields(message, "sender")
    kind = message.KIND if isinstance(message, Packet) else message.TYPE
    view, index = (0, 0) if isinstance(message, Request) else message.slot()
    text = shortened(text)
    return Item(what, text, kind, peer, index, term=view or None, tokens=tokens_in(text))


def item_of_event(event: events.Event) -> Item:
    """Convert an input event of an in-process protocol to a timeline item."""
    match event:
        case events.Receive(message=message):
            return item_of_message("receive", message.sender, message)
        case events.TimerFired(key=key):
            return Item("timer", ":".join(key), name=":".join(key))
        case events.Boot(log=log, blocks=blocks):
            return Item("boot", shortened(f"blocks={len(blocks)} disk={_text(log)}"))
    return Item("link", _format_fields(event))


def sends_of(effect: do.Effect) -> Iterator[tuple[str, Message]]:
    """Yield the receiver and the message for each copy that an effect sends to a validator."""
    match effect:
        case do.Send() | do.Broadcast() if not isinstance(effect.message, Request | Reply):
            for to in (effect.to,) if isinstance(effect, do.Send) else effect.to:
                yield to, effect.message


def items_of_effect(effect: do.Effect) -> Iterator[Item]:
    """Convert an in-process protocol's effect to timeline items. Only sends have a ``peer``."""
    yield from (item_of_message("send", *send) for send in sends_of(effect))
    match effect:
        case do.Persist("log", record):
            text = _format_fields(record)
            yield Item("write", text, type(record).__name__, tokens=tokens_in(text))
        case do.Compact(records, "log"):
            yield Item("replace", shortened(_text(records)))
        case do.SetTimer(key, delay_us):
            name = ":".join(key)
            yield Item("timer", f"{name} after_us={delay_us}", name=name, after_us=delay_us)
        case do.CancelTimer(key):
            yield Item("cancel", ":".join(key), name=":".join(key))
        case do.Claim(key, _, rule):
            yield Item("claim", claimed_value(effect), rule, name=key, by=effect.by or ())
        case do.Milestone("committed", _, sequence, digest):
            yield Item("decide", _text(digest), index=sequence, tokens=(_text(digest),))
        case do.Milestone(event, view, sequence) if event == LEADER_ELECTED:
            yield Item("elected", f"term={view}", index=sequence, term=view)
        case do.Milestone(event, view, sequence, digest):
            text = _format_fields(effect, "event", "sequence")
            yield Item(event, text, index=sequence, term=view, digest=_text(digest))


def claimed_value(claim: do.Claim) -> str:
    """The value of a claim as JSON."""
    return shortened(json.dumps(claim.value, default=bytes.hex))


def tokens_in(data: str) -> tuple[str, ...]:
    """Return the distinct tokens and digests that appear in the text of a message or record."""
    return tuple(dict.fromkeys(_TOKEN.findall(data)))


def shortened(text: str, length: int = MAX_TEXT) -> str:
    """Shorten a text to ``length`` by cutting its middle, since a log's end matters most."""
    if len(text) <= length:
        return text
    return f"{text[: length // 2]} …{len(text) - length:,} more… {text[-length // 2 :]}"


def _format_fields(value: Any, *hidden: str) -> str:
    """Format a struct as ``name=value`` pairs, without defaults and ``_IMPLIED`` or hidden
    fields."""
    if not isinstance(value, Struct):
        return shortened(_text(value))
    # The defaults belong to the last fields, so both lists are paired from their ends.
    defaults = dict(
        zip(value.__struct_fields__[::-1], value.__struct_defaults__[::-1], strict=False)
    )
    pairs = (
        _text(field) if name == "data" else f"{name}={_text(field)}"
        for name, field in msgspec.structs.asdict(value).items()
        if name not in _IMPLIED and name not in hidden and field != defaults.get(name, ...)
    )
    return shortened(" ".join(pairs))


def _text(value: Any) -> str:
    """Format a value briefly. Bytes, such as a digest, are cut to 8 hexadecimal digits."""
    match value:
        case Raw():
            return bytes(value).decode(errors="replace")
        case Batch():
            return _text(value.digest)
        case bytes():
            return value[:4].hex()
        case Struct():
            return f"{{{_format_fields(value)}}}"
        case tuple() | list():
            return f"[{', '.join(map(_text, value))}]"
    return str(value)
