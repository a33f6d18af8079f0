"""Which clocks are beyond the drift bound, compared with each other.

A committee whose clocks are all wrong by the same amount agrees on the time, and works. Several
small errors of one clock add up.
"""

from __future__ import annotations

from consensus.protocol import CLOCK_DRIFT_US
from scenarios.faults import Fault
from scenarios.faults.clock import Drift, Jump, Skew
from scenarios.faults.primitives import Pace, Step
from scenarios.rng import PPM
from scenarios.schema import Scenario, ledger_nodes, selected
from scenarios.syntax.conversion import entries, whole


def is_foreseen(fault: Fault) -> bool:
    """Whether a fault is a clock error whose targets and timing are known before the run."""
    return (
        isinstance(fault, Skew | Drift | Jump)
        and fault.when is None
        and fault.every is None
        and not any(name == "primary" or name.startswith("random:") for name in fault.selectors())
    )


def clocks_apart(scenario: Scenario) -> tuple[str, ...]:
    """The nodes whose scheduled clock errors put them beyond the drift bound from the majority.

    An error shared by all clocks is harmless; several errors of one clock add up.
    """
    faults = [
        fault
        for _, fault in entries("faults", scenario.faults, Fault)
        if whole(fault) and is_foreseen(fault)
    ]
    if not faults or not whole(scenario.duration):
        return ()
    nodes = ledger_nodes(scenario)
    spans = [(_begins_us(fault), _ends_us(fault, scenario.duration), fault) for fault in faults]
    moments = {at_us for begins, ends, _ in spans for at_us in (begins, ends)}
    found: dict[str, None] = {}
    for at_us in sorted(moments):
        errors = {node.id: 0 for node in nodes}
        for begins_us, ends_us, fault in spans:
            if begins_us <= at_us <= ends_us:
                error_us = _error_us(fault, at_us - begins_us)
                for selector in fault.selectors():
                    for node in selected(scenario, selector) or ():
                        errors[node] += error_us
        found.update(dict.fromkeys(_apart(errors)))
    return tuple(found)


def _apart(errors: dict[str, int]) -> list[str]:
    """The nodes beyond the drift bound from the clock that most agree with (ties: least error)."""

    def agree(clock_us: int) -> int:
        return sum(abs(error_us - clock_us) <= CLOCK_DRIFT_US for error_us in errors.values())

    middle_us = max(sorted({0, *errors.values()}, key=abs), key=agree, default=0)
    return [id_ for id_, error_us in errors.items() if abs(error_us - middle_us) > CLOCK_DRIFT_US]


def _begins_us(fault: Fault) -> int:
    return fault.begins_us() or 0


def _ends_us(fault: Fault, duration_us: int) -> int:
    length_us = fault.length_us()
    if length_us is not None:
        return _begins_us(fault) + length_us
    return duration_us if fault.until is None else fault.until


def _error_us(fault: Fault, elapsed_us: int) -> int:
    return sum(
        primitive.by_us
        if isinstance(primitive, Step)
        else elapsed_us * (primitive.rate_ppm - PPM) // PPM
        for primitive in fault.primitives()
        if isinstance(primitive, Step | Pace)
    )
