"""Says whom each censoring fault aims at, and when its censorship ended.

A censor stays Byzantine for as long as its fault lasts, but it keeps requests out of the blocks
only while it leads, or has enough accomplices, or is the node through which its victim sends.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

from chainsim.dashboard.model.live_run import LiveRun
from chainsim.results.history.run_history import History
from chainsim.results.history.service.censors import KeptOut
from chainsim.results.values.nodes import FaultLine
from chainsim.results.values.spans import NEVER_US
from scenarios.faults.byzantine import ByzantineFault


class Censorship(NamedTuple):
    """The latest period of a fault whose only attack is to ignore certain requests."""

    nodes: tuple[str, ...]
    parties: tuple[str, ...]
    types: tuple[str, ...]
    """The types of transaction that it ignores, whoever sends them."""
    from_us: int
    until_us: int | None
    """When the censors lost the lead; None if they may still keep requests out."""


def censorships(run: LiveRun, kept_out: Sequence[KeptOut]) -> dict[int, Censorship]:
    """The censorships that have begun, by the index of their fault."""
    history, found = run.model.history, {}
    censoring = {node for request in kept_out for node in request.by}
    for line in history.faults:
        if line.kind != "byzantine":
            continue
        fault = run.scenario.faults[line.index]
        if isinstance(fault, ByzantineFault) and fault.behaviour == "censor":
            client = run.simulation.measurement.service.censors.victims.get(line.index)
            parties = (run.simulation.context.clients[client],) if client else fault.clients
            until_us = _lead_lost_us(history, line) if censoring.isdisjoint(line.nodes) else None
            found[line.index] = Censorship(
                line.nodes, parties, fault.transactions, line.from_us, until_us
            )
    return found


def _lead_lost_us(history: History, line: FaultLine) -> int | None:
    """When the nodes of a fault last lost the lead while the fault lasted. None if they lead now,
    or if the lead rotates with each block and so returns to them."""
    if history.protocol.rounds or history.leads[-1].node in line.nodes:
        return None
    for successor, lead in pairwise(reversed(history.leads)):
        if lead.node in line.nodes:
            is_in_fault = line.from_us < successor.at_us < (line.until_us or NEVER_US)
            return successor.at_us if is_in_fault else None
    return None
