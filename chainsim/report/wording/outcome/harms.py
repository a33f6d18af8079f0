"""Chooses and orders the phrases on money for a run's verdict, the most serious first.

They cover settlements that failed, were late or are still open, an issuer's default, and final
balances that differ from the run without faults. The package ``settlements`` writes each phrase.
"""

from collections.abc import Iterator

from chainsim.report.wording.outcome.concerns import Phrase
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.report.wording.settlements import money as wording
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import (
    outcome_of,
)
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording import branches as fork_wording
from chainsim.results.wording.changes import outage_suffix
from chainsim.support.exit_codes import ExitCode


def issuer_default_phrases(summary: RunSummary) -> Iterator[str]:
    """Yields the phrase on an issuer's default, if there is one."""
    return (phrase.text for phrase in money_phrases(summary) if phrase.topic == "default")


def money(run: RunResult | RunSummary) -> Iterator[str]:
    """Yields the texts of ``money_phrases``."""
    return (phrase.text for phrase in money_phrases(run))


def with_branch_prefix(run: RunResult | RunSummary, words: str) -> str:
    """After a fork, prefixes a statement on money with the branch on which it was measured."""
    return f"{fork_wording.scope(run.fork)}, {words}" if run.fork and words else words


def money_phrases(run: RunResult | RunSummary) -> Iterator[Phrase]:
    """Yields phrases on the money that failed, was late or went elsewhere, and on the cause."""
    for phrase in _harm_phrases(run):
        yield phrase._replace(text=with_branch_prefix(run, phrase.text))


def _harm_phrases(run: RunResult | RunSummary) -> Iterator[Phrase]:
    """Yields the phrases of ``money_phrases``, without the prefix that names a fork's branch."""
    concerns, totals = outcome_of(run).concerns, run.money
    is_cut_short = run.ended in ("interrupted", "failed")
    failed = wording.failed(totals, is_cut_short=is_cut_short)
    late = wording.late(totals) if "late" in concerns else ""
    waiting = wording.still_open(totals) if "open" in concerns else ""
    faults_harmed = bool(failed or late) and totals.has_harm_by_faults
    changed = wording.changed(run.changes, with_party=not faults_harmed) if run.changes else ""
    others = wording.missed_bids(totals), wording.extra(totals)
    # Value *escaped* if a fault let it settle despite an authority's order, such as a freeze.
    if escaped := wording.escaped_phrase(totals):
        yield Phrase("money", escaped)
    # An issuer's default, or payments that an order blocked, may explain the other failures. So
    # they come before those.
    if not is_cut_short and (default := wording.defaulted_phrase(totals)):
        yield Phrase("default", default)
        if wording.is_only_default(totals):
            failed = ""
    if totals.blocked and (run.exit_code == ExitCode.EXPECTATION or totals.extension):
        yield Phrase("blocked", wording.blocked(totals))
    # The phrase on the cause directly follows what it explains. If the faults made settlements fail
    # or come late, those go ``before`` it. Otherwise the changed balances do.
    harms = [failed, late, waiting]
    if faults_harmed:
        before, causes, after = harms, totals.causes, [changed, *others]
    else:
        balances = run.changes.balances if run.changes else ()
        causes = tuple(balance.causes[0] for balance in balances if balance.causes)
        before, after = [changed], [*harms, *others]
    yield from (Phrase("money", words) for words in before if words)
    if causes:
        yield Phrase("money", wording.main_cause(causes) + outage_suffix(causes[0]))
    if owed := credit_wording.explain_overnight_credit(totals):
        yield Phrase("money", owed)
    if overflow := wording.queue_overflow_phrase(totals):
        yield Phrase("money", overflow)
    yield from (Phrase("money", words) for words in after if words)
    if totals.extension:
        yield Phrase("money", wording.extension(totals))
