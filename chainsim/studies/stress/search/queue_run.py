"""Carries out the steps of a sketch on the ledger's payment queue."""

from __future__ import annotations

from collections.abc import Container, Iterable
from typing import Final

import msgspec

from chainsim.results.values.spans import NEVER_US
from nodes.ledger.plain_payments import PlainPayment, PlainPayments
from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.store.state import State
from nodes.ledger.values.codes import Refused


class SketchedPayment(PlainPayment, frozen=True, gc=False):
    """A queued payment, with its place among the steps and its value in a unit of valuation."""

    position: int
    at_us: int
    unit: str
    value: int


class Move(msgspec.Struct, frozen=True, gc=False):
    """The changes of free balances that one receipt of the undisturbed run made."""

    position: int
    at_us: int
    unit: str
    value: int
    parties: tuple[str, ...]
    """The parties without which it doesn't happen."""
    changes: tuple[tuple[Holding, int], ...]


SketchedStep = SketchedPayment | Move


class QueueRun:
    """The queue and the balances, and when each step ended that did not settle at its own time."""

    def __init__(
        self, block_size: int, balances: dict[Holding, int], waiting: Iterable[SketchedPayment] = ()
    ) -> None:
        self._block_size: Final = block_size
        self.queue: Final = PlainPayments[SketchedPayment](State())
        self.queue.free.update(balances)
        self.settled_us: Final[dict[int, int]] = {}
        """By position; ``NEVER_US`` for a step that waits, or has failed."""
        self.failed: Final = set[int]()
        self.withheld: list[SketchedStep] = []
        self.lacked_cash = False
        """Whether any step has found its payer without the cash."""
        for payment in waiting:
            self.queue.enter(payment, 0, False)
            self.settled_us[payment.position] = NEVER_US

    def play(
        self, steps: Iterable[SketchedStep], absent: Container[str] = (), from_us: int = 0
    ) -> None:
        """Carry out the steps, none before ``from_us``, and withhold those of absent parties."""
        queue, settled_us = self.queue, self.settled_us
        for step in steps:
            now_us = step.at_us
            if now_us < from_us:
                now_us = settled_us[step.position] = from_us
            if isinstance(step, Move):
                self._move(step, absent)
            elif step.payer in absent:
                self._withhold(step)
                continue
            else:
                try:
                    if not queue.enter(step, now_us, True):
                        settled_us[step.position] = NEVER_US
                        self.lacked_cash = True
                except Refused:
                    settled_us[step.position] = NEVER_US
                    self.failed.add(step.position)
            if queue.waiting and step.position % self._block_size == 0:
                expired, settled = queue.settle(now_us)
                for payment in expired:
                    self.failed.add(payment.position)
                for payment in settled:
                    settled_us[payment.position] = now_us

    def _move(self, move: Move, absent: Container[str]) -> None:
        free = self.queue.free
        is_funded = all(free[holding] + change >= 0 for holding, change in move.changes)
        if not is_funded:
            self.lacked_cash = True
        if not is_funded or any(party in absent for party in move.parties):
            self._withhold(move)
            return
        for holding, change in move.changes:
            self.queue.book(holding, change)

    def _withhold(self, step: SketchedStep) -> None:
        self.withheld.append(step)
        self.settled_us[step.position] = NEVER_US
