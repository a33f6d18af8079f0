"""Caches the parts of a scene (the data of one dashboard frame) that are slow to compute.

Each value ``_x`` is stored with a key ``_x_key`` that stands for its inputs, and is computed again
when that key changes. Most keys include ``run.executions``, which grows whenever the user rewinds
and the run is executed again from its start.
"""

import msgspec

from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.margin import Margin, quorum_margin
from chainsim.dashboard.model.market.reader import MarketReader
from chainsim.dashboard.model.money import LedgerStatus, ledger_status
from chainsim.dashboard.model.probe import NetworkProbe
from chainsim.dashboard.model.readings import Reading
from chainsim.results.figures.highlights.fault_lines import fault_periods
from chainsim.results.figures.money.shortfalls import shortfalls_of
from chainsim.results.values.fork import Fork
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.reserves import Shortfall


class Collector:
    """Computes and caches a scene's expensive parts: quorum margin, ledger status and figures."""

    def __init__(self) -> None:
        self._status = LedgerStatus()
        self._status_key: tuple[int, int] = (-1, -1)
        self._margin_key: tuple[object, ...] = ()
        self._margin: Margin | None = None
        self._reading: Reading | None = None
        self._market: MarketReader | None = None
        self._fork: Fork | None = None
        self._fork_key: tuple[int, ...] = ()
        self._faults: tuple[FaultLine, ...] = ()
        self._faults_key: object = None
        self._shortfalls: tuple[Shortfall, ...] = ()
        self._shortfalls_key: object = None

    def margin(self, run: LiveRun, probe: NetworkProbe) -> Margin:
        """The number of further failures of honest validators that the quorum can survive."""
        reach = run.voting.reach_at(run.now_us)
        unreliable_ids = [node.id for node in probe.nodes if node.byzantine or node.diverged]
        key = (reach, unreliable_ids)
        if self._margin is None or key != self._margin_key:
            result = quorum_margin(reach.without(unreliable_ids))
            # The honest validators alone have no quorum. See whether the others complete one.
            if result.halted:
                best = quorum_margin(reach)
                result = (
                    best if best.halted else msgspec.structs.replace(result, needs_byzantine=True)
                )
            self._margin, self._margin_key = result, key
        return self._margin

    def ledger_status(self, run: LiveRun) -> LedgerStatus:
        """The ledger's status, read again only after a new block or a re-execution."""
        key = (run.executions, run.model.height)
        if key != self._status_key:
            before = LedgerStatus() if key[0] != self._status_key[0] else self._status
            self._status_key = key
            self._status = ledger_status(run.ledger(), run.model.money.issued, before)
        return self._status

    def fork(self, run: LiveRun, *, is_idle: bool) -> Fork | None:
        """The fork so far; None if the honest validators agree. ``is_idle`` says that the run
        stands still."""
        if run.result is not None:
            return run.result.fork
        forks = run.simulation.measurement.forks
        # Finding the culprits is slow, so a moving run is read only once per new block. A paused
        # one is also read again if another validator has executed a known block.
        # ``model.executions`` counts the blocks that validators executed, not rewinds.
        executions = run.model.executions if is_idle else 0
        key = (run.executions, len(forks.tree.first_seen_us), executions)
        if key != self._fork_key:
            self._fork, self._fork_key = forks.fork(), key
        return self._fork

    def faults(self, run: LiveRun) -> tuple[FaultLine, ...]:
        """The periods in which faults were active, as the final summary would list them now."""
        if run.result is not None:
            return run.result.faults
        # This reads all requests, so it is repeated only if a fault begins or ends.
        ends_us = [line.until_us for line in run.model.history.faults]
        key = (run.executions, ends_us)
        if key != self._faults_key:
            measurement = run.simulation.measurement
            self._faults = fault_periods(measurement.requests(run.now_us)) if ends_us else ()
            self._faults_key = key
        return self._faults

    def shortfalls(self, run: LiveRun) -> tuple[Shortfall, ...]:
        """The times at which a vault reported less stock than its commodity tokens need."""
        model, measurement = run.model, run.simulation.measurement
        # This reads the whole chain. So it is repeated only when `model.doubted` changes, the
        # height of the last vault statement that may begin or end a shortfall.
        if model.doubted and self._shortfalls_key != (run.executions, model.doubted):
            blocks = map(measurement.forks.tree.chain.at, range(1, model.height + 1))
            chain = list(filter(None, blocks))
            rows, units = measurement.requests(run.now_us).rows, model.subjects.units.series
            self._shortfalls = shortfalls_of(chain, rows, units) or ()
            self._shortfalls_key = run.executions, model.doubted
        return self._shortfalls if model.doubted else ()

    def market(self, run: LiveRun) -> MarketReader:
        """The reader of the market view's data."""
        # Rewinding or following another side of a fork replaces the settlement log, and the reader.
        source = run.simulation.measurement.settlements, len(run.simulation.plan)
        if self._market is None or self._market.source != source:
            self._market = MarketReader(run)
        return self._market

    def reading(self, run: LiveRun, *, is_idle: bool, is_shown: bool) -> Reading:
        """The run's measured statistics, which are refreshed only if the screen shows them."""
        if self._reading is None:
            self._reading = Reading(run)
        elif is_shown:
            self._reading = self._reading.for_frame(
                run, lambda: self.market(run).tables(), is_idle=is_idle
            )
        return self._reading
