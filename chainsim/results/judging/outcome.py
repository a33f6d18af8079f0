"""Decides the outcome of a run, from which every output takes its verdict.

An ``Outcome`` has a *tone* (good, warning or bad), the kinds of check that were violated, and the
*concerns*: findings that deserve a warning even if all checks pass, such as a late payment or a
long outage. It can be derived from a fresh ``RunResult`` or from a stored ``RunSummary``.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, get_args

from chainsim.checks.base import CheckResult
from chainsim.results.figures.run_result import RunResult
from chainsim.results.values.nodes import Censored
from chainsim.results.values.outcome import Concern, Failure, Outcome, Tone
from chainsim.results.values.service.periods import LONG_OUTAGE_US, OUTAGE_STATES
from chainsim.results.values.steady_load import ServedLoad
from chainsim.results.values.summary import CheckLine, FaultLine, RunSummary
from chainsim.support.exit_codes import ExitCode

SAFETY_KINDS: Final = ("safety", "money")
CHECK_GROUPS: Final = {"safety": SAFETY_KINDS, "money": ("money",)}
"""The kinds of checks that each group covers. "liveness" is no group, but the name of a check."""
_CACHE_KEY: Final = "_outcome"


def outcome_of(run: RunResult | RunSummary) -> Outcome:
    """The outcome of a fresh or stored run; cached for a summary.

    A summary's stored outcome can't be used: older releases knew fewer concerns, and a caller may
    have replaced the expectations since.
    """
    if not isinstance(run, RunSummary):
        return _judge(run)
    cache: dict[str, Outcome] = run.__dict__
    if _CACHE_KEY not in cache:
        cache[_CACHE_KEY] = _judge(run)
    return cache[_CACHE_KEY]


def _judge(run: RunResult | RunSummary) -> Outcome:
    checks: Sequence[CheckResult | CheckLine] = run.checks
    if run.ended == "interrupted":
        checks = [check for check in checks if check.kind != "coverage"]
    failed = {
        "safety" if check.kind in SAFETY_KINDS else check.kind for check in checks if not check.ok
    }
    violated = tuple(kind for kind in get_args(Failure) if kind in failed)
    unasked = {line.subject for line in run.expectations if not line.asked}
    outage = run.service.longest_outage()
    is_long = outage is not None and outage.length_us >= LONG_OUTAGE_US
    money = run.money.details
    # Scenarios may compress a day into seconds. Even a healthy network then carries some transfers
    # past its end, so only obligations, such as coupons, count as late.
    timed = money if run.clock.is_real or run.service.hours else run.obligations
    is_waiting = bool(run.value_date.waiting and money.count("open"))
    applies = {
        "diverged": bool(run.divergences or (run.fork and run.fork.inquiry == "diverged")),
        "escaped": bool(run.money.escapes),
        "shortfall": bool(run.shortfalls),
        "unpaid": run.money.has_failures("unpaid"),
        "failed": run.money.has_failures("failed", "unsold"),
        "late": timed.count("late") > 0,
        "overnight": any(credit.overnight for credit in run.money.credit or ()),
        "changed": run.changes is not None and run.changes.balance_count > 0,
        "open": run.ended != "interrupted" and is_waiting and not run.money.waits_only_for_orders,
        "missed-bids": run.money.missed_bids > 0,
        "extended": bool(run.money.extension and run.money.extension.used_us),
        "outage": is_long,
        "short-outages": not is_long and run.service.time_us(*OUTAGE_STATES) >= LONG_OUTAGE_US,
        "unserved": bool(run.unserved),
        "unmet": any(line.missed for line in run.expectations),
        "doubt": any(check.doubt for check in checks)
        or any(line.doubt for line in run.expectations),
        "censored": any(map(gravely_censored, run.faults)),
        "resisted": any(fault.refusers and not fault.behaviour for fault in run.faults),
        "dropped": run.transactions.dropped > 0,
        "held": run.transactions.held > 0,
        "behind": bool(loads_behind(run)),
        "untested-order": run.has_untested_order,
        "liveness-not-judged": _is_liveness_unjudged(run),
        "idle-faults": not violated and bool(idle_faults(run)),
        "untested-faults": bool(untested_faults(run)),
        "stuck": not violated and _is_stuck(run),
    }
    concerns = tuple(concern for concern in get_args(Concern) if applies[concern])
    judged = any(check.judged for check in checks)
    tone: Tone = "warning" if concerns or failed or not judged else "good"
    if run.exit_code != ExitCode.OK:
        tone = "warning" if run.exit_code == ExitCode.INTERRUPTED and not failed else "bad"
    return Outcome(
        tone=tone,
        concerns=concerns,
        violated=violated,
        ignored=tuple(kind for kind in violated if kind in unasked),
        judged=judged,
        undecided=is_undecided(run),
    )


def gravely_censored(fault: FaultLine) -> list[Censored]:
    """The requests whose results a fault faked, or that it kept out for ``LONG_OUTAGE_US`` or
    more."""
    entries = fault.censored or ()
    return [entry for entry in entries if entry.faked or entry.waited_us >= LONG_OUTAGE_US]


def loads_behind(run: RunResult | RunSummary) -> list[ServedLoad]:
    """The steady loads that fell behind in a load test. Other runs may overload on purpose."""
    loads = run.load.steady if isinstance(run, RunSummary) else run.measures.tables.loads
    return [load for load in loads if load.is_tested and load.keeps_up is False]


def is_undecided(run: RunResult | RunSummary) -> bool:
    """Whether requests are open at the end, and liveness has no verdict."""
    return _is_liveness_unjudged(run) and run.transactions.open > 0


def _is_stuck(run: RunResult | RunSummary) -> bool:
    """Whether a run that replays a fixed schedule of events decided nothing new afterwards,
    although its network was then healthy."""
    if not run.schedule or run.ended == "failed":
        return False
    return not run.schedule.has_decided


def _is_liveness_unjudged(run: RunResult | RunSummary) -> bool:
    return any(check.name == "liveness" and not check.judged for check in run.checks)


def idle_faults(run: RunResult | RunSummary) -> list[FaultLine]:
    """The faults that never had an effect, each with its last active period. Empty for a run that
    was cut short, because their effects might have come later."""
    if run.ended in ("interrupted", "failed"):
        return []
    effective = {fault.index for fault in run.faults if not fault.no_effect}
    return list(
        {fault.index: fault for fault in run.faults if fault.index not in effective}.values()
    )


def untested_faults(run: RunResult | RunSummary) -> list[FaultLine]:
    """The faults that had an effect, but met no request and caused no outage, each with its first
    such period. Empty if the run was cut short, or if a property failed: they may be the cause."""
    is_violated = any(not check.ok and check.kind != "coverage" for check in run.checks)
    if run.ended in ("interrupted", "failed") or is_violated or run.schedule:
        return []
    first: dict[int, FaultLine] = {}
    for fault in run.faults:
        if fault.untested and not fault.no_effect:
            first.setdefault(fault.index, fault)
    return list(first.values())


def is_named(name: str, check: str, kind: str) -> bool:
    """Whether ``name``, as a user gave it, stands for a check of this kind, or for its group."""
    return name == check or kind in CHECK_GROUPS.get(name, ())
