"""Compares a run's checks with its scenario's ``[expect]``: safety, liveness, culprits and events.

Each function yields ``ExpectationLine``s, which say what was expected, what happened, and what the
verdict covers. A check has *judged* if the run gave it something to test. *Culprits* are validators
whose misbehaviour was proven. ``expect.sometimes`` names events that must occur at least once.

A run may be judged before all its planned actions have happened (``facts.ahead``). An expectation
that is unmet may then still come true, so ``unless_early`` marks it as not yet due, not as failed.
"""

from collections.abc import Collection, Iterator, Sequence

from chainsim.checks.sometimes import NOT_APPLICABLE, unobservable_events
from chainsim.results.judging.expectations.facts import NOT_DUE, Facts, line, unjudged
from chainsim.results.judging.outcome import SAFETY_KINDS
from chainsim.results.values.fork import all_culprits
from chainsim.results.values.summary import IGNORED, ExpectationLine
from chainsim.support.text.quantities import plural
from scenarios.derived_facts import protocol_declaration
from scenarios.schema import Scenario
from scenarios.values.units import show_duration


def safety(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Judges the checks of safety and of money together."""
    judged = any(check.judged for check in facts.checks if check.kind in SAFETY_KINDS)
    got = "violated" if facts.violated else "holds" if judged else "not judged"
    wanted = scenario.expect.safety
    if wanted == "holds" and not judged and facts.count("height") == 0:
        return  # there was nothing to check
    verdict = line("safety", wanted in (got, IGNORED), wanted, got, _checks(facts, SAFETY_KINDS))
    yield verdict if facts.violated else facts.unless_early(verdict)


def liveness(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Judges ``expect.liveness``. If the checks reached no verdict, the default "recovers" yields
    no line, unless the scenario states it, or sets a time limit (``within``)."""
    expect, wanted = scenario.expect, str(scenario.expect.liveness)
    checks = [check for check in facts.checks if check.kind == "liveness"]
    # Only the check named "liveness" shows that requests are served; those of its kind may not.
    progress = [check for check in checks if check.name == "liveness"] or checks
    judged = facts.stalled or any(check.judged for check in progress)
    got = "stalls" if facts.stalled else "recovers" if judged else "not judged"
    covered = _checks(facts, ("liveness",))
    if judged and not facts.stalled:
        covered += f" on {_sent_count_text(facts)}"
    if expect.within is not None and expect.liveness == "recovers":
        wanted += f" within {show_duration(expect.within)}"
        covered += "; waits count from the last start or end of a fault" if scenario.faults else ""
    verdict = line("liveness", expect.liveness in (got, IGNORED), wanted, got, covered)
    if judged or expect.liveness != "recovers":
        yield verdict if facts.stalled else facts.unless_early(verdict)
    elif expect.within is not None or expect.states_recovery:
        reason = f"no verdict: {progress[0].detail}" if progress else got
        yield facts.untested(
            verdict, f"{reason}; send requests that can finish after the last fault"
        )


def users_checks(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Yields a failing line for each check of ``expect.checks`` that had nothing to judge."""
    for check in facts.checks:
        if check.name in (scenario.expect.checks or ()) and check.applicable and not check.judged:
            verdict = line(f"check {check.name}", False, "a verdict", "", "")
            yield facts.untested(verdict, f"none: {check.detail}")


def _checks(facts: Facts, kinds: Collection[str]) -> str:
    """Names the failed checks of some kinds, or else counts those that have a verdict."""
    checks = [check for check in facts.checks if check.kind in kinds]
    if failed := [check.name for check in checks if not check.ok]:
        return f"failed: {', '.join(failed)}"
    return f"{sum(check.judged for check in checks)} of {plural(len(checks), 'check')} judged"


def _sent_count_text(facts: Facts) -> str:
    sent = facts.count("transactions_submitted")
    unsent = facts.count("transactions_offered") - sent
    return plural(sent, "transaction") + (f", but not {unsent:,} unsent" if unsent > 0 else "")


def culprits(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Compares the validators against which the run has evidence with the expected ones."""
    if scenario.expect.culprits is not None:
        wanted, got = sorted(set(scenario.expect.culprits)), sorted(set(facts.culprits))
        # The analysis of a fork may prove further culprits, which older scenarios don't list. So
        # these are added only if the expectation isn't met without them.
        if got != wanted:
            got = sorted(all_culprits(facts.culprits, facts.fork))
        covered = "only misbehaviour that signed messages prove"
        if protocol_declaration(scenario).opaque:
            covered = "the protocol shows no votes that could prove misbehaviour"
        verdict = line("culprits", got == wanted, _names(wanted), _names(got), covered)
        yield facts.unless_early(verdict) if set(got) < set(wanted) else verdict


def failed_invariants(scenario: Scenario, _facts: Facts) -> Iterator[ExpectationLine]:
    """Yields a line without a verdict for each entry of ``expect.failed_invariants``.

    A user's Python test saves its scenario when one of its invariants fails. The invariant is code
    in that test, so a run of the scenario alone can't tell whether it still fails.
    """
    for failure in scenario.expect.failed_invariants or ():
        yield ExpectationLine(
            name="always",
            ok=True,
            wanted=failure,
            got="only the test can check it",
            applicable=False,
            doubt=f"the test saw its invariant fail: {failure}",
        )


def _names(names: Sequence[str]) -> str:
    return ", ".join(names) or "nobody"


def sometimes(scenario: Scenario, facts: Facts) -> Iterator[ExpectationLine]:
    """Judges ``expect.sometimes`` in one line. Events that the scenario's protocol can't report get
    a second line, without a verdict."""
    hidden = unobservable_events(scenario.expect.sometimes, protocol_declaration(scenario))
    if names := [name for name in scenario.expect.sometimes if name not in hidden]:
        coverage = [check for check in facts.checks if check.kind == "coverage"]
        got = ", ".join(f"no {name}" for check in coverage for name in check.unseen)
        ok = all(check.ok for check in coverage)
        covered = "at least once, at any node"
        verdict = line("sometimes", ok, _names(names), got or _names(names), covered)
        is_awaited = any(check.name == "sometimes" and not check.judged for check in coverage)
        yield unjudged(verdict, NOT_DUE) if facts.ahead and is_awaited else verdict
    if hidden:
        yield ExpectationLine(
            name="sometimes", ok=True, wanted=_names(hidden), got=NOT_APPLICABLE, applicable=False
        )
