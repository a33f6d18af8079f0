"""Finds the earlier verbs that a verb follows even while they wait for an absent party.

The queues of the plan go on past such verbs. ``scenarios.verbs.planner`` states the rules.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_run import VerbRun


class VerbOrder:
    """For each party and commodity, the latest due steps of the verbs that name it."""

    def __init__(self) -> None:
        self._strict: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """By party: the last strict verb."""
        self._timed: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """By party: the other verbs since then, unless they are over."""
        self._issues: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """By commodity: its last ordered issue."""
        self._attestations: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """By commodity: the last attestation of any verb."""
        self._payments: Final[dict[tuple[str, str], tuple[VerbRun, DispatchStep]]] = {}
        """By owner and reference: the first payment, unless it is over."""

    def enter(self, run: VerbRun, step: DispatchStep) -> list[tuple[VerbRun, DispatchStep]]:
        """Note that a step is due, and return the steps of other verbs that it follows.

        Only steps that are due count. So no verb waits for an offer's settlement on the next day,
        unless it is planned after that.
        """
        verb, earlier = run.verb, dict[VerbRun, DispatchStep]()
        if step.plan.type == "VAULT_ATTEST":
            # Each attestation replaces the one before it, so all keep their order, even those of
            # verbs that otherwise wait for none. A client's requests may overtake each other.
            earlier |= self._attestations[verb.commodity]
            self._attestations[verb.commodity] = {run: step}
        if verb.is_payment and verb.spec.reference:
            # A repetition that overtook a payment which waits for its money would be refused, and
            # the ledger would keep that result for both.
            key = verb.owner, verb.spec.reference
            first, payment = self._payments.setdefault(key, (run, step))
            if first is not run and payment.state == "held":
                earlier[first] = payment
        if step.place is None:
            return list(earlier.items())
        for party in verb.parties:
            if verb.wait:
                # To wait for this verb is to wait for all that it follows.
                earlier |= self._strict[party] | self._timed.pop(party, {})
                self._strict[party] = {run: step}
                continue
            if not verb.spec.freeze:  # A freeze with a time comes unannounced, and races.
                earlier |= self._strict[party]
            self._timed[party][run] = step
        if verb.commodity:
            # Only the first issue of a day fixes the price, which the others need too.
            earlier |= self._issues[verb.commodity]
            self._issues[verb.commodity] = {run: step}
        earlier.pop(run, None)
        return list(earlier.items())

    def leave(self, run: VerbRun) -> None:
        """Forget a verb that is over."""
        key = run.verb.owner, run.verb.spec.reference or ""
        if key in self._payments and self._payments[key][0] is run:
            del self._payments[key]
        for party in run.verb.parties:
            self._timed[party].pop(run, None)
