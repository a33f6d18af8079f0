"""The common part of all workloads: their table in the file, and their submissions."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec

from nodes.ledger.transactions import TYPES, AnyBody, Transaction
from scenarios.errors import ScenarioError
from scenarios.units import show_rate
from scenarios.workload.context import Context

HOUR_US: Final = 3_600_000_000
MOST_SUBMISSIONS: Final = 10_000_000
"""Of one workload: the plan of a run is kept in memory, at about 1 kB for each."""


class Submission(msgspec.Struct, frozen=True):
    """One transaction that a client is told to send, and when.

    ``party`` is the sender's party id; ``cosigners`` are parties that countersign.
    ``operation`` is the encoded transaction (``nodes.ledger.transactions``), ``type`` its
    name. ``expect_code`` is the receipt code that the author of the scenario expects, and
    ``path`` the place in the scenario file that says so.
    """

    at_us: int
    party: str
    type: str
    operation: bytes
    cosigners: tuple[str, ...] = ()
    expect_code: str = ""
    path: str = ""
    task: str = ""
    """What this is an attempt at, if there are several; one of them must take effect."""

    @classmethod
    def of(
        cls, at_us: int, party: str, body: AnyBody, *cosigners: str, path: str = "", task: str = ""
    ) -> Submission:
        """The submission of a transaction that never expires."""
        operation = Transaction(body).encode()
        return cls(at_us, party, TYPES[type(body)], operation, cosigners, path=path, task=task)


class Workload(
    msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, tag_field="kind"
):
    """Base of the tables ``[[workload]]``; ``kind`` picks the class from ``WORKLOADS``."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        """All submissions in order of time. Pure: the same context gives the same ones."""
        raise NotImplementedError

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        """What can't work, said before anything runs: unknown parties, wrong bodies. Paths are
        relative to the workload's table."""
        raise NotImplementedError


def steady_problems(
    rate: int, start_us: int, stop_us: int, each: int = 1
) -> Iterator[ScenarioError]:
    """A rate (per hour, of ``each`` submissions) that plans more than a run takes."""
    count = each * rate * (stop_us - start_us) // HOUR_US
    if count > MOST_SUBMISSIONS:
        planned = f"{show_rate(rate)} until stop comes to {count:,} submissions"
        yield ScenarioError(
            "rate", f"{planned}, wanted at most {MOST_SUBMISSIONS:,}: lower it, or stop earlier"
        )
