"""How users were served over time, read from a run's trace; nothing is executed."""

from __future__ import annotations

from pathlib import Path

import msgspec

from chainsim.report.observed import NoSummary, read_summary
from chainsim.results import run_folder
from chainsim.results.demand import Demand
from chainsim.results.summary import RunSummary
from chainsim.runs.replay import UNREADABLE
from chainsim.trace.recorder import Recorder, read_trace


class Order(msgspec.Struct, frozen=True):
    """One transaction that a user wanted; times in microseconds."""

    at_us: int
    waited_us: int
    """Until its answer, or until the run was over."""
    answered_us: int | None
    """When; None: it wasn't."""


class Service(msgspec.Struct, frozen=True):
    """One run, by the name that it has in a chart."""

    label: str
    summary: RunSummary
    orders: tuple[Order, ...]
    """In order of time."""

    @property
    def answered(self) -> int:
        """How many transactions got a final answer."""
        return sum(one.answered_us is not None for one in self.orders)


def service(folder: Path, label: str) -> Service:
    """Raises ``NoSummary`` if the folder lacks the summary or a readable trace."""
    summary = read_summary(folder)
    demand, recorder = Demand(), Recorder()
    recorder.seal()  # no digest is needed
    demand.listen(recorder)
    try:
        for record in read_trace(folder / run_folder.TRACE):
            recorder.take(record)
    except UNREADABLE as error:
        raise NoSummary(f"{folder} has no trace that can be read: {error}") from error
    demand.now_us = max(demand.now_us, summary.virtual_time_us)
    orders = [
        Order(order.offered_us, demand.waited_us(order), order.final_us)
        for order in demand.orders.values()
    ]
    return Service(label, summary, tuple(sorted(orders, key=lambda one: one.at_us)))
