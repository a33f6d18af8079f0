"""``market``: random transactions of every kind, some of which narrowly break a rule.

This workload is a fuzzer for the ledger. A *deal* is a sequence of related transactions, such as an
auction from its opening to its settlement. Each *feature* is a generator for one kind of deal.
The generators write their transactions into the *rounds* of a ``Plan``, which are four points in
time on each business day. They predict no results: the run's checks judge what the ledger does.

A *trader* is a verified dealer (a bank), licensed exchange or investor with an account, and a
*custodian* is a dealer or an exchange with one. Series, accounts, clients and cash are created as
needed.

The workload also sends *near misses*, which the ledger must refuse: a valid transaction with one
thing wrong, such as its sender, its amount or its time. Their refusals are not reported. The
generators ``validators`` and ``accusations`` send only invalid updates and evidence; valid ones
come from membership faults and the ``evidence`` workload.
"""

from collections.abc import Iterator
from typing import Annotated, Final

import msgspec

from nodes.ledger.rules import RuleSet
from scenarios.errors import ScenarioError, unknown
from scenarios.syntax.conversion import is_fully_converted
from scenarios.values.units import Probability, Time
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.days import Days
from scenarios.workload.evidence import EvidenceDesk
from scenarios.workload.market.participants import Participants
from scenarios.workload.market.plan import Plan
from scenarios.workload.script import Script

MAX_DAYS: Final = 250


class Market(Workload, frozen=True, kw_only=True, tag="market"):
    """Random deals, such as auctions and trades, mixed with invalid transactions.

    Transactions are planned for four points in time on each business day. The workload opens the
    days itself, unless the scenario has a ``days`` workload.

    Don't combine ``market`` with other workloads, because it changes balances and may pause the
    ledger. It needs a central bank. Most deals also need two traders (banks, licensed exchanges or
    investors) and a ministry, each with an account. Loading says what a named feature lacks.
    """

    NEEDS_DAYS = False

    start: Time = 0
    """When the first business day opens. The ``start`` of a ``days`` workload overrides this
    field."""
    stop: Time
    """When the workload ends. Allow six business days, so that every deal can finish."""
    cycles: Annotated[int, msgspec.Meta(ge=1, le=10_000)] = 6
    """The number of deals."""
    features: tuple[str, ...] = ()
    """The kinds of deal to draw, such as ``"auctions"``. Left out: a random half of the kinds that
    are possible with the parties and assets in the genesis."""
    near_misses: Probability = 300_000
    """The probability that a transaction is accompanied by an invalid copy, such as one with the
    wrong sender."""

    def submissions(self, context: Context) -> Iterator[Submission]:
        plan = self.plan(context)
        for number, drafts in enumerate(plan.rounds):
            yield from (draft.submission(plan.time_us(number), context) for draft in drafts)

    def rules_needed(self) -> int:
        """The lowest version of the ledger's rules that supports the named features."""
        # The feature "limits" is left out on purpose. The version is part of the chain's id, which
        # must not change for existing files that name that feature.
        if is_fully_converted(self.features) and {"halts", "shortfalls"}.intersection(
            self.features
        ):
            return max(RuleSet.halts.since, RuleSet.vault_reports.since)
        return super().rules_needed()

    def fixes_price(self, context: Context, commodity: str, day: int) -> bool:
        return True  # This workload may publish the price of any commodity on any day.

    def plan(self, context: Context) -> Plan:
        """Generate the workload's random holidays and transactions."""
        from scenarios.workload.market.choose_deals import draw_deals

        days = next((other for other in context.workloads if isinstance(other, Days)), None)
        start_us = self.start if days is None else days.start
        plan = Plan(context, participants_of(context), start_us, self.stop, self.near_misses)
        draw_deals(plan, self.features, self.cycles, opens_days=days is None)
        return plan

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        from scenarios.workload.market.features import FEATURES, unmet

        participants = participants_of(context)
        if not participants.sbp:
            needed = 'a party with role = "central-bank" that is free to send transactions'
            yield ScenarioError("", f"this workload needs {needed}")
        if self.start >= self.stop:
            yield ScenarioError("stop", "expected a time later than `start`")
        elif self.stop > context.duration_us:
            yield ScenarioError("stop", "later than the end of the run; raise duration")
        elif not context.day_us or context.timetable(self.start).count_before(self.stop) > MAX_DAYS:
            remedy = "stop earlier, or make calendar.day longer"
            yield ScenarioError("stop", f"more than {MAX_DAYS} business days: {remedy}")
        for index, name in enumerate(self.features):
            path = f"features[{index}]"
            yield from unknown(path, "feature", name, FEATURES)
            if name in FEATURES and (lacking := unmet(FEATURES[name], participants)):
                yield ScenarioError(path, f'"{name}" needs {" and ".join(lacking)} in genesis')


def participants_of(context: Context) -> Participants:
    """The parties that the workload may use: all except attackers, and those that submit evidence
    against validators."""
    others = context.workloads
    accusers = {other.from_ for other in others if isinstance(other, EvidenceDesk)}
    # This workload may replace parties' keys, which would invalidate the transactions of other
    # workloads. So ``signers`` keep theirs: the parties that sign in a script or, if an earlier
    # ``market`` workload exists, all parties.
    scripts = [other for other in others if isinstance(other, Script) and is_fully_converted(other)]
    signers = {id_ for s in scripts for step in s.steps for id_ in (step.from_, *step.cosigners)}
    if any(isinstance(other, Market) for other in others[: context.index]):
        signers = {party.id for party in context.genesis.parties}
    return Participants(context.genesis, context.excluded_parties | accusers, signers)
