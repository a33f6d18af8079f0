"""Finds the root cause of each planned transaction (*step*) that failed or has no result.

For example, a payment that was never sent because its payer's registration failed has that
registration as its root. A *verb* is a scenario's action that consists of several steps. The verb
``move`` takes an investor's holdings to a new custodian; it may *overtake* a step that still needed
the old account. A step is *held* while it waits to be sent.

Only certain causes count: a failed earlier step of the same verb, the failed registration of a
party or account that the step needs, a ``move`` that overtook it, or the step or party that it
still waited for. Any other refusal is its own root, since nothing proves which earlier failure led
to it.
"""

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
from scenarios.plan.refusal_causes import UNFUNDED, ids_named_by
from scenarios.values.client_ids import party_of
from scenarios.verbs.outcome import is_harmless_refusal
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
        """Account -> the root cause of the failure to open it for a ``move``."""
        for row in requests.planned:
            if row.plan is None:
                continue
            body = body_of(row.plan) if row.plan.type == "PARTY_REGISTER" else None
            # The ``lane`` of a step in a ``move`` lists the investor's accounts, the new one last.
            lane = row.plan.lane if row.plan.type == "ACCOUNT_OPEN" else None
            new_account = lane.accounts[-1] if lane else ""
            if self._has_passed(row):
                if isinstance(body, PartyRegister):
                    self._unregistered.pop(body.id, None)
                self._unopened.pop(new_account, None)
                continue
            root = self._of_steps[row.step] = self._find_root_cause(row, row.plan)
            if row.plan.verb:
                self._of_verbs[row.plan.run_id] = root
            if isinstance(body, PartyRegister):
                self._unregistered[body.id] = root
            if new_account:
                self._unopened[new_account] = root

    def of(self, row: RequestRow) -> RootCause:
        """Return the root cause of a planned step. A step that the ledger accepted, but that had no
        effect, is its own root."""
        return self._of_steps.get(row.step) or self._move_root(row) or _root_at(row, "failed")

    def cause_of(self, row: RequestRow, *, with_absence: bool) -> Cause | None:
        """Return the step's root if it is a ``move``. With ``with_absence``, also return it if it
        is an unreachable party that has stopped the step's verb. Otherwise return None."""
        root = self.of(row)
        if root.move:
            return Cause("move", root.party, root.type, move=root.move)
        if with_absence and root.kind == "absent" and row.plan and row.plan.verb:
            return Cause("absent", root.party)
        return None

    def _move_root(self, row: RequestRow) -> RootCause | None:
        """Return the ``move`` that overtook the step as a root cause, or None."""
        move = self.overtakes.of_steps.get(row.step)
        return replace(_root_at(row, "failed"), kind="move", move=move) if move else None

    def _has_passed(self, row: RequestRow) -> bool:
        """Whether the step succeeded, or ended in a way that is no failure."""
        if row.step in self._requests.stops:  # Its verb gave up here, so a late success is ignored.
            return False
        if row.succeeded or row.reason == NEEDLESS:
            return True
        return is_harmless_refusal(row.type, row.code, row.plan.verb if row.plan else None)

    def _find_root_cause(self, row: RequestRow, plan: Submission) -> RootCause:
        """Return the root cause of a step that has not passed. The first case that applies decides:

        - An earlier step of its verb failed: the root of that step.
        - A ``move`` overtook it: that move.
        - It needs an account or party whose creation failed: the root of that failure.
        - It has ended, and not by missing its verb's deadline: the step itself, as "failed".
        - It was never sent, and waits for an open step: the root of that step.
        - Its client, or the client that it waits for, is unreachable: that party, as "absent".
        - Otherwise the step itself: "failed" if it missed its deadline, and else "unfinished".
        """
        requests = self._requests
        if plan.verb and plan.run_id in self._of_verbs:
            return self._of_verbs[plan.run_id]
        if moved := self._move_root(row):
            return moved
        if row.code == E_UNVERIFIED:
            for name in ids_named_by(plan, None):
                if name in self._unopened:
                    return self._unopened[name]
        is_unsent = row.offered_us is None
        needed = plan.verb.newcomers if plan.verb else (plan.party, *plan.cosigners)
        for party in needed:
            if is_unsent and party in self._unregistered:
                return self._unregistered[party]
        is_overdue = row.step is not None and requests.stops.get(row.step) == E_DEADLINE
        if not is_overdue and (row.code or not row.open):
            return _root_at(row, "failed")
        until_us = requests.stopped_us.get(row.step, requests.end_us)
        if is_unsent and (awaited := self._awaited_step_root(row)):
            return awaited
        # A step may wait for an absent party before it is sent, or after a refusal for lack of
        # funds. The trace names only the first such party, so check that it is still away at the
        # end.
        is_held = is_unsent or row.code in UNFUNDED
        held_for = requests.absent.get(row.step, "") if is_held and row.step is not None else ""
        for client in (row.client, held_for):
            if until_us - 1 in requests.away.get(client, ()):
                return _root_at(row, "absent", party_of(client))
        return _root_at(row, "failed" if is_overdue else "unfinished")

    def _awaited_step_root(self, row: RequestRow) -> RootCause | None:
        """Return the root of the step that ``row`` waits for, if that step is still open."""
        if row.waited_for not in self._of_steps or row.waited_for is None:
            return None
        is_pending = self._requests.planned[row.waited_for].open
        is_over = row.waited_for in self._requests.stops
        return self._of_steps[row.waited_for] if is_pending and not is_over else None


def _root_at(
    row: RequestRow, kind: Literal["absent", "failed", "unfinished"], party: str = ""
) -> RootCause:
    """Return a root cause at the step ``row``. It names ``party``, or else the step's sender."""
    plan = row.plan
    assert plan is not None
    assert row.step is not None
    source = (plan.verb and plan.verb.spec.origin) or plan.path.rstrip(".")
    return RootCause(kind, party or plan.party, row.step, plan.type, source)
