"""The dashboard's money panel: settlements, each asset's supply, trades, coupons and licences.

It also shows whether the balances add up to the issued supply, and how much of the legal limit on
issuing tokens (the *cap*) is used. A *series* is one bond or commodity token. A ``Scene`` holds the
state of the run for one frame, and a ``Row`` is one line of styled text.
"""

from collections.abc import Iterator

from chainsim.dashboard.model.market import wording as market_wording
from chainsim.dashboard.model.market.items import by_asset
from chainsim.dashboard.model.market.reader import Market
from chainsim.dashboard.model.money import LedgerStatus, Money, SeriesStatus
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.programme import cap_gauge, licences, warnings
from chainsim.dashboard.panels.rows import Row, cells, row, span
from chainsim.report.wording.settlements import obligations as wording
from chainsim.report.wording.settlements.money import in_assets
from chainsim.results.values.money.obligations import BREACHES, FAILURES
from chainsim.support.text.parties import party_label
from chainsim.support.text.quantities import plural
from nodes.ledger.conventions.currencies import COMMODITY_UNITS


def money(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws settlements, supply, trades, the cap, series, licences and largest accounts."""
    books, ledger = scene.model.money, scene.ledger
    rows = _harmed_obligation_rows(scene, max(1, height // 8)) if scene.info.has_assets else []
    name_width = min(16, max(map(len, books.issued), default=0))
    for asset, issued in books.issued.items():
        balance = books.total.get(asset, 0)
        name, held = f" {cells(asset, name_width)}", f" {ledger.brief(balance, asset)}"
        if balance == issued:
            if len(f"{name} ✓{held}, as issued") <= width:
                held += ", as issued"
            rows.append(row(name, span(" ✓", "ok"), held))
        else:
            words = f"{held} held, {ledger.brief(issued, asset)} issued"
            rows.append(row(name, span(" ✗ UNEQUAL", "alarm"), words))
    rows += _count_rows(books)
    if scene.info.has_assets:
        rows += _total_rows(scene.market)
    if ledger.series and scene.register.programme.cap:
        rows.append(row(f" cap {cap_gauge(scene, bar_cells=5)}"))
    rows += warnings(scene, width) if ledger.series else []
    rows += [_series_row(series, ledger) for series in ledger.series]
    rows += licences(scene, width)
    space = height - len(rows)
    if space > 1:
        rows.append(row(span(" largest balances, and change since the start", "head")))
        rows += _balance_rows(scene, width, space - 1)
    return rows[:height]


def _balance_rows(scene: Scene, width: int, count: int) -> Iterator[Row]:
    """The ``count`` largest balances. Each shows its change since the start, because a small change
    would not be visible in the rounded balance."""
    books, ledger = scene.model.money, scene.ledger
    series = {status.id for status in ledger.series}
    ranked = sorted(books.balances.items(), key=lambda item: (-item[1], item[0]))
    for (account, asset), balance in ranked[:count]:
        change = books.change(account, asset)
        if balance or change:
            name = cells(party_label(account, scene.info.party_names), min(18, max(13, width - 37)))
            yield row(
                f" {name} {ledger.brief(balance, asset):>18}",
                span(f" of {asset}" if asset in series else "", "dim"),
                span(f" {ledger.signed(change, asset)}" if change else "", "strong"),
            )


def _total_rows(market: Market) -> Iterator[Row]:
    """A row with the count and value of the settlements of each asset and outcome."""
    for line in market.money.totals:
        for words in market_wording.totals(market, line.asset, is_exact=True):
            yield row(f" {words}")


def _harmed_obligation_rows(scene: Scene, limit: int) -> list[Row]:
    """Two rows each for up to ``limit`` obligations that are overdue, have failed or were late."""
    market, owed = scene.market, scene.reading.money.details
    # ``FAILURES`` are the outcomes in which value didn't settle; ``BREACHES`` adds "late".
    harms = set(BREACHES if market.is_late else FAILURES)
    rows = []
    if scene.mode != "OVER":
        # While the run goes on, these may still settle. They are shown as overdue instead.
        harms -= {"unpaid", "unsold"}
        for item in market.held[:limit]:
            if item.is_overdue and item.rows:
                day = item.rows[0].due.date
                due = span(f", due {day}" if day else "", "dim")
                rows.append(row(span(f" ✗ {market_wording.subject(market, item)}", "bad"), due))
                rows.append(row(f"   {in_assets(market.money, by_asset([item]))} overdue"))
    for total in owed.totals:
        if total.outcome in harms and len(rows) < 2 * limit:
            mark, style = ("!", "warn") if total.outcome == "late" else ("✗", "bad")
            due = span(f", due {total.due}" if total.due_date else "", "dim")
            rows.append(row(span(f" {mark} {wording.subject(total)}", style), due))
            rows.append(row(f"   {wording.money(owed, total)} {wording.result(total)}"))
    return rows


def _count_rows(books: Money) -> Iterator[Row]:
    """Rows that count trades and refusals, and an alarm if a trade settled only one leg."""
    if books.half_settled:
        yield row(span(f" ✗ only one side of {plural(books.half_settled, 'trade')} moved", "alarm"))
    if books.dvp["proposed"]:
        yield row(f" trades: {books.dvp['settled']:,} settled, {books.open_dvps:,} open")
    if books.refused:
        yield row(span(f" {plural(books.refused, 'transaction')} refused", "dim"))


def _series_row(series: SeriesStatus, ledger: LedgerStatus) -> Row:
    """A series' row: a commodity's unit, or a bond's next coupon and whether that is due."""
    name = f" {cells(series.id, 16)} "
    if series.unit in COMMODITY_UNITS:
        return row(name, span(f"in {series.unit}", "dim"))
    if series.pays is None:
        return row(name, span(f"no coupon; matures {series.maturity}", "dim"))
    if ledger.day is None or series.pays > ledger.day:
        due, style = "coupon", "dim"
    elif series.pays == ledger.day:
        due, style = "DUE:", "warn"
    else:
        due, style = "LATE:", "bad"
    return row(name, span(f"{due} {series.coupon} on {series.pays}", style))
