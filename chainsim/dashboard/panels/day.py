"""The dashboard's panel of the business day: how much of the value that was due has settled.

It has a gauge and a chart of that, the auctions and offers that are open, and the run's totals.
"""

from typing import Final

from chainsim.dashboard.model.market.day import INTERVALS
from chainsim.dashboard.model.market.wording import open_sale_lines, totals
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels.rows import Row, row, span, wrap_lines
from chainsim.dashboard.sentences.wording import bar
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.results.wording.settlements import format_rounded_amount

MIN_CHART_ROWS: Final = 3


def day(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the day's progress, open sales, the totals of the run and, if it fits, a chart."""
    market, money = scene.market, scene.market.money
    due, settled = market.day.at(scene.now_us)
    part, whole = (format_rounded_amount(money, value, market.currency) for value in (settled, due))
    # Even a healthy network has payments under way, so they are no reason for a warning.
    under_way = sum(item.value.value for item in market.under_way if item.asset == market.currency)
    gauge = span(f" {bar(settled, due, 10)}", "ok" if settled + under_way >= due else "warn")
    progress = row(gauge, f" {part} settled of {whole} due so far")
    texts = list(open_sale_lines(market))
    texts += [f"credit: {figures}" for figures in credit_wording.totals(money)]
    # The home currency's totals come first, as "whole run", because they include the value of
    # trades.
    cash_first = sorted(money.totals, key=lambda line: line.asset != market.currency)
    for number, line in enumerate(cash_first):
        outcomes = totals(market, line.asset, is_exact=False)
        texts.append(f"{'also' if number else 'whole run'}: {', '.join(outcomes)}")
        if scene.mode != "OVER" and market.standing["open"].get(line.asset):
            # The line ends with the open value. Unlike the gauge, that includes what is due later.
            texts[-1] += " under way or due later"
    notes = [row(f" {line}") for text in texts for line in wrap_lines(text, width - 1, 2)]
    space = height - len(notes) - 2
    chart = _chart_rows(scene, width - 2, space) if due and space >= MIN_CHART_ROWS else []
    return [progress if due else row(span(" nothing has been due yet", "dim")), *chart, *notes]


def _chart_rows(scene: Scene, width: int, height: int) -> list[Row]:
    """Draws the running totals over the opening hours, and below them the axis."""
    today, hours, clock = scene.market.day, scene.service.hours, scene.info.clock
    # The axis covers the whole day, unless the run is short or the market has opening hours.
    from_us, until_us = today.start_us, today.start_us + INTERVALS * today.interval_us
    if scene.info.is_short:
        until_us = scene.axis_us
    elif hours and clock.is_real:
        from_us, until_us = hours.of_day_at(scene.now_us)
    until_us = max(until_us, scene.now_us)
    edges_us = [from_us + (until_us - from_us) * column // width for column in range(width + 1)]
    # Each column so far has the running totals of (due, settled).
    columns = [today.at(edges_us[n + 1]) for n in range(width) if edges_us[n] <= scene.now_us]
    rows = []
    for level in reversed(range(height)):
        # The totals only grow, so a row is empty at the left, then due, and then settled.
        floor = today.due[-1] * level // height
        empty = sum(due <= floor for due, _ in columns)
        paid = sum(settled > floor for _, settled in columns)
        waiting = span("░" * (len(columns) - empty - paid), "warn")
        rows.append(row(" " * (1 + empty), waiting, span("█" * paid, "lead")))
    first, last = clock.time(from_us), clock.time(until_us)
    legend = "█ settled  ░ due, not settled".center(width - len(first) - len(last))
    return [*rows, row(span(f" {first}{legend}{last}", "dim"))]
