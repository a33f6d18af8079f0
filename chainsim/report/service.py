"""Reads each transaction's waiting time from a run's trace, without a replay."""

from __future__ import annotations

from pathlib import Path

import msgspec

from chainsim.report.observed import NoSummary, read_summary
from chainsim.results import run_folder
from chainsim.results.history import History
from chainsim.results.request_log import RequestLog
from chainsim.results.requests import read_requests
from chainsim.results.summary import RunSummary
from chainsim.runs.replay import UNREADABLE
from chainsim.trace.recorder import Recorder, read_trace
from consensus.protocol import known
from consensus.types import Committee, Member


class Order(msgspec.Struct, frozen=True):
    """The timing of one offered transaction, in microseconds."""

    at_us: int
    waited_us: int
    """Time until the final answer, or until the end of the run."""
    answered_us: int | None
    """Time of the final answer; None if there was none."""


class Service(msgspec.Struct, frozen=True):
    """The transaction timings of one run, with its label for charts."""

    label: str
    summary: RunSummary
    orders: tuple[Order, ...]
    """Sorted by the time at which they were offered."""

    @property
    def answered(self) -> int:
        return sum(one.answered_us is not None for one in self.orders)


def service(folder: Path, label: str) -> Service:
    """Loads a run's transaction timings. Raises ``NoSummary`` without a summary or a trace."""
    summary = read_summary(folder)
    members = Committee(0, (Member(id_, b"") for id_ in summary.views))
    log, recorder = RequestLog(History(members, known(summary.protocol))), Recorder()
    recorder.seal()  # no digest is needed
    log.history.listen(recorder)
    log.listen(recorder)
    try:
        for record in read_trace(folder / run_folder.TRACE):
            recorder.take(record)
    except UNREADABLE as error:
        raise NoSummary(f"{folder} has no trace that can be read: {error}") from error
    requests = read_requests(log, summary.virtual_time_us, summary.service)
    orders = (Order(row.due_us, requests.wait_us(row), row.final_us) for row in requests.rows)
    return Service(label, summary, tuple(orders))
