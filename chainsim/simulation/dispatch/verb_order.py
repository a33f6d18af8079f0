"""Finds the earlier verbs that a verb must wait for, even if their parties don't respond.

A *verb* is a scenario's action, such as a sale, and its *steps* are its transactions. The
dispatcher normally lets later steps pass one whose party is down. But some orders must hold
regardless: a vault's newer statement of its stock must not be replaced by an older one, for
example.

A *strict* verb (``wait = true``) waits for all earlier verbs of its parties, and later ones wait
for it. A *timed* verb only has a planned time. A verb with ``wait = false`` is *unordered*, and its
steps have no ``place``. ``scenarios.verbs.planner`` states the rules.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import takewhile
from typing import Final

from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_run import VerbRun
from scenarios.verbs.spec import LEDGER


class VerbOrder:
    """Remembers the verbs that later ones may have to wait for, each with its latest due step."""

    def __init__(self) -> None:
        self._strict: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Party -> its last strict verb."""
        self._timed: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Party -> its unfinished timed verbs since the last strict one."""
        self._issues: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Commodity -> the last ordered verb that issues it."""
        self._attestations: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Commodity -> a vault's last attestation of its stock."""
        self._statements: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Series -> a vault's last attestation or report."""
        self._restrictions: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Series -> the unfinished verbs that restrict it, such as halts and vaults' reports."""
        self._dealings: Final[dict[str, dict[VerbRun, DispatchStep]]] = defaultdict(dict)
        """Series -> the unfinished ordered verbs that transfer it."""
        self._payments: Final[dict[tuple[str, str], tuple[VerbRun, DispatchStep]]] = {}
        """(owner, reference) -> the first payment with that reference, until it is over."""

    def enter(self, run: VerbRun, step: DispatchStep) -> list[tuple[VerbRun, DispatchStep]]:
        """Note that a step is due, and return the steps of other verbs that it must wait for.

        Only steps that are already due count. If an earlier verb settles tomorrow, today's steps
        don't wait for that settlement.
        """
        verb, earlier = run.verb, dict[VerbRun, DispatchStep]()
        if step.plan.type == "VAULT_ATTEST":
            # Each attestation replaces the one before it, so even unordered ones must wait. Sending
            # them in order is not enough, because a client's requests may overtake each other.
            earlier |= self._attestations[verb.commodity]
            self._attestations[verb.commodity] = self._statements[verb.series] = {run: step}
        elif step.plan.type == "VAULT_REPORT":
            earlier |= self._statements[verb.series]
            self._statements[verb.series] = {run: step}
        elif step.plan.type == "COMMODITY_REDEEM" and step.place is not None:
            # The vault co-signs a withdrawal, so it must first have stated any shortfall it found.
            for other, last in self._statements[verb.series].items():
                if other.verb.spec.attest and last.place is not None:
                    earlier[other] = last
        if verb.is_payment and verb.spec.reference:
            # A payment may be planned twice under one reference. If the copy overtook an original
            # that waits for money, it would be refused, and that result would stand for both.
            key = verb.owner, verb.spec.reference
            first, payment = self._payments.setdefault(key, (run, step))
            if first is not run and payment.state == "held":
                earlier[first] = payment
        if verb.series:
            earlier |= self._enter_series(run, step, verb.series)
        # A pause treats the ledger as one series in which all business deals.
        if verb.series != LEDGER and not verb.spec.ends_epoch:
            earlier |= self._enter_series(run, step, LEDGER)
        if step.place is None:
            return list(earlier.items())
        for party in verb.parties:
            if verb.wait:
                # This verb waits for all earlier ones, so later verbs need wait only for it.
                earlier |= self._strict[party] | self._timed.pop(party, {})
                self._strict[party] = {run: step}
                continue
            # A timed order of an authority is a surprise, so it waits for no verb.
            if not (verb.spec.freeze or verb.spec.seize or verb.spec.decertify):
                earlier |= self._strict[party]
            self._timed[party][run] = step
        if verb.commodity:
            # Only the first issue of a day fixes the price, which the others need too.
            earlier |= self._issues[verb.commodity]
            self._issues[verb.commodity] = {run: step}
        earlier.pop(run, None)
        return list(earlier.items())

    def _enter_series(
        self, run: VerbRun, step: DispatchStep, series: str
    ) -> dict[VerbRun, DispatchStep]:
        """Return the verbs on the same series to wait for: restrictions wait for each other, and
        restrictions and transfers keep their order if either is strict."""
        verb = run.verb
        restrictions, dealings = self._restrictions[series], self._dealings[series]
        # Only a transfer's first step waits; otherwise two verbs could wait for each other.
        is_first_step = step is run.steps[0]
        earlier: dict[VerbRun, DispatchStep] = {}
        if verb.restrains_series and verb.series == series:
            restrictions[run] = step
            for other, last in takewhile(lambda item: item[0] is not run, restrictions.items()):
                # Of two changes to the same thing, the later must win, even if both are unordered.
                # Different things are independent: a timed halt needn't wait for a vault's report.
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
        self._dealings[LEDGER].pop(run, None)
        for party in run.verb.parties:
            self._timed[party].pop(run, None)
