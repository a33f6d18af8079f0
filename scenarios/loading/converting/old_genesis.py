"""The part of ``migration`` that concerns the *genesis*, the ledger's initial state.

Each function returns the scenario with further settings, and notes them in ``Settings`` for the
user. A scenario's genesis may include a shipped one; the *market* is the two merged. A *series* is
one token, such as a bond. A *crowd* is a group of like investors, whose accounts a bank or exchange
(their *custodian*) may keep.
"""

from collections.abc import Mapping
from decimal import Decimal
from typing import Any, Final

from msgspec.structs import replace

from nodes.ledger.conventions.closed_days import USUAL_WEEKEND
from nodes.ledger.conventions.currencies import PKR
from nodes.ledger.conventions.terms import COUPON_TERMS
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import EXCHANGE, LIMITS_BY_NAME
from nodes.ledger.versions import RULES_V4, RULES_V5, RULES_V8
from scenarios.calendar.weekdays import weekend_of
from scenarios.derived_facts import ledger_nodes
from scenarios.market.cash_accounts import paying_accounts, usual_cash_accounts
from scenarios.market.genesis import has_cash_accounts, home_currency, is_country_neutral
from scenarios.market.genesis_merge import (
    by_key,
    holders_only_in_balances,
    holders_without_account,
    merged_genesis,
)
from scenarios.places.cities import (
    client_cities,
    in_known_cities,
    party_cities,
    stated_cities,
)
from scenarios.plan.clients import fault_selectors
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.syntax.shorthands import DEFAULT_NODE_CITY
from scenarios.tables.genesis_spec import (
    PARTY_ROLES,
    AccountSpec,
    CrowdSpec,
    FxSpec,
    GenesisSpec,
    PartySpec,
    SeriesSpec,
)
from scenarios.values.money import parse_amount
from scenarios.values.quotes import has_fine_rate
from scenarios.workload import Workload

type Settings = dict[str, Any]
"""The path of each stated value -> that value. An entry of the genesis is named by its id."""

_LOWEST_RULES: Final = {1: RULES_V4, 2: RULES_V4, 3: RULES_V5, 4: RULES_V5, 5: RULES_V8}
"""Each old schema's default version of the ledger's rules. A scenario that used a feature of a
later version got that version instead."""
_ENTRY_TYPES: Final = {
    "parties": PartySpec,
    "accounts": AccountSpec,
    "series": SeriesSpec,
}
_PAKISTANS_LIMITS: Final = {"programme_cap": "2000000000.00 USD", "ncb_share": Decimal("0.5")}
_PAKISTANS_AUCTIONS: Final = {
    "pro_rata_step": "50000000.00 PKR",
    "ncb_floor": "25000000.00 PKR",
    "ncb_limit": "500000000.00 PKR",
}


def with_rules_version(scenario: Scenario, schema: int, settings: Settings) -> Scenario:
    """State the lowest version of the rules that the schema and the scenario's features allow."""
    genesis = scenario.genesis
    if genesis.rules_version is not None:
        return scenario
    needed = [_LOWEST_RULES[schema]]
    needed += (load.rules_needed() for _, load in entries("workload", scenario.workload, Workload))
    for _, series in entries("series", genesis.series, SeriesSpec):
        needed += _rules_needed_by(series)
    for _, fix in entries("fx", genesis.fx, FxSpec):
        if has_fine_rate([fix.pkr_per_usd, fix.per_usd]):
            needed.append(RuleSet.exact_rates.since)
    accounts = entries("accounts", genesis.accounts, AccountSpec)
    names_cash_account = any(item.cash_account not in (None, item.id) for _, item in accounts)
    if names_cash_account or weekend_of(genesis.weekend) != USUAL_WEEKEND:
        needed.append(RULES_V5)
    settings["genesis.rules_version"] = max(needed)
    return replace(scenario, genesis=replace(genesis, rules_version=max(needed)))


def _rules_needed_by(series: SeriesSpec) -> list[int]:
    """The rules version that introduced each feature of a series. Its fields may have errors."""
    limits = (name for name in LIMITS_BY_NAME if getattr(series.rules, name, None) is not None)
    needed = [LIMITS_BY_NAME[name].since for name in limits]
    if any(getattr(table, name, None) for table in (series, series.terms) for name in COUPON_TERMS):
        needed.append(RuleSet.coupon_terms.since)
    if series.unit:
        needed.append(RuleSet.commodity_units.since)
    if has_fine_rate([series.pkr_per_usd, series.per_usd]):
        needed.append(RuleSet.exact_rates.since)
    return needed


def without_new_accounts(scenario: Scenario, has_verbs: bool, settings: Settings) -> Scenario:
    """Withhold the default accounts and licences that only the latest schema gives.

    An older schema gave default accounts only to a *short* file that lists no accounts. A file is
    short if it has *verbs* (steps such as ``pay``) or a party's ``balance``. In other files, a
    holder was taken to lack an account on purpose.
    """
    genesis = scenario.genesis
    if not is_fully_converted((genesis.parties, genesis.accounts, genesis.series)):
        return scenario
    market = merged_genesis(scenario)
    listed = {party.id for party in genesis.parties}
    only_in_balances = holders_only_in_balances(scenario) & listed
    is_short = has_verbs or any(party.balance is not None for party in genesis.parties)
    has_default_accounts = is_short and not (market.accounts or market.crowds)
    accountless = set() if has_default_accounts else holders_without_account(market) & listed
    changes: dict[str, Settings] = {}
    for party in market.parties:
        is_unlicensed_exchange = PARTY_ROLES.get(party.role or "") == EXCHANGE and not party.licence
        if party.id in accountless and party.balance is None:
            changes[party.id] = {"balance": "none"}
        elif party.id in only_in_balances and is_unlicensed_exchange:
            changes[party.id] = {"licence": "NONE"}
    return _with_entries(scenario, "parties", changes, settings)


def with_cities(scenario: Scenario, settings: Settings) -> Scenario:
    """State the cities that were defaults up to schema 3.

    An included party stayed in its own city, even if its validator was elsewhere. And a fault of a
    city also hit the nodes and clients that were there only by default, so each of them gets
    an explicit city if a fault selects a city. The same holds if the file names any city, because
    the command ``stress`` could take that city down.
    """
    if not scenario.validators:
        return scenario
    selects_city = any(name.startswith("city:") for _, name in fault_selectors(scenario))
    places_all = selects_city or bool(stated_cities(scenario))
    if places_all:
        scenario = _with_placed_nodes(scenario, settings)
    market = merged_genesis(scenario)
    nodes = {node.id: node.city for node in ledger_nodes(scenario)}
    today, placed = client_cities(scenario), party_cities(scenario)
    own_cities = {party.id: party.city or nodes.get(party.id) for party in market.parties}
    parties = {
        id_: {"city": str(city)}
        for id_, city in in_known_cities(scenario, own_cities).items()
        if city != today[id_] or (places_all and not placed[id_])
    }
    # Crowds need no city: only investors have clients, and those are in their custodian's city.
    return _with_entries(scenario, "parties", parties, settings)


def _with_placed_nodes(scenario: Scenario, settings: Settings) -> Scenario:
    for field in ("validators", "observers"):
        nodes = list(getattr(scenario, field))
        for index, node in enumerate(nodes):
            if node.city is DEFAULT_NODE_CITY:
                nodes[index] = replace(node, city=str(node.city))
                settings[f"{field}[{index}].city"] = str(node.city)
        scenario = replace(scenario, **{field: tuple(nodes)})
    return scenario


def with_pakistans_market(scenario: Scenario, settings: Settings) -> Scenario:
    """State the market's defaults up to schema 2.

    - An empty genesis had Pakistan's policies.
    - Opening holdings counted towards the programme's cap on issues only if their series stated a
      dollar rate.
    - Income stayed in the securities account.

    Rules before version 5 imply the first and the third default, so those need no setting there.
    """
    market = merged_genesis(scenario)
    if is_country_neutral(scenario):
        scenario = _with_pakistans_policies(scenario, settings)
    if scenario.genesis.policies.programme_cap is not None:
        rates = {id_: {"per_usd": Decimal(0)} for id_ in _held_without_rate(market)}
        scenario = _with_entries(scenario, "series", rates, settings)
    if not has_cash_accounts(scenario):
        return scenario
    paired = set(usual_cash_accounts(market.accounts))
    paired.update(paying_accounts(market.accounts, scenario.workload))
    listed = {account.id for account in scenario.genesis.accounts}
    accounts: dict[str, Settings] = {}
    for account in market.accounts:
        if account.id in paired and account.cash_account is None:
            accounts[account.id] = {"cash_account": account.id}
            if account.id not in listed:  # A row of ``genesis.balances`` may imply its owner.
                accounts[account.id]["owner"] = account.owner
    return _with_entries(scenario, "accounts", accounts, settings)


def _held_without_rate(market: GenesisSpec) -> list[str]:
    """The series that have opening holdings, but no dollar rate."""
    holders: tuple[AccountSpec | CrowdSpec, ...] = (*market.accounts, *market.crowds)
    amounts = [text for holder in holders for text in holder.balance or ()]
    amounts += (row.amount for row in market.balances)
    held = {parse_amount(text).asset for text in amounts}
    unrated = (item for item in market.series if item.per_usd is None and item.pkr_per_usd is None)
    return [series.id for series in unrated if series.id in held]


def _with_pakistans_policies(scenario: Scenario, settings: Settings) -> Scenario:
    genesis, defaults = scenario.genesis, dict(_PAKISTANS_LIMITS)
    if home_currency(genesis) == PKR:
        defaults |= _PAKISTANS_AUCTIONS
    unstated = {key: defaults[key] for key in defaults if getattr(genesis.policies, key) is None}
    settings.update((f"genesis.policies.{key}", value) for key, value in unstated.items())
    if not genesis.country:
        settings["genesis.country"] = "PK"
    policies, country = replace(genesis.policies, **unstated), genesis.country or "PK"
    return replace(scenario, genesis=replace(genesis, policies=policies, country=country))


def _with_entries(
    scenario: Scenario, array: str, changes: Mapping[str, Settings], settings: Settings
) -> Scenario:
    """Give new values to entries of an array of the genesis. ``changes`` has them by entry's id."""
    if not changes:
        return scenario
    for id_, values in changes.items():
        settings.update((f"genesis.{array}[{id_}].{key}", value) for key, value in values.items())
    changed = (_ENTRY_TYPES[array](id=id_, **values) for id_, values in changes.items())
    merged = by_key(getattr(scenario.genesis, array), changed, "id")
    return replace(scenario, genesis=replace(scenario.genesis, **{array: merged}))
