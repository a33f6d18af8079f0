"""Lets the dashboard watch validators that run as real processes (``--real``).

They accept faults, but can't be paused or rewound. So this subclass of ``LiveRun`` refuses every
change for which a simulation would be executed again from its start.
"""

from collections.abc import Collection
from typing import Final, Protocol

from chainsim.dashboard.model.live_run import LiveRun
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import Simulation
from chainsim.support.exit_codes import Refused
from chainsim.trace.records import Executed
from consensus.types import NodeId
from nodes.ledger.execution import Ledger
from scenarios.faults import Fault
from scenarios.tables.expect_spec import Expect


class RealNetwork(Protocol):
    """The interface that the dashboard needs from a run of real processes."""

    result: RunResult | None

    @property
    def simulation(self) -> Simulation:
        """The run's fault scheduler, checks and measurements."""
        ...

    def step(self) -> None:
        """Processes the events that are due, without blocking."""
        ...


class RealLiveRun(LiveRun):
    """A ``LiveRun`` of real processes; executes their blocks locally to display the ledger."""

    REAL = True

    def __init__(self, network: RealNetwork, own_expect: Expect | None = None) -> None:
        self._network: Final = network
        simulation = network.simulation
        super().__init__(simulation.scenario, lambda: simulation.recorder, own_expect=own_expect)
        context = simulation.context
        self._ledger: Final = Ledger(simulation.genesis, None, context.verifier, context.protocol)
        self._time_us = 0
        simulation.recorder.subscribe(Executed, self._execute)

    def _build(self) -> None:
        """Attaches to the running network, where the base class would build a simulation."""
        self.simulation = self._network.simulation
        self.recording.attach(self.simulation)
        self._follow()

    def _execute(self, record: Executed) -> None:
        """Executes the next block on the local ledger, once an honest validator has reported it."""
        is_next = record.sequence == self._ledger.height + 1
        if is_next and record.block is not None and record.node in self.simulation.context.honest:
            self._ledger.execute_block(record.sequence, self._time_us, record.block.batch)
            self._time_us = record.block.header.time_us

    def ledger(self, without: Collection[NodeId] = ()) -> Ledger:
        return self._ledger  # There is only this one, so `without` has no effect.

    def advance(self, until_us: int, deadline_ns: int) -> None:
        self._network.step()
        self.result = self._network.result

    def inject(self, fault: Fault) -> None:
        if self.simulation.world.closed:
            raise Refused("the run is over")
        if not self.simulation.can_add(fault):
            raise Refused("with --real, Byzantine faults and new keys must be in the scenario")
        super().inject(fault)

    def end_live(self, *indices: int) -> None:
        for index in indices:  # one by one, because a refusal can't take back the earlier ones
            super().end_live(index)

    def _execute_again(self, events: int | None = None) -> None:
        """Takes back the change that would need a new execution, and refuses it."""
        self._restore()
        raise Refused("with --real, a scheduled fault can't be changed")
