"""The sentences that a run of the protocol alone stores in its verdicts and findings.

Such a run has no ledger or clients, and follows a saved list of *steps*, such as deliveries and
time-outs. A *lie* is a step in which a Byzantine validator forges a message.
"""

from collections.abc import Sequence

from chainsim.results.values.schedule import (
    UnknownName,
)


def describe_unknown(unknown: UnknownName) -> str:
    """Say that a step names a message, timer or field that the protocol never used."""
    what = {
        "message": "no node sent a message of the type",
        "timer": "no node set the timer",
        "field": "the message of a lie has no mutable field",
    }[unknown.of]
    return f'{what} "{unknown.name}"; if it was renamed or mistyped, correct the steps'


def with_blocks(text: str, blocks: Sequence[str]) -> str:
    """A sentence, followed by the blocks that it names and that have not been shown."""
    return f"{text} This refers to {'; '.join(blocks)}." if blocks else text
