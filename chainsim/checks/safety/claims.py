"""No claim of an honest validator contradicts an earlier one, restarts included.

A claim is an invariant that the protocol states itself, such as "my vote in term 4 is v2". It
usually breaks long before two chains differ. A run without claims doesn't list this property.
"""

from __future__ import annotations

import json
import re
from collections import OrderedDict
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import FINDINGS_KEPT, Check, moment
from chainsim.checks.context import CheckContext
from chainsim.trace.records import Claimed, Record, VotesLost
from consensus.claims import Value, is_below
from consensus.errors import IncomparableClaims
from consensus.types import NodeId

MAX_KEYS: Final = 100_000
"""Beyond this many keys, the one that was stored longest ago is forgotten. That may hide a
violation, but never causes one: every claim about a key without a value passes."""
SHOWN_CHARACTERS: Final = 120
"""A finding abbreviates longer keys and values."""

_LEMMA: Final = re.compile(r"[A-Za-z_-]*")
"""Matches the start of a claim's key, before its term or index: the finding's category."""
_FORBIDDEN: Final = {
    "same": "another",
    "grows": "a smaller",
    "at-least": "a smaller",
    "at-most": "a larger",
}


class Claims(Check):
    """Compares each claim with the one that is stored for its key."""

    name = "claims"
    phrase = "a validator broke a rule that its protocol states about itself"
    subscribes = (Claimed, VotesLost)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._stored: Final[OrderedDict[tuple[NodeId, str], Claimed]] = OrderedDict()
        """The first claim of each key's present value, by node (empty for the cluster) and key."""
        self._count = 0
        self._has_forgotten = False

    def on_record(self, record: Record) -> None:
        """Check one claim. Raises ``IncomparableClaims`` if the claims themselves are malformed."""
        if type(record) is not Claimed:
            self._release(record.node)
            return
        if record.node not in self.context.honest:
            return
        self._count += 1
        claim = record.claim
        key = record.node if claim.scope == "node" else "", claim.key
        earlier = self._stored.get(key)
        if earlier is not None and earlier.claim.value == claim.value:
            return
        if earlier is not None and self._contradicts(earlier, record):
            self._report(earlier, record)
        elif claim.rule in ("same", "grows"):
            self._stored[key] = record
            self._stored.move_to_end(key)
            if len(self._stored) > MAX_KEYS:
                self._stored.popitem(last=False)
                self._has_forgotten = True

    def _release(self, node: NodeId) -> None:
        """Forget the claims of a node whose disk is lost: it can only return as a new node."""
        for key in [key for key, stored in self._stored.items() if stored.node == node]:
            del self._stored[key]

    def _contradicts(self, earlier: Claimed, later: Claimed) -> bool:
        """Whether two claims of different values break the rule of the later one."""
        rule, old, new = later.claim.rule, earlier.claim.value, later.claim.value
        try:
            return rule == "same" or is_below(new, old) != (rule == "at-most")
        except TypeError:
            raise IncomparableClaims(
                f"The protocol's claims about {_shown(later.claim.key)} can't be ordered: "
                f"{self._origin(earlier)} {_shown(old)}, and {self._origin(later)} {_shown(new)}. "
                "Give all values of a key the same type, or use null for a missing value."
            ) from None

    def _origin(self, record: Claimed) -> str:
        return f"at {moment(self.context.clock, record.at_us)} {record.node} claimed"

    def _report(self, earlier: Claimed, later: Claimed) -> None:
        claim, is_kept = later.claim, len(self.findings) < FINDINGS_KEPT
        self.fail(later.at_us, later.node, 0, "", _LEMMA.findall(claim.key)[0])
        if is_kept:  # set here, because ``fail`` would translate words within the key
            what = (
                f"claimed {_shown(claim.key)} = {_shown(claim.value)}, but {self._origin(earlier)} "
                f"{_shown(earlier.claim.value)}. The rule {claim.rule} forbids "
                f"{_FORBIDDEN[claim.rule]} value"
            )
            self.findings[-1] = replace(self.findings[-1], what=what, claims=(earlier, later))

    def is_listed(self) -> bool:
        return self._count > 0

    def empty(self) -> str:
        return "" if self._count else "the protocol made no claim"

    def held(self) -> str:
        limit = f"; only the latest {MAX_KEYS:,} keys were kept" if self._has_forgotten else ""
        return f"no contradiction among {self._count:,} claims{limit}"


def _shown(value: Value) -> str:
    """A key or value as JSON, which is safe to print."""
    text = json.dumps(value, default=bytes.hex)
    return text if len(text) <= SHOWN_CHARACTERS else f"{text[:SHOWN_CHARACTERS]}…"
