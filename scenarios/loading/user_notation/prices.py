"""Finds bond and bill prices in a scenario's *document* (its parsed TOML) that look mistaken.

Debt is priced per 100 of face value. A very low price, such as 0.98, is probably a fraction, and a
very high one is probably per 1,000. A percent sign confirms either. The same fields also take the
price of one unit of a commodity, which may have any size, so prices of commodities are skipped.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final, NamedTuple

from scenarios.errors import ScenarioError
from scenarios.loading.user_notation.amounts import amounts_of, commodity_at
from scenarios.syntax.raw import Raw, table_at, tables_with_paths
from scenarios.values.price_doubts import (
    PRICE_FIELDS,
    fixed_price_error,
    high_price_doubt,
    is_price_field,
    low_price_error,
    price_doubt,
)

_PRICE_KEYS: Final = ("price", "clean_price", "dirty_price", "lowest", "highest")
"""The keys that hold a price in a series, a workload, or one of its rows, bids or steps."""


class _Doubtful(NamedTuple):
    """A price of debt, ``table[key]``, and the sentence that says what is wrong with it."""

    path: str
    table: Raw
    key: str
    doubt: str


def unclear_price_errors(document: Raw, imported: Sequence[str]) -> list[ScenarioError]:
    """An error for each very low price of debt without a percent sign, and for each unclear price
    of the verb ``fix``. ``imported`` has the paths of the arrays from data files, whose readers
    judge their own prices."""
    low = _doubtful_prices(document, imported, low_price_error)
    messages = {price.path: price.doubt for price in low}
    for price in _doubtful_prices(document, imported, partial(fixed_price_error, is_debt=True)):
        if "fix" in price.table:
            messages[price.path] = price.doubt
    return [ScenarioError(path, message) for path, message in messages.items()]


def high_price_doubts(document: Raw, imported: Sequence[str]) -> dict[str, str]:
    """Path -> message, for each price of debt that looks like a price per 1,000."""
    prices = _doubtful_prices(document, imported, high_price_doubt)
    return {price.path: price.doubt for price in prices}


def confirm_prices(document: Raw) -> None:
    """Add a percent sign to each doubtful price of debt, so that the document loads again."""
    for price in list(_doubtful_prices(document, (), price_doubt)):
        price.table[price.key] = f"{price.table[price.key]}%"


def _doubtful_prices(
    document: Raw, imported: Sequence[str], judge: Callable[[object], str]
) -> Iterator[_Doubtful]:
    """Yield the prices of debt for which ``judge`` returns a message instead of ""."""
    amounts = None
    for path, table, keys in _priced_tables(document, imported):
        for key in filter(table.__contains__, keys):
            if doubt := judge(table[key]):
                amounts = amounts or amounts_of(document)
                if not commodity_at(document, amounts, f"{path}.{key}"):
                    yield _Doubtful(f"{path}.{key}", table, key, doubt)


def _priced_tables(
    document: Raw, imported: Sequence[str]
) -> Iterator[tuple[str, Raw, Sequence[str]]]:
    """Yield (path, table, the keys that may hold a price). The document need not be valid."""
    for path, series in tables_with_paths(table_at(document, "genesis"), "series", "genesis."):
        yield path, series, _PRICE_KEYS
        yield f"{path}.tax", table_at(series, "tax"), ["issue_price"]
    for path, workload in tables_with_paths(document, "workload"):
        yield path, workload, _PRICE_KEYS
        prices = table_at(workload, "prices")
        yield f"{path}.prices", prices, list(prices)
        for field in ("rows", "bids", "steps"):
            if f"{path}.{field}" in imported:
                continue
            for place, row in tables_with_paths(workload, field, f"{path}."):
                yield place, row, _PRICE_KEYS
                if "tx" in row:
                    keys = _body_keys(str(row["tx"]))
                    yield f"{place}.body", table_at(row, "body"), keys
                    yield f"{place}.body.terms.tax", table_at(row, "body", "terms", "tax"), keys


def _body_keys(type_name: str) -> list[str]:
    """The keys that may hold a price in a transaction's body. Each is listed with and without the
    suffix ``_e4``, which means ten-thousandths."""
    names = [name for name in PRICE_FIELDS if is_price_field(type_name, name)]
    return [*names, *(name.removesuffix("_e4") for name in names)]
