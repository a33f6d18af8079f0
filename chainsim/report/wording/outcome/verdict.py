"""Builds a run's *closing line*, the one-line verdict, and the notes that follow it.

The line joins phrases with semicolons. One is the *result*, such as "everything holds", with the
counts of checks and expectations. The others are the most serious *concerns*, which are reasons to
warn, such as late settlements or an outage. Whatever doesn't fit into the line becomes a note.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from chainsim.report.wording.network.quorum import quorum_verdict
from chainsim.report.wording.outcome.concerns import (
    Phrase,
    concerns,
)
from chainsim.report.wording.outcome.harms import money_phrases, with_branch_prefix
from chainsim.report.wording.outcome.remarks import (
    ignored_refusal_notes,
    losses,
    remarks,
    uncounted_wait_notes,
)
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.obligations import still_due_phrase
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import (
    outcome_of,
)
from chainsim.results.values.outcome import Failure, Outcome
from chainsim.results.values.service.periods import LONG_OUTAGE_US
from chainsim.results.values.summary import CheckLine, ExpectationLine, RunSummary
from chainsim.results.wording import branches as fork_wording
from chainsim.support.exit_codes import ExitCode
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration

VERDICTS: Final[dict[int, str]] = {
    0: "everything holds",
    1: "an expectation fails",
    3: "SAFETY IS VIOLATED",
    4: "LIVENESS IS VIOLATED",
    5: "the replay diverged",
    130: "interrupted; what was done so far is kept",
}
"""The verdict text for each exit code."""

FAILURES: Final[dict[Failure, str]] = {
    "safety": "safety is violated",
    "liveness": "the network stalls",
}

MAX_PHRASES: Final = 3
"""The number of concerns and notes that the closing line normally has, in addition to the
result."""


def verdict(summary: RunSummary) -> str:
    """The closing line of a run: its outcome, and the first concerns and notes."""
    return "; ".join(_line_and_notes(summary)[0])


def failed_expectation(run: RunResult | RunSummary) -> str:
    """Name the first expectation that fails the run, and count the others; empty if none does."""
    # A scenario step with an unexpected result comes first, because it may explain the others.
    failed = sorted((line for line in run.expectations if not line.ok), key=lambda x: not x.step)
    if not failed:
        return ""
    first, *others = failed
    words = f"{first.title} (wanted {first.shown.wanted}, got {first.shown.got})"
    if first.step:
        words = f'the step "{first.step.text}" {first.step.result}'
    return words + (f", and {len(others):,} more" if others else "")


def open_request_warnings(summary: RunSummary) -> Iterator[str]:
    """Names the oldest request that had waited long for a result when the run ended. It is known
    only if the run had a user-written attack, which may censor without failing any check."""
    oldest = summary.highlights and summary.highlights.oldest_open
    if oldest and oldest.wait_us >= LONG_OUTAGE_US:
        yield f"{oldest.type} of {oldest.party} still waited after {long_duration(oldest.wait_us)}"


def proven_culprit_phrases(run: RunResult | RunSummary) -> Iterator[str]:
    """Names the validators whose own signed messages prove that they cheated. Yields nothing after
    a fork, whose description already names them."""
    if run.culprits and not run.fork:
        yield f"there is signed proof that {join_with_and(first_few(run.culprits))} cheated"


def result_phrase(summary: RunSummary) -> str:
    """The result in a few words, preceded by the headline of the fork if the run had one."""
    result = conclusion(outcome_of(summary), summary.exit_code)
    return f"{fork_wording.fork_headline(summary.fork)}; {result}" if summary.fork else result


def headline(summary: RunSummary) -> tuple[str, ...]:
    """Returns the phrases that begin the closing line: the result, and the first concerns."""
    # If the run passes, its concerns precede the result. If an expectation fails, only those about
    # money do. After a violation or a fork, the result comes first.
    before, after = list[str](), list[str]()
    for rank, phrase in enumerate(_all_concerns(summary)):
        if not _is_in_headline(rank, phrase):
            continue
        goes_before = {
            ExitCode.OK: phrase.topic != "repair",
            ExitCode.EXPECTATION: phrase.topic in ("default", "blocked", "money"),
        }.get(ExitCode(summary.exit_code))
        (before if goes_before and not summary.fork else after).append(phrase.text)
    if "censored" not in outcome_of(summary).concerns and not summary.fork:
        after += open_request_warnings(summary)
    result = "; ".join((f"{result_phrase(summary)}: {_counts(summary)}", *failures(summary)))
    return (*before, result, *after, *quorum_verdict(summary), *proven_culprit_phrases(summary))


def _is_in_headline(rank: int, phrase: Phrase) -> bool:
    # An issuer's default and censorship are named whatever their rank. Without them, the line would
    # suggest that every payment was made and every request served.
    return rank < MAX_PHRASES or phrase.topic in ("default", "censored")


def failures(run: RunResult | RunSummary) -> Iterator[str]:
    """Yields a phrase that lists the violated checks, and one on the first unmet expectation if
    that is why the run fails."""
    if checks := [check.name for check in run.checks if not check.ok and check.kind != "coverage"]:
        yield f"violated: {join_with_and(first_few(checks))}"
    if run.exit_code == ExitCode.EXPECTATION:
        yield f"not met: {failed_expectation(run)}"


def _all_concerns(summary: RunSummary) -> Iterator[Phrase]:
    """Yields the phrases of all concerns: first on money, then on other matters, and last on
    validators whose ledgers differed for a while (the topic "repair")."""
    yield from money_phrases(summary)
    yield from concerns(summary)
    repairs = (check.repair for check in counted(summary) if check.judged and check.repair)
    yield from (Phrase("repair", repair) for repair in repairs)


def notes(summary: RunSummary) -> list[str]:
    """Returns the concerns and notes that don't fit into the closing line, the worst first."""
    return _line_and_notes(summary)[1]


def _line_and_notes(summary: RunSummary) -> tuple[list[str], list[str]]:
    """The phrases of the closing line, and the notes that follow it."""
    serious = list(_all_concerns(summary))
    topics = {*outcome_of(summary).concerns, *(phrase.topic for phrase in serious)}
    candidates = (
        *(phrase.text for rank, phrase in enumerate(serious) if not _is_in_headline(rank, phrase)),
        "" if "blocked" in topics else with_branch_prefix(summary, wording.blocked(summary.money)),
        "" if "late" in topics else with_branch_prefix(summary, wording.late(summary.money)),
        with_branch_prefix(summary, still_due_phrase(summary)),
        with_branch_prefix(summary, wording.delayed(summary.money)),
        *(line.note for line in summary.expectations if line.note),
        *uncounted_wait_notes(summary),
        *losses(summary),
        *ignored_refusal_notes(summary),
        *remarks(summary),
        *(f"warning: {warning}" for warning in summary.warnings),
    )
    line = list(headline(summary))
    rest = list(dict.fromkeys(filter(None, candidates)))
    free = max(0, MAX_PHRASES + 1 - len(line))  # one phrase is the result
    return line + rest[:free], rest[free:]


def full_verdict(summary: RunSummary) -> str:
    """The closing line followed by all notes, for outputs that have only one text."""
    return "; ".join((verdict(summary), *notes(summary)))


def _counts(summary: RunSummary) -> str:
    """The numbers of checks that hold, and of expectations that are met."""
    checks = [check for check in counted(summary) if check.judged]
    asked = counted_expectations(summary)
    counts = f"{sum(check.ok for check in checks)} of {len(checks)} checks hold"
    # Count the checks that reached no verdict by their label (``abstention``), as in "2 not
    # judged".
    abstentions = Counter(check.abstention for check in counted(summary) if not check.judged)
    if abstentions:
        labels = sorted(abstentions, reverse=True)
        counts += f" ({', '.join(f'{abstentions[label]} {label}' for label in labels)})"
    if summary.ended == "interrupted":
        return f"{counts}; expectations are not judged"
    if asked:
        counts += f", {sum(line.is_met for line in asked)} of {len(asked)} expectations are met"
    skipped = [line for line in summary.expectations if not line.applicable]
    reasons = []
    if untested := sum(bool(line.untested) for line in asked):
        reasons.append(f"{untested} untested")
    if asked and skipped:
        reasons.append(f"{len(skipped)} not applicable")
    return f"{counts} ({', '.join(reasons)})" if reasons else counts


def conclusion(outcome: Outcome, exit_code: int) -> str:
    """The result of the checks and expectations, in a few words."""
    if exit_code or outcome.tone == "good":
        return VERDICTS.get(exit_code, f"exit code {exit_code}")
    if not outcome.violated:
        return "no violation found" if outcome.judged else "no check could be judged"
    # The exit code is 0 despite a violation: the scenario either expects or ignores each one.
    words = ["it fails as the scenario expects"] if outcome.violated != outcome.ignored else []
    failures = dict(FAILURES)
    if "censored" in outcome.concerns:  # the network may well serve all other requests
        failures["liveness"] = "liveness is violated"
    if ignored := " and ".join(failures[kind] for kind in outcome.ignored):
        words.append(f"{ignored}, which the scenario ignores")
    return "; ".join(words)


def counted(summary: RunSummary) -> tuple[CheckLine, ...]:
    """Returns the checks that count for the verdict. Coverage checks demand that some event happens
    during the run, so they are left out if the run was interrupted."""
    is_complete = summary.ended != "interrupted"
    return tuple(check for check in summary.checks if is_complete or check.kind != "coverage")


def counted_expectations(summary: RunSummary) -> list[ExpectationLine]:
    """Returns the expectations that the scenario states, and that the run could judge. An implied
    one is counted only if it is why the run fails."""
    fails_expectation = summary.exit_code == ExitCode.EXPECTATION
    return [
        line
        for line in summary.expectations
        if line.asked and (not line.is_implied or (fails_expectation and not line.ok))
    ]
