"""Carries out the steps of a sketch on the ledger's payment queue.

A *sketch* (see ``sketch``) is a rough, fast run of an outage. A stress test makes many, to find the
worst time for the outage to start. There are two kinds of step. A payment goes through the real
rules of the queue. Any other business is a ``Move``, which only repeats the changes of balances
that it made in the run without faults. A step's *position* is its index among all steps, and a
``Holding`` is an (account, asset).
"""

from collections.abc import Container, Iterable
from typing import Final

import msgspec

from chainsim.results.values.spans import NEVER_US
from nodes.ledger.plain_payments import PlainPayment, PlainPayments
from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.store.state import State
from nodes.ledger.values.codes import Refused


class SketchedPayment(PlainPayment, frozen=True, gc=False):
    """A queued payment. Its ``value`` is in ``unit``, the currency in which its harm is counted."""

    position: int
    at_us: int
    unit: str
    value: int


class Move(msgspec.Struct, frozen=True, gc=False):
    """The changes of spendable balances that one transaction made in the run without faults."""

    position: int
    at_us: int
    unit: str
    value: int
    parties: tuple[str, ...]
    """The parties without which it doesn't happen."""
    changes: tuple[tuple[Holding, int], ...]


SketchedStep = SketchedPayment | Move


class QueueRun:
    """The payment queue and the balances during one sketch, with the outcome of its steps."""

    def __init__(
        self, block_size: int, balances: dict[Holding, int], waiting: Iterable[SketchedPayment] = ()
    ) -> None:
        """Start from ``balances`` and ``waiting`` payments; a block has ``block_size`` steps."""
        self._block_size: Final = block_size
        self.queue: Final = PlainPayments[SketchedPayment](State())
        self.queue.free.update(balances)
        self.settled_us: Final[dict[int, int]] = {}
        """When each step settled, by position, if not at its planned time. ``NEVER_US`` means that
        it waits or has failed."""
        self.failed: Final = set[int]()
        self.withheld: list[SketchedStep] = []
        """The steps that could not be carried out yet, which the caller may play again."""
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
                    # ``enter`` returns whether the payment settled at once.
                    if not queue.enter(step, now_us, True):
                        settled_us[step.position] = NEVER_US
                        self.lacked_cash = True
                except Refused:
                    settled_us[step.position] = NEVER_US
                    self.failed.add(step.position)
            # At the end of a block, the queue expires overdue payments and settles what it can.
            if queue.waiting and step.position % self._block_size == 0:
                expired, settled = queue.settle(now_us)
                for payment in expired:
                    self.failed.add(payment.position)
                for payment in settled:
                    settled_us[payment.position] = now_us

    def _move(self, move: Move, absent: Container[str]) -> None:
        """Apply a move's changes, or withhold it if cash or one of its parties is missing."""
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
