"""Fills in two settings of a scenario's genesis that follow from the rest of the scenario.

- The ``cash_account`` of a securities account, which pays for its purchases. It is set if the
  workloads always pay from one account, and that is not the default one.
- A bond's exchange rate ``per_usd``. ``programme_cap`` limits the total issued, in dollars, so
  bonds that are already held at the start (*opening holdings*) need a rate to count towards it.

They are set once, on loading, so replacing the workloads later can't change them.
"""

from collections.abc import Iterable
from fractions import Fraction

from msgspec.structs import replace

from nodes.ledger.conventions.currencies import USD
from nodes.ledger.genesis import Genesis
from nodes.ledger.transactions import FxFixing
from nodes.ledger.values.exchange_rates import DOLLAR_RATE, rate_decimal
from nodes.ledger.values.records import Series
from scenarios.errors import ScenarioError
from scenarios.loading.cross_field_rules.genesis import checked_genesis
from scenarios.loading.cross_field_rules.planned_issues import outline
from scenarios.market.cash_accounts import paying_accounts, usual_cash_accounts
from scenarios.market.genesis import cheap_genesis, cheap_keys, has_cash_accounts, make_genesis
from scenarios.market.genesis_merge import by_key, merged_genesis
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.tables.genesis_spec import AccountSpec, SeriesSpec
from scenarios.workload import Workload


def with_implied_settings(scenario: Scenario) -> tuple[Scenario, list[ScenarioError]]:
    """Returns a valid scenario with both settings filled in, and the errors that this revealed."""
    spec, keys = scenario.genesis, cheap_keys(scenario)
    if has_cash_accounts(scenario):
        spec = replace(spec, accounts=by_key(spec.accounts, _cash_accounts(scenario), "id"))
    errors, rated = [], []
    if uncounted := series_without_usd_rate(scenario):
        genesis = make_genesis(scenario, keys)
        for series in (candidate for candidate in genesis.series if candidate.id in uncounted):
            if rate := _opening_rate(scenario, genesis, series):
                rated.append(SeriesSpec(id=series.id, per_usd=rate_decimal(rate)))
            else:
                message = (
                    f"the cap counts the opening holdings of {series.id}, but there is no rate of "
                    f"{series.currency} per {USD}; give the series per_usd, or per_usd = 0 to "
                    "leave them out"
                )
                errors.append(ScenarioError("genesis.policies.programme_cap", message))
    scenario = replace(scenario, genesis=replace(spec, series=by_key(spec.series, rated, "id")))
    return scenario, errors + (checked_genesis(scenario, keys)[1] if rated else [])


def with_workloads(scenario: Scenario, workloads: Iterable[Workload]) -> Scenario:
    """Replace a loaded scenario's workloads, so that a saved copy still has the same genesis.

    Loading the copy would derive cash accounts from the new workloads. To prevent that, the
    accounts concerned get their present cash account as an explicit setting.
    """
    scenario = replace(scenario, workload=tuple(workloads))
    if not has_cash_accounts(scenario):
        return scenario
    spec, usual = scenario.genesis, usual_cash_accounts(merged_genesis(scenario).accounts)
    stated = (
        replace(account, cash_account=usual.get(account.id, account.id))
        for account in _cash_accounts(scenario)
    )
    return replace(scenario, genesis=replace(spec, accounts=by_key(spec.accounts, stated, "id")))


def series_without_usd_rate(scenario: Scenario) -> list[str]:
    """The ids of the series (bonds) that count towards a cap but have no dollar rate yet."""
    if scenario.genesis.policies.programme_cap is None:
        return []
    genesis = cheap_genesis(scenario)
    held = {balance.asset for balance in genesis.balances} - genesis.outside_programme
    return [
        series.id
        for series in merged_genesis(scenario).series
        if series.per_usd is None and series.pkr_per_usd is None and series.id in held
    ]


def _opening_rate(scenario: Scenario, genesis: Genesis, series: Series) -> Fraction | None:
    """The dollar rate of a series' currency: the last one fixed by its issue date,
    or else the first one after it. Returns None if the scenario has no rate."""
    if series.currency == USD:
        return DOLLAR_RATE
    steps = outline(context_of(scenario, genesis, cheap_keys(scenario)))
    # Only a day's first fixing counts, because the holdings are older than a later one.
    planned: dict[object, FxFixing] = {}
    for _, body in steps:
        if isinstance(body, FxFixing):
            planned.setdefault((body.date, body.currency), body)
    fixings = [
        *((fix.date, fix.per_usd, fix.currency) for fix in genesis.fx_fixes),
        *((fix.date, fix.per_usd, fix.currency) for fix in planned.values()),
    ]
    rates = sorted(
        (day, rate)
        for day, rate, currency in fixings
        if (currency or genesis.currency) == series.currency
    )
    usable = [(day, rate) for day, rate in rates if day <= series.issue_date] or rates[:1]
    return usable[-1][1] if usable else None


def _cash_accounts(scenario: Scenario) -> list[AccountSpec]:
    """The entries that set ``cash_account``, by the first rule in the module's docstring."""
    accounts = merged_genesis(scenario).accounts
    usual, paying = usual_cash_accounts(accounts), paying_accounts(accounts, scenario.workload)
    return [
        AccountSpec(
            id=account.id, owner=account.owner, custodian=account.custodian, cash_account=payers[0]
        )
        for account in accounts
        if account.cash_account is None
        and len(payers := paying.get(account.id, [])) == 1
        and payers[0] != usual.get(account.id, account.id)
    ]
