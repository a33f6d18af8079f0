"""Decides the outcome of a run, from which every output takes its verdict.

An ``Outcome`` has a *tone* (good, warning or bad), the kinds of check that were violated, and the
*concerns*: findings that deserve a warning even if all checks pass, such as a late payment or a
long outage. It can be derived from a fresh ``RunResult`` or from a stored ``RunSummary``.
"""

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
"""The group names that a user may give in place of a check's name, with the kinds of check in each.
"liveness" needs no entry, because a single check has that name."""
_LONG_WAITS: Final = (
    "open",
    "censored",
    "outage",
    "unserved",
    "held",
    "behind",
    "backlog",
    "liveness-not-judged",
)
"""The concerns that already tell of requests that waited long."""
_CACHE_KEY: Final = "_outcome"


def outcome_of(run: RunResult | RunSummary) -> Outcome:
    """The outcome of a fresh or stored run; cached for a summary.

    The outcome that a summary stores is ignored. It may come from an older release that knew fewer
    concerns, or a caller may have replaced the summary's expectations since.
    """
    if not isinstance(run, RunSummary):
        return _derive_outcome(run)
    cache: dict[str, Outcome] = run.__dict__
    if _CACHE_KEY not in cache:
        cache[_CACHE_KEY] = _derive_outcome(run)
    return cache[_CACHE_KEY]


def _derive_outcome(run: RunResult | RunSummary) -> Outcome:
    """Derive the outcome from the run's checks, expectations and figures."""
    checks: Sequence[CheckResult | CheckLine] = run.checks
    # Coverage checks demand that something happened at least once; an interrupted run is excused.
    if run.ended == "interrupted":
        checks = [check for check in checks if check.kind != "coverage"]
    failed = {
        "safety" if check.kind in SAFETY_KINDS else check.kind for check in checks if not check.ok
    }
    violated = tuple(kind for kind in get_args(Failure) if kind in failed)
    ignored = {line.subject for line in run.expectations if not line.asked}
    service, outage = run.service.measured, run.service.of_longest_outage.longest_outage()
    is_long = outage is not None and outage.length_us >= LONG_OUTAGE_US
    money = run.money.details
    # Some scenarios compress a day into seconds, so that even a healthy network finishes some
    # transfers on the next day. There, only obligations with a due date, such as coupons, can be
    # late.
    deadlined = money if run.clock.is_real or run.service.hours else run.obligations
    is_waiting = bool(run.value_date.waiting and money.count("open"))
    # Whether each concern applies to this run. The docstring of ``Concern`` explains the names.
    applies = {
        "diverged": bool(run.divergences or (run.fork and run.fork.inquiry == "diverged")),
        "escaped": bool(run.money.escapes),
        "shortfall": bool(run.shortfalls),
        "unpaid": run.money.has_failures("unpaid"),
        "failed": run.money.has_failures("failed", "unsold"),
        "late": deadlined.count("late") > 0,
        "no-call-accepted": bool(loads_without_accepted_calls(run)),
        "overnight": any(credit.overnight for credit in run.money.credit or ()),
        "changed": run.changes is not None and run.changes.balance_count > 0,
        "open": run.ended != "interrupted" and is_waiting and not run.money.waits_only_for_orders,
        "missed-bids": run.money.missed_bids > 0,
        "extended": bool(run.money.extension and run.money.extension.used_us),
        "outage": is_long,
        "short-outages": not is_long and service.time_us(*OUTAGE_STATES) >= LONG_OUTAGE_US,
        "unserved": bool(run.unserved),
        "unmet": any(line.missed for line in run.expectations),
        "doubt": any(check.doubt for check in checks)
        or any(line.doubt for line in run.expectations),
        "censored": any(map(serious_censorship, run.faults)),
        "resisted": any(fault.refusers and not fault.behaviour for fault in run.faults),
        "dropped": run.transactions.dropped > 0,
        "held": run.transactions.held > 0,
        "behind": bool(loads_that_fell_behind(run)),
        "backlog": bool(loads_with_a_passing_backlog(run)),
        "untested-order": run.has_untested_order,
        "liveness-not-judged": _is_liveness_unjudged(run),
        "idle-faults": not violated and bool(idle_faults(run)),
        "untested-faults": bool(untested_faults(run)),
        "stuck": not violated and _is_stuck(run),
    }
    # The checks wait for open requests beyond the end of the run, and so may pass. The figures
    # don't cover that extra time, so a long wait at the end must not go unmentioned.
    is_explained = violated or run.ended == "interrupted" or any(map(applies.get, _LONG_WAITS))
    applies["unanswered"] = bool(run.transactions.long_open) and not is_explained
    concerns = tuple(concern for concern in get_args(Concern) if applies[concern])
    judged = any(check.judged for check in checks)
    tone: Tone = "warning" if concerns or failed or not judged else "good"
    if run.exit_code != ExitCode.OK:
        tone = "warning" if run.exit_code == ExitCode.INTERRUPTED and not failed else "bad"
    return Outcome(
        tone=tone,
        concerns=concerns,
        violated=violated,
        ignored=tuple(kind for kind in violated if kind in ignored),
        judged=judged,
        undecided=is_undecided(run),
    )


def serious_censorship(fault: FaultLine) -> list[Censored]:
    """Return the censored requests that deserve a warning: the client was given a fake result, or
    the request was kept out of the blocks for at least ``LONG_OUTAGE_US``."""
    entries = fault.censored or ()
    return [entry for entry in entries if entry.faked or entry.waited_us >= LONG_OUTAGE_US]


def loads_of(run: RunResult | RunSummary) -> Sequence[ServedLoad]:
    """The outcome of each workload with a rate."""
    return run.load.steady if isinstance(run, RunSummary) else run.measures.tables.loads


def loads_that_fell_behind(run: RunResult | RunSummary) -> list[ServedLoad]:
    """Return the constant-rate workloads with which the network failed to keep up."""
    return [load for load in loads_of(run) if load.keeps_up is False]


def loads_without_accepted_calls(run: RunResult | RunSummary) -> list[ServedLoad]:
    """Return the loads of calls of contracts of which the ledger accepted none."""
    return [load for load in loads_of(run) if load.has_no_accepted_call]


def loads_with_a_passing_backlog(run: RunResult | RunSummary) -> list[ServedLoad]:
    """Return the loads in whose stages a backlog grew, apart from those that fell behind."""
    return [load for load in loads_of(run) if load.spells and load.keeps_up is not False]


def is_undecided(run: RunResult | RunSummary) -> bool:
    """Whether requests are open at the end, and liveness has no verdict."""
    return _is_liveness_unjudged(run) and run.transactions.open > 0


def _is_stuck(run: RunResult | RunSummary) -> bool:
    """Whether the run replayed a fixed list of events (a *schedule*), and then decided no new block
    although the network was healthy again."""
    if not run.schedule or run.ended == "failed":
        return False
    return not run.schedule.has_decided


def _is_liveness_unjudged(run: RunResult | RunSummary) -> bool:
    return any(check.name == "liveness" and not check.judged for check in run.checks)


def idle_faults(run: RunResult | RunSummary) -> list[FaultLine]:
    """Return the faults that never had an effect; of a repeating fault, only its last period.

    The list is empty if the run was cut short, because the effects might have come later.
    """
    if run.ended in ("interrupted", "failed"):
        return []
    effective = {fault.index for fault in run.faults if not fault.no_effect}
    return list(
        {fault.index: fault for fault in run.faults if fault.index not in effective}.values()
    )


def time_lost_alone_us(summary: RunSummary) -> dict[str, int]:
    """For each client that the summary lists, its time without service while others were served.

    A client is left out if only faults without effect hit it, since those cost no time.
    """
    service, idle = summary.service, {fault.index for fault in idle_faults(summary)}
    lost_us = {}
    for client in service.clients:
        absences = client.absences or ()
        real = [gap for gap in absences if not (gap.began_by and gap.began_by.fault in idle)]
        if real or not absences:
            lost_us[client.id] = service.lost_alone(real).within(0, service.length_us)
    return lost_us


def untested_faults(run: RunResult | RunSummary) -> list[FaultLine]:
    """Return the faults of real nodes that took effect, but affected no request and caused no
    outage. A repeating fault counts if no period of it was tested; its first one is returned.

    The list is empty if the run was cut short, or if a check failed, perhaps because of them.
    """
    is_violated = any(not check.ok and check.kind != "coverage" for check in run.checks)
    if run.ended in ("interrupted", "failed") or is_violated or run.schedule:
        return []
    first: dict[int, FaultLine] = {}
    tested = {fault.index for fault in run.faults if not fault.untested}
    for fault in run.faults:
        if fault.index not in tested and not fault.no_effect:
            first.setdefault(fault.index, fault)
    return list(first.values())


def name_selects_check(name: str, check: str, kind: str) -> bool:
    """Whether the user's ``name`` selects the check called ``check``: either directly, or by naming
    a group that includes the check's ``kind``."""
    return name == check or kind in CHECK_GROUPS.get(name, ())
