"""Turns the arguments ``contracts`` and ``parties`` of ``cluster(...)`` into a scenario's fields.

Both resemble the fields of those names in a scenario file, but ``parties`` may also give balances.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from chainsim.api.values import importable_name, plain, settings_as_overrides
from chainsim.testing.errors import WrongUse
from nodes.ledger.conventions.currencies import CURRENCIES, USD
from scenarios.syntax.toml_writer import to_inline_toml
from scenarios.verbs.call_text import literal

type Contracts = Mapping[str, type | str | Mapping[str, object]]
"""Each contract's class by name, or a dict with that class as ``code`` and its settings."""
type Parties = Iterable[str] | Mapping[str, str | Sequence[str]]
"""The names of investors, or the opening balance of each, in one or several assets."""

_INSTITUTIONS: Final = {
    "central-bank": "central-bank",
    "bank": "bank",
    "regulator": "licensor",
    "ministry": "ministry",
}
"""The role of each party that a market has beside its investors. A scenario file gets only those
that its steps need, but a test's steps aren't known in advance."""


def contract_overrides(contracts: Contracts) -> Iterator[str]:
    """Yields an override for each class and setting, so a scenario's other settings stay."""
    if not isinstance(contracts, Mapping):
        raise WrongUse('contracts gives each class a name, as in contracts={"shop": Shop}')
    for name, stated in contracts.items():
        for key, value in _contract_table(name, stated).items():
            path = f"contracts.{name}.{key}"
            if key == "code" and not isinstance(value, str):
                yield f"{path}={to_inline_toml(importable_name(value, path))}"
            elif value is not None:  # A scenario can't state None, so the default applies.
                yield f"{path}={to_inline_toml(plain(literal(value), path))}"


def _contract_table(name: str, stated: object) -> Mapping[str, object]:
    if isinstance(stated, Mapping):
        return stated
    if isinstance(stated, type | str):
        return {"code": stated}
    example = '{"code": Shop, "fee": "1 USD"}'
    raise WrongUse(f"contracts.{name}: expected a class, or a dict like {example}")


def market_overrides(parties: Parties) -> tuple[str, ...]:
    """The overrides that replace the kit's dealers with ``parties`` and the ``_INSTITUTIONS``."""
    tables: dict[object, dict[str, object]] = {
        id_: {"id": id_, "role": role} for id_, role in _INSTITUTIONS.items()
    }
    words: list[str] = []
    for name, amounts in _balances(parties):
        table = tables.setdefault(name, {"id": name, "role": "investor", "custodian": "bank"})
        if amounts:
            table["balance"] = amounts
        words += " ".join(amounts).split()
    currencies = [word for word in dict.fromkeys(words) if word in CURRENCIES]
    return settings_as_overrides(
        {
            "genesis.include": "none",
            "genesis.currencies": currencies or [USD],
            "genesis.parties": list(tables.values()),
        }
    )


def _balances(parties: Parties) -> Iterator[tuple[str, list[str]]]:
    """Yields each party's name and its opening amounts as text."""
    names = [] if isinstance(parties, str | int) else list(parties)
    if not names or not all(isinstance(name, str) for name in names):
        raise WrongUse('expected parties=["ann", "bob"], or parties={"ann": "100 USD", "bob": []}')
    for name in names:
        balance = parties[name] if isinstance(parties, Mapping) else []
        amounts = balance if isinstance(balance, list | tuple) else [balance]
        yield name, [str(literal(amount)) for amount in amounts]
