"""The methods of ``Cluster`` that inject and heal faults."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Set
from itertools import starmap
from typing import Any, Final

from chainsim.runs.recording import ended
from chainsim.testing.errors import WrongUse, as_wrong_use
from chainsim.testing.faults import check_fault, read_fault, read_table
from chainsim.testing.time_operations import TimeOperations
from nodes.byzantine.users import Attack
from scenarios.faults import Fault
from scenarios.faults.membership import VERB_OF, verb_table
from scenarios.plan.node_names import NodeNames
from scenarios.verbs.spec import Verb


class Injected:
    """A fault that a test injected."""

    def __init__(self, cluster: FaultOperations, index: int) -> None:
        self._cluster: Final = cluster
        self.index: Final = index
        """The fault's index in the scenario, as in trace records; -1 if it has become a verb."""

    def heal(self) -> None:
        """End the fault now; does nothing if it has already ended."""
        self._cluster.heal(self)


class FaultOperations(TimeOperations):
    """Adds faults to the running simulation and to its scenario."""

    @abstractmethod
    def _send_verb(self, verb: Verb) -> None:
        """Begin a verb now."""

    def fault(self, kind: str, **fields: Any) -> Injected:
        """Inject a fault, given as in scenario files: ``c.fault("link", to="r1", loss=0.5)``.

        Without ``at`` or ``when`` it begins now; without ``for_`` or ``until`` it lasts until
        it is healed. ``add-validator``, ``remove-validator`` and ``revoke-licence`` begin the verbs
        ``admit`` (with ``at_once``), ``expel`` and ``revoke``, and don't heal. Raises ``WrongUse``.
        """
        if kind in VERB_OF:
            with as_wrong_use():
                table = verb_table(kind, NodeNames.of(self._recording.whole()).in_fault(fields))
                if "admit" in table:  # Protocols are tested with a member that starts behind.
                    table["at_once"] = True
                self._send_verb(read_table(Verb, table, kind))
            return Injected(self, -1)
        at_us = self._stepper.now_us + 1
        return self._inject(read_fault(self._recording.whole(), kind, fields, at_us))

    def schedule(self, *faults: Fault) -> None:
        """Add faults with their own start times, which must not be in the past."""
        for fault in faults:
            check_fault(self._recording.whole(), fault, self._stepper.now_us + 1)
        self._inject(*faults)

    def isolate(self, *nodes: str, **fields: Any) -> Injected:
        """Disconnect ``nodes`` from the network."""
        return self.fault("isolate", nodes=nodes, **fields)

    def partition(self, *groups: list[str] | tuple[str, ...], **fields: Any) -> Injected:
        """Cut the links between groups; unlisted validators form one more group."""
        return self.fault("partition", groups=groups, **fields)

    def crash(self, *nodes: str, **fields: Any) -> Injected:
        """Crash ``nodes``, which lose unsynced writes; ``mode="amnesia"`` erases their disks."""
        return self.fault("crash", nodes=nodes, **fields)

    def restart(self, *nodes: str, **fields: Any) -> Injected:
        """Restart ``nodes``: at once if they are down, otherwise after ``downtime``. Unlike
        ``crash``, this keeps unsynced writes."""
        return self.fault("restart", nodes=nodes, **fields)

    def change_view(self, *nodes: str, **fields: Any) -> None:
        """Tell ``nodes``, by default all validators, to call for their next view. They stay honest,
        and the others follow once f+1 have called. This doesn't wait for the new view.

        Raises ``WrongUse`` under a protocol that changes no leader on request, such as Raft.
        """
        self.fault("change-view", nodes=nodes or ("all",), **fields)

    def byzantine(self, node: str, behaviour: str | type[Attack], **fields: Any) -> Injected:
        """Make a validator Byzantine; the checks exclude it for the entire run."""
        return self.fault("byzantine", node=node, behaviour=behaviour, **fields)

    def heal(self, *injected: Injected) -> None:
        """End the given faults, or by default all active ones, including crashes.

        Byzantine faults continue. Triggered and repeated faults keep their own timing.
        """
        self._predicates.refuse_operation()
        faults = self._recording.faults
        indices = [each.index for each in injected] or range(len(faults))
        now_us = self._stepper.now_us + 1
        healed = {index: ended(faults[index], now_us) for index in indices if index >= 0}
        changes = {index: fault for index, fault in healed.items() if fault is not None}
        scheduler = self._simulation.world.faults
        changes_past = any(starmap(scheduler.changes_targets, changes.items()))
        in_place = [self._recording.end_fault(index, fault) for index, fault in changes.items()]
        if not all(in_place):
            self._stepper.rebuild(changes_past=changes_past)
        if changes:
            self._run(now_us)

    def _inject(self, *faults: Fault) -> Injected:
        self._predicates.refuse_operation()
        next_us = self._stepper.now_us + 1
        known = self._recording.faults
        known.extend(faults)
        try:
            self._check_not_attackers(self._recording.senders())
        except WrongUse:
            del known[-len(faults) :]
            raise
        if all(map(self._simulation.can_add, faults)):
            self._simulation.world.add_faults(faults)
            self._simulation.judge_by(self._recording.whole())
        else:
            self._stepper.rebuild()
        if any(fault.begins_us() == next_us for fault in faults):
            self._run(next_us)
        return Injected(self, len(known) - 1)

    def _check_not_attackers(self, senders: Set[str]) -> None:
        """Raise ``WrongUse`` if one of the honest ``senders`` is also an attacking client."""
        both = sorted(senders & self._recording.attackers())
        if both:
            raise WrongUse(
                f'"{both[0]}" attacks, so it cannot also submit honest requests: use another party'
            )
