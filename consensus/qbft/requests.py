"""QBFT's forwarding of client requests (rule 3)."""

from __future__ import annotations

from typing import Final

from consensus.common import requests
from consensus.messages import Request
from consensus.types import Sequence, View

EARLY_FORWARD_DIVISOR: Final = 8
"""If the proposer is not one of the first validators, waiting requests are forwarded to it after
the request time-out divided by this. By then, it has usually proposed those that it has."""


class Requests(requests.Requests):
    """Forwards requests that other validators may have missed.

    Clients send to all validators, so a new request is not forwarded. If it is still unproposed
    after half a time-out, it goes to the proposer. After round 0 it goes to all members, to start
    their timers, so that no replica changes rounds alone.
    """

    _forwarded_in: tuple[Sequence, View] | None = None
    """The executed height and the round in which the timer last expired."""

    @property
    def wait_us(self) -> int:
        """The time after which unproposed requests are forwarded.

        It is shorter, once in each round, if the proposer joined after the genesis: a client learns
        of that validator only from its next reply, and sends it nothing until then.
        """
        core = self.core
        is_newcomer = core.leader not in core.configurations.at(0)
        if is_newcomer and core.quick_handover and self._forwarded_in != (core.executed, core.view):
            parameters = core.parameters
            early_us = parameters.request_timeout_us // EARLY_FORWARD_DIVISOR
            return min(parameters.block_interval_us + early_us, super().wait_us)
        return super().wait_us

    def timer_fired(self) -> None:
        self._forwarded_in = self.core.executed, self.core.view
        super().timer_fired()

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
