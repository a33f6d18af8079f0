"""Warns if an outage will make a scenario's cash transfers settle in a random order.

Transfers pile up during an outage. From version 4 of the scenario format (``schema = 4``), they
then settle in their planned order. In older files they race, so chance decides who runs short.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from consensus.types import quorum_size
from scenarios.derived_facts import configured_fault_bound
from scenarios.faults import Fault
from scenarios.faults.network import Partition
from scenarios.market.committee import keyless_committee
from scenarios.places.cities import client_cities
from scenarios.plan.attackers import client_targets
from scenarios.plan.context import cheap_context
from scenarios.plan.selectors import selected_node_ids
from scenarios.schema import Scenario
from scenarios.values.units import CLOCK_DAY_US
from scenarios.workload.transfers import Transfers

MIN_OUTAGE_US: Final = 60_000_000
"""A shorter outage tests a failover rather than a market, and gets no warning."""


def backlog_warnings(scenario: Scenario) -> Iterator[str]:
    """Warn once if an outage holds up the transfers of several payers. Scenarios with compressed
    days (shorter than 24 hours) get no warning."""
    if scenario.meanings.ordered_transfers or scenario.ordered is False:
        return
    outages = [fault for fault in scenario.faults if fault.OUTAGE]
    if scenario.calendar.day != CLOCK_DAY_US or not outages:
        return
    context = cheap_context(scenario)
    for index, load in enumerate(scenario.workload):
        if not isinstance(load, Transfers) or load.ordering(context) != "none":
            continue
        if load.ordered is False:  # The user has asked for the race.
            continue
        payers = {account.owner for account in load.accounts(context.genesis)}
        for fault in outages:
            from_us = fault.at or 0
            until_us = fault.until or from_us + (fault.length_us() or scenario.duration)
            if until_us - from_us < MIN_OUTAGE_US or until_us >= scenario.duration:
                continue
            during = replace(load, start=max(load.start, from_us), stop=min(load.stop, until_us))
            count = during.steady_count(context.hours, context.real_weeks)
            if count > 1 and len(_held_up_payers(scenario, fault, payers)) > 1:
                yield (
                    f"workload[{index}]: after an outage, its transfers settle in the order in "
                    "which the payers reconnect, so failed payments and the need for liquidity "
                    "depend on chance; set schema = 4 to keep the planned order"
                )
                return


def _held_up_payers(scenario: Scenario, fault: Fault, payers: set[str]) -> set[str]:
    """The payers that an outage may leave without service."""
    names = fault.selectors()
    running = {node.id for node in scenario.validators}
    quorum = quorum_size(len(running), configured_fault_bound(scenario))
    for name in names:
        running.difference_update(selected_node_ids(scenario, name) or ())
    has_leader = not running.isdisjoint(keyless_committee(scenario).leaders)
    # Without a quorum or a leader, or in a partition, any payer may be affected. Otherwise only
    # those whose own clients the fault hits.
    if len(running) < quorum or not has_leader or isinstance(fault, Partition):
        return payers
    cities = client_cities(scenario)
    return payers & {
        party
        for client, party in client_targets(scenario).items()
        if client in names or f"city:{cities[party]}" in names
    }
