"""Merges the ``[genesis]`` section over the genesis that it includes, and expands its crowds.

A scenario can start from a market that ships with chainsim (``genesis.include``). Its own section
overrides that one field by field: parties, accounts and series by id, exchange rates by date, and
policies by name. A *crowd* is a batch of identical accounts. The scenario may still have errors, so
values that failed to convert are skipped.
"""

import tomllib
from collections.abc import Iterable, Iterator
from decimal import Decimal
from functools import cache
from typing import Any, Final

import msgspec
from msgspec.structs import asdict, replace

from scenarios.schema import Scenario
from scenarios.support.data_files import data_names, data_text
from scenarios.syntax.conversion import FAILED, Converter, is_fully_converted
from scenarios.tables.genesis_spec import (
    HOLDER_ROLES,
    PARTY_ROLES,
    AccountSpec,
    BalanceSpec,
    CrowdSpec,
    GenesisSpec,
)
from scenarios.values.derived_ids import account_id

NOTHING: Final = "none"
"""``include = "none"``: start from an empty ledger."""

KEYS: Final = {
    "parties": "id",
    "accounts": "id",
    "crowds": "id",
    "series": "id",
    "assets": "id",
    "fx": "date",
}
"""The field that identifies the entries of each genesis array when merging."""

_LATEST_MERGE: Final[list[tuple[GenesisSpec, GenesisSpec]]] = []
"""A cache of one entry: the latest section and its merged form, which validation often needs."""


def shipped_geneses() -> tuple[str, ...]:
    """The names of the shipped genesis files, valid in ``genesis.include``."""
    return data_names("genesis-", ".toml")


@cache
def shipped_genesis(name: str) -> GenesisSpec:
    """Parse a shipped genesis file. Raises ``FileNotFoundError``."""
    if name == NOTHING:
        return GenesisSpec(include=NOTHING)
    converter = Converter({})
    text = data_text(f"genesis-{name}.toml")
    spec = converter.struct(GenesisSpec, tomllib.loads(text, parse_float=Decimal))
    assert not converter.errors, f"genesis-{name}: {converter.errors}"
    assert isinstance(spec, GenesisSpec)
    return spec


def overlay(below: GenesisSpec, above: GenesisSpec) -> GenesisSpec:
    """Merge two genesis sections; fields set in ``above`` override those in ``below``."""
    tables = {
        name: by_key(getattr(below, name), getattr(above, name), key) for name, key in KEYS.items()
    }
    policies = _over(below.policies, above.policies)
    return replace(_over(below, above), include=NOTHING, balances=(), policies=policies, **tables)


def by_key[S: msgspec.Struct](below: Iterable[S], above: Iterable[S], key: str) -> tuple[S, ...]:
    """Merge two arrays of tables, whose entries the field ``key`` identifies."""
    items = {getattr(item, key): item for item in below}
    for item in above:
        if not is_fully_converted(getattr(item, key, FAILED)):
            continue  # reported already
        name = getattr(item, key)
        items[name] = _over(items[name], item) if name in items else item
    return tuple(items.values())


def _over[S: msgspec.Struct](below: S, above: S) -> S:
    return replace(below, **stated_fields(above))


def stated_fields(table: msgspec.Struct) -> dict[str, Any]:
    """The fields of a struct that are not None."""
    return {name: value for name, value in asdict(table).items() if value is not None}


def merged_genesis(scenario: Scenario) -> GenesisSpec:
    """The scenario's genesis section merged over the one that it includes."""
    stated = scenario.genesis
    for section, spec in _LATEST_MERGE:
        if section is stated:
            return spec
    below = shipped_genesis(stated.include if stated.include in shipped_geneses() else NOTHING)
    spec = overlay(below, stated)
    if stated.balances:
        spec = _with_balances(spec, stated.balances)
    _LATEST_MERGE[:] = [(stated, spec)]
    return spec


def holders_without_account(market: GenesisSpec) -> set[str]:
    """The ministries, banks, exchanges and investors of a merged genesis that own no account."""
    owners = {account.owner for account in market.accounts}
    owners.update(crowd.owner for crowd in market.crowds)
    roles = {party.id: PARTY_ROLES.get(party.role or "") for party in market.parties}
    return {id_ for id_, role in roles.items() if role in HOLDER_ROLES and id_ not in owners}


def holders_only_in_balances(scenario: Scenario) -> set[str]:
    """The holders whose accounts all come from ``genesis.balances``."""
    genesis = scenario.genesis
    if not genesis.balances:
        return set()
    without_rows = merged_genesis(replace(scenario, genesis=replace(genesis, balances=())))
    return holders_without_account(without_rows) - holders_without_account(merged_genesis(scenario))


def _with_balances(spec: GenesisSpec, balances: tuple[BalanceSpec, ...]) -> GenesisSpec:
    """Replace the opening balances of the listed accounts, creating any that are missing.
    Frozen amounts stay in ``balances``."""
    parties = {party.id for party in spec.parties}
    accounts = {account.id: account for account in spec.accounts}
    held: dict[str, tuple[str, ...]] = {}
    for row in balances:
        if not is_fully_converted(row):
            continue  # reported already
        if row.account not in accounts and (member := _member_named(row.account, spec)):
            accounts[row.account] = member
        prefix = row.account.partition("/")[0]
        owner = row.owner or (prefix if row.account not in accounts and prefix in parties else None)
        written = AccountSpec(id=row.account, owner=owner, custodian=row.custodian)
        accounts[row.account] = _over(accounts.get(row.account, written), written)
        held[row.account] = held.get(row.account, ()) + (() if row.frozen_by else (row.amount,))
    completed = tuple(
        replace(account, balance=held.get(id_, account.balance))
        for id_, account in accounts.items()
    )
    frozen = tuple(row for row in balances if is_fully_converted(row) and row.frozen_by)
    return replace(spec, accounts=completed, balances=frozen)


def _member_named(account: str, spec: GenesisSpec) -> AccountSpec | None:
    """The account with this id from a batch of identical accounts (a crowd), if there is one."""
    name, _, number = account.rpartition("/")
    for crowd in spec.crowds:
        if crowd.id == name and number.isdecimal() and 0 < int(number) <= (crowd.count or 0):
            member = _crowd_account(crowd, int(number))
            return member if member.id == account else None
    return None


def members(crowd: CrowdSpec) -> Iterator[AccountSpec]:
    """Expand a batch of identical accounts (a crowd) into its numbered accounts."""
    return (_crowd_account(crowd, number) for number in range(1, (crowd.count or 0) + 1))


def unlisted_crowd_accounts(crowd: CrowdSpec, spec: GenesisSpec) -> Iterator[AccountSpec]:
    """The accounts of a batch (a crowd) that the genesis doesn't also list individually."""
    listed = {account.id for account in spec.accounts}
    return (member for member in members(crowd) if member.id not in listed)


def _crowd_account(crowd: CrowdSpec, number: int) -> AccountSpec:
    return AccountSpec(
        id=account_id(crowd.id, f"{number:05d}"),
        owner=_investor_id(crowd, number) if crowd.investors else crowd.owner,
        custodian=crowd.custodian,
        balance=crowd.balance,
    )


def _investor_id(crowd: CrowdSpec, number: int) -> str:
    return f"{crowd.id}-{number:05d}"


def investors(crowd: CrowdSpec) -> Iterator[str]:
    """The ids of the investors that own the accounts of a batch (a crowd), one each."""
    count = (crowd.count or 0) if crowd.investors else 0
    return (_investor_id(crowd, number) for number in range(1, count + 1))
