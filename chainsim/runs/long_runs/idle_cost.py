"""Warns before a run if simulating its idle time alone will take long.

Even without transactions, validators exchange heartbeats or empty blocks. The simulator normally
skips those, but can't under some settings, and a scenario with little load may then take hours. The
estimate here is a lower bound from the settings. Once the run is under way, ``forecast`` measures
its real speed.
"""

from typing import Final, NamedTuple

from chainsim.support.text.quantities import long_duration, seconds
from consensus.common.back_off import IDLE_INTERVALS
from consensus.declaring.external import command_of
from consensus.declaring.leader_timeout import leader_timeout
from consensus.declaring.lookup import is_external
from consensus.types import quorum_size
from scenarios.derived_facts import configured_fault_bound, is_long_run, protocol_declaration
from scenarios.faults.base import Fault, NodeFault
from scenarios.faults.windows import active_windows
from scenarios.market.committee import keyless_committee
from scenarios.market.genesis import cheap_keys, make_genesis
from scenarios.plan.selectors import selected_node_ids
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.values.units import HOUR_US
from scenarios.workload.steady import Steady

LONG_US: Final = 60_000_000
"""The CPU time from which a run is announced as long."""

# CPU times on the machine of docs/internals/performance.md.
BLOCK_US: Final = 200
"""The cost per validator of an empty block whose votes are not simulated."""
ROUND_US: Final = 500
"""The cost per validator of an empty block whose votes are simulated, without ``PAIR_US``."""
PAIR_US: Final = 20
"""The cost of the votes that one validator sends to one other for a block."""
HEARTBEAT_US: Final = 120
"""The cost per validator of a round of STATUS messages or heartbeats."""

HEARTBEATS_PER_TIMEOUT: Final = 3
"""An elected leader is assumed to send at least this many heartbeats in a time-out."""
FEWER_BLOCKS: Final = "raise consensus.qbft.empty_block_interval (Besu's emptyblockperiodseconds)"


class Repetition(NamedTuple):
    """Work that an idle network repeats, and that the simulator can't skip."""

    name: str
    period_us: int
    cpu_us: int
    """The CPU time of simulating it once."""
    advice: str


def long_run_warning(scenario: Scenario) -> str:
    """A warning if idle time alone takes over a minute to simulate; otherwise empty."""
    work = _empty_block_cost(scenario) or _heartbeat_cost(scenario)
    if work is None or scenario.duration // work.period_us * work.cpu_us < LONG_US:
        return ""
    end_us = _end_us(scenario)
    return _warning("the run", work, end_us - _halted_us(scenario, end_us))


def long_test_warning(scenario: Scenario, total_us: int) -> str:
    """Like ``long_run_warning``, for a test whose runs cover ``total_us`` without faults."""
    work = _empty_block_cost(scenario)
    return "" if work is None else _warning("on one core, the test", work, total_us)


def skipping_obstacle(scenario: Scenario) -> str:
    """The reason why the simulator can't skip a scenario's idle time; empty if it can."""
    from chainsim.users_protocols.external.node_class import allows_skipping

    protocol = scenario.consensus.protocol
    if command_of(protocol) is not None:
        return "the idle time of an external process (--exec) can't be skipped"
    if is_external(protocol) and not (allows_skipping(protocol) and is_long_run(scenario)):
        return (
            "the idle time of a Node is skipped only if its class declares skip_idle = True, "
            "and the duration is over an hour"
        )
    return "remove skip_idle = false to skip idle time" if scenario.skip_idle is False else ""


def _warning(subject: str, work: Repetition, length_us: int) -> str:
    """Warns of the time for repeating ``work`` during ``length_us``; empty if under a minute."""
    count = length_us // work.period_us
    if count * work.cpu_us < LONG_US:
        return ""
    minutes = count * work.cpu_us // LONG_US
    time = long_duration(minutes * LONG_US) if minutes >= 5 else f"{minutes} min"
    # The count is rounded to three significant digits.
    return (
        f"{subject} may take {time} or more, because it simulates about "
        f"{round(count, 3 - len(str(count))):,} {work.name}, one every {seconds(work.period_us)}; "
        f"{work.advice}"
    )


def _empty_block_cost(scenario: Scenario) -> Repetition | None:
    """The cost of the empty blocks that the protocol makes while idle; None if it makes none."""
    from chainsim.runs.assembly.settings import world_settings

    settings, n = world_settings(scenario), len(scenario.validators)
    if not settings.empty_block_us:
        return None
    omits_votes = settings.skip_idle and settings.has_frequent_empty_blocks
    is_cheap = omits_votes and not scenario.observers
    return Repetition(
        "empty blocks",
        settings.empty_block_us,
        n * BLOCK_US if is_cheap else n * (ROUND_US + n * PAIR_US),
        f"for fewer, {FEWER_BLOCKS}",
    )


def _heartbeat_cost(scenario: Scenario) -> Repetition | None:
    """The cost of an idle network's heartbeats; None if they are skipped or their rate unknown."""
    from chainsim.runs.assembly.settings import parameters

    protocol, shared = protocol_declaration(scenario), parameters(scenario)
    advice = skipping_obstacle(scenario)
    if not advice or (is_external(scenario.consensus.protocol) and not protocol.elects):
        return None
    cpu_us = len(scenario.validators) * HEARTBEAT_US
    if protocol.elects:
        period_us = max(1, leader_timeout(protocol, shared).length_us // HEARTBEATS_PER_TIMEOUT)
        return Repetition("rounds of heartbeats", period_us, cpu_us, advice)
    period_us = IDLE_INTERVALS * shared.status_interval_us
    return Repetition("rounds of STATUS messages", period_us, cpu_us, advice)


def _end_us(scenario: Scenario) -> int:
    """The earliest end of the run: its last transaction or timed fault."""
    keys = cheap_keys(scenario)
    genesis, end_us = make_genesis(scenario, keys), 0
    for index, workload in enumerate(scenario.workload):
        context = context_of(scenario, genesis, keys, index)
        # A steady load's end is computed, since listing its transactions could take minutes.
        if isinstance(workload, Steady) and workload.rate:
            stop_us = workload.periods(context.hours, context.real_weeks)[-1][1]
            last_us = max(workload.start, stop_us - HOUR_US // workload.rate)
        else:
            last_us = max((step.at_us for step in workload.submissions(context)), default=0)
        end_us = max(end_us, last_us)
    for fault in scenario.faults:
        for window in () if fault.when else active_windows(fault, scenario.duration):
            end_us = max(end_us, window.until_us or window.from_us)
    return min(end_us, scenario.duration)


def _halted_us(scenario: Scenario, end_us: int) -> int:
    """An upper bound on the time before ``end_us`` in which faults halt the network, by leaving no
    quorum or no leader. That time is left out of the estimate, so that it stays a lower bound."""
    outages = [fault for fault in scenario.faults if fault.is_outage() and not fault.when]
    n = len(scenario.validators)
    tolerated = n - quorum_size(n, configured_fault_bound(scenario))
    stopped = {node for fault in outages for node in _targets(scenario, fault)}
    # A target that is known only during the run may be any of the leaders.
    unknown = stopped.difference(validator.id for validator in scenario.validators)
    spared_leaders = set(keyless_committee(scenario).leaders) - stopped
    may_lack_leader = scenario.consensus.leaders and len(spared_leaders) <= len(unknown)
    if len(stopped) <= tolerated and not may_lack_leader:
        return 0
    spans = (window for fault in outages for window in active_windows(fault, end_us))
    total_us = sum(min(span.until_us or end_us, end_us) - span.from_us for span in spans)
    return min(total_us, end_us)


def _targets(scenario: Scenario, fault: Fault) -> list[str]:
    """The validators that an outage may stop; all of them if that is known only during the run."""
    everybody = [validator.id for validator in scenario.validators]
    if not isinstance(fault, NodeFault) or not fault.selectors():
        return everybody
    if fault.selectors() in (("primary",), ("random:1",)):
        # A placeholder for one validator that is not known yet.
        return [f"one at {fault.at}"]
    selections = (selected_node_ids(scenario, selector) for selector in fault.selectors())
    return [node for nodes in selections for node in (everybody if nodes is None else nodes)]
