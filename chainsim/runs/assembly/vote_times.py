"""Estimates the time of a vote from a scenario's links and disks, and warns of short time-outs."""

from chainsim.simulation.latency import QUANTILES, model_of
from chainsim.support.text.quantities import seconds
from consensus.declaring.leader_timeout import leader_timeout
from consensus.parameters import Parameters
from consensus.types import quorum_size
from scenarios.derived_facts import configured_fault_bound, protocol_declaration
from scenarios.schema import Scenario
from scenarios.tables.settings import settings_of


def quorum_round_trip_us(scenario: Scenario) -> int:
    """The median round trip from the worst-placed validator to its nearest quorum, without faults.
    A leader needs this time to collect votes."""
    model = model_of(scenario.network.latency)
    cities = [validator.city for validator in scenario.validators]
    one_way_us = {
        (a, b): model.between(a, b, scenario.network.jitter).delay_us(QUANTILES // 2)
        for a in set(cities)
        for b in set(cities)
    }

    def round_trip_us(index: int, city: str) -> int:
        others = cities[:index] + cities[index + 1 :]
        return _quorum_time_us(
            scenario, [0, *(one_way_us[city, b] + one_way_us[b, city] for b in others)]
        )

    return max(round_trip_us(index, city) for index, city in enumerate(cities))


def timeout_warning(scenario: Scenario) -> str:
    """A warning if links or disks are too slow for the leader's time-out; otherwise empty."""
    timeout = leader_timeout(
        protocol_declaration(scenario), settings_of(Parameters, scenario.consensus)
    )
    own_us = (validator.disk.fsync if validator.disk else None for validator in scenario.validators)
    fsync_us = _quorum_time_us(
        scenario, [scenario.disk.fsync if us is None else us for us in own_us]
    )
    round_trip_us = quorum_round_trip_us(scenario)
    if not timeout.outlasted_by(round_trip_us, fsync_us):
        return ""
    return (
        f"validators give up on a leader after {seconds(timeout.length_us)}, but a vote takes a "
        f"round trip of up to {seconds(round_trip_us)} and two fsyncs of {seconds(fsync_us)}; "
        f"raise {timeout.setting}"
    )


def _quorum_time_us(scenario: Scenario, times_us: list[int]) -> int:
    """The time by which a quorum of validators has finished, given each one's finishing time."""
    return sorted(times_us)[quorum_size(len(times_us), configured_fault_bound(scenario)) - 1]
