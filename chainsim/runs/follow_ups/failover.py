"""Estimates a network's yearly downtime, by simulating how long it takes to replace a leader.

For each way in which leaders can fail, a small *probe* scenario sends steady requests and crashes
the leader. The longest gap between results is the failover time. The probe keeps the scenario's
protocol, settings, network and hardware, and replaces its genesis, workload and faults.

A *unit* is something that fails as a whole, such as a city, with all its validators. An *entry
node* is a node through which some parties must send, so that they also depend on its uptime.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.results.figures.downtime.leaderless import all_leaders_up_hours, leaderless_hours
from chainsim.results.figures.downtime.leaders import LeaderFailure, leader_failures
from chainsim.results.figures.downtime.model import failure_units_of
from chainsim.results.figures.downtime.yearly import (
    Downtime,
    EntryDowntime,
    Failover,
    downtime,
    entry_downtime,
    no_quorum,
    standbys_of,
    within_hours,
)
from chainsim.results.figures.validators.coalitions import leaders_among, to_halt
from chainsim.runs.assembly.setup import Setup
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import OnProgress
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Final as Result
from chainsim.trace.records import Reached
from consensus.declaration import LEADER_ELECTED
from consensus.declaring.lookup import declaration_of
from nodes.ledger.memo import ExecutionMemo, Memo
from scenarios import loader
from scenarios.derived_facts import conduct, configured_fault_bound, full_observers
from scenarios.faults.process import Crash
from scenarios.places.sites import NEAREST, entry_nodes
from scenarios.plan.openings import business_year, hours_of, planned_days
from scenarios.schema import Scenario, Validator
from scenarios.tables.genesis_spec import AccountSpec, GenesisSpec, PartySpec
from scenarios.tables.reliability_spec import Reliability
from scenarios.values.units import HOUR_US
from scenarios.workload.transfers import Transfers

MAX_VALIDATORS: Final = 128
MAX_MESSAGES: Final = 500_000
"""The limit on the messages of all failover simulations for one validator set."""
REQUESTS: Final = 300
"""The number of requests that a failover simulation sends."""
REQUESTS_PER_TIMEOUT: Final = 10
FIRST_ELECTION: Final = 10
"""The number of time-outs that a failover simulation allows for the first election."""
CLIENT: Final = "failover-probe"


class Gap(NamedTuple):
    """The longest time without client results in one simulated leader failure."""

    us: int
    ended: bool
    """Whether results resumed under a new leader; if not, ``us`` is a lower bound."""
    messages: int


def yearly_downtime(
    scenario: Scenario,
    members: Sequence[Validator],
    reliability: Reliability,
    progress: OnProgress = None,
) -> Downtime:
    """The expected downtime of ``members`` under the scenario's protocol and settings."""
    ids = [member.id for member in members]
    units = failure_units_of(members, reliability)
    protocol = declaration_of(scenario.consensus.protocol)
    rotating, bound = protocol.rounds, configured_fault_bound(scenario)
    halt, elected = to_halt(len(ids), bound), _has_elected_leaders(scenario)
    leaders = leaders_among(scenario, ids)
    failures = leader_failures(leaders, units, halt, rotating=rotating, elected=elected)
    gaps, problem = _measure_failover_gaps(scenario, members, failures, progress)
    failovers = [
        Failover(
            leaders_in_a_row=failure.in_a_row,
            per_year=failure.per_year,
            failed_kind=failure.unit.kind,
            failed_name=failure.unit.name,
            gap_us=gap.us if gap else None,
            lower_bound=gap is not None and not gap.ended,
        )
        for failure, gap in zip(failures, gaps or [None] * len(failures), strict=True)
    ]
    standbys = standbys_of(members)
    quorum = no_quorum(ids, units, scenario.seed, bound, standbys)
    no_leader = leaderless_hours(ids, leaders, units, halt, standbys)
    rules = conduct(scenario)
    # After an outage, validators are in different rounds. If they can't jump to the others' round,
    # they must *climb* there, one time-out at a time. ``problem`` says what the estimate leaves
    # out.
    climbs = not rules.joins_early
    if climbs and rules.max_timeout_us is not None:
        problem = problem or "with max_round_timeout, rounds may never meet after a quorum loss"
    if not climbs and not rules.resends:
        problem = problem or "without resend, the wait for a round after a quorum loss is left out"
    if climbs and no_leader:
        problem = problem or "the wait for a round after the return of a leader is left out"
    total = downtime(
        units,
        quorum,
        failovers,
        problem,
        rotating=rotating,
        climbs=climbs,
        standbys=standbys,
        no_leader_hours=no_leader,
        fully_led_hours=all_leaders_up_hours(ids, leaders, units, halt, standbys),
    )
    total = replace(total, entry_nodes=_entry_downtimes(scenario, members, reliability) or UNSET)
    if (hours := hours_of(scenario)) is None:
        return total
    first, closed, _ = planned_days(scenario)
    days = business_year(first, closed)[1]
    return within_hours(total, hours.text, hours.clock_us / HOUR_US, days)


def _entry_downtimes(
    scenario: Scenario, members: Sequence[Validator], reliability: Reliability
) -> tuple[EntryDowntime, ...]:
    """The downtime of each set of entry nodes in the scenario, the longest first."""
    routes = entry_nodes(scenario)
    parties: dict[frozenset[str], list[str]] = {}
    for party, via in routes.own.items():
        if via:
            parties.setdefault(frozenset(via), []).append(party)
    # With via = "nearest", a client can use any node, so its entry nodes add no downtime.
    if routes.default and scenario.clients and scenario.clients.via != NEAREST:
        parties[frozenset(routes.default)] = []
    nodes = (*members, *full_observers(scenario))
    downtimes = [
        entry_downtime(
            [node for node in nodes if node.id in via], tuple(ids), reliability, scenario.seed
        )
        for via, ids in parties.items()
    ]
    return tuple(sorted(downtimes, key=lambda entry: -entry.hours_per_year))


def _has_elected_leaders(scenario: Scenario) -> bool:
    """Whether leaders are elected, as in Raft, so that their order can't be predicted."""
    protocol = declaration_of(scenario.consensus.protocol)
    return protocol.elects and protocol.fault_model == "crash"


@gc_disabled()  # or each probe would scan the last one; MAX_MESSAGES bounds their memory
def _measure_failover_gaps(
    scenario: Scenario,
    members: Sequence[Validator],
    failures: Sequence[LeaderFailure],
    progress: OnProgress,
) -> tuple[Sequence[Gap | None], str]:
    """Simulates each leader failure; returns the outages, and the reason if any is unknown."""
    if failures and len(members) > MAX_VALIDATORS:
        return [], f"failovers are simulated for at most {MAX_VALIDATORS} validators"
    gaps: list[Gap] = []
    for failure in failures:
        try:
            probe = probe_scenario(scenario, members, failure)
        except loader.ScenarioErrors as errors:
            first = errors.errors[0]
            where = f"{first.path}: " if first.path.startswith("consensus") else ""
            return [], f"this validator set can't be simulated: {where}{first.message}"
        messages_left = MAX_MESSAGES - sum(earlier.messages for earlier in gaps)
        gap = measure_failover_gap(probe, messages_left, progress)
        if not gap.ended:
            # The remaining failures have more dead leaders in a row, so they take at least as long.
            least = gap._replace(us=max(known.us for known in (*gaps, gap)))
            rest = [least] * (len(failures) - len(gaps))
            return gaps + rest, "the simulation reached its limit before results resumed"
        gaps.append(gap)
    return gaps, ""


def probe_scenario(
    scenario: Scenario, members: Sequence[Validator], failure: LeaderFailure
) -> Scenario:
    """Builds a scenario of steady load in which ``failure`` occurs. Raises ``ScenarioErrors``."""
    settings = scenario.consensus
    if settings.qbft is not None:  # Empty blocks would rotate the leader before the load begins.
        settings = replace(settings, qbft=replace(settings.qbft, empty_block_interval=None))
    interval_us = max(settings.block_interval, settings.request_timeout // REQUESTS_PER_TIMEOUT)
    rate = max(1, HOUR_US // interval_us)
    interval_us = HOUR_US // rate
    start_us, victims = 1_000_000, failure.unit.validators
    if _has_elected_leaders(scenario):
        timeout_us = max(settings.request_timeout, settings.view_change_timeout)
        start_us, victims = start_us + FIRST_ELECTION * timeout_us, ("primary",)
    stop_us = start_us + REQUESTS * interval_us
    # The crash comes between the first two requests, so rotate the leaders until the failing one is
    # in charge of the second. If each block has a new leader (``rounds``), it must be second.
    leaders = leaders_among(scenario, (member.id for member in members))
    first = leaders.index(failure.leader) - declaration_of(settings.protocol).rounds
    if settings.leaders:
        settings = replace(settings, leaders=(*leaders[first:], *leaders[:first]))
    else:
        members = (*members[first:], *members[:first])
    crash_us = start_us + interval_us
    city = next(member.city for member in members if member.id not in failure.unit.validators)
    accounts = tuple(
        AccountSpec(id=f"{CLIENT}/{name}", owner=CLIENT, balance=("1000000.00 PKR",))
        for name in "ab"
    )
    probe = Scenario(
        name=scenario.name,
        seed=scenario.seed,
        # Leave room for twelve doublings of the time-out; the probe stops once results resume.
        duration=stop_us + (max(settings.request_timeout, settings.view_change_timeout) << 12),
        consensus=replace(settings, signatures="fast"),
        network=scenario.network,
        cpu=scenario.cpu,
        disk=scenario.disk,
        # The yearly figures are those of the network, and not of any entry node.
        clients=scenario.clients and replace(scenario.clients, via=None),
        validators=tuple(replace(member, standby=None) for member in members),
        genesis=GenesisSpec(
            include="none",
            parties=(PartySpec(id=CLIENT, role="dealer", city=city),),
            accounts=accounts,
        ),
        workload=(Transfers(rate=rate, start=start_us, stop=stop_us, arrivals="even"),),
        faults=(Crash(nodes=victims, at=crash_us),),
    )
    return loader.load_text(loader.resolved_toml(probe))


class _FailoverProbe(Setup):
    """A simulation without checks, for timing a leader failure; validators share execution."""

    def __init__(self, scenario: Scenario, recorder: Recorder) -> None:
        self._memo: Final = ExecutionMemo()
        super().__init__(scenario, recorder)
        self.world.add_faults(scenario.faults)
        for submission in self.plan:
            client = self.nodes.client_of(submission.party)
            self.world.submit(submission.at_us, client, submission.operation)

    def _memo_of(self, id_: str) -> Memo:
        return self._memo


def measure_failover_gap(probe: Scenario, max_messages: int, progress: OnProgress) -> Gap:
    """Simulates a leader failure; returns the longest time in which clients got no results."""
    crash_us = probe.faults[0].at or 0
    results: list[int] = []
    replaced: list[int] = []
    is_elected = _has_elected_leaders(probe)

    def on_milestone(record: Reached) -> None:
        decides = record.event == "committed" and record.view > 0
        if (record.event == LEADER_ELECTED if is_elected else decides) and record.at_us > crash_us:
            replaced.append(record.at_us)

    def resumed() -> bool:
        return bool(replaced and results) and results[-1] > replaced[0]

    recorder = Recorder()
    recorder.subscribe(Result, lambda record: results.append(record.at_us))
    recorder.subscribe(Reached, on_milestone)
    setup = _FailoverProbe(probe, recorder)
    world = setup.world
    world.enable_look_ahead()

    def finished() -> bool:
        return resumed() or len(results) >= REQUESTS or world.traffic()[0] > max_messages

    try:
        world.run(probe.duration, stop=finished, progress=progress)
    finally:
        setup.release_child()
    ended = resumed() or len(results) >= REQUESTS
    # Results that were in flight at the crash may arrive after it.
    times = [max((at for at in results if at <= crash_us), default=crash_us)]
    times += [at for at in results if at > crash_us]
    if not ended:
        times.append(max(times[-1], world.now_us))
    longest_us = max((later - earlier for earlier, later in pairwise(times)), default=0)
    gap = Gap(longest_us, ended, world.traffic()[0])
    world.discard()
    return gap
