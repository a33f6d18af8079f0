"""The parts of a run's summary that count and time its messages and transactions.

A request is *offered* once it is due, *submitted* once its client has sent it, and *final* once the
client has its result. Until then it is *open*.
"""

from typing import Final

import msgspec

from chainsim.results.values.measured import Measured
from chainsim.results.values.steady_load import ServedLoad
from chainsim.support.text.quantities import seconds

MAX_CLIENTS: Final = 10
"""The number of clients that a summary lists."""


class Messages(msgspec.Struct, frozen=True, kw_only=True):
    """Message counts, one per receiver; ``by_type`` counts sent messages."""

    sent: int
    delivered: int
    dropped: int
    by_type: dict[str, int]


class Transactions(msgspec.Struct, frozen=True, kw_only=True):
    """Transaction counts: ``failed`` counts final refusals, ``by_code`` all final results."""

    submitted: int
    """Requests that their clients sent."""
    final: int
    """Requests whose clients have a result."""
    failed: int
    """Final requests that the ledger refused."""
    by_code: dict[str, int]
    """The number of final requests with each receipt code. ``REPEAT`` is a harmless duplicate."""
    offered: int = 0
    """Requests that were due by the end of the run, sent or not."""
    open: int = 0
    """Offered requests that still await a result."""
    without_result: dict[str, int] = {}
    """Offered requests that will never get a result, by the reason in the trace record
    ``refused``."""
    executed_without_result: int | msgspec.UnsetType = msgspec.UNSET
    """The number of requests in ``without_result`` that were nevertheless executed."""
    held: int = 0
    """Open requests that still wait for an earlier step of the plan."""
    long_open: int | msgspec.UnsetType = msgspec.UNSET
    """Open requests that had waited for ten seconds or more when the run ended."""
    daily: int | msgspec.UnsetType = msgspec.UNSET
    """Offered requests that open a business day, fix its rates and prices, or attest a vault's
    stock. Finality leaves them out, unless the run has no others."""

    @property
    def total(self) -> str:
        """The number that the outcomes add up to, as text. They include requests never sent."""
        submitted = f"{self.submitted:,} submitted"
        return (
            f"{self.offered:,} offered ({submitted})"
            if self.offered > self.submitted
            else submitted
        )

    @property
    def dropped(self) -> int:
        """The requests that their clients gave up, and that are in no block."""
        return sum(self.without_result.values()) - (self.executed_without_result or 0)

    @property
    def repeats(self) -> int:
        """Final requests that only repeated the result of an earlier one with their reference."""
        return self.by_code.get("REPEAT", 0)


class Finality(msgspec.Struct, frozen=True, kw_only=True):
    """Statistics of the time to finality, in microseconds; None if no request was measured."""

    p50: int | None = None
    p99: int | None = None
    max: int | None = None
    mean: int | None = None
    """The mean time to finality; None while requests are open."""


class Wait(msgspec.Struct, frozen=True, kw_only=True):
    """The number of requests delayed for one reason, and their delays in microseconds."""

    requests: int
    p50: int
    max: int


class Load(msgspec.Struct, frozen=True, kw_only=True):
    """Hourly rates of offered, sent and final requests; None with fewer than two requests."""

    offered_per_hour: int | None = None
    """The figure ``offered_rate``."""
    sent_per_hour: int | None = None
    """The figure ``sent_rate``."""
    final_per_hour: int | None = None
    """The figure ``final_rate``."""
    waits_us: dict[str, Wait] = {}
    """An entry for each part of a wait: ``earlier-steps``, ``client-down``, ``request_window``,
    ``client-cpu`` and ``pool`` (sent, not proposed). Each has the ``requests`` that waited, ``p50``
    and ``max``."""
    steady: tuple[ServedLoad, ...] = ()
    """The outcome of each workload with a rate. Up to release 0.15.0, it is empty."""


class ClientLine(msgspec.Struct, frozen=True, kw_only=True):
    """One client's counts of offered and open requests, and its longest wait."""

    id: str
    offered: int
    open: int
    longest_us: int
    """The longest wait, finished or not, with nothing left out."""


class Pace(msgspec.Struct, frozen=True, kw_only=True):
    """Throughput and latency of the workload's requests, excluding those that faults send."""

    submitted: int
    final: int
    throughput_per_hour: int
    """The hourly rate of final transactions, from the first submission to the last result."""
    finality_us: Finality
    view_changes: int
    offered: int = 0
    """Requests that were due, sent or not."""
    finality_over: tuple[str, ...] = ()
    """The fields of ``finality_us`` that are only lower bounds."""

    def finality(self, name: str) -> str:
        """The latency statistic ``name``, such as p99, as text."""
        value = getattr(self.finality_us, name)
        figure = Measured(f"finality_{name}", value, name in self.finality_over)
        return seconds(None) if value is None else str(figure)
