"""Finds the earlier changes of parties, licences and validators (*governance*) that a verb waits
for.

A *verb* is a scenario's action, such as ``pay`` or ``admit``, and its transactions are *steps*.
These rules hold even for a verb with ``wait = false``, which is outside the plan's order:

- Every verb follows the onboarding and the licensing of the parties that it needs.
- Every verb but a freeze follows its parties' *moves* to another custodian. If both verbs are in
  the plan's order, that order sees to it.
- The changes of one licence keep their order.
- A ``revoke`` follows its firm's admission as a validator if either has ``wait = true``, until the
  new node counts as unresponsive.
- ``admit`` and ``expel`` keep their order, because each decides whether the next leaves a quorum.
  But an expulsion that leaves enough validators passes an admission that is held up by an authority
  or by a node that is slow to catch up.

Nothing else waits, so an unresponsive licensor delays no expulsion, and a suspension comes
unannounced. A verb that names a future validator waits for it for up to ``clients.patience``.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_run import VerbRun
from nodes.ledger.transactions import AccountOpen, PartyRegister
from scenarios.plan.order import body_of
from scenarios.verbs.spec import PlannedVerb


class GovernanceOrder:
    """The verbs of governance, and the other registrations, that are due and have not ended."""

    def __init__(self) -> None:
        self._by_subject: Final[dict[str, list[VerbRun]]] = defaultdict(list)
        self._of_seats: Final[list[VerbRun]] = []
        self._registrations: Final[dict[str, dict[DispatchStep, None]]] = defaultdict(dict)
        """By party: the steps outside verbs that register it, or open an account for it."""

    def enter(self, run: VerbRun) -> None:
        """Note that a verb begins, and give it its ``prerequisites`` and ``registrations``."""
        verb, spec = run.verb, run.verb.spec
        custodians = [str(spec.to)] if spec.move else []
        for party in dict.fromkeys((*verb.parties, *verb.newcomers, *custodians)):
            earlier = self._by_subject.get(party, ())
            run.prerequisites += (other for other in earlier if _follows(verb, other.verb))
            if party in verb.newcomers:
                run.registrations += self._registrations.get(party, ())
        if spec.admit or spec.expel:
            if self._of_seats and _replaces(verb, self._of_seats[-1].verb):
                self._of_seats.pop()
            run.prerequisites += (
                other for other in self._of_seats if _may_wait_for(verb, other.verb)
            )
            self._of_seats.append(run)
        if run.verb.is_governance:
            self._by_subject[verb.parties[0]].append(run)

    def leave(self, run: VerbRun) -> None:
        """Forget a verb that is over."""
        subject = run.verb.parties[0] if run.verb.parties else ""
        for runs in (self._of_seats, self._by_subject.get(subject, [])):
            if run in runs:
                runs.remove(run)
        run.prerequisites.clear()

    def on_due(self, step: DispatchStep) -> None:
        """Note a step outside verbs."""
        if party := _party_served(step):
            self._registrations[party][step] = None

    def on_done(self, step: DispatchStep) -> None:
        """Forget a step outside verbs."""
        if party := _party_served(step):
            self._registrations[party].pop(step, None)

    def unfinished_before(self, run: VerbRun, *, may_pass: bool = False) -> Iterator[DispatchStep]:
        """Yield the steps for whose end a verb's first step still waits. With ``may_pass``, it
        doesn't wait for the admission of another party that lacks its registration or licence,
        or whose candidate is late."""
        for step in run.registrations:
            if step in self._registrations[_party_served(step)]:
                yield step
        for other in run.prerequisites:
            if may_pass and other.verb.parties != run.verb.parties and _is_held_up(other):
                continue
            if run.verb.spec.revoke and other.awaits_absent_node:
                continue  # A firm must not put off its revocation by keeping its new node away.
            if other.taking_effect:
                yield other.taking_effect
            elif not other.failure and other.unfinished:
                yield other.steps[-1]


def _is_held_up(run: VerbRun) -> bool:
    """Whether an ``admit`` waits for its party's registration or licence, or for a late node."""
    if not run.verb.spec.admit:
        return False
    if run.candidacy:
        return run.awaits_absent_node
    is_registering = run.succeeded < run.verb.length - 1
    unfinished = (other.verb.spec for other in run.prerequisites if other.unfinished)
    return is_registering or any(not (spec.admit or spec.expel) for spec in unfinished)


def _follows(verb: PlannedVerb, earlier: PlannedVerb) -> bool:
    """Whether a verb waits for an earlier verb of governance about one of its parties."""
    spec = earlier.spec
    if spec.move:
        return False in (verb.wait, earlier.wait) and not verb.spec.freeze
    if spec.expel or not _may_wait_for(verb, earlier):
        return False
    if spec.admit and verb.spec.revoke:  # It would take away the seat that is being granted.
        return bool(verb.wait or earlier.wait)
    if spec.admit:  # Only with a second transaction does it register its party.
        return earlier.length > 1 and not (verb.spec.admit or verb.spec.expel)
    if spec.onboard:
        return True
    return not verb.spec.expel and (bool(spec.license) or verb.is_governance)


def _may_wait_for(verb: PlannedVerb, earlier: PlannedVerb) -> bool:
    """Whether ``verb`` is allowed to wait for ``earlier``.

    Later steps never skip a verb with ``wait = false``, so the whole market would wait behind an
    ordered verb that followed one. Only a verb that needs the new party of ``earlier`` has no
    choice.
    """
    return verb.wait is False or earlier.wait is not False or earlier.spec.subject in verb.newcomers


def _replaces(verb: PlannedVerb, earlier: PlannedVerb) -> bool:
    """Whether another validator proposes the same change, as it would if the first were cut off."""
    return str(verb.spec) == str(earlier.spec) and verb.owner != earlier.owner


def _party_served(step: DispatchStep) -> str:
    """The party that a step registers, or opens an account for; empty for any other step."""
    if step.plan.type not in ("PARTY_REGISTER", "ACCOUNT_OPEN"):
        return ""
    match body_of(step.plan):
        case PartyRegister(id=party) | AccountOpen(owner=party):
            return party
    return ""
