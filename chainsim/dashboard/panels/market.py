"""The lists of the dashboard's market view: what is due, the latest transactions, and the parties.

An *item* is a payment, a trade or another transaction. It is *under way* once its planned time has
come, *held* if it has waited longer than is normal, and *overdue* if it has missed its deadline.
The ``Scene`` has all the data for one frame. A ``Row`` is a line on the screen, whereas
``item.rows`` are the item's settlements. A *note* is the text at the end of an item's line.
"""

from collections.abc import Callable
from functools import partial
from itertools import groupby
from typing import Final

from rich.cells import cell_len

from chainsim.dashboard.model.market import wording
from chainsim.dashboard.model.market.items import Item
from chainsim.dashboard.model.market.standing import waiting_state
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, Span, cells, row, span
from chainsim.dashboard.sentences.wording import short_amount
from chainsim.report.wording.settlements import money as amounts
from chainsim.results.wording.settlements import format_rounded_amount
from scenarios.derived_facts import LONG_RUN_US

AMOUNT: Final = 18
"""The width of a column of amounts."""
STATE: Final = 7
"""The width of the column of states."""
WIDE: Final = 120
"""The width from which a party's row has room for both its value to pay and its credit."""


def due(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the overdue, held and under-way items, each group by size, and then the upcoming
    ones."""
    market = scene.market
    items = market.held + market.under_way
    entries = [_held(scene, item, width) for item in items[:height]]
    if overdue_height(scene, width, height) > height:
        # Space is short, so truncate long notes instead of wrapping them, to show more items.
        entries = [_held(scene, item, None) for item in items[:height]]
    rows = _fit_entries(entries, items, height, partial(_more_waiting_text, scene))
    # ``market`` may have been read before this frame's time, so drop items whose time has come.
    ahead = [
        item
        for item in market.upcoming
        if item.planned_us is None or item.planned_us > scene.now_us
    ]
    upcoming = [("next", item) for item in ahead[: height - len(rows)]]
    largest = max(ahead, key=lambda item: item.worth, default=None)
    # The last row skips ahead to the largest upcoming item, if that would be out of sight.
    if largest and upcoming[1:] and largest not in ahead[: len(upcoming)]:
        upcoming[-1] = "later", largest
    for label, item in upcoming:
        when = (
            _deadline(scene, item)
            if item.planned_us is None
            else short_time(scene, item.planned_us)
        )
        rows += _entry_rows(scene, span(label.ljust(STATE), "dim"), item, span(when, "dim"), width)
    return rows or [row(span(" nothing more is due", "dim"))]


def overdue_height(scene: Scene, width: int, limit: int) -> int:
    """The rows that ``due`` needs to show up to ``limit`` overdue items, and to count the rest."""
    held = scene.market.held + scene.market.under_way
    overdue = [item for item in held[:limit] if item.is_overdue]
    return sum(len(_held(scene, item, width)) for item in overdue) + (len(overdue) < len(held))


def _label(scene: Scene, item: Item) -> str:
    if item.is_under_way:
        return "due"
    if not item.rows:  # a step such as a bid is no settlement, so no total counts it
        return "overdue" if item.is_overdue else "waiting"
    return wording.LABELS[waiting_state(item, is_over=scene.mode == "OVER")]


def _held(scene: Scene, item: Item, width: int | None) -> list[Row]:
    """The rows of an item that is held or under way. Without a ``width``, there is only one."""
    if item.is_under_way:
        since = span(f"since {short_time(scene, item.planned_us or 0)}", "dim")
        return _entry_rows(scene, span(_label(scene, item).ljust(STATE), "dim"), item, since, width)
    label = _label(scene, item).upper().ljust(STATE)
    lead = span(label, "bad" if item.is_overdue else "warn")
    facts = filter(None, (_deadline(scene, item), wording.describe_obstacle(scene.market, item)))
    return _entry_rows(scene, lead, item, span(", ".join(facts), "warn"), width)


def _more_waiting_text(scene: Scene, items: list[Item]) -> str:
    """Counts items that got no row, by state: ``3 more overdue (5 USD), 2 more due``."""
    groups = groupby(items, partial(_label, scene))
    return ", ".join(_more_items_text(scene, label, list(group)) for label, group in groups)


def _more_items_text(scene: Scene, label: str, items: list[Item]) -> str:
    value = wording.value(scene.market, items)
    return f"{len(items):,} more {label}" + (f" ({value})" if value else "")


def _deadline(scene: Scene, item: Item) -> str:
    if not item.rows or (due_us := item.rows[0].due.at_us) is None:
        return ""
    return f"{'due' if due_us > scene.now_us else 'was due'} {short_time(scene, due_us)}"


def activity(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the latest transactions. If the recent ones don't all fit, draws the largest of
    them."""
    market = scene.market
    time_width = max(
        (len(short_time(scene, item.ended_us or 0)) for item in market.ended[:height]), default=0
    )

    def entry(item: Item) -> list[Row]:
        when = span(short_time(scene, item.ended_us or 0).rjust(time_width), "dim")
        return _entry_rows(scene, when, item, wording.result(market, item), width)

    recent = [item for item in market.ended if (item.ended_us or 0) >= market.recent_us]
    if scene.info.is_short:
        recent = []  # In a short run, the user can follow every transaction, so keep their order.
    rows = [entry(item) for item in market.ended[:height]]
    if len(recent) <= height and sum(map(len, rows[: len(recent)])) <= height:
        return [line for lines in rows for line in lines] or [row(span(" nothing yet", "dim"))]
    recent.sort(key=lambda item: -item.worth)
    since = f"since {short_time(scene, market.recent_us)}"
    rows = list(map(entry, recent[:height]))
    return _fit_entries(
        rows, recent, height, lambda rest: f"{_more_items_text(scene, since, rest)}; largest first"
    )


def _entry_rows(scene: Scene, lead: Span, item: Item, note: Span, width: int | None) -> list[Row]:
    """An item's amount and subject. The note gets a row of its own if it exceeds ``width``."""
    amount = span(f" {wording.value(scene.market, [item]):>{AMOUNT}} ", "strong")
    first = row(" ", lead, amount, wording.subject(scene.market, item), "  ")
    if width is None or sum(cell_len(text) for text, _ in (*first, note)) <= width:
        return [(*first, note)]
    return [first, row(" " * min(len(lead[0]) + AMOUNT + 3, width - cell_len(note[0])), note)]


def _fit_entries(
    entries: list[list[Row]], items: list[Item], height: int, count: Callable[[list[Item]], str]
) -> list[Row]:
    """Returns as many ``entries`` (the rows of each item) as fit into ``height``. If items remain,
    a last row sums them up in the words of ``count``."""
    rows: list[Row] = []
    for number, entry in enumerate(entries):
        # Unless this is the last item, one row must remain for the count of the others.
        if len(rows) + len(entry) + (number + 1 < len(items)) > height:
            return [*rows, row(span(f" and {count(items[number:])}", "dim"))]
        rows += entry
    return rows


def short_time(scene: Scene, at_us: int) -> str:
    """A time to the minute, with its day unless that is today; a short run shows seconds."""
    if (moment := scene.info.clock.moment(at_us)) is None:
        return scene.info.clock.time(at_us)
    if scene.info.duration_us <= LONG_RUN_US and moment.date() == scene.today:
        return f"{moment:%H:%M:%S}"
    return f"{moment:%H:%M}" if moment.date() == scene.today else f"{moment:%m-%d %H:%M}"


def parties(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws each party's cash, debts and connection. The selected one is always shown."""
    market, currency = scene.market, scene.market.currency
    holdings = _holdings(scene) if scene.info.has_series and market.parties and height > 2 else []
    clients = list(market.parties)[: height - len(holdings)]
    if clients and scene.party not in clients:
        clients[-1] = scene.party
    rows = []
    for client in clients:
        party, is_selected = market.parties[client], client == scene.party
        # The name gets the width left by two amounts and 26 cells of labels, within 10 to 30 cells.
        name = cells(market.name(party.id), min(30, max(10, width - 2 * AMOUNT - 26)))
        to_pay = amounts.in_assets(market.money, {currency: party.to_pay})
        credit = ""
        if party.debt and (not to_pay or width >= WIDE):
            credit = (
                f"  credit {format_rounded_amount(market.money, party.debt, currency):>{AMOUNT}}"
            )
        change = ""
        if party.change and not (to_pay or credit):  # they need the same space, and matter more
            change = f"  change {scene.ledger.signed(party.change, currency):>{AMOUNT}}"
        rows.append(
            row(
                "▸" if is_selected else " ",
                span(name, "selected" if is_selected else ""),
                span(f" {party.absence.upper():<9}", "bad") if party.absence else " connected",
                span(" cash ", "dim"),
                f"{format_rounded_amount(market.money, party.cash, currency):>{AMOUNT}}",
                span(to_pay and f"  to pay {to_pay:>{AMOUNT}}", "warn"),
                span(credit or change, "dim"),
            )
        )
        if is_selected:
            rows += holdings
    return rows


def _holdings(scene: Scene) -> list[Row]:
    """A row with the tokens of the selected party, if it has any."""
    balances = scene.register.holdings.get(scene.market.parties[scene.party].id)
    if not balances:
        return []
    units = scene.model.subjects.units
    held = [
        f"{short_amount(balances[id_], id_, units)} {id_}"
        for id_ in sorted(balances.keys() & units.series)
    ]
    return [row(span(f"   holds {', '.join(held)}", "dim"))] if held else []
