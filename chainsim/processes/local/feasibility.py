"""Decides which parts of a scenario ``run --real`` can run as real processes.

Some faults need the simulator's control over disks, message order or a node's internals. They are
``lost-fsync``, ``stage``, ``priorities``, ``change-view``, ``fire-timer``, ``diverge``,
``outsider``, ``send-message``, and ``mangle`` with ``nth``, ``picks``, ``hold`` or
``hold_until``. Making the current ``primary`` Byzantine during the run needs a simulation too.
``chainsim show`` lists such faults.

Real processes, including deployed ones, also can't route clients through entry nodes (``via``), or
restart a node at a standby site.
"""

from typing import Final

import msgspec

from chainsim.support.exit_codes import Refused
from scenarios.derived_facts import SIMULATED_CONTRACTS, own_values, real_node_quorum_error
from scenarios.faults import Fault
from scenarios.loading.cross_field_rules.fault_budget import is_planned_clock_fault
from scenarios.places.sites import site_obstacle
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped
from scenarios.tables.expect_spec import Expect

MAX_VALIDATORS: Final = 32
"""Each validator is a process of about 60 MB, and all share one machine's cores."""
MAX_NAMED: Final = 8
"""The maximum number of ignored settings that a note lists by name."""
FAULT_FREE_EVENTS: Final = (
    "block",
    "checkpoint",
    "pre-prepare-accepted",
    "prepared",
    "committed",
    "checkpoint-stable",
)
"""The protocol events that occur even without faults. If faults are skipped, ``expect.sometimes``
(the events that must occur at least once) is reduced to these."""


class Impossible(Refused):
    """Real processes can't run the scenario; the message says why."""


def refuse_contracts(scenario: Scenario) -> None:
    """Raises ``Impossible`` if the scenario has contracts, which real nodes don't run."""
    if scenario.contracts:
        names = ", ".join(f"contracts.{id_}" for id_ in scenario.contracts)
        raise Impossible(f"{names}: {SIMULATED_CONTRACTS}")


def possible(scenario: Scenario, *, skip_faults: bool) -> Scenario:
    """Adapts a scenario to real processes, with real signatures. Simulation-only faults raise
    ``Impossible``, or are removed if ``skip_faults`` is set."""
    if obstacle := site_obstacle(scenario) or real_node_quorum_error(scenario):
        raise Impossible(obstacle)
    refuse_contracts(scenario)
    if scenario.expect.specification:
        raise Impossible("expect.specification needs a simulation: remove it, or leave out --real")
    consensus = msgspec.structs.replace(scenario.consensus, signatures="ed25519")
    scenario = msgspec.structs.replace(scenario, consensus=consensus)
    count = len(all_ledger_nodes(scenario))
    if count > MAX_VALIDATORS:
        raise Impossible(
            f"{count} validators are too many for one machine: --real runs at most "
            f"{MAX_VALIDATORS}. chainsim deploy spreads a network over several."
        )
    left_out = simulated_only(scenario)
    if not left_out:
        return scenario
    if not skip_faults:
        raise Impossible(
            f'"{scenario.name}" has faults that need a simulation: '
            f"{'; '.join(left_out)}. --skip-faults omits them and the related expectations."
        )
    kept = tuple(fault for fault in scenario.faults if not _unsupported_reason(fault))
    return msgspec.structs.replace(
        scenario, faults=kept, expect=_without_fault_expectations(scenario.expect, kept)
    )


def simulated_only(scenario: Scenario) -> tuple[str, ...]:
    """Describes each fault that can't happen to real processes, with the reason."""
    return tuple(
        f"faults[{index}], {fault.kind} ({why})"
        for index, fault in enumerate(scenario.faults)
        if (why := _unsupported_reason(fault))
    )


def ignored_hardware_note(scenario: Scenario, *, models_links: bool) -> str:
    """Returns a note on the scenario's hardware settings that real nodes ignore; empty if none.
    ``models_links`` says that the run simulates its links, so bandwidths do apply."""
    paths = ["cpu.cores"] if scenario.cpu.cores else []
    paths += ["network.downlink"] if scenario.network.downlink else []
    paths += (path for path, _, _ in own_values(scenario))
    if models_links:
        paths = [path for path in paths if not path.endswith(("bandwidth", "downlink"))]
    named = join_capped(paths, MAX_NAMED)
    return f"Ignored, because real nodes use their own hardware: {named}." if paths else ""


def _unsupported_reason(fault: Fault) -> str:
    """Explains why a fault needs a simulation; empty if it works with real processes."""
    # The checks must know all Byzantine nodes before the run, but only the leader at time 0 is
    # known then. ``is_planned_clock_fault`` exempts clock errors whose targets and timing are
    # fixed.
    is_unforeseen = "primary" in fault.selectors() and fault.begins_us() != 0
    if fault.makes_hostile() and is_unforeseen and not is_planned_clock_fault(fault):
        return 'checks must know the Byzantine nodes in advance: name a validator, not "primary"'
    return next(filter(None, (part.simulated_only() for part in fault.primitives())), "")


def _without_fault_expectations(expect: Expect, kept: tuple[Fault, ...]) -> Expect:
    """Drops the expectations that depend on skipped faults; the faults in ``kept`` still run."""
    safety, liveness = expect.safety, expect.liveness
    if safety == "violated":
        safety = "ignore" if any(fault.makes_hostile() for fault in kept) else "holds"
    if liveness == "stalls":
        liveness = "ignore" if kept else "recovers"
    sometimes = tuple(name for name in expect.sometimes if name in FAULT_FREE_EVENTS)
    return msgspec.structs.replace(
        expect, safety=safety, liveness=liveness, sometimes=sometimes, culprits=None
    )
