"""Adds a caveat to a check's verdict if a protocol variant sends message types of its own.

A *variant* is a user's subclass of the PBFT or QBFT replica. It may wrap votes in an *envelope*, a
new type of message, for example to batch them. The checks know a vote or proposal only by its type,
and can't open an envelope. So their findings stand, but say what they may have missed, and which
setting helps.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.checks.context import CheckContext
from chainsim.trace.records import VariantHandled
from consensus.effects import Broadcast, Send


class Envelopes:
    """Collects the variant's own message types that honest validators have sent."""

    def __init__(self, context: CheckContext) -> None:
        self._context: Final = context
        protocol = context.protocol
        self._followed: Final = (*protocol.agreement, *protocol.moves)
        self._types: Final[dict[str, None]] = {}

    def on_handled(self, record: VariantHandled) -> None:
        for effect in record.effects:
            if isinstance(effect, Send | Broadcast) and record.node in self._context.honest:
                kind = type(effect.message)
                if not kind.__module__.startswith("consensus.") and kind.TYPE not in self._followed:
                    self._types[kind.TYPE.upper()] = None

    def qualify(self, result: CheckResult) -> CheckResult:
        """Append the caveat to a check's failure and advice, if any envelope was sent."""
        if not self._types or self._context.protocol.opaque:
            return result
        caveat = (
            f"the checks don't look inside the variant's own {' or '.join(self._types)}, so they "
            "count a message in it as not sent; if it carries votes or other messages of the "
            "protocol, set opaque=True in DECLARATION, and the checks judge only decisions"
        )
        detail = result.detail if result.ok else f"{result.detail} ({caveat})"
        advice = tuple(f"{text} ({caveat})" for text in result.advice)
        return replace(result, detail=detail, advice=advice)
