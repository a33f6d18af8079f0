"""Reads the keyword arguments of ``Cluster.send`` as the fields of a message.

A *part* is a signed message inside another, such as a PREPARE in a certificate. A test gives parts
as rows of ``Cluster.messages``, or as results of ``Cluster.craft``.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from chainsim.testing.errors import WrongUse
from chainsim.testing.stepping.messages import MessageRow
from consensus.declaration import Declaration
from consensus.messages import Message, PreparedCertificate, Proposal, Reply, Request, Vote
from scenarios.errors import typo_hint

_OTHER_NAMES: Final = {"round": "view", "height": "sequence", "prepared_round": "prepared_view"}
"""The words of QBFT and of reports -> the names of the fields."""
_EMPTY_CLAIMS: Final[dict[str, dict[str, object]]] = {
    "round-change": {"prepared_view": None, "prepared_digest": b"", "prepares": (), "batch": None},
    "view-change": {"stable": 0, "checkpoints": ()},
}
"""Type of message -> the fields that make one claim together, with their values if it claims
nothing: no prepared block, or no stable checkpoint."""


def message_type(name: object, protocol: Declaration) -> type[Message]:
    """The type of validators' messages that is called ``name``. Raises ``WrongUse``."""
    kinds = {key: kind for key, kind in protocol.types.items() if kind not in (Request, Reply)}
    if not isinstance(name, str):
        raise WrongUse(f'expected a type, such as "commit", or a row of c.messages; got {name!r}')
    if name in (Request.TYPE, Reply.TYPE):
        raise WrongUse(f"a {name} is no message between validators: use submit or byzantine")
    if protocol.own_type(name) not in kinds:
        hint = typo_hint(name, kinds)
        raise WrongUse(f'no message has the type "{name}"{hint}\n  types: {", ".join(kinds)}')
    return kinds[protocol.own_type(name)]


def read_fields(kind: type[Message], arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return ``arguments`` under the names of ``kind``'s fields, with messages in place of rows.
    An empty claim, such as ``prepares=[]``, is completed. Raises ``WrongUse``."""
    names = [name for name in kind.__struct_fields__ if name != "sender"]
    fields: dict[str, Any] = {}
    for given, value in arguments.items():
        name = given if given in names else _OTHER_NAMES.get(given, given)
        if name not in names:
            listed = ", ".join(("from_", *names))
            hint = typo_hint(given, names)
            raise WrongUse(f"a {kind.TYPE} has no field `{given}`{hint}\n  fields: {listed}")
        if name in fields:
            raise WrongUse(f"`{name}` is given twice, under two names: remove one")
        fields[name] = _with_parts(value)
        if name in _SHORT_FORMS and isinstance(fields[name], tuple):
            fields[name] = tuple(map(_SHORT_FORMS[name], fields[name]))
    return _rest_of_empty_claim(kind, fields) | fields


def _rest_of_empty_claim(kind: type[Message], given: Mapping[str, object]) -> dict[str, object]:
    """Return all fields of an empty claim, if the test has given only empty ones."""
    empty = _EMPTY_CLAIMS.get(kind.TYPE, {})
    stated = empty.keys() & given.keys()
    # No signature covers ``batch``, so removing only that leaves a claim that lacks its block.
    is_withdrawn = stated - {"batch"} and all(given[name] == empty[name] for name in stated)
    return empty if is_withdrawn else {}


def _with_parts(value: object) -> object:
    """Replace lists by tuples, and rows and messages by the parts that they become."""
    if isinstance(value, MessageRow):
        value = value.message
    if isinstance(value, Message):
        # A part travels without the block and the proofs that its signature doesn't cover.
        return getattr(value, "header", value)
    if isinstance(value, list | tuple):
        return tuple(map(_with_parts, value))
    return value


def _prepared_certificate(parts: object) -> object:
    """Turn ``[pre_prepare, *prepares]`` into PBFT's certificate."""
    if isinstance(parts, PreparedCertificate):
        return parts
    if not (isinstance(parts, tuple) and parts and isinstance(parts[0], Proposal)):
        raise WrongUse("`prepared` lists certificates: write prepared=[[pre_prepare, *prepares]]")
    return PreparedCertificate(parts[0], parts[1:])  # type: ignore[arg-type]


def _reference(change: object) -> object:
    """Turn a VIEW-CHANGE into the (sender, digest) by which a NEW-VIEW names it."""
    return (change.sender, change.digest_bytes) if isinstance(change, Message) else change


_SHORT_FORMS: Final[dict[str, Callable[[object], object]]] = {
    "prepared": _prepared_certificate,
    "view_changes": _reference,
}
"""Field -> the function that converts each item of a test's list."""


def first_vote(votes: object) -> Vote | None:
    """The first of a test's list of votes; None if it is empty, or no such list."""
    is_listed = isinstance(votes, tuple) and votes
    return votes[0] if is_listed and isinstance(votes[0], Vote) else None  # type: ignore[index]
