"""Puts the outcome of a run into a closing line, and lists the notes that follow that line."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final

from msgspec import UNSET

from chainsim.report.wording.network.quorum import quorum_verdict
from chainsim.report.wording.outcome.concerns import (
    Phrase,
    concerns,
)
from chainsim.report.wording.outcome.harms import money_phrases, on_branch
from chainsim.report.wording.outcome.remarks import (
    ignored_refusals,
    losses,
    missed_aside,
    remarks,
    uncounted_wait,
)
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.obligations import still_due
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import (
    outcome_of,
)
from chainsim.results.values.outcome import Failure, Outcome
from chainsim.results.values.service.periods import LONG_OUTAGE_US
from chainsim.results.values.summary import CheckLine, RunSummary
from chainsim.results.wording import branches as fork_wording
from chainsim.support.exit_codes import ExitCode
from chainsim.support.text.prose import first_few, listed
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
"""The number of concerns and notes that the closing line has beside its result."""


def verdict(summary: RunSummary) -> str:
    """The closing line of a run: its outcome, and the first concerns and notes."""
    return "; ".join(_with_notes(summary)[0])


def failed_expectation(run: RunResult | RunSummary) -> str:
    """Name the first expectation that fails the run, and count the others; empty if none does."""
    # A step that went wrong comes first, because it may be why a limit is missed.
    failed = sorted((line for line in run.expectations if not line.ok), key=lambda x: not x.step)
    if not failed:
        return ""
    first, *others = failed
    words = f"{first.title} (wanted {first.shown.wanted}, got {first.shown.got})"
    if first.step:
        words = f'the step "{first.step.text}" {first.step.result}'
    return words + (f", and {len(others):,} more" if others else "")


def still_waiting(summary: RunSummary) -> Iterator[str]:
    """Name a request that a user's attack kept waiting. No check need fail for it."""
    oldest = summary.highlights and summary.highlights.oldest_open
    if oldest and oldest.wait_us >= LONG_OUTAGE_US:
        yield f"{oldest.type} of {oldest.party} still waited after {long_duration(oldest.wait_us)}"


def proof(run: RunResult | RunSummary) -> Iterator[str]:
    """Name the proven cheats, unless the account of a fork does. The checks judge only honest
    validators, so their result says nothing of these."""
    if run.culprits and not run.fork:
        yield f"there is signed proof that {listed(first_few(run.culprits))} cheated"


def result_of(summary: RunSummary) -> str:
    """The result of the checks and expectations, after any fork."""
    result = conclusion(outcome_of(summary), summary.exit_code)
    return f"{fork_wording.headline(summary.fork)}; {result}" if summary.fork else result


def headline(summary: RunSummary) -> tuple[str, ...]:
    """The phrases that begin the closing line: the result with its counts, and the first concerns.
    They precede the result, unless it is a violation or a fork, or outweighs them."""
    before, after = list[str](), list[str]()
    for place, phrase in enumerate(_serious(summary)):
        if not _is_in_headline(place, phrase):
            continue
        leads = {
            ExitCode.OK: phrase.topic != "repair",
            ExitCode.EXPECTATION: phrase.topic in ("default", "blocked", "money"),
        }.get(ExitCode(summary.exit_code))
        (before if leads and not summary.fork else after).append(phrase.text)
    if "censored" not in outcome_of(summary).concerns and not summary.fork:
        after += still_waiting(summary)
    result = "; ".join((f"{result_of(summary)}: {_counts(summary)}", *failures(summary)))
    return (*before, result, *after, *quorum_verdict(summary), *proof(summary))


def _is_in_headline(place: int, phrase: Phrase) -> bool:
    # Without these two, the line would read as if all had been paid and served.
    return place < MAX_PHRASES or phrase.topic in ("default", "censored")


def failures(run: RunResult | RunSummary) -> Iterator[str]:
    """Name what fails: the violated properties, and an expectation that decides the exit code."""
    if checks := [check.name for check in run.checks if not check.ok and check.kind != "coverage"]:
        yield f"violated: {listed(first_few(checks))}"
    if run.exit_code == ExitCode.EXPECTATION:
        yield f"not met: {failed_expectation(run)}"


def _serious(summary: RunSummary) -> Iterator[Phrase]:
    yield from money_phrases(summary)
    yield from concerns(summary)
    yield from (Phrase("repair", it.repair) for it in counted(summary) if it.judged and it.repair)


def notes(summary: RunSummary) -> list[str]:
    """All that a reader should know beyond the closing line, the most serious first."""
    return _with_notes(summary)[1]


def _with_notes(summary: RunSummary) -> tuple[list[str], list[str]]:
    """The phrases of the closing line, and the notes that follow it."""
    serious = list(_serious(summary))
    told = {*outcome_of(summary).concerns, *(phrase.topic for phrase in serious)}
    found = (
        *(it.text for place, it in enumerate(serious) if not _is_in_headline(place, it)),
        "" if "blocked" in told else on_branch(summary, wording.blocked(summary.money)),
        "" if "late" in told else on_branch(summary, wording.late(summary.money)),
        on_branch(summary, still_due(summary.obligations)),
        on_branch(summary, wording.delayed(summary.money)),
        *missed_aside(summary),
        *(line.note for line in summary.expectations if line.note),
        *uncounted_wait(summary),
        *losses(summary),
        *ignored_refusals(summary),
        *remarks(summary),
        *(f"warning: {it}" for it in summary.warnings),
    )
    line = list(headline(summary))
    rest = list(dict.fromkeys(filter(None, found)))
    free = max(0, MAX_PHRASES + 1 - len(line))  # one phrase is the result
    return line + rest[:free], rest[free:]


def full_verdict(summary: RunSummary) -> str:
    """The closing line followed by all notes, for outputs that have only one text."""
    return "; ".join((verdict(summary), *notes(summary)))


def _counts(summary: RunSummary) -> str:
    """The numbers of checks that hold, and of expectations that are met."""
    checks = [check for check in counted(summary) if check.judged]
    asked = [line for line in summary.expectations if line.asked]
    counts = f"{sum(check.ok for check in checks)} of {len(checks)} checks hold"
    abstentions = Counter(check.abstention for check in counted(summary) if not check.judged)
    if abstentions:
        labels = sorted(abstentions, reverse=True)
        counts += f" ({', '.join(f'{abstentions[label]} {label}' for label in labels)})"
    if summary.ended == "interrupted":
        return f"{counts}; expectations are not judged"
    if asked:
        counts += f", {sum(line.is_met for line in asked)} of {len(asked)} expectations are met"
    lines = (line for line in summary.expectations if line.missed_keys is UNSET)
    skipped = [line.subject for line in lines if not line.applicable]
    reasons = []
    if "set_aside" in skipped:
        # Up to release 0.14.0, they were not judged, and even their number is unknown.
        skipped.remove("set_aside")
        reasons.append("your changes set some aside")
    if untested := sum(bool(line.untested) for line in asked):
        reasons.append(f"{untested} untested")
    if asked and skipped:
        reasons.append(f"{len(skipped)} not applicable")
    return f"{counts} ({', '.join(reasons)})" if reasons else counts


def conclusion(found: Outcome, exit_code: int) -> str:
    """The result of the checks and expectations, in a few words."""
    if exit_code or found.tone == "good":
        return VERDICTS.get(exit_code, f"exit code {exit_code}")
    if not found.violated:
        return "no violation found" if found.judged else "nothing could be judged"
    words = ["it fails as the scenario expects"] * (found.violated != found.ignored)
    failures = dict(FAILURES)
    if "censored" in found.concerns:  # the network may well serve all other requests
        failures["liveness"] = "liveness is violated"
    if ignored := " and ".join(failures[kind] for kind in found.ignored):
        words.append(f"{ignored}, which the scenario ignores")
    return "; ".join(words)


def counted(summary: RunSummary) -> tuple[CheckLine, ...]:
    """The checks that decide the verdict; an interrupted run ignores coverage checks."""
    whole = summary.ended != "interrupted"
    return tuple(check for check in summary.checks if whole or check.kind != "coverage")
