"""Compares a run with its scenario's ``[expect]``: one row per line, and the exit code."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

import msgspec

from chainsim.checks import CheckResult
from chainsim.checks.sometimes import NOT_APPLICABLE, hidden_events
from chainsim.exit_codes import ExitCode, decisive
from chainsim.results import placement
from chainsim.results.downtime.yearly import Downtime
from chainsim.results.measured import FORMATS, Measured
from chainsim.results.money.summary import row_wording as wording
from chainsim.results.money.summary.obligations import Obligations
from chainsim.results.outcome import SAFETY_KINDS
from chainsim.results.refusals import refused_steps
from chainsim.results.requests import Requests
from chainsim.results.summary import IGNORED, CheckLine, ExpectationLine, Shown, Subject
from chainsim.text.amounts import scenario_units
from chainsim.text.receipts import Refusals
from consensus.external import command_of
from consensus.types import Committee
from nodes.ledger.codes import E_CALENDAR
from nodes.ledger.receipts import Receipt
from scenarios.expect_spec import Expect, ExpectMetric, ExpectReceipts
from scenarios.metrics import METRICS, NUMBER, comparable, shown
from scenarios.schema import Scenario, declared
from scenarios.units import parse_amount, show_amount, show_duration
from scenarios.workload import Submission
from scenarios.workload.script import Script


class Facts(msgspec.Struct, frozen=True, kw_only=True):
    """The results of a run that its expectations are compared with; times in microseconds."""

    checks: tuple[CheckResult, ...]
    figures: Mapping[str, Measured]
    culprits: Sequence[str] = ()
    receipts: Iterable[Receipt]
    """The receipts of the agreed chain, in order."""
    submissions: Sequence[tuple[Submission, int]]
    """Every planned submission with its request number."""
    committees: Sequence[Committee]
    """The committee of each epoch, in order."""
    balance: Callable[[str, str, str], int]
    """(account, asset, partition) -> minor units at the end."""
    obligations: Obligations = Obligations()
    downtime: Downtime | None = None
    """The expected downtime per year; computed only if the scenario bounds it."""
    requests: Requests | None = None
    """The table of requests, which shows the steps that were held or delayed."""

    def results(self) -> Iterator[Receipt]:
        """The receipts, with only one for a request that was decided more than once."""
        return (it for it in self.receipts if not (self.requests and self.requests.is_copy(it)))


def evaluate(scenario: Scenario, facts: Facts) -> tuple[ExpectationLine, ...]:
    """Compare a run with its scenario's expectations: one row per assertion or ``expect_code``."""
    rows = ((subject, row) for subject, rule in _RULES.items() for row in rule(scenario, facts))
    return tuple(msgspec.structs.replace(row, subject=subject) for subject, row in rows)


def violated(facts: Facts) -> bool:
    """Whether a safety property (of consensus or of money) is broken."""
    return any(not check.ok for check in facts.checks if check.kind in SAFETY_KINDS)


def stalled(facts: Facts) -> bool:
    """Whether a liveness property is broken."""
    return any(not check.ok for check in facts.checks if check.kind == "liveness")


def tolerated(check: CheckResult | CheckLine, expect: Expect) -> bool:
    """Whether the scenario expects or ignores that this property is broken."""
    if check.kind in SAFETY_KINDS:
        return expect.safety != "holds"
    return check.kind == "liveness" and expect.liveness != "recovers"


def exit_code(
    scenario: Scenario,
    facts: Facts,
    rows: Sequence[ExpectationLine],
    *,
    interrupted: bool = False,
) -> ExitCode:
    """The exit code of a run (docs/reference/commands.md)."""
    expect = scenario.expect
    codes = []
    if interrupted:
        codes.append(ExitCode.INTERRUPTED)
    if violated(facts) and expect.safety == "holds":
        codes.append(ExitCode.SAFETY)
    if stalled(facts) and expect.liveness == "recovers":
        codes.append(ExitCode.LIVENESS)
    if not all(row.ok for row in rows):
        codes.append(ExitCode.EXPECTATION)
    return decisive(codes)


def _row(
    name: str, ok: bool, wanted: object, got: object, readable: Shown | None = None
) -> ExpectationLine:
    line = ExpectationLine(name=name, ok=ok, wanted=str(wanted), got=str(got))
    is_plain = readable is None or readable == line.shown
    return line if is_plain else msgspec.structs.replace(line, readable=readable)


def _safety(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    judged = any(check.judged for check in facts.checks if check.kind in SAFETY_KINDS)
    got = "violated" if violated(facts) else "holds" if judged else "not judged"
    wanted = scenario.expect.safety
    if wanted == "holds" and not judged and facts.figures["height"].value == 0:
        return  # there was nothing to check
    yield _row("safety", wanted in (got, IGNORED), wanted, got)


def _liveness(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    expect = scenario.expect
    judged = any(check.judged for check in facts.checks if check.kind == "liveness")
    if expect.liveness == "recovers" and not judged:
        return  # no progress was required
    got = "stalls" if stalled(facts) else "recovers"
    progress = next((check for check in facts.checks if check.name == "liveness"), None)
    if expect.liveness == got == "recovers" and progress is not None and not progress.judged:
        return  # the other liveness checks don't show that requests are served
    within = ""
    if expect.within is not None and expect.liveness == "recovers":
        within = f" within {show_duration(expect.within)}"
    yield _row("liveness", expect.liveness in (got, IGNORED), expect.liveness + within, got)


def _height(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    expect = scenario.expect
    if expect.min_height is not None:
        height = facts.figures["height"].value
        ok = height >= expect.min_height
        readable = Shown(f"at least {expect.min_height:,}", f"{height:,}")
        yield _row("min_height", ok, f"at least {expect.min_height}", height, readable)


def _view_changes(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    expect = scenario.expect
    if expect.max_view_changes is not None:
        changes = facts.figures["view_changes"].value
        ok = changes <= expect.max_view_changes
        yield _row("max_view_changes", ok, f"at most {expect.max_view_changes}", changes)


def _finality(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    if (wanted := scenario.expect.finality_p99) is not None:
        ok, got = _compared(facts, "finality_p99", "<=", wanted, missing="nothing became final")
        yield _row("finality_p99", ok, f"at most {show_duration(wanted)}", got)


def _compared(
    facts: Facts,
    name: str,
    sign: str,
    bound: int,
    missing: str = "nothing measured",
    separator: str = "",
) -> tuple[bool, str]:
    """Whether a metric certainly satisfies a bound, and its formatted value."""
    figure = facts.figures.get(name)
    if figure is None:
        return False, missing
    got = _measured(name, figure.value, bound, separator)
    if figure.at_most is not None and figure.meets(sign, bound):
        got += f" to {_measured(name, figure.at_most, bound, separator)}"
    elif figure.at_least:
        got = f"at least {got}"
    return figure.meets(sign, bound), got


def _measured(name: str, value: int, bound: int, separator: str) -> str:
    """Format a metric's value, unrounded if rounding would make it look equal to ``bound``."""
    rounded = FORMATS[METRICS[name].unit]
    if METRICS[name].value == NUMBER:
        return f"{value:{separator}}"
    if value != bound and rounded(value) == rounded(bound):
        return shown(name, value)
    return rounded(value)


def _obligations(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    if wanted := scenario.expect.obligations:
        owed = facts.obligations
        missed, got = owed.count("unpaid", "failed"), wording.counts(owed) or "none"
        if wanted == "on-time":
            missed += owed.count("late")
        elif lost := owed.never_binding:
            missed -= lost
            got += f"; {lost:,} never became binding, which only on-time forbids"
        yield _row("obligations", not missed, wanted, got)


def _culprits(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    if scenario.expect.culprits is not None:
        wanted = sorted(scenario.expect.culprits)
        got = sorted(set(facts.culprits))
        yield _row("culprits", got == wanted, _names(wanted), _names(got))


def _names(names: Sequence[str]) -> str:
    return ", ".join(names) or "nobody"


def _sometimes(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    hidden = hidden_events(scenario.expect.sometimes, declared(scenario))
    if names := [name for name in scenario.expect.sometimes if name not in hidden]:
        coverage = [check for check in facts.checks if check.kind == "coverage"]
        got = ", ".join(f"no {name}" for check in coverage for name in check.unseen)
        ok = all(check.ok for check in coverage)
        yield _row("sometimes", ok, _names(names), got or _names(names))
    if hidden:
        yield ExpectationLine(
            name="sometimes", ok=True, wanted=_names(hidden), got=NOT_APPLICABLE, applicable=False
        )


def _halting(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    for group in scenario.expect.halt_alone_never:
        yield placement.alone(scenario, "halt", group, facts.committees)


def _forking(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    for group in scenario.expect.fork_alone_never or ():
        yield placement.alone(scenario, "fork", group, facts.committees)


def _downtime(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    if facts.downtime is not None and (bound := scenario.expect.max_downtime_per_year) is not None:
        yield placement.downtime_within(facts.downtime, bound)


def _receipts(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Counts receipts. The pipe allows a request to be decided twice, so its copies don't count.
    Other protocols filter replayed requests, and a scenario can bound those that get through."""
    may_repeat = command_of(scenario.consensus.protocol) is not None
    for wanted in scenario.expect.receipts:
        receipts = facts.results() if may_repeat else facts.receipts
        count = sum(
            receipt.type == wanted.tx
            and receipt.code == wanted.code
            and wanted.sender in (None, receipt.client)
            for receipt in receipts
        )
        name = f"receipts {wanted.tx} {wanted.code}"
        name += f" of {wanted.sender}" if wanted.sender is not None else ""
        ok, why = _counts(wanted, count), ""
        held = () if ok else _held_steps(scenario, facts)
        if any(it.type == wanted.tx and wanted.sender in (None, it.party) for it in held):
            why = f" (such a step {_HELD})"
        readable = Shown(receipts_wanted(wanted), f"{count:,}{why}")
        yield _row(name, ok, receipts_wanted(wanted, separator=""), f"{count}{why}", readable)


_HELD: Final = "was held for earlier steps; wait = false sends it at its time"


def _held_steps(scenario: Scenario, facts: Facts) -> Iterator[Submission]:
    """The steps of scripts that were due, but had to wait before their clients got them."""
    for row in facts.requests.rows if facts.requests else ():
        is_scripted = row.workload is not None and type(scenario.workload[row.workload]) is Script
        if row.plan and is_scripted and row.offered_us != row.due_us:
            yield row.plan


def _counts(wanted: ExpectReceipts, count: int) -> bool:
    if wanted.count is not None:
        return count == wanted.count
    return (wanted.min or 0) <= count and (wanted.max is None or count <= wanted.max)


def receipts_wanted(wanted: ExpectReceipts, separator: str = ",") -> str:
    """The expected number of receipts, as text with a ``separator`` of thousands."""
    if wanted.count is not None:
        return f"{wanted.count:{separator}}"
    bounds = [("at least", wanted.min), ("at most", wanted.max)]
    return ", ".join(f"{words} {bound:{separator}}" for words, bound in bounds if bound is not None)


def _balances(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    if not scenario.expect.balance:
        return
    units = scenario_units(scenario)
    for row in scenario.expect.balance:
        wanted = parse_amount(row.amount)
        held = facts.balance(row.account, wanted.asset, row.partition)
        got = show_amount(msgspec.structs.replace(wanted, minor=held), units.decimals)
        where = "" if row.partition == "free" else f" ({row.partition})"
        text = show_amount(wanted, units.decimals)
        readable = Shown(*(units.text(it, wanted.asset) for it in (wanted.minor, held)))
        yield _row(f"balance {row.account}{where}", held == wanted.minor, text, got, readable)


def _metrics(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    for metric in scenario.expect.metric:
        bound = comparable(metric.name, metric.value)
        assert bound is not None, "the loader has validated the bound"
        ok, got = _compared(facts, metric.name, metric.op, bound)
        readable = Shown(
            metric_wanted(metric), _compared(facts, metric.name, metric.op, bound, separator=",")[1]
        )
        yield _row(f"metric {metric.name}", ok, f"{metric.op} {metric.value}", got, readable)


def metric_wanted(metric: ExpectMetric) -> str:
    """The bound on a metric, for people: ``>= 10,000`` or ``< 2s``."""
    return f"{metric.op} {metric.value:{',' if isinstance(metric.value, int) else ''}}"


def _codes(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Compares each submission's ``expect_code`` with its receipt."""
    asked = {(s.party, number): s for s, number in facts.submissions if s.expect_code}
    if not asked:
        return
    found = {
        key: receipt
        for receipt in facts.results()
        if (key := (receipt.client, receipt.number)) in asked
    }
    refusals = Refusals(scenario, ())
    held = {step.path for step in _held_steps(scenario, facts)}
    for key, submission in asked.items():
        receipt = found.get(key)
        got = receipt.code if receipt else "no receipt"
        if receipt and got == E_CALENDAR != submission.expect_code:
            got += f" ({receipt.detail})"  # the scenario is incomplete: say what to add
        elif receipt and receipt.detail and got != submission.expect_code:
            got += f" ({it})" if (it := refusals.upgrade(receipt.detail, submission)) else ""
        if got != submission.expect_code and submission.path in held:
            got += f" (the step {_HELD})"
        name = f"{submission.path} {submission.type} of {submission.party}"
        yield _row(name, got == submission.expect_code, submission.expect_code, got)


def _refusals(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    if facts.figures["transactions_failed"].value:
        yield from refused_steps(scenario, facts.submissions, facts.results(), facts.requests)


_RULES: Final[dict[Subject, Callable[[Scenario, Facts], Iterator[ExpectationLine]]]] = {
    "safety": _safety,
    "liveness": _liveness,
    "min_height": _height,
    "max_view_changes": _view_changes,
    "finality_p99": _finality,
    "obligations": _obligations,
    "culprits": _culprits,
    "sometimes": _sometimes,
    "halt_alone_never": _halting,
    "fork_alone_never": _forking,
    "max_downtime_per_year": _downtime,
    "receipts": _receipts,
    "balance": _balances,
    "metric": _metrics,
    "step": _codes,
    "refusals": _refusals,
}
