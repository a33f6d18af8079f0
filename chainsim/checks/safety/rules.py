"""The base class of the protocol rules that a safety check applies besides its own property.

A check owns such helpers and lets them follow the run's trace. For example, ``ValidProposals``
owns ``Justifications``, whose violations are reported under that check's name.
"""

from collections.abc import Iterable
from typing import Final

from chainsim.checks.base import Check, Text, Words
from chainsim.trace.epochs import Epochs
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed
from consensus.types import Sequence


class SafetyRules:
    """Follows the trace, and reports violations to ``check``. This class itself has no rule."""

    def __init__(self, check: Check) -> None:
        self._check: Final = check
        self._context: Final = check.context
        self._epochs: Final = Epochs(check.context.committee)

    def listen(self, recorder: Recorder) -> None:
        """Subscribe to the trace. Call this only if the trace records every step."""
        recorder.subscribe(Executed, self._on_executed)

    def forget(self, last: Sequence) -> None:
        """Free the state kept for block heights up to ``last``."""

    def _on_executed(self, record: Executed) -> None:
        if record.block and record.block.system_receipts and record.node in self._context.honest:
            self._epochs.learn(record.block)


def one_of(flaws: Iterable[Words]) -> Words:
    """Joins the flaws of all copies of an accepted proposal with "or".

    Copies with one digest can differ in their unsigned parts, and the trace doesn't show which of
    them a validator accepted.
    """
    words, *others = dict.fromkeys(flaws)
    for flaw in others:
        words = Text("{}, or {}", words, flaw)
    return Text("{} (several copies were sent, none of them valid)", words) if others else words
