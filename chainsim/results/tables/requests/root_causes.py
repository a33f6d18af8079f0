"""Finds the root cause of each planned step that failed or has no result, from one run alone.

For example, a payment that was never sent because its payer's registration failed has that
registration as its root. A *verb* is a scenario's action of several steps; the verb ``move`` takes
an investor's holdings to a new custodian. A step is *held* while it waits to be sent.

Only proven links are followed: from a step to an earlier one of its verb, to the failed
registration of a party or account that it needs, to the ``move`` that took its funds, and to the
step or party for which it was still held. Any other refusal by the ledger is its own root, since
nothing proves which earlier failure led to it.
"""

from __future__ import annotations

from typing import Final, Literal

from msgspec.structs import replace

from chainsim.results.history.request_log import RequestRow
from chainsim.results.tables.requests.overtakes import Overtakes
from chainsim.results.tables.requests.table import Requests
from chainsim.results.values.changes import Cause
from chainsim.results.values.checks import RootCause
from nodes.ledger.transactions import PartyRegister
from nodes.ledger.values.codes import E_DEADLINE, E_UNVERIFIED
from scenarios.plan.order import body_of
from scenarios.plan.refusal_causes import UNFUNDED, names_of
from scenarios.values.client_ids import party_of
from scenarios.verbs.outcome import is_harmless
from scenarios.verbs.spec import NEEDLESS
from scenarios.workload import Submission


class Roots:
    """The root causes of one run."""

    def __init__(self, requests: Requests) -> None:
        self._requests: Final = requests
        self.overtakes: Final = Overtakes(requests.planned)
        self._of_steps: Final[dict[int | None, RootCause]] = {}
        self._of_verbs: Final[dict[str, RootCause]] = {}
        self._unregistered: Final[dict[str, RootCause]] = {}
        """Party -> the root cause of its failed registration."""
        self._unopened: Final[dict[str, RootCause]] = {}
        """Account -> the root cause of a move's failure to open it."""
        for row in requests.planned:
            if row.plan is None:
                continue
            body = body_of(row.plan) if row.plan.type == "PARTY_REGISTER" else None
            lane = row.plan.lane if row.plan.type == "ACCOUNT_OPEN" else None
            new_account = lane.accounts[-1] if lane else ""
            if self._has_passed(row):
                if isinstance(body, PartyRegister):
                    self._unregistered.pop(body.id, None)
                self._unopened.pop(new_account, None)
                continue
            root = self._of_steps[row.step] = self._find(row, row.plan)
            if row.plan.verb:
                self._of_verbs[row.plan.run_id] = root
            if isinstance(body, PartyRegister):
                self._unregistered[body.id] = root
            if new_account:
                self._unopened[new_account] = root

    def of(self, row: RequestRow) -> RootCause:
        """The root cause of a planned step. A step that the ledger accepted to no effect, such as a
        settlement that delivered nothing, is its own root."""
        return self._of_steps.get(row.step) or self._moved(row) or _at(row, "failed")

    def cause_of(self, row: RequestRow, *, with_absence: bool) -> Cause | None:
        """The move behind the outcome of a step, or the absence that has stopped its verb."""
        root = self.of(row)
        if root.move:
            return Cause("move", root.party, root.type, move=root.move)
        if with_absence and root.kind == "absent" and row.plan and row.plan.verb:
            return Cause("absent", root.party)
        return None

    def _moved(self, row: RequestRow) -> RootCause | None:
        move = self.overtakes.of_steps.get(row.step)
        return replace(_at(row, "failed"), kind="move", move=move) if move else None

    def _has_passed(self, row: RequestRow) -> bool:
        if row.step in self._requests.stops:  # Its verb gave it up, whatever it got afterwards.
            return False
        return row.succeeded or row.reason == NEEDLESS or is_harmless(row.type, row.code)

    def _find(self, row: RequestRow, plan: Submission) -> RootCause:
        """The root of a step that has not passed. The first case that applies decides.

        an earlier step of its verb has a root               that root
        a move came before it                                the move
        it needs an account or party that is missing         the root of that failure
        it has ended, and not by its verb's deadline         failed
        it was never sent, and awaits a pending step         the root of that step
        its client, or the one it was held for, is away      that party: absent
        otherwise                                            failed if overdue, or else unfinished
        """
        requests = self._requests
        if plan.verb and plan.run_id in self._of_verbs:
            return self._of_verbs[plan.run_id]
        if moved := self._moved(row):
            return moved
        if row.code == E_UNVERIFIED:
            for name in names_of(plan, None):
                if name in self._unopened:
                    return self._unopened[name]
        is_unsent = row.offered_us is None
        needed = plan.verb.newcomers if plan.verb else (plan.party, *plan.cosigners)
        for party in needed:
            if is_unsent and party in self._unregistered:
                return self._unregistered[party]
        is_overdue = row.step is not None and requests.stops.get(row.step) == E_DEADLINE
        if not is_overdue and (row.code or not row.open):
            return _at(row, "failed")
        until_us = requests.stopped_us.get(row.step, requests.end_us)
        if is_unsent and (awaited := self._awaited(row)):
            return awaited
        # The trace names only the first client for which a step was held, which may be back.
        # A refused step is held again if the missing funds are to come from an absent party.
        is_held = is_unsent or row.code in UNFUNDED
        held_for = requests.absent.get(row.step, "") if is_held and row.step is not None else ""
        for client in (row.client, held_for):
            if until_us - 1 in requests.away.get(client, ()):
                return _at(row, "absent", party_of(client))
        return _at(row, "failed" if is_overdue else "unfinished")

    def _awaited(self, row: RequestRow) -> RootCause | None:
        """The root of the step for which ``row`` was held, if that step has not released it."""
        if row.waited_for not in self._of_steps or row.waited_for is None:
            return None
        is_pending = self._requests.planned[row.waited_for].open
        is_over = row.waited_for in self._requests.stops
        return self._of_steps[row.waited_for] if is_pending and not is_over else None


def _at(
    row: RequestRow, kind: Literal["absent", "failed", "unfinished"], party: str = ""
) -> RootCause:
    """A root cause that lies at ``row``, with its sender unless another ``party`` is absent."""
    plan = row.plan
    assert plan is not None
    assert row.step is not None
    source = (plan.verb and plan.verb.spec.origin) or plan.path.rstrip(".")
    return RootCause(kind, party or plan.party, row.step, plan.type, source)
