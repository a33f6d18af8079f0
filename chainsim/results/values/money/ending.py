"""The ending of a payment, trade or other movement of value, and its ``reason`` in outputs.

A movement either settles, ends in a ``Failure``, or has an ``Excuse``. An excused movement, such as
a losing bid, was never meant to settle. It is called *void*, and counts as no failure.
"""

import datetime
from typing import Final, Literal, get_args

import msgspec

from nodes.ledger.request_checks.references import REPEAT

Failure = Literal[
    "refused",
    "given-up",
    "not-sent",
    "expired",
    "expired-unagreed",
    "lapsed",
    "overruled",
    "missed-offer",
    "no-bid-accepted",
    "winners-missing",
    "unsold",
    "written-off",
]
Excuse = Literal[
    "repeat",
    "cancelled",
    "planned-cancellation",
    "planned-refusal",
    "beyond-limits",
    "planned-unsold",
    "never-agreed",
    "not-allotted",
    "missed-auction",
    "replaced",
    "excluded",
    "not-due",
    "only-without-faults",
    "forgiven",
]
"""The endings of rows that were not meant to settle, and so are void."""

_EXCUSES: Final = frozenset(get_args(Excuse))
_PHRASES: Final[dict[Failure | Excuse, str]] = {
    "not-sent": "never sent",
    "expired": "expired",
    "expired-unagreed": "expired before it was agreed",
    "lapsed": "lapsed",
    "overruled": "cancelled",
    "missed-offer": "missed the offer's close",
    "no-bid-accepted": "no bid was accepted",
    "winners-missing": "winning bids were missing",
    "unsold": "unsold",
    "written-off": "written off",
    "forgiven": "forgiven",
    "cancelled": "cancelled",
    "planned-cancellation": "planned to be cancelled",
    "planned-refusal": "meant to be refused",
    "beyond-limits": "drawn without regard to limits on holders",
    "planned-unsold": "planned to accept no bid",
    "never-agreed": "never agreed",
    "not-allotted": "not allotted",
    "missed-auction": "planned to win, but missed the auction",
    "replaced": "replaced by other orders",
    "excluded": "not allowed in the offer",
    "not-due": "not due before the run ended",
    "only-without-faults": "owed only without the faults",
}
"""The kinds that are missing here are described by their code alone."""


class Ending(msgspec.Struct, frozen=True, gc=False):
    """The settlement of a movement, or the reason why it will never settle."""

    kind: Literal["settled", Failure, Excuse]
    code: str = ""
    """The code of a refusal or lapse, the party that cancelled its own deal, or the type of the
    transaction by which another party overruled it."""
    at_us: int | None = None
    """None if no event of the run marks the ending."""
    day: datetime.date | None = None
    """The ledger's business date at ``at_us``; set only for an obligation on the ledger."""

    @property
    def is_void(self) -> bool:
        """Whether the movement was not meant to settle."""
        return self.kind in _EXCUSES

    @property
    def reason(self) -> str:
        """The text for tables and JSON; empty for a settlement."""
        phrase = "" if self.kind == "settled" else _PHRASES.get(self.kind, "")
        return _separator(self.kind).join(filter(None, (phrase, self.code)))


def refusal(code: str, at_us: int | None = None) -> Ending:
    """The ending of a request that the ledger refused, or that its client gave up."""
    if code == REPEAT:
        return Ending("repeat", code, at_us)
    return Ending("refused" if code.startswith("E_") else "given-up", code, at_us)


def stored_failure(reason: str) -> Ending:
    """Parse the ``reason`` of a failed or unpaid row of a summary."""
    for kind in get_args(Failure):
        phrase, _, code = reason.partition(_separator(kind))
        if phrase == _PHRASES.get(kind):
            return Ending(kind, code)
    return refusal(reason)


def _separator(kind: str) -> str:
    return " by " if kind in ("cancelled", "overruled") else ": "
