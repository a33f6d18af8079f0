"""Collects the data of a frame from a run."""

from __future__ import annotations

import msgspec

from chainsim.dashboard.ledger_status import LedgerStatus, ledger_status
from chainsim.dashboard.live_run import LiveRun
from chainsim.dashboard.margin import Margin, margin
from chainsim.dashboard.probe import Probe
from chainsim.dashboard.scene import Property


class Collector:
    """Computes and caches a scene's expensive parts: the quorum margin and the ledger status."""

    def __init__(self) -> None:
        self._status = LedgerStatus()
        self._status_of: tuple[int, int] = (-1, -1)
        self._margin_of: tuple[object, ...] = ()
        self._margin: Margin | None = None

    def margin(self, run: LiveRun, probe: Probe) -> Margin:
        """The quorum margin, counting only running honest validators."""
        working = [node for node in probe.nodes if node.up and not (node.paused or node.halted)]
        running = tuple(node.id for node in working if not node.hostile)
        committee = run.model.committee
        key = (running, probe.lines, committee)
        if self._margin is None or key != self._margin_of:
            known = {seat.id: seat.role for seat in run.model.cast.seats}
            roles = {id_: known.get(id_, "") for id_ in committee.ids}
            found = margin(roles, running, probe.cut())
            if found.halted:
                with_byzantine = [node.id for node in working]
                possible = not margin(roles, with_byzantine, probe.cut()).halted
                found = msgspec.structs.replace(found, at_mercy=possible)
            self._margin, self._margin_of = found, key
        return self._margin

    def ledger_status(self, run: LiveRun) -> LedgerStatus:
        """The ledger's status, read again only after a new block or a re-execution."""
        key = (run.executions, run.model.height)
        if key != self._status_of:
            before = LedgerStatus() if key[0] != self._status_of[0] else self._status
            self._status_of = key
            self._status = ledger_status(run.ledger(), run.model.money.issued, before)
        return self._status


def properties(run: LiveRun) -> tuple[Property, ...]:
    """The current status of every check, with its verdict once the run is over."""
    result = run.result
    verdicts = {} if result is None else {check.name: check for check in result.checks}
    found = []
    for check in run.simulation.suite.checks:
        verdict = verdicts.get(check.name)
        breaches = len(check.findings)
        first = str(check.findings[0]) if breaches else ""
        if verdict is not None and not verdict.ok and not breaches:
            breaches, first = 1, verdict.detail
        at_us = check.findings[0].at_us if check.findings else 0
        detail = verdict.detail if verdict is not None else ""
        reason = check.unjudged()
        found.append(Property(check.name, check.kind, breaches, first, at_us, detail, reason))
    return tuple(found)
