"""Builds false quorum certificates, to test whether a user's protocol validates them.

The Byzantine behaviour ``alter-messages`` applies this to the protocol's JSON messages. It may, for
example, fill a certificate with copies of the attacker's own vote. Signatures count as unforgeable:
the attacker sends another validator's signature only on content that it has seen that validator
sign.
"""

from collections import deque
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from consensus.types import Committee, NodeId
from nodes.byzantine.attacker import Draws
from nodes.byzantine.base import put_bounded
from nodes.byzantine.forging.signed_parts import Entry, Key, Layout, containers, json_children

# A *certificate* is a list or map of signers or of votes, and its *holder* is the object or list
# that contains it. ``Layout.keys`` are the keys under which the protocol names signers. Under such
# a key, as in {"round": 3, "by": ["v1", "v2"]}, all signers have signed the holder's other fields.
# Under any other key, each signer has signed only its own vote. An ``Entry`` is (signer, item).
BUILDS: Final = (
    "own-repeated",
    "own-alone",
    "own-added",
    "own-first",
    "below-quorum",
    "reversed",
    "borrowed",
    "mixed",
)
"""The attacker also rebuilds the certificates in a mutable field, at any depth, and finds them by
the declared ``signers``. Its *own vote* is a copy of any vote in the certificate, under its own
name and with the other ``changes`` applied: ``["value=another", "commits=own-repeated"]`` supports
another value. Each certificate in the field becomes:

- ``own-repeated``: Its own vote, as often as a quorum needs.
- ``own-alone``: Its own vote, once.
- ``own-added``, ``own-first``: True votes, with its own vote as the last or the first one.
- ``below-quorum``: One vote fewer than a quorum.
- ``reversed``: The same votes in reverse order.
- ``borrowed``: A recent true certificate with the same fields, such as one of another round or
  phase.
- ``mixed``: The certificate's first vote, and the others from a borrowed one; all of them are
  borrowed if the signers share one statement.
"""
RECENT_CERTIFICATES: Final = 6
"""The number of distinct certificates that are remembered for each set of field names."""
RECENT_SIGNATURES: Final = 4096
"""The number of other validators' signatures that the attacker can reuse."""
MAX_DEPTH: Final = 12
"""Parts of a message that are nested more deeply stay as they are."""


class Recipe(NamedTuple):
    """The choices that falsify one message."""

    build: Callable[[Key], str]
    """Maps the key of a certificate to one of ``BUILDS``, or to "" to keep its entries."""
    alter: Callable[[Key, Any], Any]
    """Maps the key and the true value of a plain field to the value to send."""


class Certificates:
    """The signatures and certificates that an attacker has seen, and what it builds from them."""

    def __init__(self, own_id: NodeId, committee: Committee, draws: Draws, layout: Layout) -> None:
        self._own_id: Final = own_id
        self._committee: Final = committee
        self._draws: Final = draws
        self._layout: Final = layout
        self._signatures: Final[dict[tuple[NodeId, bytes], None]] = {}
        self._recent: Final[dict[tuple[Key, ...], deque[dict[Key, Any]]]] = {}
        """Field names -> the recent certificates that have those fields. Each is stored together
        with the fields of its holder that its signers have signed."""

    def learn(self, document: Any) -> None:
        """Remember the signatures and certificates in a message."""
        for signature in self._layout.signatures(document):
            self._signatures.pop(signature, None)  # so that it is stored as the newest
            put_bounded(self._signatures, signature, None, RECENT_SIGNATURES)
        for holder in containers(document):
            for key in self._layout.certificates(holder):
                signed = json_children(holder) if key in self._layout.keys else {key: holder[key]}
                if signed not in (recent := self._same_shape(holder, key)):
                    recent.append(signed)

    def occur_in(self, key: Key, value: Any) -> bool:
        """Whether the field ``key`` is a certificate or contains one."""
        return any(map(self._layout.certificates, containers({key: value})))

    def is_forged(self, document: Any) -> bool:
        """Whether a message needs a signature that the attacker can neither make nor copy."""
        signatures = self._layout.signatures(document)
        return any(
            signature[0] != self._own_id and signature not in self._signatures
            for signature in signatures
        )

    def falsified(self, value: Any, recipe: Recipe, depth: int = 0) -> Any:
        """Copy a JSON value, rebuild its certificates, and alter what no other node has signed."""
        layout, own_id = self._layout, self._own_id
        signer_key, result = layout.signer_key(value), dict(json_children(value))
        is_foreign = signer_key is not None and value[signer_key] != own_id
        if not result or is_foreign or depth > MAX_DEPTH:
            return value
        certificates = layout.certificates(value)
        # The fields that the attacker may alter without invalidating another validator's signature.
        alterable = [key for key in result if key != signer_key and key not in certificates]
        for key in certificates:
            result |= self._rebuild(value, key, recipe, depth)
            entries = layout.entries(key, result[key])
            foreign = [item for signer, item in entries if signer != own_id]
            if foreign and key in layout.keys:  # other validators have signed the whole holder
                alterable = []
            elif foreign:
                # The votes may implicitly sign a plain field of the holder that they don't repeat,
                # such as the round. Only repeated fields and nested values stay alterable.
                alterable = [
                    field
                    for field in alterable
                    if field in json_children(foreign[0]) or json_children(value[field])
                ]
        for key in alterable:
            if isinstance(value[key], dict | list):
                result[key] = self.falsified(value[key], recipe, depth + 1)
            elif isinstance(value, dict) or signer_key is not None:
                result[key] = recipe.alter(key, value[key])
        return result if isinstance(value, dict) else [*result.values()]

    def _rebuild(self, holder: Any, key: Key, recipe: Recipe, depth: int) -> dict[Key, Any]:
        """Falsify the certificate ``holder[key]``, and return the fields of ``holder`` to
        replace."""
        build = recipe.build(key)
        entries, quorum = self._layout.entries(key, holder[key]), self._committee.quorum
        if build.startswith("own-"):
            own = self._own_entry(self._draws.pick(entries), recipe, depth)
            foreign = [entry for entry in entries if entry[0] != self._own_id]
            others = foreign[: max(quorum, len(entries)) - 1]
            entries = {
                "own-repeated": [own] * max(quorum, len(entries)),
                "own-alone": [own],
                "own-added": [*others, own],
                "own-first": [own, *others],
            }[build]
        elif build == "below-quorum":
            entries = entries[: self._committee.safe_quorum - 1]
        elif build == "reversed":
            entries.reverse()
        elif build and (other := self._pick_another(holder, key)):  # "borrowed" or "mixed"
            if key in self._layout.keys:  # the signed fields must be borrowed with the signers
                return other
            [borrowed] = self._layout.certificates(other).values()
            kept = dict(entries[:1] if build == "mixed" else ())
            entries = [*kept.items(), *(entry for entry in borrowed if entry[0] not in kept)]
        if isinstance(holder[key], dict):
            return {key: dict(entries)}
        return {key: [item for _, item in entries]}

    def _own_entry(self, model: Entry, recipe: Recipe, depth: int) -> Entry:
        """Copy any signer's entry, put the attacker's name on it, and alter its content."""
        own_id, (signer, item) = self._own_id, model
        if (signer_key := self._layout.signer_key(item)) is not None:
            item = item.copy()
            item[signer_key] = own_id
        # In a plain list of signers, the item is just the name.
        return own_id, own_id if item == signer else self.falsified(item, recipe, depth + 1)

    def _pick_another(self, holder: Any, key: Key) -> dict[Key, Any]:
        """Pick a different certificate of the same shape; empty if none was seen."""
        same = (json_children(holder), {key: holder[key]})
        others = [seen for seen in self._same_shape(holder, key) if seen not in same]
        return self._draws.pick(others) if others else {}

    def _same_shape(self, holder: Any, key: Key) -> deque[dict[Key, Any]]:
        """Return the recent certificates with the same field names as ``holder[key]``. A prepare
        and a commit certificate usually qualify for each other."""
        first = next(iter(json_children(holder[key]).values()))
        # The "" separates the holder's field names from those of a vote.
        shape = (
            *(json_children(holder) if key in self._layout.keys else ()),
            "",
            *json_children(first),
        )
        return self._recent.setdefault(shape, deque(maxlen=RECENT_CERTIFICATES))
