"""Gives access to the logs of a simulation's honest validators, and to the keys of its proofs."""

from chainsim.results.misbehaviour.evidence import Origin
from chainsim.results.misbehaviour.logs import Logs
from chainsim.runs.build import Simulation


def archive_of(simulation: Simulation) -> Logs:
    """The logs of a simulation, which keeps them from now on whatever its faults are."""
    return simulation.measurement.forks.logs.keep()


Archive = archive_of
"""The name of ``archive_of`` up to release 0.9.0."""


def origin_of(simulation: Simulation) -> Origin:
    """The chain parameters and keys needed to verify the simulation's messages as evidence."""
    return simulation.measurement.forks.logs.origin()
