"""The market's lists: what is due, the latest transactions, and the parties."""

from __future__ import annotations

from typing import Final

from rich.cells import cell_len

from chainsim.dashboard.market import wording
from chainsim.dashboard.market.items import Item
from chainsim.dashboard.rows import Row, Span, cells, row, span
from chainsim.dashboard.scene import Scene
from chainsim.results.money.summary import wording as amounts

AMOUNT: Final = 18
"""The width of a column of amounts."""


def due(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the held-up items, the largest first, and then the next ones."""
    market = scene.market
    entries = [_held(scene, item, width) for item in market.held[:height]]
    rows = _with_rest(scene, entries, market.held, height, "held up")
    upcoming = market.upcoming[: height - len(rows)]
    largest = max(market.upcoming, key=lambda item: item.worth, default=None)
    if largest and upcoming[1:] and largest not in upcoming:
        upcoming[-1] = largest
    for item in upcoming:
        when = _deadline(scene, item) if item.planned_us is None else _time(scene, item.planned_us)
        rows += _entry(scene, span("next", "dim"), item, span(when, "dim"), width)
    return rows or [row(span(" nothing more is due", "dim"))]


def _held(scene: Scene, item: Item, width: int) -> list[Row]:
    facts = filter(None, (_deadline(scene, item), wording.obstacle(scene.market, item)))
    return _entry(scene, span("HELD", "bad"), item, span(", ".join(facts), "warn"), width)


def _deadline(scene: Scene, item: Item) -> str:
    if not item.rows or (due_us := item.rows[0].due.at_us) is None:
        return ""
    return f"{'due' if due_us > scene.now_us else 'was due'} {_time(scene, due_us)}"


def activity(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the latest transactions; if the recent ones don't fit, the largest of those."""
    market = scene.market
    column = max(
        (len(_time(scene, item.ended_us or 0)) for item in market.ended[:height]), default=0
    )

    def entry(item: Item) -> list[Row]:
        when = span(_time(scene, item.ended_us or 0).rjust(column), "dim")
        return _entry(scene, when, item, wording.result(market, item), width)

    recent = [item for item in market.ended if (item.ended_us or 0) >= market.recent_us]
    rows = [entry(item) for item in market.ended[:height]]
    if len(recent) <= height and sum(map(len, rows[: len(recent)])) <= height:
        return [line for lines in rows for line in lines] or [row(span(" nothing yet", "dim"))]
    recent.sort(key=lambda item: -item.worth)
    since = f"since {_time(scene, market.recent_us)}"
    return _with_rest(scene, list(map(entry, recent[:height])), recent, height, since)


def _entry(scene: Scene, lead: Span, item: Item, note: Span, width: int) -> list[Row]:
    """An item's amount and subject. The note gets a row of its own if it doesn't fit."""
    amount = span(f" {wording.value(scene.market, [item]):>{AMOUNT}} ", "strong")
    first = row(" ", lead, amount, wording.subject(scene.market, item), "  ")
    if sum(cell_len(text) for text, _ in (*first, note)) <= width:
        return [(*first, note)]
    return [first, row(" " * min(len(lead[0]) + AMOUNT + 3, width - cell_len(note[0])), note)]


def _with_rest(
    scene: Scene, entries: list[list[Row]], items: list[Item], height: int, label: str
) -> list[Row]:
    """As many of the first items' entries as fit, and a row that counts the other items."""
    rows: list[Row] = []
    for number, entry in enumerate(entries):
        if len(rows) + len(entry) + (number + 1 < len(items)) > height:
            value = wording.value(scene.market, items[number:])
            rest = f" and {len(items) - number:,} more {label}" + f" ({value})" * bool(value)
            return [*rows, row(span(rest, "dim"))]
        rows += entry
    return rows


def _time(scene: Scene, at_us: int) -> str:
    """A time to the minute, with its day unless that is today; in compressed days, seconds."""
    if (moment := scene.info.clock.moment(at_us)) is None:
        return scene.info.clock.time(at_us)
    return f"{moment:%H:%M}" if moment.date() == scene.today else f"{moment:%m-%d %H:%M}"


def parties(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws each party's cash, queued value and connection. The selected one is always shown."""
    market, home = scene.market, scene.market.books.genesis.currency
    clients = list(market.parties)[:height]
    if clients and scene.party not in clients:
        clients[-1] = scene.party
    rows = []
    for client in clients:
        party, is_selected = market.parties[client], client == scene.party
        name = cells(market.name(party.id), min(30, max(10, width - 2 * AMOUNT - 26)))
        queued = amounts.in_assets(market.money, {home: party.queued})
        rows.append(
            row(
                "▸" if is_selected else " ",
                span(name, "selected" if is_selected else ""),
                span(f" {party.absence.upper():<9}", "bad") if party.absence else " connected",
                span(" cash ", "dim"),
                f"{amounts.rounded(market.money, party.cash, home):>{AMOUNT}}",
                span(queued and f"  queued {queued:>{AMOUNT}}", "warn"),
            )
        )
    return rows
