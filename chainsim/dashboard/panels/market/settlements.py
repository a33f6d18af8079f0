"""The market view's two lists: what is due, and the latest deals.

An *item* is a payment, a trade or another transaction. It is *under way* once its planned time has
come, *held* if it has waited longer than is normal, and *overdue* if it has missed its deadline.
A ``Row`` is a line on the screen, whereas ``item.rows`` are the item's settlements.
"""

from functools import lru_cache
from itertools import islice
from typing import Final, NamedTuple

from rich.cells import cell_len

from chainsim.dashboard.model.market import wording
from chainsim.dashboard.model.market.items import Item, by_asset
from chainsim.dashboard.model.market.standing import waiting_state
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.market import boxes
from chainsim.dashboard.panels.market.boxes import Contents, Rows, paragraph
from chainsim.dashboard.panels.rows import Row, Span, length_of, span
from chainsim.dashboard.sentences.situation import short_time
from chainsim.dashboard.sentences.wording import named_amount
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.report.wording.settlements import money as money_wording

AMOUNT: Final = len("999,999.99 USD")
"""The width of the column of amounts."""
MARKS: Final = {"ok": "✓", "warn": "!", "bad": "✗", "dim": "·"}
"""The mark of a deal, by the style of its result."""
NARROW: Final = 60
"""In a narrower box, the amounts have no column of their own."""


class _Line(NamedTuple):
    """An item in a list, with its time or state before it, and a remark after it."""

    label: Span
    item: Item
    remark: Span
    mark: Span = ("", "")


def due(scene: Scene, width: int, height: int) -> Rows:
    """Draws the overdue, held and under-way items, each group by size, then the upcoming ones."""
    market, needed = scene.market, boxes.entries_needed(height, scene.page)
    waiting = market.held + [item for item in market.under_way if not item.prepares_trade]
    lines = [_waiting_line(scene, item) for item in waiting[:needed]]
    upcoming = (item for item in market.upcoming if not item.prepares_trade)
    for item in islice(upcoming, needed - len(lines)):
        if item.planned_us is None:
            lines.append(_Line(("later", "dim"), item, (_deadline(scene, item), "dim")))
        else:
            lines.append(_Line((short_time(scene, item.planned_us), "dim"), item, ("", "")))
    alerts = [_describe_harm(scene)]
    if until_us := market.extended_until_us:
        alerts.append(f"the day is extended, at most until {scene.info.clock.time(until_us)}")
    warnings = [paragraph(text, "warn", width) for text in alerts]
    for figures in credit_wording.totals(market.money):
        warnings.append(paragraph(f"credit: {figures}", "", width))
    sales = [paragraph(text, "", width) for text in wording.open_sale_lines(market)]
    # An open sale matters more than upcoming items, but less than those that wait.
    contents = Contents(
        _entries(scene, lines, width) or [paragraph("nothing more is due", "dim", width)],
        len(waiting),
        alerts=warnings if market.held else warnings + sales,
        notes=sales if market.held else [],
    )
    return boxes.box("due", contents, width, height, scene.page)


def _waiting_line(scene: Scene, item: Item) -> _Line:
    if item.is_under_way:
        return _Line(("now", ""), item, ("", ""))
    # A step such as a bid is no settlement, so the end of the run doesn't change its state.
    state = waiting_state(item, is_over=bool(item.rows) and scene.mode == "OVER")
    label = span(wording.LABELS[state].upper(), "bad" if item.is_overdue else "warn")
    facts = filter(None, (_deadline(scene, item), wording.describe_obstacle(scene.market, item)))
    return _Line(label, item, (", ".join(facts), "warn"))


def _deadline(scene: Scene, item: Item) -> str:
    if not item.rows or (due_us := item.rows[0].due.at_us) is None:
        return ""
    return f"{'due' if due_us > scene.now_us else 'was due'} {short_time(scene, due_us)}"


def _describe_harm(scene: Scene) -> str:
    """Describes the money that waits or has failed; failing that, overnight credit or changed
    balances."""
    market, changes = scene.market, scene.reading.changes
    if scene.mode != "OVER":
        return wording.harm(market) or credit_wording.overnight(market.money)
    harm = money_wording.failed(market.money)
    if not harm and market.held:
        harm = money_wording.still_open(market.money)
    harm = harm or credit_wording.overnight(market.money)
    return harm or (money_wording.changed(changes) if changes else "")


def latest(scene: Scene, width: int, height: int) -> Rows:
    """Draws the items that have ended, the newest first, with the totals of the run so far."""
    market = scene.market
    ended = (item for item in market.ended if not item.prepares_trade)
    lines = []
    for item in islice(ended, boxes.entries_needed(height, scene.page)):
        result, style = wording.result(market, item)
        remark = "" if style == "ok" else result, style
        time = short_time(scene, item.ended_us or 0), "dim"
        lines.append(_Line(time, item, remark, (f" {MARKS[style]}", style)))
    delays = ""
    if market.is_late:
        delays = money_wording.late(market.money)
    elif market.is_delayed:
        delays = money_wording.delayed(market.money)
    # The totals of cash include the value of trades. The other list has what is open.
    totals = ", ".join(wording.totals(market, market.currency, is_exact=False, with_open=False))
    contents = Contents(
        _entries(scene, lines, width) or [paragraph("none yet", "dim", width)],
        alerts=[paragraph(delays, "warn", width)],
        notes=[paragraph(totals and f"so far {totals}", "dim", width)],
    )
    return boxes.box("latest deals", contents, width, height, scene.page)


def _entries(scene: Scene, lines: list[_Line], width: int) -> list[Rows]:
    """Lays out each line in as many rows as it needs, with the labels in one column."""
    label_cells = max([len("00:00:00"), *[len(line.label[0]) for line in lines]])
    entries = []
    for (text, style), item, remark, mark in lines:
        head = (f" {text:>{label_cells}}", style), mark
        entries.append(_entry(head, _amount(scene, item), _subject(scene, item), remark, width))
    return entries


@lru_cache(maxsize=512)  # An item stays in its list for many frames, and wrapping is slow.
def _entry(head: Row, amount: str, subject: str, remark: Span, width: int) -> Rows:
    """The rows of one item. Its remark follows its subject, in a new row if need be."""
    indent = remark_indent = length_of(head) + 1
    if amount and len(amount) <= AMOUNT and width >= NARROW:
        head, indent = (*head, (f" {amount:>{AMOUNT}} ", "strong")), indent + AMOUNT + 2
    elif amount:
        subject = f"{amount}: {subject}"
    *rows, last = paragraph(subject, "", width, indent)
    if length_of(last) + cell_len(remark[0]) + 2 < width:
        rows.append((*last, ("  ", ""), remark) if remark[0] else last)
    else:
        rows += [last, *paragraph(*remark, width, remark_indent)]
    # The head takes the place of the first row's indent.
    ((text, style), *rest), *others = rows
    return [(*head, (text[indent - 1 :], style), *rest), *others]


def _amount(scene: Scene, item: Item) -> str:
    """The rounded value of an item; empty if it moves none."""
    if not item.rows:
        return ""
    if item.value.unknown:
        return money_wording.in_assets(scene.market.money, by_asset([item]))
    return named_amount(item.value.value, item.asset, scene.market.subjects.units)


def _subject(scene: Scene, item: Item) -> str:
    """Names an item. The amount of a trade is its payment, so its subject has the goods."""
    market = scene.market
    if not item.rows or (trade := item.rows[0]).kind != "trade":
        return wording.subject(market, item)
    quantity = sum(filter(None, trade.goods.quantities.values()))
    goods = named_amount(quantity, trade.series, market.subjects.units)
    buyer, seller = (wording.side_names(market, item, side) for side in (0, 1))
    return f"{buyer} buys {goods} from {seller}"
