"""Infers which proposed values a message supports, without knowing the protocol.

The directed search uses this to tell votes for conflicting values apart. A *token* is a short
string that a protocol under test proposes in place of a batch of requests. Each token is one value.

This is taint tracking, with tokens as the sources. Messages are read as JSON, and a *part* is an
object or list in one. If a part contains a token, it is usually a block, and the message supports
all values in that part. Otherwise the message supports the values of the ids (hashes) in it.

An id that is seen for the first time inherits the values of the event that made a node send it. For
example, if a proposal of A causes a vote for the id 3f9c01, that id stands for A from then on. A
block contains its parent's id, so its values include its parent's.
"""

from functools import lru_cache
from typing import Any, Final, NamedTuple

from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.lies import Lies, own_token
from chainsim.users_protocols.protocol_run.messages import Message
from consensus.declaring.external import TOKEN
from nodes.byzantine.forging.signed_parts import json_children

MIN_ID_LENGTH: Final = 6
"""Minimum number of characters in an id. Shorter strings count as keywords of the protocol."""
OWN_ID_FIELDS: Final = ("id", "hash", "digest")
"""The names of the field in which a block holds its own id."""

ValueSet = int
"""A set of proposed values as a bit mask, with one bit for each token. 0 is the empty set."""


class Statement(NamedTuple):
    """The meaning of a message, such as "prepare A at index 1 in round 2"."""

    subject: str
    """The message's kind and keywords, such as "Vote prepare". The keywords tell phases apart if a
    protocol uses one kind of message for several."""
    log_index: int
    round: int
    values: ValueSet


class _PartValues(NamedTuple):
    """The values that were found in one part of a message."""

    around_tokens: ValueSet
    """The values of the outermost parts that contain a token; empty if none does."""
    overall: ValueSet
    """The values of all tokens and ids in the part."""


@lru_cache(maxsize=4096)
def looks_like_id(text: str) -> bool:
    """Whether a string looks like a hash or a token, and not like a word."""
    digits = text.rpartition(":")[2] if text.startswith("@") else text
    if len(digits) < MIN_ID_LENGTH:
        return False
    # An id is either hexadecimal, or has at least two decimal digits.
    return not digits.strip("0123456789abcdef") or sum(map(str.isdigit, digits)) > 1


class ValueTracker:
    """Maps the tokens, ids and messages of one run to the values that they stand for."""

    def __init__(self, kernel: Kernel, lies: Lies) -> None:
        """``kernel`` runs the protocol's nodes; ``lies`` decodes their messages as JSON."""
        self._kernel: Final = kernel
        self._lies: Final = lies
        self._forged_tokens: Final = {own_token(kernel.processes[id_]) for id_ in kernel.byzantine}
        self._of_tokens: Final[dict[str, ValueSet]] = {}
        self._of_strings: Final[dict[str, ValueSet]] = dict.fromkeys(kernel.ids, 0)
        """The values of each id. Keywords and the names of validators have none."""
        self._words: Final[set[str]] = set()
        """The keywords of the protocol: strings that are no token, id or validator's name."""
        self._last_sent: Final[dict[str, ValueSet]] = {}
        self._statements: Final[dict[Message, Statement]] = {}

    def of_token(self, token: str | None) -> ValueSet:
        """The set with only this token's value. A new token gets the next free bit."""
        if token is None:
            return 0
        return self._of_tokens.setdefault(token, 1 << len(self._of_tokens))

    def note_sent(self, process: str, values: ValueSet) -> None:
        """Record the values that a process has last sent. Its next block probably extends them."""
        if values:
            self._last_sent[process] = values

    def statement(self, message: Message, cause: ValueSet = 0) -> Statement:
        """The meaning of a message. ``cause`` has the values of the event that triggered it."""
        statement = self._statements.get(message)
        if statement is None:
            document = self._lies.document(message)
            part_values = self._read([document], cause, self._last_sent.get(message.sender, 0))
            fields = json_children(document).values()
            words = [field for field in fields if type(field) is str and field in self._words]
            values = part_values.around_tokens or part_values.overall
            subject = " ".join((message.kind, *words))
            statement = Statement(subject, message.index, message.round, values)
            self._statements[message] = statement
        return statement

    def holds_token(self, message: Message) -> bool:
        return bool(self._read([self._lies.document(message)], 0, 0).around_tokens)

    def of_part(self, value: Any) -> ValueSet:
        """The values of a part of a message that ``statement`` has already read."""
        part_values = self._read([value], 0, 0)
        return part_values.around_tokens or part_values.overall

    def _read(self, holder: Any, cause: ValueSet, parent: ValueSet) -> _PartValues:
        """Find the values in a JSON list or object, and remember those of its new ids.

        ``cause`` has the values of the event that triggered the message, and ``parent`` those that
        its sender sent last.
        """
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
            elif looks_like_id(part):
                new_ids.append((key in OWN_ID_FIELDS, part))
            else:
                self._of_strings[part] = 0
                self._words.add(part)
        # Assign values to new ids. In a block (a part with a token), the id in a field such as
        # "hash" names the block itself, and any other its parent. The own id is sorted last, so
        # that it includes the parent's values.
        for is_own, id_ in sorted(new_ids):
            if not holds_token:
                self._of_strings[id_] = cause
            elif is_own:
                self._of_strings[id_] = overall
            else:
                self._of_strings[id_] = parent
            overall |= self._of_strings[id_]
        return _PartValues(overall if holds_token else around_tokens, overall)

    def _token_in(self, text: str) -> str:
        """The token that a string is or contains; empty if there is none."""
        tokens: list[str] = TOKEN.findall(text)
        for token in tokens:
            if token in self._kernel.tokens or token in self._forged_tokens:
                return token
        return ""
