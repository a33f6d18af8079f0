"""Parses the names and values of *figures* (a run's metrics) as users write them in limits, such as
``longest outage <= 3s``, and formats the values."""

import re

from nodes.ledger.conventions.currencies import USD
from scenarios.errors import did_you_mean, quoted, typo_hint
from scenarios.tables.metrics import LOAD_PERCENTILES, METRICS
from scenarios.values.money import Amount, parse_amount, show_amount
from scenarios.values.units import UNITS, UnitError, parse_percentage, show_duration, show_rate


def figure_named(text: str) -> str:
    """Returns the key in ``METRICS`` for a figure's name or display label. Raises
    ``ValueError``."""
    # Under QBFT and Raft, the output calls a view change a round change or a leader change.
    words = re.sub("^(round|leader) change", "view change", " ".join(text.lower().split()))
    if words in LOAD_PERCENTILES:
        return LOAD_PERCENTILES[words]
    for name, metric in METRICS.items():
        if words.replace(" ", "_") in (name, name.removesuffix("_ppm")) or words == metric.label:
            return name
    raise ValueError(unknown_figure_message(text))


def unknown_figure_message(text: str) -> str:
    """The error message for a text that is no figure's name or label."""
    # Other tools call the time to finality "latency", and put the percentile first.
    words = re.split("[ _]+", text.lower().replace("latency", "finality").replace("median", "p50"))
    meant = (metric.label for name, metric in METRICS.items() if {*name.split("_")} == {*words})
    if label := next(meant, None):
        return f"unknown figure {quoted(text)}; its name here is {quoted(label)}"
    labels = [metric.label for metric in METRICS.values()]
    hint = typo_hint(text, [*METRICS, *labels])
    if not hint:
        hint = f"{did_you_mean(text, labels)}; docs/reference/figures.md lists all"
    return f"unknown figure {quoted(text)}{hint}"


def parse_limit_value(name: str, value: int | str) -> int | None:
    """Converts a limit on the figure ``name`` to the integer in which that figure is measured, such
    as "3s" to microseconds. Returns None if it is malformed. Amounts of money aren't handled
    here."""
    unit = METRICS[name].unit
    assert unit != "money"
    if unit in ("count", "share") and isinstance(value, int):
        return value
    if unit == "count":
        return None
    try:
        if unit == "dollars":
            amount = parse_amount(value)
            return amount.minor if amount.asset == USD else None
        return parse_percentage(value) if unit == "share" else int(UNITS[unit].parse(value))
    except UnitError:
        return None


def show_figure_value(name: str, value: int) -> str:
    """Format a measured value exactly, as a scenario would write it."""
    if METRICS[name].unit == "dollars":
        return show_amount(Amount(value, USD))
    show = {"duration": show_duration, "rate": show_rate}.get(METRICS[name].unit, str)
    return show(value)
