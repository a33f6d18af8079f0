"""Clients that fall silent while they wait (rule 21)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.checks.base import Finding, seconds
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.liveness.steadiness import Steadiness
from chainsim.trace.records import Signed
from consensus.messages import Request
from consensus.types import NodeId

MARGIN: Final = 2
"""A request may be late by so many times the longest interval: clocks differ, machines are busy."""


class Repetition:
    """Follows how long each honest client takes to send again what nobody has answered."""

    SENT: Final = Request.TYPE
    """The type of message to hand to ``sent``."""

    def __init__(self, context: CheckContext, steadiness: Steadiness) -> None:
        self._clients: Final = context.clients
        self._longest_us: Final = context.client_retry_us
        self._steadiness: Final = steadiness
        self._sent: dict[tuple[NodeId, int], int] = {}
        """When each request without a result was sent last."""
        self._silences: dict[NodeId, Finding] = {}
        """The first of each client."""

    def sent(self, record: Signed) -> None:
        """A client sends a request, perhaps again."""
        if record.node not in self._clients:
            return
        key = record.node, record.sequence
        if key in self._sent:
            self._judge(key, record.at_us)
        self._sent[key] = record.at_us

    def closed(self, client: NodeId, number: int) -> None:
        """There is a result, or there will be none."""
        self._sent.pop((client, number), None)

    def at_end(self, end: RunEnd) -> Iterator[Finding]:
        """Who was silent for too long, or still is."""
        for key in self._sent:
            self._judge(key, end.at_us)
        yield from self._silences.values()

    def _judge(self, key: tuple[NodeId, int], now_us: int) -> None:
        client, number = key
        since_us = max(self._sent[key], self._steadiness.disturbed_us(client))
        silent_us = now_us - since_us
        if silent_us <= MARGIN * self._longest_us or not self._steadiness.is_free(client):
            return
        what = (
            f"sent request {number} at {seconds(self._sent[key])}, and in {seconds(silent_us)} "
            f"not again, though it has no result: after {seconds(self._longest_us)} it is to ask "
            "all validators (rule 21)"
        )
        self._silences.setdefault(client, Finding(now_us, client, 0, what, "silent-client"))
