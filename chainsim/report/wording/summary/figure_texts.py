"""Words the figures of a run's summary: blocks, finality, settlements and refusals.

Each function returns the text of one row; ``rows`` decides which rows appear, and in which order. A
*step* is one action that the scenario plans: either a raw transaction, or a *verb* such as ``pay``.
"""

from typing import Final

from chainsim.report.wording.outcome.remarks import (
    uncounted_wait_notes,
)
from chainsim.report.wording.settlements import money as wording
from chainsim.results.values.summary import RunSummary
from chainsim.results.values.window import labelled_figure
from chainsim.results.wording.branches import scope
from chainsim.support.text.quantities import long_duration, plural, seconds
from consensus.declaring.lookup import known
from nodes.ledger.values.codes import OK
from scenarios.tables.metrics import LOAD_THROUGHPUT

GAP: Final = " · "
PERCENTILES: Final = {"finality_p50": "p50", "finality_p99": "p99"}
"""The labels of these figures in a row that is itself labelled "finality"."""


def figure_rows(summary: RunSummary, gap: str = GAP) -> dict[str, str]:
    """Groups the summary's figures by display row; returns each row's text by its label."""
    rows: dict[str, list[str]] = {}
    for figure in summary.shown("row"):
        text = labelled_figure(figure, summary.service, summary.virtual_time_us)
        if figure.name == "uptime_ppm":  # One note suffices for its whole row.
            text += summary.service_note(figure.name)
        rows.setdefault(figure.metric.row, []).append(text)
    if summary.service.unknown_us:
        rows["service"] = [f"availability unknown for {seconds(summary.service.unknown_us)}"]
    if hours := summary.service.hours:
        rows["opening hours"] = [f"{hours.text}; rates, up and down count only these"]
    return {row: gap.join(words) for row, words in rows.items()}


def finality_text(summary: RunSummary) -> str:
    """Returns the row on the time until transactions were final."""
    # A run that tests a steady load has a row with that load's percentiles. Leave them out here,
    # because those of all transactions would differ a little.
    repeated = PERCENTILES if any(load.is_tested for load in summary.load.steady) else ()
    words = GAP.join(
        f"{PERCENTILES.get(figure.name, figure.metric.label)} {figure}"
        for figure in summary.shown("row")
        if figure.metric.row == "finality" and figure.name not in repeated
    )
    wait = summary.load.waits_us.get("earlier-steps")
    outage = summary.service.measured.longest_outage()
    # A step waits for the steps that it depends on, so its finality can exceed the longest outage.
    # The row explains this excess. It can't if a client was down (``service.clients``), because
    # ``wait`` then includes downtime that finality excludes.
    is_counted = wait and not summary.service.clients and wait.max <= (summary.finality_us.max or 0)
    if wait and outage and is_counted and wait.max > outage.length_us:
        words += f",\nincluding up to {seconds(wait.max)} that a step waited for earlier steps"
    return ";\n".join(filter(None, (words, *uncounted_wait_notes(summary))))


def blocks_text(summary: RunSummary) -> str:
    """Returns the row that counts the blocks, their transactions and the changes of leader."""
    work = summary.transactions
    # Blocks may also hold probes (empty test transactions), hence "user transaction". The daily
    # openings and fixings are in the count, but no user sends them.
    noun = "transaction" if work.daily else "user transaction"
    final = plural(work.final, noun)
    if (due := max(work.offered, work.submitted)) > work.final:
        final = f"{work.final:,} of {plural(due, noun)} final"
    if work.daily:
        final += f" ({work.daily:,} routine)"
    # A rate means little for business that follows a calendar or a list of steps.
    has_verbs = any(line.subject == "verb" for line in summary.expectations)
    is_planned = summary.clock.is_real or has_verbs
    figures = summary.measured
    if not is_planned and LOAD_THROUGHPUT not in figures and (rate := figures.get("final_rate")):
        final += f" at {rate}"
    words = f"{summary.height:,}, with {final}"
    changes, attempted = summary.view_changes, summary.view_changes_attempted
    if changes or attempted:
        words += f" and {known(summary.protocol).say(plural(changes, 'view change'))}"
    return words + (f" ({attempted} attempted)" if attempted > changes else "")


def settlement_counts_text(summary: RunSummary) -> str:
    """Returns the row that counts the settlements, such as "9 of 10 settled, 1 late; …"."""
    money = summary.money
    if not money.totals:
        return ""
    timing, undated = money.details.timing, money.details.without_deadline
    refunds = money.count("late_refunds")
    late = money.count("late") - refunds
    settled = money.count("on_time") + late
    words = f"{settled:,} of {money.count('due') - refunds:,} settled"
    if late:
        words += f", {late:,} late"
    elif timing and settled > undated:  # Runs up to release 0.15.0 have no ``timing``.
        words += ", none late"
    cash = {line.asset: line.settled for line in money.totals if line.asset not in money.units}
    if worth := wording.in_assets(money, cash):
        # After a number of late ones, "for" would seem to give their value.
        words += f"; together {worth}" if late else f", for {worth}"
        words += " in cash" if len(cash) < len(money.totals) else ""
        if money.count("cash_supply") or money.count("late_cash_supply"):
            # The count includes them, so the value would seem to do so too.
            words += " without issues of cash"
    if refunds:
        words += f"; {plural(refunds, 'refund')} came late"
    if timing and undated:
        # Say "no deadline" only if no settlement had one, counting those that never settled.
        is_all = undated == money.count("due")
        words += "; no deadline" if is_all else f"; {undated:,} had no deadline"
        if timing.longest_delay_us is not None:
            delay = long_duration(timing.longest_delay_us)
            words += f", longest delay {delay}" if is_all else f", their longest delay {delay}"
    return f"{words}, measured {scope(summary.fork)}" if summary.fork else words


def refusal_counts_text(summary: RunSummary) -> str:
    """Returns the text that counts the ledger's refusals, such as "2 steps, as expected · 5
    transactions in all"."""
    verbs = (line for line in summary.expectations if line.subject == "verb" and line.applicable)
    expected = sum(line.is_met and line.asked and line.got != OK for line in verbs)
    words = [f"{plural(expected, 'step')}, as expected"] if expected else []
    if summary.transactions.failed > expected:
        count = plural(summary.transactions.failed, "transaction")
        words.append(f"{count} in all" if expected else count)
    return GAP.join(words)
