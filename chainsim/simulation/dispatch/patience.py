"""Measures for how long the network has served since each waiting client last had a result."""

from __future__ import annotations

from collections import OrderedDict
from typing import Final

from consensus.types import NodeId


class Patience:
    """Decides when a client counts as absent, by a clock that runs only while the network serves.

    The network serves while it is ready and nobody waits for it, and between results that follow
    each other in the usual time. So no client becomes absent in an outage, whatever its cause.
    """

    def __init__(self, patience_us: int, answer_us: int) -> None:
        self._patience_us: Final = patience_us
        self._answer_us: Final = answer_us
        self.is_running = True
        self._served_us = self._since_us = 0
        """The service clock's last reading, and the virtual time of that reading."""
        self._heard: Final[OrderedDict[NodeId, int]] = OrderedDict()
        """For each waiting client, the service clock's reading at its last result; lowest first."""

    def on_service(self, at_us: int, is_ready: bool, has_result: bool) -> None:
        """Note whether the network is ready and without waiting requests from now on, and whether
        it has just given a result."""
        if has_result or is_ready != self.is_running:
            if self.is_running or (has_result and at_us - self._since_us <= self._answer_us):
                self._served_us += at_us - self._since_us
            self._since_us, self.is_running = at_us, is_ready

    def expect(self, now_us: int, client: NodeId) -> None:
        """Note that a client waits for a result, unless it does so already."""
        if client not in self._heard:
            self._heard[client] = self._reading_us(now_us)

    def forget(self, client: NodeId) -> None:
        """Note that a client had a result, or has become absent."""
        self._heard.pop(client, None)

    def first(self, now_us: int) -> tuple[NodeId, int] | None:
        """The client that has waited longest, and the time of service until it is absent."""
        for client, heard_us in self._heard.items():
            return client, heard_us + self._patience_us - self._reading_us(now_us)
        return None

    def _reading_us(self, now_us: int) -> int:
        return self._served_us + (now_us - self._since_us if self.is_running else 0)
