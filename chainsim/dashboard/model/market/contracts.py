"""Reads the figures of a running chain's contracts, for the dashboard's market view.

A *figure* is the value of a contract's ``@figure`` method, and so comes from the user's code. The
run samples it at times of its own. A frame asks for the present value in addition, which
must neither end the run nor hold up the screen.
"""

from collections.abc import Mapping
from functools import partial
from typing import Final, NamedTuple

from chainsim.checks.contract_figure import ContractFigure
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.support.guard import EndlessLoop, Guard
from nodes.ledger.genesis import Genesis

MAX_READING_S: Final = 0.5
"""The CPU time that all figures together may take for a frame."""


class ContractReading(NamedTuple):
    """The figures by their names, ``CONTRACT.FIGURE``, or else why they can't be shown."""

    figures: Mapping[str, ContractFigure]
    problem: str = ""
    until_us: int = 0
    """The time of the last block, at which the figures' histories end."""


def count_figures(genesis: Genesis) -> int:
    """The number of figures that a chain's contracts declare."""
    if not genesis.contracts:
        return 0
    # A run without contracts must not pay for these imports.
    from nodes.ledger.contracts.program import marked_methods
    from scenarios.plan.contracts import load_programs

    programs = load_programs(genesis).values()
    return sum(len(marked_methods(program.kind, "figure")) for program in programs)


class ContractReader:
    """Reads the figures again after each block, unless they have once taken too long."""

    def __init__(self) -> None:
        self._reading = ContractReading({})
        self._key: tuple[int, int] | None = None
        self._is_too_slow = False

    def for_frame(self, run: LiveRun) -> ContractReading:
        """The figures after the newest block, or those of a finished run's summary."""
        until_us = run.model.blocks[-1].at_us if run.model.blocks else 0
        if run.result is not None:
            return ContractReading(run.result.contract_figures, "", until_us)
        key = run.executions, run.model.height
        if key != self._key and not self._is_too_slow:
            self._key, self._reading = key, self._read(run, until_us)
        return self._reading

    def _read(self, run: LiveRun, until_us: int) -> ContractReading:
        suite = run.simulation.suite
        suite.catch_up()  # This is the run's own work, so it has no limit of time.
        read = partial(suite.contract_figures, is_final=False)
        try:
            return ContractReading(Guard(max_s=MAX_READING_S).call(read), "", until_us)
        except EndlessLoop:
            self._is_too_slow = True
            problem = f"A figure takes more than {MAX_READING_S} s, so none is shown until the end."
            return ContractReading({}, problem)
