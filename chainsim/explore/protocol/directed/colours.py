"""Tells which value a message speaks for, without knowing the protocol.

The *colour* of a message is a set of tokens, as a bit mask. A message that holds a token has the
colour of the part around that token, which is usually a block. Any other message has the colours of
the ids in it. An id takes the colour of the message that made a node first use it, as a proposal
makes a node vote for its block's id. A child's colour therefore includes its parent's.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Any, Final, NamedTuple

from chainsim.protocol_run.kernel import Kernel
from chainsim.protocol_run.lies import Lies, own_token
from chainsim.protocol_run.messages import Message
from consensus.external import TOKEN
from nodes.byzantine.forging.signed_parts import parts

MIN_ID_LENGTH: Final = 6
"""Shorter strings are taken for words of the protocol."""
OWN_ID_FIELDS: Final = ("id", "hash", "digest")
"""The names of the field in which a block holds its own id."""


class Statement(NamedTuple):
    """The meaning of a message, without its wording."""

    subject: str
    """The kind, with words such as "prepare" by which one class serves several phases."""
    position: int
    """The index with which the message is labelled."""
    round: int
    colour: int


class _Colouring(NamedTuple):
    around_tokens: int
    """The colour of the outermost parts that hold a token; 0 if none does."""
    overall: int


@lru_cache(maxsize=4096)
def is_id(text: str) -> bool:
    """Whether a string looks like a hash or a token, and not like a word."""
    digits = text.rpartition(":")[2] if text.startswith("@") else text
    if len(digits) < MIN_ID_LENGTH:
        return False
    return not digits.strip("0123456789abcdef") or sum(map(str.isdigit, digits)) > 1


class Colours:
    """The colours of one run."""

    def __init__(self, kernel: Kernel, lies: Lies) -> None:
        self._kernel: Final = kernel
        self._lies: Final = lies
        self._made_up: Final = {own_token(kernel.processes[id_]) for id_ in kernel.byzantine}
        self._of_tokens: Final[dict[str, int]] = {}
        self._of_strings: Final[dict[str, int]] = dict.fromkeys(kernel.ids, 0)
        """The colours of ids, and 0 for words and the names of validators."""
        self._words: Final[set[str]] = set()
        self._last_spoken: Final[dict[str, int]] = {}
        self._statements: Final[dict[Message, Statement]] = {}

    def of_token(self, token: str | None) -> int:
        if token is None:
            return 0
        return self._of_tokens.setdefault(token, 1 << len(self._of_tokens))

    def note_spoken(self, process: str, colour: int) -> None:
        """Note the colour of a message that a process has sent outside a trial."""
        if colour:
            self._last_spoken[process] = colour

    def statement(self, message: Message, cause: int = 0) -> Statement:
        """The meaning of a message that an event of the colour ``cause`` has made a node send."""
        statement = self._statements.get(message)
        if statement is None:
            document = self._lies.document(message)
            colouring = self._read([document], cause, self._last_spoken.get(message.sender, 0))
            fields = parts(document).values()
            words = [field for field in fields if type(field) is str and field in self._words]
            colour = colouring.around_tokens or colouring.overall
            subject = " ".join((message.kind, *words))
            statement = Statement(subject, message.index, message.round, colour)
            self._statements[message] = statement
        return statement

    def holds_token(self, message: Message) -> bool:
        return bool(self._read([self._lies.document(message)], 0, 0).around_tokens)

    def of_part(self, value: Any) -> int:
        """The colour of a part of a message that has been read."""
        colouring = self._read([value], 0, 0)
        return colouring.around_tokens or colouring.overall

    def _read(self, holder: Any, cause: int, parent: int) -> _Colouring:
        """Colour a JSON list or object. ``parent`` is the colour that its sender builds on."""
        around_tokens = overall = 0
        holds_token = False
        new_ids = []
        for key, part in holder.items() if type(holder) is dict else enumerate(holder):
            if type(part) is dict or type(part) is list:
                inner = self._read(part, cause, parent)
                around_tokens |= inner.around_tokens
                overall |= inner.overall
            elif type(part) is not str:
                continue
            elif part in self._of_strings:
                overall |= self._of_strings[part]
            elif token := self._token_in(part):
                holds_token = True
                overall |= self.of_token(token)
            elif is_id(part):
                new_ids.append((key in OWN_ID_FIELDS, part))
            else:
                self._of_strings[part] = 0
                self._words.add(part)
        # A new id beside a token is that block's own, or else that of the block it builds on.
        for is_own, id_ in sorted(new_ids):
            if not holds_token:
                self._of_strings[id_] = cause
            elif is_own:
                self._of_strings[id_] = overall
            else:
                self._of_strings[id_] = parent
            overall |= self._of_strings[id_]
        return _Colouring(overall if holds_token else around_tokens, overall)

    def _token_in(self, text: str) -> str:
        """The token that a string is or contains; empty if there is none."""
        tokens: list[str] = TOKEN.findall(text)
        for token in tokens:
            if token in self._kernel.tokens or token in self._made_up:
                return token
        return ""
