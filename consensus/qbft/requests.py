"""QBFT's forwarding of client requests (rule 3)."""

from __future__ import annotations

from consensus.common import requests
from consensus.messages import Request


class Requests(requests.Requests):
    """Forwards requests that other validators may have missed.

    Clients send to all validators, so a new request is not forwarded. If it is still unproposed
    after half a time-out, it goes to the proposer. After round 0 it goes to all members, to start
    their timers, so that no replica changes rounds alone.
    """

    @property
    def passes_on(self) -> bool:
        return False

    def pass_on(self, request: Request) -> None:
        self.watch()

    def send(self, request: Request) -> None:
        if self.core.view == 0:
            super().send(request)
        else:
            self.core.broadcast(request)
