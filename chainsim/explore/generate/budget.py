"""Keeps randomly drawn faults within what a correct protocol must survive: the *fault budget*.

A search adds its faults to a *base* scenario, which may have faults of its own. With both together,
three invariants must hold in every validator set that a run can reach:

- at most f validators are Byzantine (``Fault.makes_hostile``, or a clock beyond the drift bound) or
  forget their votes in a restart, or diverge (compute a wrong state);
- the validators that are neither Byzantine nor permanently unavailable form a quorum;
- at least one validator in that quorum may be leader (``consensus.leaders`` and the verb
  ``configure`` can restrict this).

Drawn faults change the timing of a run, so the count is for the worst case. A fault names its
targets by *selectors*, of which ``primary`` and ``random:N`` are resolved only during the run; they
are assumed to select validators that no other fault hits. Any membership change may be delayed or
refused.

A base may exceed the budget by itself. Then drawn faults must not make it worse, and if it may lose
its quorum or all its leaders, only safety is required.
"""

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from consensus.types import max_byzantine, max_faulty, quorum_size
from nodes.ledger.governance.validators import FEWEST
from nodes.ledger.transactions import LicenceSet, ValidatorUpdate
from scenarios.derived_facts import ledger_nodes, protocol_declaration
from scenarios.faults import Fault
from scenarios.faults.base import LineFault, NodeFault
from scenarios.faults.clock import CLOCK_FAULTS
from scenarios.faults.membership import LASTING
from scenarios.faults.network import Partition
from scenarios.faults.primitives import EVERYBODY
from scenarios.faults.process import Diverge
from scenarios.faults.windows import active_windows
from scenarios.loading.cross_field_rules.fault_budget import (
    clocks_apart,
    forgets_votes,
    is_planned_clock_fault,
)
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.market.committee import listed_leaders
from scenarios.plan.attackers import client_targets
from scenarios.plan.seats import planned_register, planned_retunings
from scenarios.plan.selectors import selected_node_ids
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.values.client_ids import client_id
from scenarios.workload.script import Script


class CantDraw(Exception):
    """No random faults can be generated for a base scenario; the message gives the reason."""


class Usage:
    """Counts the validators that a scenario's faults may, at worst, make Byzantine or disable."""

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self._model = protocol_declaration(scenario).fault_bound
        self._members = {validator.id for validator in scenario.validators}
        changes = list(_membership_changes(scenario))
        self.joining = {node for change, node, _ in changes if change == "add"} - self._members
        self._voters = self._members | self.joining
        self.leaving = {node for change, node, _ in changes if change == "remove"} & self._voters
        self.unresolved: set[str] = set()
        """Placeholders, such as "?0", for validators that are selected during the run."""
        self.byzantine = set(clocks_apart(scenario)) & self._voters
        self.faulty = set(self.byzantine)
        """Validators that are Byzantine or permanently unavailable."""
        self.causes: list[Fault] = []
        """The faults that make validators faulty."""
        for fault in scenario.faults:
            # ``is_planned_clock_fault`` marks the clock errors that ``clocks_apart`` has counted
            # above.
            if (fault.makes_hostile() and not is_planned_clock_fault(fault)) or isinstance(
                fault, Diverge
            ):
                hit = self._targets_of(fault.selectors(), fault)
                self.byzantine |= hit
            else:
                hit = self._unavailable_nodes(fault)
            if hit:
                self.faulty |= hit
                self.causes.append(fault)
            if forgets_votes(scenario, fault) and not fault.makes_hostile():
                self.byzantine |= self._targets_of(fault.selectors() or (EVERYBODY,), fault)

    @property
    def safety_margin(self) -> int:
        """The number of additional Byzantine validators that safety tolerates."""
        sets = self._worst_sets(self.byzantine)
        return min(max_byzantine(n, self._model) - count for n, count in sets)

    @property
    def quorum_margin(self) -> int:
        """The number of additional faulty validators that leaves an honest quorum."""
        sets = self._worst_sets(self.faulty)
        return min(n - quorum_size(n, self._model) - count for n, count in sets)

    @property
    def keeps_leader(self) -> bool:
        """Whether the first list of leaders and each planned one keeps a leader."""
        planned = (change.sent.leaders or () for change in planned_retunings(self._scenario))
        return all(map(self.keeps_leader_in, (listed_leaders(self._scenario), *planned)))

    def keeps_leader_in(self, leaders: Iterable[str]) -> bool:
        """Whether every reachable validator set keeps an honest, running one of ``leaders``. A set
        without any of them is no problem, because then all members may lead."""
        listed = self._voters.intersection(leaders)
        unnamed = len(self.faulty & self.unresolved)
        if permanent := (listed & self._members) - self.leaving:
            return len(permanent - self.faulty) > unnamed
        # All listed validators join or leave, so any of them may be the only leader for a time.
        return not listed or (not unnamed and listed.isdisjoint(self.faulty))

    @property
    def keeps_progress(self) -> bool:
        """Whether the faults are certain to leave an honest quorum with a leader."""
        return self.quorum_margin >= 0 and self.keeps_leader

    def revives(self, fault: Fault) -> bool:
        """Whether a fault may restart an honest validator whose protocol keeps nothing on disk. It
        would forget its votes, which such a protocol need not survive."""
        if not fault.REBOOTS or protocol_declaration(self._scenario).has_disk:
            return False
        if fault.exceeds_crash_model() or _is_permanent_outage(fault):
            return False
        return bool(self._targets_of(fault.selectors() or (EVERYBODY,), fault))

    def strands(self, fault: Fault, clients: Iterable[str]) -> bool:
        """Whether a fault may permanently stop one of ``clients`` or cut it off from the quorum."""
        if not _is_permanent_outage(fault):
            return False
        hit = set(fault.selectors())
        if isinstance(fault, Partition):  # an operator's client stays with its validator
            minority = self._unavailable_nodes(fault)
            hosts = self._voters if minority & self.unresolved else minority
            hit |= {client_id(node, hosts) for node in hosts}
        return any(name.startswith("city:") for name in hit) or not hit.isdisjoint(clients)

    def _worst_sets(self, bad: set[str]) -> Iterator[tuple[int, int]]:
        """Yield (size, faulty members) of each validator set that joins and departures can produce,
        in the worst case: the faulty validators ``bad`` join first and leave last."""
        initial = len(self._members)
        for joined in range(len(self.joining) + 1):
            count = len(bad - self.joining) + min(joined, len(bad & self.joining))
            for left in range(min(len(self.leaving), max(0, initial + joined - FEWEST)) + 1):
                yield initial + joined - left, count - max(0, left - len(self.leaving - bad))

    def _targets_of(self, selectors: Iterable[str], fault: Fault) -> set[str]:
        """Return the validators that a fault targets; placeholders for those chosen at run time."""
        targets: set[str] = set()
        for selector in selectors:
            named = (
                self._voters
                if selector == EVERYBODY
                else selected_node_ids(self._scenario, selector)
            )
            if named is not None:
                targets |= self._voters.intersection(named)
                continue
            # The selector is "primary", "random:N" or "random:f", and may select anew at each
            # repetition.
            size = selector.partition(":")[2] or "1"
            count = max_faulty(len(self._voters), self._model) if size == "f" else int(size)
            count *= sum(1 for _ in active_windows(fault, self._scenario.duration))
            targets |= {f"?{len(self.unresolved) + k}" for k in range(count)}
            self.unresolved |= targets - self._voters
        return targets

    def _unavailable_nodes(self, fault: Fault) -> set[str]:
        """Return the validators that a fault may stop or disconnect permanently."""
        if not _is_permanent_outage(fault):
            return set()
        if isinstance(fault, NodeFault):
            return self._targets_of(fault.selectors(), fault) - self._restarted_nodes(fault)
        if isinstance(fault, Partition):
            # At best the largest group goes on, with the nodes that bridge the groups.
            groups = [self._targets_of(group, fault) for group in fault.groups]
            named, bridge = set().union(*groups), self._targets_of(fault.bridge, fault)
            groups.append(self._voters - named)
            return min(((self._voters | named) - group - bridge for group in groups), key=len)
        # A fault of links disables the side with fewer validators.
        if isinstance(fault, LineFault):
            sides = fault.sources(), fault.targets() or (EVERYBODY,)
            ends = (self._targets_of(side, fault) for side in sides)
            fewer, more = sorted(ends, key=len)
            # If one side has only clients, count the other: a client needs f + 1 replies.
            return fewer if fewer or more == self._voters else more
        return set()

    def _restarted_nodes(self, crash: Fault) -> set[str]:
        """Return the validators whose crash is certain to be ended by a later ``restart``."""
        if crash.kind != "crash" or crash.at is None:
            return set()
        return {
            node
            for fault in self._scenario.faults
            if fault.kind == "restart" and (fault.at or 0) > crash.at
            for selector in fault.selectors()
            for node in selected_node_ids(self._scenario, selector) or ()
        }


def _is_permanent_outage(fault: Fault) -> bool:
    """Whether a fault may forever stop nodes, or block messages and all their retransmissions."""
    if fault.length_us() is not None or fault.until or (fault.ENDS_THEN and not fault.when):
        return False
    return fault.is_outage()


def _membership_changes(scenario: Scenario) -> Iterator[tuple[str, str, int]]:
    """Yield (change, node, time) for everything in a scenario that may change the validator set."""
    _, changes = planned_register(scenario)
    for workload in scenario.workload:
        if isinstance(workload, Script):
            changes += workload.changes(Keys(scenario.seed, "fast"))
    for change in changes:
        match change.body:
            case ValidatorUpdate():
                yield change.body.change, change.body.validator, change.at_us
            case LicenceSet(state="REVOKED"):
                yield "remove", change.body.party, change.at_us


def scenario_for_search(base: Scenario) -> Scenario:
    """Return the scenario for a search. If its randomly targeted or event-triggered faults may
    destroy the quorum under some seeds, it no longer expects the network to recover."""
    if not base.faults or base.expect.liveness != "recovers":
        return base
    usage = Usage(base)
    if not usage.keeps_progress and any(
        fault.when or any(name.startswith("random:") for name in fault.selectors())
        for fault in usage.causes
    ):
        return replace(base, expect=replace(base.expect, liveness="ignore", within=None))
    return base


class Budget:
    """Decides which random faults a scenario can take without too many validators being faulty."""

    def __init__(self, base: Scenario) -> None:
        self._base = base
        self._base_usage = usage = Usage(base)
        self._needs_progress = usage.keeps_progress or base.expect.liveness == "recovers"
        self.spare = usage.safety_margin
        """The number of validators that drawn faults may make Byzantine."""
        self.earliest_us = 0
        """Drawn faults must not start before this time."""
        if self._needs_progress:
            self.spare = min(self.spare, usage.quorum_margin)
            if not usage.keeps_progress:
                self.earliest_us = self._decided_us()
        clients = client_targets(base) if base.faults else {}
        operators = [client_id(node.id, [node.id]) for node in ledger_nodes(base)]
        self._loses_client = any(usage.strands(fault, clients) for fault in base.faults)
        self._excluded: set[str] = set()
        """Fault kinds that conflict with the base's own faults."""
        for fault in base.faults:
            # A request that is delayed until its client is lost would never become final.
            if base.expect.liveness == "recovers" and fault.at and usage.strands(fault, clients):
                self.earliest_us = max(self.earliest_us, fault.at + 1)
            # Membership changes are requests too, and need a working client.
            if usage.strands(fault, (*clients, *operators)):
                # LASTING are the kinds of fault that change the validator set or a key.
                self._excluded |= LASTING
            # Clock errors add up, and the sum is unknown if the run decides whose clock is wrong.
            if fault.kind in CLOCK_FAULTS and not is_planned_clock_fault(fault):
                self._excluded.update(CLOCK_FAULTS)

    def _decided_us(self) -> int:
        """The time after which the base's own faults no longer change which nodes are faulty."""
        usage = self._base_usage
        changes = [at_us for _, _, at_us in _membership_changes(self._base)]
        changes += (change.at_us for change in planned_retunings(self._base) if change.sent.leaders)
        if not changes and not usage.faulty & usage.unresolved:
            return 0
        starts = [
            w.from_us for fault in usage.causes for w in active_windows(fault, self._base.duration)
        ]
        return max((*changes, *starts)) + 1

    def allows(self, scenario: Scenario) -> bool:
        """Whether a scenario with added faults is valid and within the limit on faulty nodes."""
        drawn = scenario.faults[len(self._base.faults) :]
        if any((fault.begins_us() or 0) < self.earliest_us for fault in drawn):
            return False
        if any(fault.kind in self._excluded for fault in drawn):
            return False
        if self._loses_client and scenario.workload != self._base.workload:
            return False  # the lost client might have to send the added traffic
        before, total = self._base_usage, Usage(scenario)
        if any(map(total.revives, drawn)):
            return False
        # A base that is over the budget by itself is accepted if the drawn faults add nothing.
        same_set = (before.joining, before.leaving) == (total.joining, total.leaving)
        safe = total.safety_margin >= 0 or (same_set and total.byzantine <= before.byzantine)
        live = total.keeps_progress or (same_set and total.faulty <= before.faulty)
        return safe and (live or not self._needs_progress) and not problems(scenario)
