"""Writes into a genesis what schema 3 derives from the rest of the scenario.

This happens once, when the scenario loads. Its chain then stays the same when a search or a
deployment replaces the workloads.
"""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal

from msgspec.structs import replace

from nodes.ledger.conventions.currencies import USD
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.pricing import UNIT_E4
from nodes.ledger.transactions import FxFixing
from nodes.ledger.values.records import Series
from scenarios.errors import ScenarioError
from scenarios.loading.cross_field_rules.genesis import checked_genesis
from scenarios.loading.cross_field_rules.planned_issues import outline
from scenarios.market.cash_accounts import paying_accounts, usual_cash_accounts
from scenarios.market.genesis import cheap_genesis, cheap_keys, has_new_defaults, make_genesis
from scenarios.market.genesis_merge import by_key, merged
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.tables.genesis_spec import AccountSpec, SeriesSpec
from scenarios.workload import Workload


def with_implied(scenario: Scenario) -> tuple[Scenario, list[ScenarioError]]:
    """Add cash accounts and the rates of opening holdings to a valid scenario; with any errors."""
    meanings = scenario.meanings
    if not (meanings.market_defaults or meanings.opening_holdings_count):
        return scenario, []
    own, keys = scenario.genesis, cheap_keys(scenario)
    if has_new_defaults(scenario):
        own = replace(own, accounts=by_key(own.accounts, _cash_accounts(scenario), "id"))
    errors, rated = [], []
    if meanings.opening_holdings_count and (uncounted := uncounted_series(scenario)):
        genesis = make_genesis(scenario, keys)
        for series in (it for it in genesis.series if it.id in uncounted):
            if rate_e4 := _opening_rate(scenario, genesis, series):
                rated.append(SeriesSpec(id=series.id, per_usd=Decimal(rate_e4) / UNIT_E4))
            else:
                message = (
                    f"the cap counts the opening holdings of {series.id}, but there is no rate of "
                    f"{series.currency} per {USD}; give the series per_usd, or per_usd = 0 to "
                    "leave them out"
                )
                errors.append(ScenarioError("genesis.policies.programme_cap", message))
    scenario = replace(scenario, genesis=replace(own, series=by_key(own.series, rated, "id")))
    return scenario, errors + (checked_genesis(scenario, keys)[1] if rated else [])


def with_workloads(scenario: Scenario, workloads: Iterable[Workload]) -> Scenario:
    """Replace a loaded scenario's workloads, so that a saved copy still has the same genesis.

    It states the cash accounts that loading would otherwise derive from the new workloads.
    """
    scenario = replace(scenario, workload=tuple(workloads))
    if not has_new_defaults(scenario):
        return scenario
    own, usual = scenario.genesis, usual_cash_accounts(merged(scenario).accounts)
    kept = (replace(it, cash_account=usual.get(it.id, it.id)) for it in _cash_accounts(scenario))
    return replace(scenario, genesis=replace(own, accounts=by_key(own.accounts, kept, "id")))


def uncounted_series(scenario: Scenario) -> list[str]:
    """If a scenario states a cap, the series with opening holdings that have no stated rate."""
    if scenario.genesis.policies.programme_cap is None:
        return []
    held = {it.asset for it in cheap_genesis(scenario).balances}
    unrated = (it for it in merged(scenario).series if (it.per_usd, it.pkr_per_usd) == (None, None))
    return [it.id for it in unrated if it.id in held]


def _opening_rate(scenario: Scenario, genesis: Genesis, series: Series) -> int:
    """The last rate up to a series' issue date or else the first one after it, in 10^-4 per USD;
    0 if the scenario has none."""
    if series.currency == USD:
        return UNIT_E4
    steps = outline(context_of(scenario, genesis, cheap_keys(scenario)))
    planned = (body for _, body in steps if isinstance(body, FxFixing))
    rates = [
        *((it.date, it.rate_e4, it.currency) for it in genesis.fx_fixes),
        *((it.date, it.rate_e4, it.currency) for it in planned),
    ]
    own = sorted(it[:2] for it in rates if (it[2] or genesis.currency) == series.currency)
    known = [it for it in own if it[0] <= series.issue_date] or own[:1]
    return known[-1][1] if known else 0


def _cash_accounts(scenario: Scenario) -> list[AccountSpec]:
    """Entries for the accounts whose purchases one account pays for, which is not the usual one."""
    accounts = merged(scenario).accounts
    usual, paying = usual_cash_accounts(accounts), paying_accounts(accounts, scenario.workload)
    return [
        AccountSpec(id=it.id, owner=it.owner, custodian=it.custodian, cash_account=payers[0])
        for it in accounts
        if it.cash_account is None
        and len(payers := paying.get(it.id, [])) == 1
        and payers[0] != usual.get(it.id, it.id)
    ]
