"""Describes broken rules and doubts about a run, without jargon.

A failure is reported as one even if the scenario expects it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final

from chainsim.checks.safety.durability import NEVER_EXECUTED
from chainsim.checks.suite import RANKS
from chainsim.report.wording.names import Names
from chainsim.report.wording.network.quorum import quorum_alarm
from chainsim.report.wording.outcome.steps import step_clauses
from chainsim.results.values.outcome import Outcome
from chainsim.results.values.summary import CheckLine, RunSummary
from chainsim.support.text.prose import listed
from chainsim.trace.inability import Inability
from nodes.byzantine import traits_of

BROKEN: Final = {it.name: it.phrase for it in sorted(RANKS, key=RANKS.__getitem__) if it.phrase}
"""Phrase for each violated property, most severe first."""
DOUBTFUL: Final = frozenset(check.name for check in RANKS if check.doubts_ownership)
FORMAL: Final = frozenset(check.name for check in RANKS if check.formal)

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
    yield from (f"the ledger split for a time: {it.repair}" for it in summary.checks if it.repair)
    yield from violations(summary)
    yield from quorum_alarm(summary)
    if summary.has_unrecorded_fork:
        yield (
            f"release {summary.version} did not record who is on which branch, which balances "
            "differ, or which branch the figures describe; run the scenario again for these, and "
            "chainsim forensics for the culprits"
        )
    if not outcome.judged:
        yield "nothing could be judged, so the run proves nothing"
    if summary.ended != "interrupted":
        yield from _expected(summary, outcome, names or Names(summary))


def violations(summary: RunSummary) -> list[str]:
    """Describes the most severe failed check of each kind; the others usually follow from it. Money
    checks are omitted after a fork, because they then compare different branches."""
    failed = {check.name: check for check in _failures(summary)}
    if _has_forked(summary):
        told = ("money", "safety") if summary.fork else ("money",)  # by the account of the fork
        failed = {name: check for name, check in failed.items() if check.kind not in told}
    never_ran = "durability" in failed and failed["durability"].categories == (NEVER_EXECUTED,)
    if never_ran or has_only_false_receipts(summary):  # the ledger can't lose what it never held
        failed.pop("durability", None)
    found: dict[str, str] = {}
    if summary.fork is None and "agreement" in failed and _has_forked(summary):
        found["safety"] = UNEXECUTED_CONFLICT
    for name in sorted(failed, key=[*BROKEN, *failed].index):
        kind = failed[name].kind
        if kind == "liveness":
            found.setdefault(kind, BROKEN.get(name) or _stall(summary, failed.values()))
        elif _is_users(failed[name]):
            found.setdefault(
                "own", f"the run broke the rule {name} {failed[name].findings[0].text}"
            )
        elif kind != "coverage":
            found.setdefault(kind, BROKEN.get(name, f"the ledger broke the rule {name}"))
    if "client-history" in failed and not _has_forked(summary):
        # On one ledger, this is what users noticed, and it may explain the graver check.
        found = {"users": BROKEN["client-history"], **found}
    return list(dict.fromkeys(found.values()))


def _failures(summary: RunSummary) -> list[CheckLine]:
    """The failed checks, except those that only restate a repaired split."""
    failed = [it for it in summary.checks if not it.ok]
    if any(it.repair for it in failed):
        failed = [it for it in failed if it.name not in ("agreement", "equal-state-roots")]
        if not _has_forked(summary):  # the lasting blocks have what durability missed in the others
            failed = [it for it in failed if it.categories != ("replaced",)]
    return failed


def _has_forked(summary: RunSummary) -> bool:
    """Whether the chain is split, or a block that was decided first has been undone."""
    forks = (it for it in summary.checks if it.name == "agreement" and not it.ok)
    return any(it.reverted or not it.repair for it in forks)


def _is_users(check: CheckLine) -> bool:
    return ":" in check.name  # as in module:Class


def has_only_false_receipts(summary: RunSummary) -> bool:
    """Whether lies to users explain all broken safety rules, so that the ledger is intact."""
    checks = [check for check in summary.checks if check.kind in ("safety", "money")]
    failed = {check.name for check in checks if not check.ok}
    # With any other hostile fault, such as a lost disk, a true receipt may have been undone.
    behaviours = {fault.behaviour for fault in summary.effective_faults if fault.hostile}
    return (
        bool(behaviours)
        and all(traits_of(name).ONLY_DECEIVES_CLIENTS for name in behaviours)
        and failed - {"durability"} == {"client-history"}
        and any(check.name == "agreement" and check.judged for check in checks)
    )


def _stall(summary: RunSummary, failed: Collection[CheckLine]) -> str:
    categories = {category for check in failed for category in check.categories}
    if "livelock" in categories and not (summary.view_changes or summary.view_changes_attempted):
        # Rounds have passed, but nothing shows that the protocol has leaders.
        categories = categories - {"livelock"} | {"deadlock"}
    is_kept_out = any(it.unexecuted for fault in summary.faults for it in fault.censored or ())
    is_serving = all(outage.is_over for outage in summary.service.of_network.outages())
    if is_kept_out and is_serving and categories & {"lost-state", "starvation"}:
        return "dishonest validators kept some business out of the ledger"
    grave = [words for category, words in STALLS.items() if category in categories]
    if grave[:1] == [STALLS["laggard"]] and (voters := summary.service.voters):
        out = voters.out_at(summary.virtual_time_us)
        behind = {it.node for check in failed for it in check.findings if it.category == "laggard"}
        if behind and all(out.get(node) is Inability.HALTED for node in behind):
            why = "a contradiction between the branches" if summary.fork else "a failure"
            return f"{why} made {listed(sorted(behind))} halt for good"
    return grave[0] if grave else "the network did not serve all users in time"


def _expected(summary: RunSummary, outcome: Outcome, names: Names) -> Iterator[str]:
    """Says whether the scenario expects a failure, and counts the unexpected steps."""
    if outcome.violated and outcome.tone != "bad":
        yield (
            "the scenario permits this outcome, but it is a failure"
            if outcome.violated == outcome.ignored
            else "the scenario is designed to show this failure"
        )
    yield from step_clauses(summary, names)


def holdings(summary: RunSummary) -> str:
    """Says in one clause whether the holdings of money and securities are correct."""
    money = {it.name: it.ok for it in summary.checks if it.kind == "money" and it.judged}
    wrong = {name for name, ok in money.items() if not ok}
    if wrong - FORMAL and not _has_forked(summary):
        return "some holdings of money or securities were wrong"
    if has_only_false_receipts(summary):
        return "the ledger itself is intact, but users can't trust their receipts"
    if _has_forked(summary) or any(check.name in DOUBTFUL for check in _failures(summary)):
        return "ownership is uncertain"
    if "conservation" not in money:
        return "whether holdings are correct could not be judged"
    if wrong:
        return "all holdings add up, though a rule for them was broken"
    if summary.shortfalls:  # The checks see only the ledger, and not what backs its tokens.
        return "the books add up, but a vault reported a shortfall"
    if summary.money.escapes:
        return "the books add up, but the faults let value escape an order"
    if summary.money.count("failed"):
        return "the books add up, but not everything that was due settled"
    if summary.changes and summary.changes.balance_count:
        return "the books add up, but the faults changed who holds what"
    return "no money was misplaced"
