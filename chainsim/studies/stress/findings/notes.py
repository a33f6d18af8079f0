"""The notes that a reader needs to trust a stress test's ranking, in terminal and report.

A stress test ranks outages by their harm; each *row* of the ranking is one run. The notes report
violated checks, figures that are only lower bounds, and harm that the ranking doesn't show. They
also say how well the *screened* runs (quick estimates without consensus) agreed with the full runs
that *confirmed* them. Money *escapes* if it settles although an authority's order, such as a
freeze, would have stopped it without the outage.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from chainsim.report.wording.settlements import money as wording
from chainsim.results.values.outcome import Tone
from chainsim.studies.planning.money import Money
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.findings.labels import labels_by_point
from chainsim.studies.stress.findings.tables import MORE, NAMES_WIDTH
from chainsim.studies.stress.outages.untried import Gap
from chainsim.studies.stress.ranking import BY_MONEY, HELD_UP, MAX_ASSETS, Ranking
from chainsim.support.text.names import fit_names
from chainsim.support.text.quantities import plural, seconds
from scenarios.tables.metrics import ESCAPED, METRICS, MONEY_FIGURES, OVERNIGHT

MAX_DIFFERENCES: Final = 5
"""The number of runs whose differences from their screened result are listed."""
UNTRIED: Final[dict[Gap, str]] = {
    "close": "One that ends just at the close often makes most money late, so add starts at "
    "{:%H:%M}.",
    "bidding": "No outage lasts from an auction's first bid until its bidding ends, so add a start "
    "at {:%Y-%m-%d %H:%M}.",
}
"""Advice if the test has no outage that starts at a typically harmful time, which fills the gap."""


class Note(NamedTuple):
    """One note. Those with the tone ``good`` are no warnings, and only explain the method."""

    tone: Tone
    text: str
    example: RunRow | None = None
    """A run whose command follows the text."""
    is_unusual: bool = False
    """Whether even a brief output shows this note on the method."""


def notes(ranking: Ranking) -> Iterator[Note]:
    """Yield all notes: violated checks first, then warnings, then explanations of the method."""
    rows = ranking.orders[ranking.assets[0]]
    for verdict, harm in (("UNSAFE", "safety"), ("STALLS", "liveness")):
        if broken := [row for row in rows if row.verdict == verdict]:
            runs = plural(len(broken), "run")
            yield Note("bad", f"{verdict}: {harm} is violated in {runs}, as in", broken[0])
    yield from (Note("warning", gap) for gap in _incompleteness_notes(ranking))
    yield from _escape_notes(ranking)
    yield from _overnight_credit_notes(ranking)
    if ranking.is_screened:
        yield from _screening_notes(ranking)
    if unmet := [row for row in rows if row.verdict == "unmet"]:
        runs = plural(len(unmet), "run")
        example = f" ({unmet[0].failures[0]})" if unmet[0].failures else ""
        yield Note(
            "good",
            f"The order ignores the scenario's expectations, which {runs} missed{example}.",
        )
    if (seeds := len({row.seed for row in rows if row.settings == ranking.rows[0].settings})) > 1:
        yield Note("good", f"Each row is the worst of {seeds} seeds.")
    impacts = [impact for row in rows for impact in row.money.impacts if ranking.is_money]
    if any(impact.is_unsettled for impact in impacts):
        yield Note("good", "Where a payment never settled, extra liquidity is a lower bound (>=).")
    if rates := {code: rate for impact in impacts for code, rate in impact.per_usd_e4.items()}:
        yield Note("good", f"In all amounts, {wording.exchange_rate_phrase(rates)}.")
    if len(ranking.assets) > 1:
        yield Note(
            "good", "Each asset has its own order, because the scenario states no rate for it."
        )


def _escape_notes(ranking: Ranking) -> Iterator[Note]:
    """Warn of money that escaped an order. The outage may delay nothing, and so rank last."""
    for asset in dict.fromkeys(asset for row in ranking.rows for asset in row.money.assets):
        values = [(row.money.amount(asset, ESCAPED) or 0, row) for row in ranking.rows]
        largest, worst = max(values, key=lambda pair: (pair[0], not pair[1].is_screened))
        if largest:
            amount = worst.money.spoken(largest, asset)
            if worst.is_screened:
                amount = f"an estimated {amount}"
            text = f"In the worst tested case, {amount} escaped an authority's order."
            yield Note("warning", text, worst)


def _overnight_credit_notes(ranking: Ranking) -> Iterator[Note]:
    """Warn of credit that wasn't repaid on its day.

    An outage would otherwise look harmless if credit turns its failures into debts.
    """
    for asset in dict.fromkeys(asset for row in ranking.rows for asset in row.money.assets):
        debts = [(row.money.amount(asset, OVERNIGHT) or 0, row) for row in ranking.rows]
        largest, worst = max(debts, key=lambda pair: (pair[0], not pair[1].is_screened))
        if largest:
            runs = plural(sum(debt > 0 for debt, _ in debts), "run")
            amount = worst.money.spoken(largest, asset)
            if worst.is_screened:
                amount = f"an estimated {amount}"
            text = f"Credit stayed overnight in {runs}: up to {amount}."
            if usual := sum(0 < debt <= _usual_debt(row, asset) for debt, row in debts):
                text += f" In {usual:,} of them, no more stayed than without an outage."
            yield Note("warning", text, worst)


def _usual_debt(row: RunRow, asset: str) -> int:
    """The credit that stays overnight even without the outage."""
    return sum(harm.overnight_credit for harm in row.money.baseline_harm if harm.asset == asset)


def _incompleteness_notes(ranking: Ranking) -> Iterator[str]:
    """Yield a sentence for each reason why the ranking may be incomplete or too low."""
    rows = ranking.rows
    if unknown := sum(ranking.value(row, ranking.assets[0]) is None for row in rows):
        yield f"The {ranking.metric.label} is unknown in {plural(unknown, 'run')}, ranked last."
    if ranking.untried and ranking.is_money:
        advice = (UNTRIED[gap].format(start) for gap, start in ranking.untried.items())
        yield f"The worst outage may be missing. {' '.join(advice)}"
    if ranking.fixed_faults:
        faults = plural(ranking.fixed_faults, "other fault")
        yield f"The figures include the harm of the scenario's {faults}."
    bounded = sum(
        any(ranking.is_lower_bound(row, asset) for asset in row.money.assets) for row in rows
    )
    if bounded and ranking.figure == OVERNIGHT:
        yield (
            f"In {plural(bounded, 'run')}, a bank could not draw its credit, or a day was "
            "unfinished. Such figures are lower bounds (>=), and may rank too low."
        )
    elif bounded and ranking.is_money:
        yield (
            f"In {plural(bounded, 'run')}, money was still held up at the end, or unknown. "
            "Such figures are lower bounds (>=); a longer duration may rank them higher."
        )
    if overflows := sum(bool(row.money.queue_overflow) for row in rows):
        yield (
            f"In {plural(overflows, 'run')}, the ledger's queue was full. What it refused counts "
            "as failed, but might have settled from a longer queue."
        )
    if others := ranking.assets[MAX_ASSETS:]:
        yield f"Only --csv and --json rank the harm in {fit_names(others, NAMES_WIDTH, MORE)}."


def unchecked_runs_note(ranking: Ranking) -> str:
    """A sentence on the runs that the user's own checks did not see; empty if there are none."""
    screened = sum(row.is_screened for row in ranking.rows)
    if not (screened and ranking.background.has_own_checks):
        return ""
    runs = plural(screened, "screened run")
    return f"Only full runs apply expect.checks, so it did not judge {runs}."


def _screening_notes(ranking: Ranking) -> Iterator[Note]:
    """Yield notes on how many runs are estimates, and how far full runs corrected them."""
    rows = ranking.orders[ranking.assets[0]]
    if screened := sum(row.is_screened for row in rows):
        yield Note(
            "good",
            f"Only screened: {screened:,} of {plural(len(rows), 'run')}. These simulate the "
            "market but not consensus, so their amounts are estimates.",
        )
    if gap := unchecked_runs_note(ranking):
        yield Note("warning", gap)
    if any((row.estimate or row.money).screening_path == "fallback" for row in rows):
        yield Note(
            "good",
            "Screening took its slower, ordinary path, because its fast path did not reproduce "
            "the run without faults.",
            is_unusual=True,
        )
    if not ranking.is_complete and any(order[0].is_screened for order in ranking.orders.values()):
        yield Note("warning", "The worst case is an estimate: no full run has confirmed it.")
    names = {
        point: " at ".join(filter(None, (case.name, case.start)))
        for point, case in labels_by_point(ranking).items()
    }
    # For each confirmed run: its label, and the errors of its estimate (empty if it was exact).
    confirmed = [
        (names[row.settings], "; ".join(_describe_estimate_errors(row.estimate, row.money)))
        for row in rows
        if row.estimate is not None
    ]
    runs = plural(len(confirmed), "full run")
    if differing := [(label, errors) for label, errors in confirmed if errors]:
        misranked = sum(_is_misranked(ranking, row) for row in rows)
        if misranked:
            checked = plural(len(confirmed), "estimate")
            text = f"Full runs corrected {misranked:,} of the {checked} that they checked"
            yield Note("warning", f"{text}, so other estimates may be wrong too.")
        else:
            text = f"{runs} confirmed the estimate that ranks each, and corrected other amounts."
            yield Note("good", text)
        for label, errors in differing[:MAX_DIFFERENCES]:
            yield Note("good", f"For {label}, the estimate was {errors}.")
    elif confirmed:
        yield Note("good", f"{runs} confirmed the screened amounts exactly.")


def _is_misranked(ranking: Ranking, row: RunRow) -> bool:
    """Whether a full run corrected the figure by which the rows are ranked."""
    estimate = row.estimate or row.money
    for asset in ranking.assets:
        error = abs(_overestimate(ranking.figure, asset, estimate, row.money))
        # Allow 1 % of the held-up value: a payment at an outage's edge may fall on either side.
        tolerance = (ranking.value(row, asset) or 0) // 100 if ranking.figure == HELD_UP else 0
        if error > tolerance:
            return True
    return False


def _overestimate(name: str, asset: str, estimate: Money, full: Money) -> int:
    """By how much the estimate of a figure was too high."""
    exact = full.amount(asset, name) or 0
    error = (estimate.amount(asset, name) or 0) - exact
    # Screening only estimates latencies, so a delay is right if it is within 1 % or a second.
    if METRICS[name].unit == "duration" and abs(error) <= max(exact // 100, 1_000_000):
        return 0
    return error


def _describe_estimate_errors(estimate: Money, full: Money) -> Iterator[str]:
    """Describe each error of an estimate as a difference; two rounded amounts might look equal."""
    for asset, money in {
        asset: totals for totals in (estimate, full) for asset in totals.assets
    }.items():
        for name in MONEY_FIGURES:
            # Skip ``BY_MONEY``, the sum of failed and late value, as each part is listed itself.
            if name != BY_MONEY and (error := _overestimate(name, asset, estimate, full)):
                metric = METRICS[name]
                size = (
                    money.spoken(abs(error), asset)
                    if metric.unit == "money"
                    else seconds(abs(error))
                )
                yield f"{size} too {'high' if error > 0 else 'low'} ({metric.label})"
