"""Warns, before a run, of actions in a scenario that will probably not do what the user meant.

``rate_warnings`` is about issuing securities. The *programme cap* limits the value of all issued
securities, in US dollars. So the ledger refuses an issue unless it has recent *fixings* (official
daily exchange rates and metal prices) to value it with.

``verb_warnings`` is about *verbs*: a scenario's one-line actions, such as ``issue`` or ``pay``. The
*planner* expands each verb into transactions, and fills in what the user left out.
"""

from collections.abc import Iterator
from datetime import date

from nodes.ledger.conventions.calendar import business_days_before
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.values.codes import E_FX_STALE
from scenarios.loading.checking.phase import Valid
from scenarios.loading.cross_field_rules.planned_issues import issues_in_plan
from scenarios.loading.warning.step_roles import role_warnings
from scenarios.plan.submissions import workload_name
from scenarios.schema import Scenario
from scenarios.workload.auction import Auction
from scenarios.workload.base import Context
from scenarios.workload.commodity import Commodity
from scenarios.workload.market import Market
from scenarios.workload.offer import Offer
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs


def verb_warnings(valid: Valid) -> Iterator[str]:
    """Warn where the planner chose an unexpected price or time for a verb, and where a party's
    role forbids a verb."""
    plans = [
        workload.plan(valid.context, index)
        for index, workload in enumerate(valid.scenario.workload)
        if isinstance(workload, Verbs)
    ]
    if plans:
        for verb, note in plans[-1].notes:
            yield f'"{verb}" {note}'
        steps = [step for plan in plans for step in plan.submissions]
        yield from role_warnings(valid.context, plans[-1].names, steps)


def rate_warnings(scenario: Scenario, context: Context) -> Iterator[str]:
    """Yield a warning for the first issue that lacks a recent fixing of each currency or metal."""
    kinds = set(map(type, scenario.workload))
    if Market in kinds or kinds.isdisjoint((Auction, Offer, Commodity, Script, Verbs)):
        return  # a `market` workload generates its own days and fixings
    if any(expected.code == E_FX_STALE for expected in scenario.expect.receipts):
        return
    if not context.genesis.policies.has_cap:
        return
    warned = set()
    home, holidays, known = context.genesis.currency, context.closed(), context.definitions()
    max_age = context.genesis.policies.fx_max_age_business_days
    for index, id_, today, fixed_on in issues_in_plan(context):
        if id_ not in known or id_ in context.genesis.outside_programme:
            continue
        series, oldest = known[id_].series, business_days_before(today, max_age, holidays)
        currency = home if series.metal else series.currency
        if currency != USD and fixed_on.get(currency, date.min) < oldest:
            lacking = f"rate of {currency} per {USD}"
            remedy = f"per_usd = {{ {currency} = RATE }} in the days workload"
        elif series.metal and fixed_on.get(series.metal, date.min) < oldest:
            lacking, remedy = (
                f"price of {series.metal}",
                "a `price` on the series or the verb, or a commodity workload",
            )
        else:
            continue
        if lacking in warned:
            continue
        warned.add(lacking)
        entry = workload_name(scenario.workload, index)
        yield (
            f"{entry} issues {id_} on {today}, but no {lacking} is fixed between "
            f"{oldest} and that step. The ledger needs it to count the issue against the programme "
            f"cap in {USD}, and will answer {E_FX_STALE}. Supply it in time, with {remedy}"
        )
