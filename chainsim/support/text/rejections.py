"""Words the counts of the forgeries that validators rejected."""

from collections.abc import Mapping
from typing import Final

from chainsim.support.text.prose import listed
from chainsim.support.text.quantities import plural
from consensus.accountability.rejections import Rejection

WORDS: Final[dict[Rejection, tuple[str, str]]] = {
    "not-a-member": ("message", "from a non-member"),
    "bad-signature": ("message", "with a forged signature"),
    "forged-request": ("request", "with an invalid signature"),
}


def rejected(counts: Mapping[Rejection, int]) -> str:
    """A clause on the rejections; empty if there were none."""
    parts = [
        f"{plural(counts[reason], noun)} {why}"
        for reason, (noun, why) in WORDS.items()
        if counts.get(reason)
    ]
    return f"the validators rejected {listed(parts)}" if parts else ""
