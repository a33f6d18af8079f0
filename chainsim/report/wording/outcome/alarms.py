"""Describes a run's failed checks without jargon, for the opening of its summary.

An *alarm* is a clause that the reader must see before any figure: a violated property, an early end
of the run, or a run that proves nothing. A failure is reported even if the scenario expects it.

A failed ``agreement`` check means that honest validators decided different blocks. If they later
agree again, the split is *repaired*, and the check has a ``repair`` text. It is a *fork* if it
lasts, or if the repair undid the block that was decided first.
"""

from collections.abc import Collection, Iterator
from typing import Final

from chainsim.checks.safety.durability import NEVER_EXECUTED
from chainsim.checks.suite import RANKS
from chainsim.report.wording.names import Names
from chainsim.report.wording.network.quorum import quorum_alarm
from chainsim.report.wording.outcome.steps import step_clauses
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.summary import CheckLine, RunSummary
from chainsim.support.text.prose import join_with_and
from chainsim.trace.inability import Inability
from nodes.byzantine import behaviour_traits

BROKEN: Final = {
    check.name: check.phrase for check in sorted(RANKS, key=RANKS.__getitem__) if check.phrase
}
"""The phrase for the failure of each check, by the check's name, most severe first."""
DOUBTFUL: Final = frozenset(check.name for check in RANKS if check.doubts_ownership)
"""The checks whose failure makes it uncertain who owns what."""
FORMAL: Final = frozenset(check.name for check in RANKS if check.formal)
"""The checks of money that test a formal rule: they can fail although all holdings add up."""

UNEXECUTED_CONFLICT: Final = (
    "honest validators decided conflicting blocks, but their ledgers show no second branch"
)

STALLS: Final = {
    "lost-state": "the network stood still, as too many validators were not to be relied on",
    "no-quorum": "the network stood still, as too few validators could work together",
    "no-leader": "the network stood still, as no validator that may lead was able to",
    "livelock": "the network stood still: its validators kept changing their leader",
    "deadlock": "the network stood still",
    "empty-blocks": "the network kept running, but recorded nothing that users asked for",
    "starvation": "some users were not served, while others were",
    "laggard": "a validator fell behind the others and did not catch up in time",
    "mute": "at least one validator stopped taking part in decisions",
    "old-view": "a validator was back, but did not follow the others to their leader",
    "groundless-view-change": "validators changed their leader without a reason",
    "short-timeouts": "validators kept giving their leader less time than the network needs",
    "long-timeouts": "validators would wait too long for the next leader that fails",
    "broken-invariant": "a validator left a step of the protocol undone that was due",
    "not-forwarded": "a validator did not tell all others of a request that was waiting",
    "silent-client": "some users did not ask again for what was lost",
    "late": "some users were served later than the scenario allows",
    "client-down": "some users' own machines were down, so they got no answer",
    "client-cut-off": "some users were cut off and got no answer",
}
"""Phrase for each category of liveness failure, most severe first."""


def alarms(summary: RunSummary, outcome: Outcome, names: Names | None = None) -> Iterator[str]:
    """Yield the clauses that a reader must see before any figure."""
    if summary.ended == "interrupted":
        yield "the run was interrupted, so this covers only the part that ran"
    elif summary.ended == "failed":
        yield "the simulator failed before the end, so this covers only the part that ran"
    repairs = (check.repair for check in summary.checks if check.repair)
    yield from (f"the ledger split for a time: {repair}" for repair in repairs)
    yield from violations(summary)
    yield from quorum_alarm(summary)
    if summary.has_unrecorded_fork:
        yield (
            f"release {summary.version} did not record who is on which branch, which balances "
            "differ, or which branch the figures describe; run the scenario again for these, and "
            "chainsim forensics for the culprits"
        )
    if not outcome.judged:
        yield "no check could be judged, so the run proves nothing about the ledger"
    if summary.ended != "interrupted":
        yield from _expectation_clauses(summary, outcome, names or Names(summary))


def violations(summary: RunSummary) -> list[str]:
    """Describes the most severe failed check of each kind (safety, money, liveness); the others
    usually follow from it. After a fork, money checks are omitted, because they would compare the
    balances of different branches."""
    failed = {check.name: check for check in _failures(summary)}
    if _has_forked(summary):
        # If the summary has a record of the fork, a separate text describes the safety failures.
        omitted = ("money", "safety") if summary.fork else ("money",)
        failed = {name: check for name, check in failed.items() if check.kind not in omitted}
    never_ran = "durability" in failed and failed["durability"].categories == (NEVER_EXECUTED,)
    # Don't say that the ledger lost a transaction if it never really had that transaction.
    if never_ran or has_only_false_receipts(summary):
        failed.pop("durability", None)
    by_kind: dict[str, str] = {}
    if summary.fork is None and "agreement" in failed and _has_forked(summary):
        by_kind["safety"] = UNEXECUTED_CONFLICT
    for name in sorted(failed, key=[*BROKEN, *failed].index):
        kind = failed[name].kind
        if kind == "liveness":
            by_kind.setdefault(kind, BROKEN.get(name) or _stall(summary, failed.values()))
        elif _is_user_written(failed[name]):
            finding = failed[name].findings[0].text
            by_kind.setdefault("user-written", f"the run broke the rule {name} {finding}")
        elif kind != "coverage":
            by_kind.setdefault(kind, BROKEN.get(name, f"the ledger broke the rule {name}"))
    if "client-history" in failed and not _has_forked(summary):
        # Put the failure that clients saw first, because it may explain a graver one.
        by_kind = {"users": BROKEN["client-history"], **by_kind}
    return list(dict.fromkeys(by_kind.values()))


def _failures(summary: RunSummary) -> list[CheckLine]:
    """The failed checks, except those that only restate a repaired split."""
    failed = [check for check in summary.checks if not check.ok]
    if any(check.repair for check in failed):
        failed = [check for check in failed if check.name not in ("agreement", "equal-state-roots")]
        # If there is no fork, a transaction that vanished with a replaced block is not really lost:
        # the surviving block has it.
        if not _has_forked(summary):
            failed = [check for check in failed if check.categories != ("replaced",)]
    return failed


def _has_forked(summary: RunSummary) -> bool:
    """Whether the chain is split, or a block that was decided first has been undone."""
    forks = (check for check in summary.checks if check.name == "agreement" and not check.ok)
    return any(check.reverted or not check.repair for check in forks)


def _is_user_written(check: CheckLine) -> bool:
    return ":" in check.name  # as in module:Class


def has_only_false_receipts(summary: RunSummary) -> bool:
    """Whether forged replies to clients explain all safety failures, so the ledger is intact."""
    checks = [check for check in summary.checks if check.kind in ("safety", "money")]
    failed = {check.name for check in checks if not check.ok}
    # Every Byzantine fault must be of a kind that only lies to clients. With any other, such as a
    # wiped disk, the receipt may have been genuine and the ledger may really have lost it.
    behaviours = {fault.behaviour for fault in summary.effective_faults if fault.hostile}
    return (
        bool(behaviours)
        and all(behaviour_traits(name).ONLY_DECEIVES_CLIENTS for name in behaviours)
        and failed - {"durability"} == {"client-history"}
        and any(check.name == "agreement" and check.judged for check in checks)
    )


def _stall(summary: RunSummary, failed: Collection[CheckLine]) -> str:
    """Returns the phrase for the most severe liveness failure among the ``failed`` checks."""
    categories = {category for check in failed for category in check.categories}
    if "livelock" in categories and not (summary.view_changes or summary.view_changes_attempted):
        # "Livelock" speaks of changing leaders, but this protocol has shown no sign of having any.
        categories = categories - {"livelock"} | {"deadlock"}
    censored = (entry for fault in summary.faults for entry in fault.censored or ())
    is_kept_out = any(entry.unexecuted for entry in censored)
    is_serving = all(outage.is_over for outage in summary.service.of_network.outages())
    if is_kept_out and is_serving and categories & {"lost-state", "starvation"}:
        return "dishonest validators kept some business out of the ledger"
    phrases = [words for category, words in STALLS.items() if category in categories]
    # A validator that has halted will never catch up, so "fell behind" would understate it.
    if phrases[:1] == [STALLS["laggard"]] and (voters := summary.service.voters):
        inabilities = voters.out_at(summary.virtual_time_us)
        findings = (finding for check in failed for finding in check.findings)
        behind = {finding.node for finding in findings if finding.category == "laggard"}
        if behind and all(inabilities.get(node) is Inability.HALTED for node in behind):
            why = "a contradiction between the branches" if summary.fork else "a failure"
            return f"{why} made {join_with_and(sorted(behind))} halt for good"
    return phrases[0] if phrases else "the network did not serve all users in time"


def _expectation_clauses(summary: RunSummary, outcome: Outcome, names: Names) -> Iterator[str]:
    """Yields a clause if the scenario expects or permits the failure, and clauses on the scenario's
    actions that did not end as expected."""
    if outcome.violated and outcome.tone != "bad":
        yield (
            "the scenario permits this outcome, but it is a failure"
            if outcome.violated == outcome.ignored
            else "the scenario is designed to show this failure"
        )
    yield from step_clauses(summary, names)


def holdings(summary: RunSummary) -> str:
    """Says in one clause whether the holdings of money and securities are correct."""
    judged = (check for check in summary.checks if check.kind == "money" and check.judged)
    money = {check.name: check.ok for check in judged}
    wrong = {name for name, ok in money.items() if not ok}
    if wrong - FORMAL and not _has_forked(summary):
        return "some holdings of money or securities were wrong"
    if has_only_false_receipts(summary):
        return "the ledger itself is intact, but users can't trust their receipts"
    if _has_forked(summary) or any(check.name in DOUBTFUL for check in _failures(summary)):
        return "ownership is uncertain"
    if "conservation" not in money:
        reasons = (f", since {c.detail}" for c in summary.checks if c.name == "conservation")
        return f"whether holdings are correct could not be judged{next(reasons, '')}"
    if wrong:
        return "all holdings add up, though a rule for them was broken"
    if any(check.name == "contracts" for check in _failures(summary)):
        return "the books add up, but only the contract knows who should have been paid"
    if summary.shortfalls:  # The checks see only the ledger, and not what backs its tokens.
        return "the books add up, but a vault reported a shortfall"
    if summary.money.escapes:
        return "the books add up, but the faults let value escape an order"
    if summary.money.count("failed"):
        return "the books add up, but not everything that was due settled"
    if summary.changes and summary.changes.balance_count:
        return "the books add up, but the faults changed who holds what"
    return "no money was misplaced"
