"""Describes how many forged messages and requests the validators rejected in a run."""

from collections.abc import Mapping
from typing import Final

from chainsim.support.text.prose import join_with_and
from chainsim.support.text.quantities import plural
from consensus.accountability.rejections import Rejection

WORDS: Final[dict[Rejection, tuple[str, str]]] = {
    "not-a-member": ("message", "from a non-member"),
    "bad-signature": ("message", "with a forged signature"),
    "forged-request": ("request", "with an invalid signature"),
}
"""Reason for a rejection -> (the noun to count, the words that follow it)."""


def rejected(counts: Mapping[Rejection, int]) -> str:
    """Returns a clause such as ``the validators rejected 3 messages from a non-member``, or an
    empty string if all counts are zero."""
    parts = [
        f"{plural(counts[reason], noun)} {why}"
        for reason, (noun, why) in WORDS.items()
        if counts.get(reason)
    ]
    return f"the validators rejected {join_with_and(parts)}" if parts else ""
