"""Bundles the tables that record a run. All its figures, such as latency, are computed from them.

``requests`` has a row for each transaction sent, ``service`` for each period in which the network
was up or down, and ``settlements`` for each movement of value. A *workload* is one source of
planned transactions in the scenario; a *load* is a workload with a steady rate.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from functools import cached_property

import msgspec
from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.checks.context import NodeStatus
from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.load_stages import Arrivals
from chainsim.results.tables.requests.steady_loads import arrivals_of
from chainsim.results.tables.requests.table import Requests
from chainsim.results.tables.settlements.market_value import PeakValue
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.share_abroad import ShareAbroad
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.obligations import ValueDate
from chainsim.results.values.reserves import Shortfall
from chainsim.results.values.service.periods import Service
from chainsim.results.values.steady_load import ServedLoad
from chainsim.results.values.summary import WatcherLine
from chainsim.simulation.status import MessageCounts
from consensus.types import NodeId


class Tables(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """A run's tables of requests, service and settlements, and its other totals."""

    requests: Requests
    settlements: SettlementTable = SettlementTable()
    value_date: ValueDate = ValueDate()
    """The counts of payments and obligations that did or didn't settle by their value date."""
    later_settlements: Sequence[Movement] | None = None
    """The rows of ``settlements`` after the extra time in which open requests may finish; None if
    the run had no such time."""
    checks: Sequence[CheckResult] = ()
    height: int = 0
    nodes: Mapping[NodeId, NodeStatus] = {}
    messages: MessageCounts = MessageCounts({}, {}, {}, {}, 0, 0)
    watchers: Sequence[WatcherLine] = ()
    """The proofs that each light observer verified."""
    baseline: Tables | None = None
    """The tables of the same run without faults, if the scenario asks for it."""
    end_us: int = 0
    """The end time of a finished run. The simulation may stop earlier, at ``requests.end_us``."""
    loads: Sequence[ServedLoad] = ()
    """The outcome of each workload with a rate, in a finished run."""
    shortfalls: tuple[Shortfall, ...] | None = None
    """The periods in which a vault held less metal than its tokens promised, the worst first. None
    if no vault reported its stock."""
    cap_peak_ppm: int | None = None
    """The highest share of the programme's cap that was used, in a finished run."""
    share_abroad: ShareAbroad | None = None
    """The highest share of any token that was held abroad, in a finished run."""
    market_value: PeakValue | None = None
    """The highest market value of all tokens together, in a finished run."""

    @property
    def service(self) -> Service:
        return self.requests.service

    @property
    def obligations(self) -> Sequence[Movement]:
        return self.settlements.obligations

    @cached_property
    def codes(self) -> Counter[str]:
        """The number of final requests with each result code, such as OK."""
        return Counter(row.code for row in self.requests.rows if row.final_us is not None)

    @property
    def of_workload(self) -> Tables:
        """A copy of the tables with the workloads' requests, but not those that faults sent."""
        return self._only_workloads(self.by_workload.keys() - {None})

    @cached_property
    def of_main_workload(self) -> Tables:
        """A copy of the tables with only the requests of the largest workload."""
        return self._only_workloads(
            {workload for workload, _ in self.of_workload.by_workload.most_common(1)}
        )

    @cached_property
    def of_loads(self) -> list[Tables]:
        """For each level load and each stage of another, a copy of the tables with only its
        requests. A trade takes several requests, but counts as one."""
        requests, parts = self.requests, list[Sequence[RequestRow]]()
        for load in self.loads:
            rows = arrivals_of(requests.rows, load.workload)
            if load.stages:
                arrivals = Arrivals(requests, rows)
                parts += (arrivals.due(stage.from_us, stage.until_us) for stage in load.stages)
            else:
                parts.append(rows)
        return [replace(self, requests=replace(requests, rows=rows)) for rows in parts]

    @cached_property
    def by_workload(self) -> Counter[int | None]:
        """The number of requests by the index of the workload that plans them."""
        return Counter(row.workload for row in self.requests.rows)

    def _only_workloads(self, workloads: set[int | None]) -> Tables:
        if workloads == self.by_workload.keys():
            return self
        rows = [row for row in self.requests.rows if row.workload in workloads]
        return replace(self, requests=replace(self.requests, rows=rows))
