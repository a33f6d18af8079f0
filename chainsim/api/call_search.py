"""Searches the calls of a scenario's contracts, which ``explore`` does before its seeds.

The search runs on a ledger without consensus, so what it *finds* is only a suspicion. Each find is
shrunk, saved as a scenario, and then *confirmed* by a full run of the saved text.
"""

from collections import Counter
from collections.abc import Sequence
from hashlib import sha256
from pathlib import Path
from typing import Final, Literal

from chainsim.api.findings import Observer, keep_regression
from chainsim.api.sweep_plan import Plan
from chainsim.checks.safety.contract_variables import Variables
from chainsim.checks.safety.contracts import Contracts
from chainsim.explore.calls.bench import ENDLESS_LOOP, Bench
from chainsim.explore.calls.results import Gain, MethodCounts, RawFind
from chainsim.explore.calls.search import search
from chainsim.explore.calls.shrinking import shrink
from chainsim.explore.calls.writing import own_steps_of, scenario_text, steps_of, verb_of
from chainsim.explore.sweep.call_report import (
    CallFind,
    CallSearchReport,
    MethodSummary,
    StrangerGain,
)
from chainsim.explore.sweep.executors import default_jobs
from chainsim.explore.sweep.outcome import BROKEN, OTHERS, Found, run_scenario
from chainsim.results.storage.run_folder import as_path_argument
from chainsim.support.exit_codes import writing
from chainsim.support.output_kinds import SHRUNK, sealed, write_output
from chainsim.support.stopping import (
    Abandoned,
    grace_period,
    is_interrupted,
    time_left_s,
    time_limit,
)
from scenarios.loader import ScenarioErrors, load_text
from scenarios.plan.contracts import contract_class
from scenarios.schema import Scenario
from scenarios.user_code.users_code import users_code

SHARE_BEFORE_SEEDS: Final = 0.5
"""The largest share of ``--time`` that the searches get if seeds follow."""
SHARE_ALONE: Final = 0.8
"""That share without seeds. The rest is for shrinking and confirming."""


def search_calls(
    titled: Sequence[tuple[str, Scenario]], plan: Plan, observer: Observer
) -> list[CallSearchReport | None]:
    """Searches each (title, scenario), until Ctrl-C or ``--stop-on-failure`` ends that. The result
    for a scenario that is not searched is None."""
    reports: list[CallSearchReport | None] = []
    share = SHARE_BEFORE_SEEDS if plan.has_seeds else SHARE_ALONE
    limit_s = time_left_s() * share / len(titled)
    for title, scenario in titled:
        if not _is_searched(scenario, plan, observer):
            reports.append(None)
            continue
        report = _search(title, scenario, plan, limit_s, observer)
        reports.append(report)
        if is_interrupted() or (report.confirmed and plan.stop_on_failure):
            break
    return reports


def _is_searched(scenario: Scenario, plan: Plan, observer: Observer) -> bool:
    if not scenario.contracts or plan.calls == 0:
        return False
    # The seeds don't judge safety in such a scenario either.
    if scenario.expect.safety != "holds" and plan.calls is None and plan.has_seeds:
        observer.note(
            f"The calls of {scenario.name} are not searched, because its expect.safety allows a "
            "violation. To search them anyway, give --calls."
        )
        return False
    return True


def _search(
    title: str, scenario: Scenario, plan: Plan, limit_s: float, observer: Observer
) -> CallSearchReport:
    jobs = plan.jobs or default_jobs(plan.where, users_code(scenario), twice=False)
    cut_short_by: Literal["time", "interrupt"] | None = None
    with time_limit(limit_s), observer.watching_calls(title) as show:
        result = search(scenario, calls=plan.calls, jobs=jobs, on_progress=show)
        if time_left_s() <= 0 and not result.finds and result.calls != plan.calls:
            cut_short_by = "time"
    finds: dict[str, CallFind] = {}
    tables = (scenario.contracts or {}).values()
    variables = Variables(contract_class(table["code"]) for table in tables)
    for raw in result.finds:
        find = _save_and_confirm(_shrunk(raw) if plan.shrink else raw, plan, observer)
        variables.reset()  # A contract may have changed one, which no later run may inherit.
        finds.setdefault(find.file, find)
    return CallSearchReport(
        calls=result.calls,
        cpu_s=round(result.cpu_seconds, 3),
        cut_short_by="interrupt" if is_interrupted() else cut_short_by,
        senders=result.senders,
        methods=tuple(_summary(name, counts) for name, counts in result.methods.items()),
        finds=tuple(finds.values()),
        gain=_gain(result.gain) if result.gain else None,
    )


def _shrunk(raw: RawFind) -> RawFind:
    if not raw.moves or raw.failure == ENDLESS_LOOP:  # Each try of a loop would take seconds.
        return raw
    with time_limit(time_left_s() / 2):  # The rest is for the full run.
        return shrink(raw, Bench(raw.start).play)


def _save_and_confirm(raw: RawFind, plan: Plan, observer: Observer) -> CallFind:
    text = scenario_text(raw)
    file = as_path_argument(_save(text, raw.start.scenario.name, plan.out))
    found: Sequence[Found] = ()
    failure: Found | None = None
    try:
        scenario = load_text(text, file)
        with grace_period():
            found = run_scenario(scenario, memoise=True).found
        failure = _repetition_of(raw, found)
        detail = (
            failure.detail if failure else "a full run of these steps doesn't show that failure"
        )
        if failure and plan.regressions:
            keep_regression(observer, scenario, failure.check, f"explore {scenario.name}: {detail}")
    except ScenarioErrors as refusal:
        detail = f"its scenario is refused: {refusal.errors[0]}"
    except Abandoned:
        detail = "no time was left for a full run"
    return CallFind(
        kind=raw.failure.kind,
        name=raw.failure.name,
        own_steps=own_steps_of(raw),
        steps=steps_of(raw),
        is_confirmed=failure is not None,
        detail=detail,
        file=file,
        other_failures=_failures_beside(failure, found),
    )


def _repetition_of(raw: RawFind, found: Sequence[Found]) -> Found | None:
    """The failure of a run with consensus and all checks that repeats a find, if there is one."""
    check = BROKEN if raw.failure.kind == "exception" else Contracts.name
    return next((failure for failure in found if failure.check == check), None)


def _failures_beside(shown: Found | None, found: Sequence[Found]) -> tuple[str, ...]:
    """The first few failures of a run other than ``shown``, beginning with those of its check."""
    texts = list(shown.others) if shown else []
    for failure in found:
        if failure is not shown:
            texts += failure.detail, *failure.others
    return tuple(texts[:OTHERS])


def _save(text: str, name: str, out: Path) -> Path:
    """Writes a find under a name that follows from its text, but never over an edited file."""
    stem = f"{name}-find-{sha256(text.encode()).hexdigest()[:8]}"
    file, copy = out / f"{stem}.toml", 1
    with writing(file):
        out.mkdir(parents=True, exist_ok=True)
        while file.exists() and not SHRUNK.recognises(file):
            copy += 1
            file = out / f"{stem}.{copy}.toml"
    write_output(file, SHRUNK, sealed(text, SHRUNK))
    return file


def _summary(name: str, counts: MethodCounts) -> MethodSummary:
    return MethodSummary(
        name=name,
        accepted=counts.accepted,
        refused=counts.refused,
        commonest_refusal=_commonest(counts.refusals),
        accepted_from=tuple(sorted(counts.accepted_by)),
        commonest_ledger_refusal=_commonest(counts.ledger_refusals),
    )


def _commonest(refusals: Counter[str]) -> str:
    return max(sorted(refusals), key=refusals.__getitem__, default="")


def _gain(gain: Gain) -> StrangerGain:
    return StrangerGain(
        party=gain.party,
        amounts=tuple(map(str, gain.amounts)),
        calls=tuple(verb_of(move.action)["call"] for move in gain.calls),
    )
