"""Forges messages (*lies*) for a Byzantine node (the *liar*) in a run of a user's protocol.

The *kernel* runs the protocol without a ledger, one step at a time, and each lie is such a step. A
message is handled as a JSON *document*. A *token* is a short string that stands for a batch of
requests. A lie is made in one of two ways:

- ``tell`` changes fields of one of the liar's true messages. A new value is copied from another
  message that the liar knows, or derived from the true one, as in "the next round". The lie depends
  only on the messages that it names, so it can be replayed after unrelated steps are removed.
- ``tell_content`` takes the lie's complete JSON, and checks by the rules in ``admission.py`` that
  an attacker could have made it.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from hashlib import sha256
from itertools import islice
from typing import Any, Final, NamedTuple

import msgspec

from chainsim.users_protocols.external.forging import Grammar
from chainsim.users_protocols.external.limits import Oversized
from chainsim.users_protocols.external.port import INDEX_FIELDS, TERM_FIELDS, number_in
from chainsim.users_protocols.protocol_run import journal
from chainsim.users_protocols.protocol_run.admission import (
    keeps_fixed_fields,
    keeps_ranges,
    replace_signatures,
)
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process
from consensus.declaring.external import TOKEN, Path, values_in
from nodes.byzantine.forging.alteration_plan import FAR
from nodes.byzantine.forging.false_certificates import BUILDS, Recipe
from nodes.byzantine.forging.forger import Forger, forged_list, forged_number
from nodes.byzantine.forging.signed_parts import Key, Layout, changed_scalars
from scenarios.support.rng import Stream
from scenarios.tables import schedule_spec as steps

ON_NUMBERS: Final = ("next", "previous", "far", "min", "max")
ON_LISTS: Final = ("shorter", "repeated", "empty")
NEW_TOKEN: Final = "new-token"

Change = tuple[str, Message | str]
"""A field's name, and the message from which its value comes or the name of an operation."""


class Reading(NamedTuple):
    """A message as JSON, with the path and the value of each field that a liar may change."""

    data: bytes
    document: Any
    paths: Mapping[str, Path]
    values: dict[str, Any]


class Lies:
    """Reads the messages of one run, and adds lies to its kernel."""

    def __init__(self, kernel: Kernel) -> None:
        self._kernel: Final = kernel
        self.layout: Final = Layout(kernel.program.greeting.signers, kernel.ids)
        self._readings: Final[dict[Message, Reading]] = {}
        self._documents: Final[dict[Message, Any]] = {}
        self._own_readings: Final[dict[tuple[str, Message], Reading]] = {}
        self._signatures: Final[dict[str, tuple[set[tuple[str, bytes]], int]]] = {}
        """For each liar: the signatures that it has seen, and how many of its known messages have
        been searched for them."""
        self._grammars: Final[dict[str | None, tuple[Grammar, int]]] = {}
        """By kind of message: the field types seen, and how many sent messages they cover."""

    def document(self, message: Message) -> Any:
        """A message as a JSON value, which the caller must not change."""
        if message not in self._documents:
            self._documents[message] = self._kernel.program.document(message.payload)
        return self._documents[message]

    def read(self, message: Message) -> Reading:
        if message not in self._readings:
            self._readings[message] = self._reading(message, self.document(message), message.id)
        return self._readings[message]

    def _reading(self, message: Message, document: Any, sender: str) -> Reading:
        paths = self._kernel.program.mutable(message, document, self.layout, sender)
        return Reading(msgspec.json.encode(document), document, paths, values_in(document, paths))

    def tokens_in(self, value: Any) -> list[str]:
        """The valid tokens that a JSON value mentions."""
        mentioned = TOKEN.findall(msgspec.json.encode(value).decode())
        return [token for token in mentioned if token in self._kernel.tokens]

    def tell(self, liar: Process, true: Message, changes: Sequence[Change]) -> Message | None:
        """Send a copy of the message ``true`` with ``changes``, and return it. Returns None if the
        lie is impossible or changes nothing."""
        kernel = self._kernel
        sources = dict.fromkeys(origin for _, origin in changes if isinstance(origin, Message))
        known = kernel.known.get(liar.id, {})
        if true.id != liar.id or not all(message in known for message in (true, *sources)):
            return None
        readings = [self.read(message) for message in (true, *sources)]
        reading = readings[0]
        forger = Forger(liar.id, kernel.judge.committee, Stream(0, "lie"), self.layout)
        for source_reading in readings:
            forger.learn(source_reading.document)

        values = dict(reading.values)
        for name, origin in changes:
            if name not in values:
                continue
            if isinstance(origin, Message):
                values[name] = self.read(origin).values.get(name, values[name])
            elif origin == NEW_TOKEN:
                rivals = {token: _rival(token, liar.id) for token in self.tokens_in(values[name])}
                kernel.tokens.update(rivals.values())
                values[name] = forger.with_rivals(reading.paths[name], values[name], rivals)
            elif origin in BUILDS:
                with suppress(LookupError):
                    values[name] = _rebuilt(forger, reading, values, name, origin)
            else:
                values[name] = self._changed(name, values[name], origin)

        forgery = forger.forge(reading.data, reading.paths, values, lambda _document: True)
        if forgery is None or forgery.data == reading.data:
            return None
        # A value that is copied from a message of the same kind has the right type for sure.
        is_typed = all(
            isinstance(source, Message) and source.kind == true.kind for _, source in changes
        )
        if not (is_typed or self._parses(msgspec.json.decode(forgery.data), true.kind, readings)):
            return None
        false = self.false_message(liar, true, forgery.data)
        if false is None:
            return None
        origins: dict[str, Message | str] = {}
        for name, origin in changes:  # a field that changes twice has no single origin
            origins[name] = "" if name in origins else origin
        fields = [
            journal.Altered(field, *forgery.changes[field], origins[field])
            for field in forgery.changes
        ]
        self._send(liar, journal.Lied(true, false, fields), changes, None)
        return false

    def tell_content(self, liar: Process, model: Message, content: str) -> Message | None:
        """Send a lie with the JSON ``content``, based on the true message ``model``, and return it.
        Returns None if an attacker couldn't have made it."""
        kernel = self._kernel
        if model not in kernel.known.get(liar.id, {}):
            return None
        try:
            forged = msgspec.json.decode(content)
        except msgspec.DecodeError, RecursionError:
            return None
        own = self.in_own_name(liar, model)
        if not (self._is_within_model(liar, model, own, forged) and self.can_sign(liar, forged)):
            return None
        token = own_token(liar)
        new_tokens = {token} - kernel.tokens if token in content else set()
        kernel.tokens.update(new_tokens)  # for now, so that `_parses` takes it for a token
        false = None
        if self._parses(forged, None, [self.read(model)]):
            false = self.false_message(liar, model, content.encode(), forged)
        if false is None:
            kernel.tokens.difference_update(new_tokens)
            return None
        self._send(liar, journal.Lied(model, false, _altered_fields(own, forged)), (), content)
        return false

    def in_own_name(self, liar: Process, model: Message) -> Reading:
        """Read a true message as if the liar had sent and signed it."""
        if model.id == liar.id:
            return self.read(model)
        if (liar.id, model) not in self._own_readings:
            document = replace_signatures(self.document(model), model.id, liar.id, self.layout)
            self._own_readings[liar.id, model] = self._reading(model, document, liar.id)
        return self._own_readings[liar.id, model]

    def _is_within_model(self, liar: Process, model: Message, own: Reading, forged: Any) -> bool:
        """Whether a forgery changes only the fields that may change, within their declared
        ranges."""
        author = "" if model.id == liar.id else model.id
        if not keeps_fixed_fields(own.document, forged, own.paths.values(), author):
            return False
        return keeps_ranges(forged, own.paths, self._kernel.program.greeting.ranges)

    def can_sign(self, liar: Process, forged: Any) -> bool:
        """Whether the attacker can make or copy every signature in a document."""
        known = self._kernel.known[liar.id]
        signatures, learnt = self._signatures.get(liar.id, (set(), 0))
        needed = {
            signature for signature in self.layout.signatures(forged) if signature[0] != liar.id
        }
        # Most lies need few signatures, so the messages are read only until all are found.
        for message in islice(known, learnt, None):
            if needed <= signatures:
                break
            signatures.update(self.layout.signatures(self.document(message)))
            learnt += 1
        self._signatures[liar.id] = signatures, learnt
        return needed <= signatures

    def false_message(
        self, liar: Process, true: Message, data: bytes, relabel_by: Any = None
    ) -> Message | None:
        """Build a message of the liar from the JSON ``data``, without sending it. Returns None if
        it can't be decoded. It gets the index and round of ``true``, unless the document
        ``relabel_by`` states others."""
        kernel = self._kernel
        try:
            payload = kernel.program.payload(data)
        except Exception, Oversized:  # a __post_init__ may raise anything
            return None
        index, round_ = true.index, true.round
        if relabel_by is not None:
            index = _forged_round_or_index(index, self.document(true), relabel_by, INDEX_FIELDS)
            round_ = _forged_round_or_index(round_, self.document(true), relabel_by, TERM_FIELDS)
        false = Message(payload, true.kind, index, round_, ())
        false.is_labelled = true.is_labelled
        false.sender = liar.name
        false.id = liar.id
        false.to = kernel.ids
        false.at_us = kernel.now_us
        false.step = len(kernel.taken)
        false.is_lie = True
        return false

    def _send(
        self, liar: Process, lie: journal.Lied, changes: Sequence[Change], content: str | None
    ) -> None:
        kernel = self._kernel
        kernel.sent.append(lie.false)
        kernel.taken.append((steps.Lie, kernel.now_us, liar, (lie.true, changes, content), None))
        if kernel.journal is not None:
            kernel.journal.append((liar, lie))

    def _parses(self, forged: Any, kind: str | None, readings: list[Reading]) -> bool:
        """Whether a receiver could parse a forgery: each field must have a type that it has had in
        a true message."""
        kernel = self._kernel
        nearby = kernel.program.grammar(self.layout, kernel.tokens)
        if nearby is None:
            return True
        for reading in readings:
            nearby.learn(reading.data)
        # Try the few messages that the lie is based on first; they usually show all its types.
        return nearby.admits(forged) or self._grammar(kind).admits(forged)

    def _grammar(self, kind: str | None) -> Grammar:
        """The types in all true messages of a kind so far; of every kind for None."""
        kernel = self._kernel
        grammar, learnt = self._grammars.get(kind, (None, 0))
        grammar = grammar or kernel.program.grammar(self.layout, kernel.tokens)
        assert grammar is not None
        for message in kernel.sent[learnt:]:
            if kind in (None, message.kind) and not message.is_lie:
                grammar.learn(msgspec.json.encode(self.document(message)))
        self._grammars[kind] = grammar, len(kernel.sent)
        return grammar

    def _changed(self, name: str, value: Any, operation: str) -> Any:
        """Apply an operation on numbers or lists, if it suits the value."""
        if operation in ON_LISTS and type(value) is list:
            return forged_list(operation, value)
        if operation not in ON_NUMBERS or type(value) is not int:
            return value
        limits = self._kernel.program.greeting.ranges.get(name)
        # A multiple of the number of validators leads to a round with the same leader.
        far = FAR - FAR % len(self._kernel.ids)
        return forged_number(operation, value, far, limits, ())


def own_token(liar: Process) -> str:
    """The token of a batch that the liar has made up. It is valid once a lie has it."""
    return _rival("nothing", liar.id)


def _forged_round_or_index(label: int, true: Any, forged: Any, names: tuple[str, ...]) -> int:
    """Returns a forgery's round or index. If the true message has its ``label`` in one of the
    fields ``names``, that field of the forgery is read. Otherwise the label stays."""
    number = number_in(forged, names)
    return number if number is not None and number_in(true, names) == label else label


def _altered_fields(own: Reading, forged: Any) -> list[journal.Altered]:
    """The outermost fields in which a forgery differs from its model."""
    fields = []
    paths = set(own.paths.values())
    for name, false in values_in(forged, own.paths).items():
        path = own.paths[name]
        is_inner = any(path[:length] in paths for length in range(1, len(path)))
        if false != own.values[name] and not is_inner:
            fields.append(journal.Altered(name, own.values[name], false, ""))
    return fields


def _rival(token: str, liar: str) -> str:
    """Returns a made-up token that conflicts with ``token``: the liar's batch of the same
    requests."""
    return sha256(f"{token} by {liar}".encode()).hexdigest()[:16]


def _rebuilt(forger: Forger, true: Reading, values: dict[str, Any], name: str, build: str) -> Any:
    """Returns the field ``name`` with its certificates rebuilt in the way that ``build`` names. The
    liar's own votes in them are changed to agree with the false ``values``."""
    replaced: dict[Any, Any] = {}
    numbers: dict[tuple[Key, int], Any] = {}
    for field, old in true.values.items():
        if type(old) is int:  # equal numbers may mean different things, so the key must match too
            numbers[true.paths[field][-1], old] = values[field]
        else:
            replaced |= changed_scalars(old, values[field])

    def alter(key: Key, value: Any) -> Any:
        if type(value) is int:
            return numbers.get((key, value), value)
        return replaced.get(value, value) if type(value) is str else value

    return forger.rebuilt(true.document, true.paths[name], Recipe(lambda _key: build, alter))
