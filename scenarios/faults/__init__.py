"""The catalogue of faults that a scenario can inject.

To add a fault:

1. Write a subclass of ``Fault`` with ``tag="KIND"`` in the module for its family, such as
   ``network``, and add it to that module's ``FAMILY``. Give it a line in ``EXAMPLES`` in
   ``scenarios.loading.reading.fault_line``. If it affects a run before its own start time, say
   so in ``chainsim.runs.paired_runs.branching``. ``STEADY`` lets the simulator skip idle time while
   the fault is active; set it only if the fault doesn't count or collect messages, or make random
   choices, on an idle network.
2. Let ``primitives()`` return the basic actions that the simulator performs for it. If none fits,
   add one to ``primitives``, carry it out in ``chainsim.simulation.faults``, and count its effects
   in the fault's ``Touched`` counters. If its settings say how bad it is, state that in
   ``effects()``, from which all screens describe it.
3. For the random search, add a function that generates the fault to ``DRAWERS`` in
   ``chainsim.explore.generate.faults.single_faults``, or a reason for none to ``NO_DRAWER``.
   Clock faults go into ``rare_faults``, and changes of validators into ``reconfiguration``. A new
   generator changes the faults that each seed produces.
4. Add a row to ``DISTURBANCES`` in ``tests/simulation/faults/disturbances.py``, and an invalid
   example to ``tests/wrong_scenarios/faults.toml``. If it can leave a validator alone in a view
   change, add it to ``ALONE`` in ``test_faults_heal.py``.
"""

from typing import Final

from scenarios.faults import (
    byzantine,
    client,
    clock,
    disk,
    membership,
    network,
    outsider,
    process,
    send_message,
    stage,
)
from scenarios.faults.base import Fault, NodeFault, When, index_by_kind

__all__ = ["FAULTS", "Fault", "NodeFault", "When", "fault_class"]

FAULTS: Final = index_by_kind(
    process.FAMILY,
    network.FAMILY,
    stage.FAMILY,
    disk.FAMILY,
    clock.FAMILY,
    membership.FAMILY,
    client.FAMILY,
    outsider.FAMILY,
    byzantine.FAMILY,
    send_message.FAMILY,
)
"""The fault class for each ``kind`` in ``[[faults]]``."""


def fault_class(kind: str) -> type[Fault]:
    """The class of the fault ``kind``; the base ``Fault`` if an old run names a removed kind."""
    return FAULTS.get(kind, Fault)
