"""Finds the earlier verbs that a verb must wait for, even if their parties don't respond.

A *verb* is a scenario's action, such as a sale, and its *steps* are its transactions. The
dispatcher normally lets later steps pass one whose party is down. But some orders must hold
regardless: a vault's newer statement of its stock must not be replaced by an older one, for
example.

A verb without ``at``, or with ``wait = true``, is *strict* (``verb.wait``). One that only has
``at`` is *timed*. Both are *ordered*, and their steps have a ``place`` in the plan's queues. A verb
with ``wait = false`` is *unordered*. ``verb_waits`` states all rules.

A *series* is one token, such as a bond. The verbs on a series queue in *lines* (``verb_lines``).
For each step, ``run.behind`` gets the points of the lines behind which it stands, and
``run.earlier`` the single verbs that it waits for.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_lines import Line, Position
from chainsim.simulation.dispatch.verb_run import VerbRun, VerbStep
from scenarios.verbs.spec import LEDGER


class _Series:
    """The due steps of the unfinished verbs on one series."""

    def __init__(self) -> None:
        self.restrictions: Final[dict[tuple[str, bool], Line[VerbStep]]] = defaultdict(Line)
        """Verbs such as halts and vaults' reports, by what they change and whether they are
        ordered."""
        self.strict_restrictions: Final = Line[VerbStep]()
        self.dealings: Final = Line[VerbStep]()
        """The ordered verbs that transfer the series."""

    def lines_of(self, *, is_ordered: bool) -> list[Line[VerbStep]]:
        """The lines of all ordered restrictions, or of all unordered ones."""
        return [line for (_, ordered), line in self.restrictions.items() if ordered == is_ordered]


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
        self._series: Final[dict[str, _Series]] = defaultdict(_Series)
        self._positions: Final[dict[VerbRun, list[Position[VerbStep]]]] = defaultdict(list)
        """The positions at which each verb stands in the lines of ``_series``."""
        self._payments: Final[dict[tuple[str, str], tuple[VerbRun, DispatchStep]]] = {}
        """(owner, reference) -> the first payment with that reference, until it is over."""

    def enter(self, run: VerbRun, step: DispatchStep) -> None:
        """Note that a step is due, and give ``run`` the steps of other verbs that it waits for.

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
            # that waits for money, the ledger would refuse the copy, and keep that result for both.
            key = verb.owner, verb.spec.reference
            first, payment = self._payments.setdefault(key, (run, step))
            if first is not run and payment.state == "held":
                earlier[first] = payment
        run.behind[step] = []
        if verb.series:
            self._enter_series(run, step, verb.series)
        # A halt of the whole ledger restricts every verb, so the ledger counts as one more series.
        if verb.series != LEDGER and not verb.spec.ends_epoch:
            self._enter_series(run, step, LEDGER)
        if step.place is not None:
            earlier |= self._enter_ordered(run, step)
            earlier.pop(run, None)
        run.earlier[step] = list(earlier.items())

    def _enter_ordered(self, run: VerbRun, step: DispatchStep) -> dict[VerbRun, DispatchStep]:
        """Return the verbs to wait for because they share a party, or issue the same commodity."""
        verb, earlier = run.verb, dict[VerbRun, DispatchStep]()
        for party in verb.parties:
            if verb.wait:
                # This verb waits for all earlier ones, so later verbs need wait only for it.
                earlier |= self._strict[party] | self._timed.pop(party, {})
                self._strict[party] = {run: step}
                continue
            # An authority doesn't announce a freeze or the like, so a timed one waits for no verb.
            if not (verb.spec.freeze or verb.spec.seize or verb.spec.decertify):
                earlier |= self._strict[party]
            self._timed[party][run] = step
        if verb.commodity:
            # Only the first issue of a day fixes the price, which the others need too.
            earlier |= self._issues[verb.commodity]
            self._issues[verb.commodity] = {run: step}
        return earlier

    def _enter_series(self, run: VerbRun, step: DispatchStep, name: str) -> None:
        """Put a step behind the verbs on a series: restrictions wait for each other, and
        restrictions and transfers keep their order if either is strict. The step waits for the
        ``awaited`` lines, and enters the ``joined`` ones, for which later steps wait."""
        verb, series, is_ordered = run.verb, self._series[name], step.place is not None
        if verb.restrains_series and verb.series == name:
            # Of two changes to the same thing, the later must win, even if both are unordered.
            # Different things are independent: a timed halt needn't wait for a vault's report.
            joined = [series.restrictions[verb.changes, is_ordered]]
            awaited = series.lines_of(is_ordered=is_ordered) if verb.wait else joined.copy()
            if verb.wait:
                run.behind[step].append(series.dealings.end())
            if verb.wait and is_ordered:
                joined.append(series.strict_restrictions)
        elif is_ordered:
            joined = [series.dealings]
            strict_only = [series.strict_restrictions]
            awaited = series.lines_of(is_ordered=True) if verb.wait else strict_only
        else:
            return
        # Only the first step waits for restrictions; otherwise two verbs could wait for each other.
        if step is run.steps[0]:
            run.behind[step] += (line.end() for line in awaited if line.members)
        self._positions[run] += (line.join((run, step)) for line in joined)

    def leave(self, run: VerbRun) -> None:
        """Forget a verb that is over."""
        key = run.verb.owner, run.verb.spec.reference or ""
        if key in self._payments and self._payments[key][0] is run:
            del self._payments[key]
        for position in self._positions.pop(run, ()):
            position.leave()
        run.earlier.clear()  # or else each verb would keep all before it in memory
        for party in run.verb.parties:
            self._timed[party].pop(run, None)


def unfinished_verbs_before(run: VerbRun, step: DispatchStep) -> Iterator[DispatchStep]:
    """Yield the steps of other verbs that ``step`` still waits for. Of each line, only the
    nearest blocking step is yielded, since that one waits for those before it."""
    yield from _blocking(run.earlier[step])
    for position in run.behind[step]:
        yield from islice(_blocking(position.ahead()), 1)


def _blocking(earlier: Iterable[VerbStep]) -> Iterator[DispatchStep]:
    for other, step in earlier:
        if other.cleaning:  # the other verb has failed, and is undoing its effects
            yield other.cleaning
        elif step.state != "done" and not (other.failure or other.awaits_absent_node):
            yield step
