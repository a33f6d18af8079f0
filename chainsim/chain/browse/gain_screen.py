"""Lays out the table of who has gained or lost through moves of prices and exchange rates.

In a ``Section``, a column whose name begins with ">" is right-aligned.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final

from chainsim.chain.browse.layout import Cell, Section, TableRow
from chainsim.chain.browse.programme import Programme
from chainsim.chain.browse.token_values import dollars
from chainsim.chain.browse.wording import cut, link

TITLE: Final = "Gains and losses from moves of prices and rates"
MAX_COUNTRIES: Final = 4
"""The rows of countries for each token in a table that is too long. The last sums up the rest."""


def gains_section(programme: Programme, limit: int | None) -> Section:
    """The programme's total by country, and then each token, from the largest gain or loss down."""
    by_token = defaultdict[str, Counter[str]](Counter)
    total = Counter[str]()
    for row in programme.gains:
        country = row.country or "unknown"
        by_token[row.series][country] = row.gain.minor
        if row.series not in programme.outside:
            total[country] += row.gain.minor
    groups: list[tuple[Cell, Counter[str]]] = []
    if len(by_token.keys() - programme.outside) > 1:
        groups.append(("total", total))
    for series, cents in sorted(by_token.items(), key=lambda item: -abs(item[1].total())):
        groups.append((link(series, "asset"), cents))
    rows = [row for name, cents in groups for row in _rows(name, cents, None)]
    if limit is not None and len(rows) > limit:  # Many countries must not crowd out the tokens.
        rows = [row for name, cents in groups for row in _rows(name, cents, MAX_COUNTRIES)]
    shown, omitted = cut(rows, limit)
    return Section(TITLE, shown, ("token", "holders' country", ">gain or loss"), omitted)


def _rows(name: Cell, cents: Counter[str], limit: int | None) -> Iterator[TableRow]:
    """Yields the sum of several countries' gains, and then each, from the largest down."""
    countries = sorted(filter(cents.get, cents), key=lambda country: -abs(cents[country]))
    if len(countries) != 1:
        yield name, "all", _signed(cents.total())
        name = ""
    rest = countries[limit - 1 :] if limit and len(countries) > limit else []
    for country in countries[: len(countries) - len(rest)]:
        yield name, country, _signed(cents[country])
    if rest:
        yield name, f"{len(rest)} others", _signed(sum(cents[country] for country in rest))


def _signed(cents: int) -> str:
    amount = dollars(cents)
    return f"{'+' if cents > 0 else ''}{amount.major:,f} {amount.asset}"
