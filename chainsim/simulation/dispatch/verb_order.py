"""Finds the earlier verbs that a verb must follow even while they wait for an unresponsive party.

A *verb* is a scenario's action, such as a sale, and its *steps* are its transactions. The
dispatcher's queues go on past an unresponsive party, so they don't keep this order. A *strict* verb
(``wait = true``) follows all earlier verbs of its parties, and later ones follow it. A *timed* verb
only has a planned time. ``scenarios.verbs.planner`` states the rules.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import takewhile
from typing import Final

from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_run import VerbRun


class VerbOrder:
    """For each party and commodity, the latest due steps of the verbs that name it."""

    def __init__(self) -> None:
        self._strict: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Party -> its last strict verb."""
        self._timed: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Party -> its unfinished timed verbs since the last strict one."""
        self._issues: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Commodity -> its last issue in the plan's order."""
        self._attestations: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Commodity -> a vault's last attestation of its stock."""
        self._statements: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Series -> a vault's last attestation or report."""
        self._restrictions: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Series -> the unfinished verbs that restrict it, such as halts and vaults' reports."""
        self._dealings: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Series -> the other unfinished verbs in the plan's order that transfer it."""
        self._payments: Final[dict[tuple[str, str], tuple[VerbRun, DispatchStep]]] = {}
        """(owner, reference) -> the first payment with that reference, until it is over."""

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
            self._attestations[verb.commodity] = self._statements[verb.series] = {run: step}
        elif step.plan.type == "VAULT_REPORT":
            earlier |= self._statements[verb.series]
            self._statements[verb.series] = {run: step}
        elif step.plan.type == "COMMODITY_REDEEM" and step.place is not None:
            # The vault co-signs, and would deliver nothing that it has found missing.
            for other, last in self._statements[verb.series].items():
                if other.verb.spec.attest and last.place is not None:
                    earlier[other] = last
        if verb.is_payment and verb.spec.reference:
            # A repetition that overtook a payment which waits for its money would be refused, and
            # the ledger would keep that result for both.
            key = verb.owner, verb.spec.reference
            first, payment = self._payments.setdefault(key, (run, step))
            if first is not run and payment.state == "held":
                earlier[first] = payment
        if verb.series:
            earlier |= self._enter_series(run, step)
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

    def _enter_series(self, run: VerbRun, step: DispatchStep) -> dict[VerbRun, DispatchStep]:
        """Order a verb among the orders and reports on its series."""
        verb = run.verb
        restrictions, dealings = self._restrictions[verb.series], self._dealings[verb.series]
        # A verb that has begun takes no new turn, or two verbs could wait for each other.
        is_first_step = step is run.steps[0]
        earlier: dict[VerbRun, DispatchStep] = {}
        if verb.restrains_series:
            restrictions[run] = step
            for other, last in takewhile(lambda item: item[0] is not run, restrictions.items()):
                # The last change must prevail, even among those that otherwise wait for nothing.
                # But a timed halt need not wait for the report of an absent vault.
                is_bound = verb.wait or other.verb.changes == verb.changes
                if is_bound and (last.place is None) == (step.place is None):
                    earlier[other] = last
            if verb.wait:
                earlier |= dealings
        elif step.place is not None:
            dealings[run] = step
            for other, last in restrictions.items():
                if is_first_step and last.place and (verb.wait or other.verb.wait):
                    earlier[other] = last
        return earlier

    def leave(self, run: VerbRun) -> None:
        """Forget a verb that is over."""
        key = run.verb.owner, run.verb.spec.reference or ""
        if key in self._payments and self._payments[key][0] is run:
            del self._payments[key]
        self._restrictions[run.verb.series].pop(run, None)
        self._dealings[run.verb.series].pop(run, None)
        for party in run.verb.parties:
            self._timed[party].pop(run, None)
