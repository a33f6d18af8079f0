"""Builds the summary's tables of harm by party, one table for each asset.

A row has the payments to a party that failed or came late (its *receipts*), and the extra liquidity
that it needed. If the scenario sets ``expect.beside``, which compares the run with one without
faults, the tables count only what the faults added.
"""

from collections.abc import Iterator
from typing import NamedTuple

from chainsim.report.wording.names import Names
from chainsim.report.wording.settlements import money as wording
from chainsim.results.figures.money.totals import MAX_PARTIES
from chainsim.results.values.money.totals import Line, Settlements, Sum
from chainsim.support.text.scales import Scale


class Burden(NamedTuple):
    """The harm to one party in one asset. Harm that also occurs without faults is subtracted, if
    the run was compared with such a run."""

    name: str
    """The party's name; empty in the row that adds up all the remaining parties."""
    failed: Sum
    late: Sum
    extra_liquidity: int | None
    """How much more cash the party needed on its worst day than without the faults. None if that is
    unknown, because the summary keeps only the 30 largest such amounts."""


class PartyTable(NamedTuple):
    """The parties that came to harm in one asset, the worst hit first."""

    asset: str
    scale: Scale
    rows: tuple[Burden, ...]

    def cells(self, row: Burden) -> tuple[str, str, str]:
        """Format a row's failed receipts, late receipts and extra liquidity."""
        extra = Sum() if row.extra_liquidity == 0 else Sum.of([row.extra_liquidity])
        failed, late, need = (
            wording.scaled(part, self.scale) for part in (row.failed, row.late, extra)
        )
        return failed, late, need


def shared_scale(money: Settlements, total: Line) -> Scale:
    """Returns the scale, such as millions, in which the summary's tables show an asset's
    amounts."""
    # The harm is often far smaller than the total due. So that it doesn't round to zero, the total
    # may be shown one scale too small, as in "2,500 million".
    harm = max(total.failed.value, total.late.value) or total.delayed.value or total.due.value
    return wording.amount_scale(money, [harm, total.due.value // 1000], total.asset)


def party_tables(money: Settlements, names: Names) -> Iterator[PartyTable]:
    """Yield a table for each asset in which a party came to harm."""
    for total in money.totals:
        burdens = _harm_per_party(money, total.asset, names)
        rows = [row for row in burdens if row.failed or row.late or row.extra_liquidity]
        rows.sort(key=lambda row: (bool(row.name), _amounts(row)), reverse=True)
        if rows:
            yield PartyTable(total.asset, shared_scale(money, total), tuple(rows))


def _amounts(row: Burden) -> tuple[int, int, int]:
    return row.failed.value, row.late.value, row.extra_liquidity or 0


def _harm_per_party(money: Settlements, asset: str, names: Names) -> Iterator[Burden]:
    """Yields each party's harm. It joins two lists of the summary: the payees and the liquidity
    needs. Both are cut to their worst entries, so a party that is missing from a list counts as
    unharmed only if that list was not cut."""
    lines = {line.party: line for line in money.payees if line.asset == asset}
    needs = [need for need in money.liquidity if need.currency == asset and need.extra]
    extra = {need.party: need.extra for need in reversed(needs)}  # the largest comes first
    # The extra liquidity of an unlisted party: none if the list is complete, otherwise unknown.
    unlisted = 0 if money.is_compared and len(needs) < MAX_PARTIES else None
    # The entry without a party adds up all unlisted payees. If it shows no harm, then a party that
    # only needed liquidity is known to have received everything on time, and can get a row.
    others = lines.get("", unharmed := Line(asset=asset))
    if not (others.caused("failed") or others.caused("late")):
        lines = dict.fromkeys(extra, unharmed) | lines
    for party, line in lines.items():
        need = extra.get(party, unlisted) if party else None
        yield Burden(names.party(party), line.caused("failed"), line.caused("late"), need)
