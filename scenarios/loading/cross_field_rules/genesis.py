"""Checks that a scenario's ``[genesis]``, the ledger's initial state, is valid.

The section may ``include`` a built-in genesis and change it. So there are three steps: check the
entries that the scenario's file states (its *own*), check the result of merging them into the
included genesis, and let the ledger validate that result. Each error names a field of the file.

A *series* is one issue of a bond or commodity, and a *crowd* is a generated group of accounts or
investors. These checks also run if some fields failed to parse and hold a placeholder. That is why
they test types, and call ``is_fully_converted(value)``, which is true if a value contains no
placeholder.
"""

import re
from collections.abc import Iterator
from decimal import Decimal
from functools import cache
from typing import Any, Final

from nodes.ledger.conventions.currencies import CURRENCIES, PKR, UNIT_PLURALS
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.pricing import UNIT_E4
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import MINISTRY, SHARE_LIMITS
from nodes.ledger.versions import LATEST_RULES
from scenarios.calendar.weekdays import WEEKDAYS
from scenarios.errors import ScenarioError, did_you_mean, join, quoted, typo_hint, unknown
from scenarios.market.cash_scale import with_scaled_cash
from scenarios.market.genesis import POLICY_AMOUNTS, home_currency, stated_genesis
from scenarios.market.genesis_merge import (
    KEYS,
    NOTHING,
    merged_genesis,
    shipped_geneses,
    shipped_genesis,
    unlisted_crowd_accounts,
)
from scenarios.market.genesis_series import RULE_AMOUNTS, series_currency
from scenarios.schema import Scenario
from scenarios.support.data_files import shipped_calendars
from scenarios.support.keys import Keys
from scenarios.syntax.conversion import FAILED, entries, is_fully_converted
from scenarios.tables.genesis_spec import (
    PARTY_ROLES,
    PLAIN_ROLES,
    AccountSpec,
    CountryRateSpec,
    CrowdSpec,
    FixingSpec,
    FxSpec,
    GenesisSpec,
    HolderRateSpec,
    PartySpec,
    SeriesSpec,
    TaxSpec,
    TermsSpec,
)
from scenarios.tables.table import REGULATORS, means_regulator
from scenarios.values.commodity_units import unit_named
from scenarios.values.money import parse_amount, tokens_in_major_units, unknown_asset_hint
from scenarios.values.quotes import require_rate_fits, rounded_price_e4, rounded_rate
from scenarios.values.units import UnitError, in_dollars, ten_thousandths
from scenarios.verbs.prices import MAX_COMMODITY_PRICE, MAX_DEBT_PRICE

MAX_CROWD_ID: Final = 56
"""The maximum length of a crowd's id, so that its investors' ids fit 64 characters."""

_LEDGER_PATH: Final = re.compile(r"(parties|accounts|series|balances)\[([0-9]+)\](.*)", re.DOTALL)
"""Splits a path in one of the ledger's errors, such as ``accounts[3].owner``."""


def checked_genesis(
    scenario: Scenario, keys: Keys, *, is_complete: bool = True
) -> tuple[Genesis | None, list[ScenarioError]]:
    """Build and validate the genesis; return it (None if invalid or incomplete) and the errors."""
    errors = list(_own_problems(scenario.genesis))
    if errors or not is_complete or not is_fully_converted(scenario.genesis):
        return None, errors
    if errors := [*_included_currency_problems(scenario), *_merged_problems(scenario)]:
        return None, errors
    genesis = stated_genesis(scenario, keys)
    places = _Places(scenario.genesis, merged_genesis(scenario))
    for path, message in genesis.problems_by_path():
        if path == "first_business_day":
            errors.append(ScenarioError("calendar.start", message))
        elif path != "validators":  # reported by the rule for [[validators]]
            hint = _asset_hint(genesis, path) or _contract_hint(genesis, path)
            errors.append(places.located(path, message + hint))
    errors += places.zero_balance_problems(genesis)
    if genesis.usd_prices and not genesis.rules.market_prices:
        problem = f"a price in USD needs rules version 13; give it in {genesis.currency}"
        for path, series in entries("genesis.series", scenario.genesis.series, SeriesSpec):
            if in_dollars(series.price):
                errors.append(ScenarioError(f"{path}.price", problem))
    if not errors and scenario.genesis.cash_scale is not None:
        genesis = with_scaled_cash(genesis, scenario.genesis.cash_scale)
        if any(genesis.problems()):
            message = "the scaled cash is more than the ledger can hold; use a smaller factor"
            errors.append(ScenarioError("genesis.cash_scale", message))
    return (None if errors else genesis), errors


def _asset_hint(genesis: Genesis, path: str) -> str:
    """The remedy for the ledger's error at ``path``, if that is about an unknown asset."""
    assets = [*genesis.currencies, *(series.id for series in genesis.series)]
    match = _LEDGER_PATH.fullmatch(path)
    if match and (match[1], match[3]) == ("balances", ".asset"):
        asset = genesis.balances[int(match[2])].asset
    elif match and (match[1], match[3]) == ("series", ".currency"):
        asset = genesis.series[int(match[2])].currency
    else:
        return ""
    return "" if asset in assets else unknown_asset_hint(asset, assets)


def _contract_hint(genesis: Genesis, path: str) -> str:
    """The remedy for the ledger's error at ``path``, if that is about an unknown contract."""
    match = _LEDGER_PATH.fullmatch(path)
    if not (match and match[3] == ".contract" and genesis.rules.governed_series):
        return ""
    name = getattr(genesis, match[1])[int(match[2])].contract
    deployed = [contract.id for contract in genesis.contracts or ()]
    return typo_hint(name, deployed) or f"; add [contracts.{name}] with its code"


def _own_problems(spec: GenesisSpec) -> Iterator[ScenarioError]:
    """Report errors in the scenario's genesis section before merging the included one."""
    yield from unknown("genesis.include", "genesis", spec.include, (NOTHING, *shipped_geneses()))
    yield from unknown("genesis.calendar", "calendar", spec.calendar, shipped_calendars())
    for path, party in entries("genesis.parties", spec.parties, PartySpec):
        if means_regulator(party.role):
            yield ScenarioError(f"{path}.role", f"unknown role {quoted(party.role)}; {REGULATORS}")
        elif party.role is not None and party.role not in PARTY_ROLES:
            hint = typo_hint(party.role, PARTY_ROLES) or did_you_mean(party.role, PLAIN_ROLES)
            yield ScenarioError(f"{path}.role", f"unknown role {quoted(party.role)}{hint}")
    for field, key in KEYS.items():
        seen: dict[Any, int] = {}
        for index, item in enumerate(getattr(spec, field)):
            name = getattr(item, key, FAILED)  # An entry that is no table has failed as a whole.
            if name in seen and is_fully_converted(name):
                place = f"genesis.{field}[{index}].{key}"
                yield ScenarioError(
                    place, f'duplicate {key} "{name}"; genesis.{field}[{seen[name]}] also has it'
                )
            seen.setdefault(name, index)
    for path, series in entries("genesis.series", spec.series, SeriesSpec):
        if series.first_coupon_date and getattr(series.terms, "first_coupon_date", None):
            yield ScenarioError(f"{path}.first_coupon_date", "terms also has it; remove one")
    if is_fully_converted(spec.weekend) and set(spec.weekend or ()) == set(WEEKDAYS):
        yield ScenarioError("genesis.weekend", "expected at most six days, so that one is open")
    yield from _number_problems(spec)


def _number_problems(spec: GenesisSpec) -> Iterator[ScenarioError]:
    """Report rates, prices and amounts that have a wrong range, precision or currency."""
    numbers: list[tuple[str, Any]] = [("genesis.policies.ncb_share", spec.policies.ncb_share)]
    rates: dict[str, Decimal | None] = {}
    for path, series in entries("genesis.series", spec.series, SeriesSpec):
        numbers.append((f"{path}.coupon", series.coupon))
        # A rate of 0 leaves the series out of the cap.
        rates[f"{path}.pkr_per_usd"] = series.pkr_per_usd or None
        rates[f"{path}.per_usd"] = series.per_usd or None
        highest = MAX_COMMODITY_PRICE if series.metal else MAX_DEBT_PRICE
        price = series.price if (dollars := in_dollars(series.price)) is None else dollars
        yield from _price_problems(f"{path}.price", price, "a price", highest)
        shares = {
            f"{path}.rules.{name}": getattr(series.rules, name, None)
            for name in SHARE_LIMITS.values()
        }
        yield from _outside(shares, "a percentage", 0, 100)
        if isinstance(series.terms, TermsSpec):
            yield from _rate_problems(f"{path}.terms", series.terms)
            if isinstance(series.terms.tax, TaxSpec):
                yield from _tax_problems(f"{path}.terms.tax", series.terms.tax)
    for path, fix in entries("genesis.fx", spec.fx, FxSpec):
        rates[f"{path}.pkr_per_usd"] = fix.pkr_per_usd
        if fix.pkr_per_usd is None and not fix.per_usd:
            yield ScenarioError(f"{path}.per_usd", "missing")
        if isinstance(fix.per_usd, dict):
            rates |= {f"{path}.per_usd.{code}": rate for code, rate in fix.per_usd.items()}
    yield from _exchange_rate_problems(rates, spec)
    for path, number in numbers:
        if isinstance(number, int | Decimal):
            yield from _fixed_point_problems(path, number)
    if not is_fully_converted(spec.currencies):
        return
    for name, currency in POLICY_AMOUNTS.items():
        value, asset = getattr(spec.policies, name), currency or home_currency(spec)
        if isinstance(value, str) and parse_amount(value).asset != asset:
            yield ScenarioError(f"genesis.policies.{name}", f"expected an amount in {asset}")


def _fixed_point_problems(path: str, number: int | Decimal) -> Iterator[ScenarioError]:
    """Report a number that is negative, or can't be stored in units of 10^-4."""
    try:
        if ten_thousandths(number) < 0:
            raise UnitError("expected a number of 0 or more")
    except UnitError as error:
        yield ScenarioError(path, f"{error}, got {number}")


def _rate_problems(path: str, terms: TermsSpec) -> Iterator[ScenarioError]:
    """Report a spread or fixing that the ledger can't represent."""
    fixings = entries(f"{path}.fixings", terms.fixings or (), FixingSpec)
    rates = {
        f"{path}.spread": terms.spread,
        **{f"{place}.rate": fixing.rate for place, fixing in fixings},
    }
    yield from _outside(rates, "a percentage", -100, 100)


def _tax_problems(path: str, tax: TaxSpec) -> Iterator[ScenarioError]:
    """Report a country, rate or issue price that the ledger can't represent."""
    listed = entries(f"{path}.countries", tax.countries, CountryRateSpec)
    rates = {f"{path}.rate": tax.rate, **{f"{place}.rate": entry.rate for place, entry in listed}}
    if isinstance(tax.countries, dict):
        for country, rate in tax.countries.items():
            rates[place := join(f"{path}.countries", country)] = rate
            if not re.fullmatch("[A-Z]{2}", country):
                yield ScenarioError(place, "expected a country code of two capital letters")
    for place, holder in entries(f"{path}.holders", tax.holders, HolderRateSpec):
        rates[f"{place}.rate"] = holder.rate
    if isinstance(tax.holders, dict):
        for party, rate in tax.holders.items():
            rates[join(f"{path}.holders", party)] = rate
    yield from _outside(rates, "a percentage", 0, 100)
    yield from _price_problems(f"{path}.issue_price", tax.issue_price, "a price per 100", 100_000)


def _price_problems(path: str, price: object, what: str, highest: int) -> Iterator[ScenarioError]:
    """Report a price that is out of range once it is rounded."""
    try:
        if (
            isinstance(price, int | Decimal)
            and not 0 < rounded_price_e4(price) <= highest * UNIT_E4
        ):
            raise UnitError(f"expected {what} from 0.0001 to {highest}")
    except UnitError as error:
        yield ScenarioError(path, f"{error}, got {price}")


def _exchange_rate_problems(
    rates: dict[str, Decimal | None], spec: GenesisSpec
) -> Iterator[ScenarioError]:
    """Report the exchange rates, by path, that the chain's first rules can't hold."""
    version = spec.rules_version if isinstance(spec.rules_version, int) else LATEST_RULES
    for path, rate in rates.items():
        try:
            if isinstance(rate, int | Decimal):
                require_rate_fits(rounded_rate(rate), RuleSet(version))
        except UnitError as error:
            yield ScenarioError(path, f"{error}, got {rate}")


def _outside(
    numbers: dict[str, Decimal | None], what: str, low: int, high: int
) -> Iterator[ScenarioError]:
    """Report the numbers, by path, that are out of range or have more than four decimals."""
    for place, number in numbers.items():
        try:
            if isinstance(number, int | Decimal):
                ten_thousandths(number)
                if not low <= number <= high:
                    raise UnitError(f"expected {what} from {low} to {high}")
        except UnitError as error:
            yield ScenarioError(place, f"{error}, got {number}")


def _included_currency_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report ``currencies`` without the one that the included genesis holds. The ledger would
    instead report each of those accounts, which the file doesn't mention."""
    own, spec = scenario.genesis, merged_genesis(scenario)
    included = shipped_genesis(own.include)
    unchanged = [account for account in included.accounts if account in spec.accounts]
    held = {parse_amount(text).asset for account in unchanged for text in account.balance or ()}
    if own.currencies is not None and (lacking := held & CURRENCIES.keys() - set(own.currencies)):
        problem = f'the file builds on the genesis "{own.include}", which holds {min(lacking)}'
        remedy = (
            f'add include = "{NOTHING}" to start from an empty ledger, or list that currency too'
        )
        yield ScenarioError("genesis.currencies", f"{problem}; {remedy}")


def _currency_problems(own: GenesisSpec, spec: GenesisSpec) -> Iterator[ScenarioError]:
    """Report exchange rates and amounts in a wrong currency. ``spec`` is the merged genesis."""
    home = home_currency(spec)
    currencies = {item.id: series_currency(item, home) for item in spec.series}
    merged = {item.id: item for item in reversed(spec.series)}
    for path, series in entries("genesis.series", own.series, SeriesSpec):
        if series.pkr_per_usd is not None and currencies[series.id] != PKR:
            message = f"the series is in {currencies[series.id]}: use the field `per_usd` instead"
            yield ScenarioError(f"{path}.pkr_per_usd", message)
        complete = merged[series.id]
        currency = currencies[series.id]
        # A currency that was only inferred from the denomination, and is unknown, doesn't count.
        is_credible = complete.currency or currency in (*CURRENCIES, *(spec.currencies or ()))
        yield from _unit_problems(path, complete, currency if is_credible else home, spec)
    for path, fix in entries("genesis.fx", own.fx, FxSpec):
        for code in fix.per_usd or ():
            yield from unknown(f"{path}.per_usd", "currency", code, spec.currencies or (PKR,))


def _unit_problems(
    path: str, series: SeriesSpec, currency: str, spec: GenesisSpec
) -> Iterator[ScenarioError]:
    """Report amounts of a series that are in a wrong unit. They must be in the series itself or,
    unless it is a commodity, in its currency."""
    if series.unit is not None and unit_named(series.unit) is None:
        known = ", ".join(UNIT_PLURALS)
        yield ScenarioError(f"{path}.unit", f"expected one of {known}, got {quoted(series.unit)}")
    allowed = (series.id,) if series.metal else (currency, series.id)
    amounts = {f"rules.{name}": getattr(series.rules, name, None) for name in RULE_AMOUNTS}
    for name, value in {"denomination": series.denomination, **amounts}.items():
        if value is not None and parse_amount(value).asset not in allowed:
            got = tokens_in_major_units(value, spec.decimals or {})
            message = f"expected an amount in {' or '.join(allowed)}, got {quoted(got)}"
            yield ScenarioError(f"{path}.{name}", message)


def _merged_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report required genesis fields that are still missing after merging."""
    spec = merged_genesis(scenario)
    yield from _currency_problems(scenario.genesis, spec)
    places = {
        (field, item.id): f"genesis.{field}[{index}]"
        for field in ("parties", "accounts", "crowds", "series")
        for index, item in enumerate(getattr(scenario.genesis, field))
    }
    for index, row in enumerate(scenario.genesis.balances):
        places.setdefault(("accounts", row.account), f"genesis.balances[{index}]")
    for party in spec.parties:
        if party.role is None:
            place = places["parties", party.id]
            yield ScenarioError(f"{place}.role", f'missing for the new party "{party.id}"')
    for account in spec.accounts:
        if account.owner is None:
            place = places["accounts", account.id]
            yield ScenarioError(f"{place}.owner", f'missing for the new account "{account.id}"')
    for crowd in spec.crowds:
        yield from _crowd_problems(crowd, places["crowds", crowd.id], spec)
        for name in ("custodian" if crowd.investors else "owner", "count"):
            if getattr(crowd, name) is None:
                place = places["crowds", crowd.id]
                yield ScenarioError(f"{place}.{name}", f'missing for the new crowd "{crowd.id}"')
    has_ministry = any(PARTY_ROLES.get(party.role or "") == MINISTRY for party in spec.parties)
    for series in spec.series:
        is_commodity = series.metal or series.instrument in ("commodity", "token")
        kind_field = "metal" if is_commodity else "maturity_date"
        for name in ("instrument", "issue_date", kind_field, "denomination", "issuer_account"):
            if getattr(series, name) is None:
                place = places["series", series.id]
                problem = f'missing for the new series "{series.id}"'
                if name == "issuer_account" and not has_ministry:
                    problem += '; add a party with role = "ministry", whose account is the default'
                yield ScenarioError(f"{place}.{name}", problem)


def _crowd_problems(crowd: CrowdSpec, place: str, spec: GenesisSpec) -> Iterator[ScenarioError]:
    if crowd.investors:
        parties = [party.id for party in spec.parties]
        yield from unknown(f"{place}.custodian", "party", crowd.custodian, parties)
        if crowd.owner is not None:
            yield ScenarioError(
                f"{place}.owner", "each investor owns its own account: remove the field `owner`"
            )
        if len(crowd.id) > MAX_CROWD_ID:
            yield ScenarioError(f"{place}.id", f"expected at most {MAX_CROWD_ID} characters")
        return
    for name in ("country", "city"):
        if getattr(crowd, name) is not None:
            yield ScenarioError(f"{place}.{name}", "this field requires investors = true")


class _Places:
    """Maps entries of the merged genesis back to their paths in the scenario file."""

    def __init__(self, own: GenesisSpec, spec: GenesisSpec) -> None:
        self._own = own
        accounts: list[tuple[str, AccountSpec | CrowdSpec]]
        accounts = [("accounts", account) for account in spec.accounts]
        accounts += [
            ("crowds", crowd) for crowd in spec.crowds for _ in unlisted_crowd_accounts(crowd, spec)
        ]
        parsed = cache(parse_amount)  # a crowd repeats its balances
        amounts = [
            (field, item, parsed(text)) for field, item in accounts for text in item.balance or ()
        ]
        amounts += [
            ("accounts", AccountSpec(id=row.account), parsed(row.amount)) for row in spec.balances
        ]
        # For each list of the ledger's genesis, in its order: the (section, id) behind each entry.
        self._entries = {
            "parties": [("parties", party.id) for party in spec.parties],
            "series": [("series", series.id) for series in spec.series],
            "accounts": [(field, item.id) for field, item in accounts],
            "balances": [(field, item.id) for field, item, amount in amounts if amount.minor],
        }
        # The (section, id, asset) of each zero balance, as an ordered set.
        self._zeros = dict.fromkeys(
            (field, item.id, amount.asset) for field, item, amount in amounts if not amount.minor
        )

    def zero_balance_problems(self, genesis: Genesis) -> Iterator[ScenarioError]:
        """Report unknown assets of zero balances, which the ledger's genesis leaves out."""
        assets = {*genesis.currencies, *(series.id for series in genesis.series)}
        for field, name, asset in self._zeros:
            if asset not in assets:
                yield self._error_at(field, name, ".balance", f'unknown asset "{asset}"')

    def located(self, path: str, message: str) -> ScenarioError:
        """Convert a genesis error from the ledger to an error with a scenario-file path."""
        match = _LEDGER_PATH.fullmatch(path)
        if match is None:
            return ScenarioError(f"genesis.{path}", message)
        field, name = self._entries[match[1]][int(match[2])]
        rest = ".balance" if match[1] == "balances" else match[3]
        return self._error_at(field, name, rest, message)

    def _error_at(self, field: str, name: str, rest: str, message: str) -> ScenarioError:
        """Return an error for the entry ``name`` of the section ``field``, at the place where the
        scenario's file states it. ``rest`` is the path within the entry, such as ".balance"."""
        own_ids = [item.id for item in getattr(self._own, field)]
        if name in own_ids:
            return ScenarioError(f"genesis.{field}[{own_ids.index(name)}]{rest}", message)
        listed = [row.account for row in self._own.balances]
        if field == "accounts" and name in listed:
            return ScenarioError(f"genesis.balances[{listed.index(name)}]", message)
        place = f'"{name}" of the included "{self._own.include}"'
        return ScenarioError(f"genesis.{field}", f"{place}: {message}")
