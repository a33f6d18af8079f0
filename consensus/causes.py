"""Causes of view changes (PBFT), round changes (QBFT) and halts.

A replica records the text of a cause in the run's trace, and ``parse_cause`` parses it again. Runs
are compared by the hash of their trace, so the texts must never be reworded.
"""

import re
from enum import StrEnum
from typing import Final


class Cause(StrEnum):
    """A validator's reason to leave a view, or to halt. Values are templates of recorded text."""

    REQUEST_TIMEOUT = "request {number} of {client} not executed in time"
    EPOCH_FILL_TIMEOUT = "slot {number} of the epoch not executed in time"
    NEW_VIEW_TIMEOUT = "no valid NEW-VIEW in time"
    FIRST_EXECUTION_TIMEOUT = "no request executed in the new view in time"
    ROUND_TIMEOUT = "nothing decided in time"
    ABSENT_PROPOSER = "its proposer missed its last turn, and the epoch is ending"
    INVALID_NEW_VIEW = "invalid NEW-VIEW"
    JOINED_VIEW_CHANGE = "{count} others changed view"
    JOINED_ROUND_CHANGE = "{count} others changed round"
    REQUESTED = "its operator called for another leader"
    AMNESIA = "{damage}: amnesia, so its key may never vote again (rule 25)"
    DIVERGED = "own state at {number} differs from a quorum's"

    @property
    def is_timeout(self) -> bool:
        """Whether the validator's own timer started the change."""
        return self in _TIMEOUTS

    def text(self, **fields: int | str) -> str:
        """Return the text to record, with ``fields`` substituted into the template."""
        return self.value.format(**fields)


_TIMEOUTS: Final = (
    Cause.REQUEST_TIMEOUT,
    Cause.EPOCH_FILL_TIMEOUT,
    Cause.NEW_VIEW_TIMEOUT,
    Cause.FIRST_EXECUTION_TIMEOUT,
    Cause.ROUND_TIMEOUT,
)
_FIELDS: Final = {"number": r"\d+", "count": r"\d+", "client": ".+", "damage": ".+"}
# Parentheses are the only characters in the templates that are special in a regular expression.
_PATTERNS: Final = {c: re.compile(re.sub(r"[()]", r"\\\g<0>", c.text(**_FIELDS))) for c in Cause}


def parse_cause(text: str) -> Cause | None:
    """Parse a recorded cause. Return None for any other text, such as a custom protocol's."""
    return next((cause for cause, pattern in _PATTERNS.items() if pattern.fullmatch(text)), None)
