"""The sentences that a run of the protocol alone stores in its warnings and findings."""

from __future__ import annotations

from collections.abc import Sequence

from chainsim.results.values.schedule import (
    UnknownName,
)


def warning(unknown: UnknownName) -> str:
    """Warns that steps may no longer fit the protocol."""
    what = {
        "message": "no node sent a message of the type",
        "timer": "no node set the timer",
        "field": "the message of a lie has no mutable field",
    }[unknown.of]
    return f'{what} "{unknown.name}"; if it was renamed or mistyped, correct the steps'


def with_blocks(text: str, blocks: Sequence[str]) -> str:
    """A sentence, followed by the blocks that it names and that have not been shown."""
    return f"{text} This refers to {'; '.join(blocks)}." if blocks else text
