"""``market``: random transactions of every kind, some of which narrowly break a rule.

``features`` lists the generators. Each writes its steps through a ``cycle.Cycle`` into the rounds
of a ``plan.Plan``, and ``near_misses`` varies them. Planning executes no transaction and predicts
no receipt: the checks of the run judge what the ledger does.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Final

import msgspec

from scenarios.errors import ScenarioError, unknown
from scenarios.syntax.conversion import whole
from scenarios.values.units import Probability, Time
from scenarios.workload.base import Context, Submission, Workload
from scenarios.workload.days import Days
from scenarios.workload.evidence import EvidenceDesk
from scenarios.workload.market.cycle import Cycle
from scenarios.workload.market.envelopes import add_envelopes
from scenarios.workload.market.features import FEATURES, excluded, open_days, unmet
from scenarios.workload.market.participants import Participants
from scenarios.workload.market.plan import Plan
from scenarios.workload.script import Script

MAX_DAYS: Final = 250


class Market(Workload, frozen=True, kw_only=True, tag="market"):
    """Random deals, such as auctions and trades, mixed with invalid transactions.

    Transactions are planned for four points in time on each business day. The workload opens the
    days itself, unless the scenario has a ``days`` workload.
    """

    NEEDS_DAYS = False

    start: Time = 500_000
    """When the first business day opens. The ``start`` of a ``days`` workload overrides this
    field. From schema 6, the default is 0."""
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

    def fixes_price(self, context: Context, commodity: str, day: int) -> bool:
        return True  # It may draw a fixing of any commodity on any day.

    def plan(self, context: Context) -> Plan:
        """Generate the workload's random holidays and transactions."""
        days = next((other for other in context.workloads if isinstance(other, Days)), None)
        start_us = self.start if days is None else days.start
        plan = Plan(context, _participants(context), start_us, self.stop, self.near_misses)
        names = self._drawn_features(plan)
        if "holidays" in names:  # the dates of all other steps depend on them
            _draw(plan, "holidays")
        if days is None:
            open_days(plan)
        for name in names:
            if name != "holidays":
                _draw(plan, name)
        add_envelopes(plan)
        return plan

    def _drawn_features(self, plan: Plan) -> list[str]:
        """Choose at random the kind of each transaction sequence, sorted in planning order."""
        names = [
            name
            for name in self.features or _defaults(plan.context)
            if not unmet(FEATURES[name], plan.participants)
        ]
        if not self.features:
            names = plan.stream.sample(names, (len(names) + 1) // 2)
        weighted = [name for name in names for _ in range(FEATURES[name].weight)]
        drawn = [plan.stream.pick(weighted) for _ in range(self.cycles if names else 0)]
        return sorted(drawn, key=list(FEATURES).index)

    def problems(self, context: Context) -> Iterator[ScenarioError]:
        participants = _participants(context)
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


def excluded_features(context: Context) -> tuple[str, ...]:
    """Describe the kinds of activity that ``market`` workloads omit because of genesis."""
    participants = _participants(context)
    return tuple(text for name in _wanted(context) for text in excluded(name, participants))


def drawn_kinds(context: Context) -> list[str]:
    """The transaction kinds that can succeed in the ``market`` workloads, sorted."""
    participants = _participants(context)
    drawn = [FEATURES[name] for name in _wanted(context) if not unmet(FEATURES[name], participants)]
    return sorted({kind for it in drawn if it.succeeds for kind in it.kinds.split()})


def _defaults(context: Context) -> list[str]:
    """The kinds of activity that the rules of the genesis know."""
    version = context.genesis.rules_version
    return [name for name, feature in FEATURES.items() if feature.since <= version]


def _wanted(context: Context) -> list[str]:
    markets = [each for each in context.workloads if isinstance(each, Market)]
    wanted = {name for market in markets for name in market.features or _defaults(context)}
    return [name for name in FEATURES if name in wanted]


def _draw(plan: Plan, name: str) -> None:
    """Plan one transaction sequence of the kind ``name``, starting in a random round."""
    feature = FEATURES[name]
    latest = max(1, len(plan.rounds) - feature.rounds)
    feature.draw(Cycle(plan, plan.stream.between(1, latest)))


def _participants(context: Context) -> Participants:
    """The parties that the workload may use: all except attackers and senders of evidence."""
    others = context.workloads
    desks = {other.from_ for other in others if isinstance(other, EvidenceDesk)}
    scripts = [other for other in others if isinstance(other, Script) and whole(other)]
    signers = {id_ for s in scripts for step in s.steps for id_ in (step.from_, *step.cosigners)}
    if any(isinstance(other, Market) for other in others[: context.index]):
        signers = {party.id for party in context.genesis.parties}
    return Participants(context.genesis, context.attackers | desks, signers)
