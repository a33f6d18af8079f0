"""The market view's box of tokens: each bond's or commodity's price, market value and price chart.

That price is the official one. A token that has traded gets a second row for its trades.

The *cap* limits the value of all tokens at their issue prices. A commodity token is *backed* by the
stock that a vault reports.
"""

from decimal import Decimal
from typing import Final

from rich.cells import cell_len

from chainsim.chain.browse.token_values import total_value
from chainsim.chain.browse.trades import TradedPrices
from chainsim.dashboard.model.market.prices import Listing
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.market import boxes
from chainsim.dashboard.panels.market.boxes import Column, Contents, Rows, paragraph
from chainsim.dashboard.panels.programme import cap_gauge, licences, limits, token_troubles
from chainsim.dashboard.panels.rows import length_of, row, span, spread
from chainsim.dashboard.sentences.wording import short_amount, short_price, whole_amount

CHART_CELLS: Final = range(7, 31)
MIN_TRADED_RANGE: Final = Decimal("0.001")
"""Traded prices differ by basis points, which the usual scale of a chart would flatten."""
NAME_CELLS: Final = 32
"""A longer name gets a row of its own before it displaces a column."""


def prices(scene: Scene, width: int, height: int) -> Rows:
    """Draws each token, the troubled and the largest first, and below them the totals."""
    everything = scene.register.programme.tokens_in_order
    tokens = everything[: boxes.entries_needed(height, scene.page)]
    if not tokens:
        return boxes.box(
            "tokens", Contents([paragraph("none yet", "dim", width)]), width, height, 0
        )
    board = scene.prices
    listings = [board.listing(token) for token in tokens]
    main, further = _columns(scene, listings)
    free = width - 3 - CHART_CELLS.start - sum(column.width for column in main)
    name_cells = min(NAME_CELLS, max(len("tokens"), *(cell_len(token.id) for token in tokens)))
    extras = boxes.fitting_columns([[column] for column in further], free - name_cells)
    columns = boxes.fitting_columns([[column] for column in (main[0], *extras, main[1])], width - 1)
    free -= name_cells + sum(column.width for column in extras)
    chart_cells = min(CHART_CELLS.start + max(0, free), CHART_CELLS[-1])
    charts = [
        row(*boxes.small_chart(board.history(token.id), board.until_us, chart_cells), " ")
        for token in tokens
    ]
    troubles = [token_troubles(token) for token in tokens]
    names = [
        row(" ", span(token.id, "warn.bold" if trouble else "lead"))
        for token, trouble in zip(tokens, troubles, strict=True)
    ]
    headings, entries = boxes.table(names, columns, width, charts)
    for entry, token, trouble in zip(entries, tokens, troubles, strict=True):
        if token.traded:
            entry.extend(_traded_rows(scene, token.traded[0], width, chart_cells))
        entry.extend(paragraph(trouble, "warn", width, 3))
    label = " price so far " if chart_cells > len("price so far") else " chart "
    headings += row(span("─" * (chart_cells + 1 - len(label)), "rule"), span(label, "head"))
    alerts = [ledger_note(scene, width), licences(scene, width, lost=True)]
    notes = [limits(scene, width), licences(scene, width, lost=False)]
    if scene.register.programme.cap:
        notes.insert(0, paragraph(f"cap {cap_gauge(scene)}", "", width))
    value, is_above_cap = _market_value(scene)
    if is_above_cap:
        alerts.append(paragraph(f"{value}, above the cap", "warn", width))
    else:
        notes.insert(0, paragraph(value, "", width))
    contents = Contents(entries, len(everything), headings, alerts, notes)
    return boxes.box("tokens", contents, width, height, scene.page)


def _traded_rows(scene: Scene, traded: TradedPrices, width: int, chart_cells: int) -> Rows:
    """A token's last trade and, below the chart of its official price, that of its trades."""
    series, currency = traded.last.quantity.asset, traded.last.cash.asset
    history = scene.register.trades.history(series, currency)
    bars = boxes.small_chart(history, scene.prices.until_us, chart_cells, MIN_TRADED_RANGE)
    chart = row(" ", *bars, " ")
    last = row(span("   last trade ", "dim"), span(short_price(traded.last.price), "strong"))
    terms = scene.register.series[series]
    if terms.metal or currency != terms.currency:
        last += row(span(f" {currency}", "strong"))
    low, high = short_price(traded.low), short_price(traded.high)
    extremes = "" if low == high else f", {low} to {high}"
    texts = [f"{extremes} in {traded.count:,} trades", extremes] if extremes else []
    for text in (*texts, ""):
        line = last + row(span(text, "dim"))
        if length_of(line + chart) <= width:
            return [spread(line, chart, width)]
    return paragraph("".join(text for text, _ in last).strip(), "", width, 3)


def _columns(scene: Scene, listings: list[Listing]) -> tuple[list[Column], list[Column]]:
    """The columns of price and value, and those that a wide box has between them."""
    units = scene.model.subjects.units
    quoted, values, changes, quantities, yields, dollars = [], [], [], [], [], []
    for token, worth, first_price in listings:
        quoted.append("-" if token.price is None else short_price(token.price))
        if worth and token.price_currency not in (None, worth[0]):
            quoted[-1] += f" {token.price_currency}"
        values.append(whole_amount(worth[1], worth[0], units) if worth else "unknown")
        dollars.append(short_price(token.usd_price) if token.usd_price else "")
        changes.append(_change(first_price, token.price))
        quantities.append(whole_amount(token.quantity.minor, token.quantity.asset, units))
        yields.append("" if token.yield_percent is None else f"{token.yield_percent:,.2f} %")
    main = [Column("price", quoted, "strong"), Column("value", values)]
    further = [
        Column("in USD", dollars),
        Column("change", changes, "warn"),
        Column("yield", yields, "dim"),
        Column("outstanding", quantities, "dim"),
    ]
    return main, further


def _change(first: Decimal | None, last: Decimal | None) -> str:
    """A price's change in percent; empty if it is too small to show."""
    percent = round(100 * (last - first) / first, 2) if first and last else 0
    return f"{percent:+,} %" if percent else ""


def ledger_note(scene: Scene, width: int) -> Rows:
    """Says which ledger the figures are from, unless there is only one and it is the newest."""
    height = scene.register.programme.height
    if scene.fork:
        return paragraph(f"as on branch {scene.fork.measured[0]}", "bad", width)
    if scene.margin.halted and height < scene.model.height:  # the last that a running node has
        return paragraph(f"as after block {height:,}", "warn", width)
    return []


def _market_value(scene: Scene) -> tuple[str, bool]:
    """States the programme's market value in dollars, if any, and whether it exceeds the cap."""
    programme = scene.register.programme
    counted = (token for token in programme.tokens if token.id not in programme.outside)
    values = [scene.prices.listing(token).token for token in counted]
    total = total_value(values)
    if total is None or not total.minor:
        return "", False
    bound = "" if all(value.market_value for value in values) else "at least "
    amount = short_amount(total.minor, total.asset, scene.model.subjects.units)
    is_above_cap = programme.cap is not None and total.minor > programme.cap.minor
    whose = "programme's " if programme.outside else ""
    return f"{whose}market value {bound}{amount}", is_above_cap
