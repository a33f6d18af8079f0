"""One seed: draws the scenario, runs it with all checks, and reports the outcome."""

from __future__ import annotations

import traceback
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Final

import msgspec

from chainsim.checks import SPECIFICATION, CheckResult
from chainsim.checks.base import FINDINGS_KEPT
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.generate.strategies import STRATEGIES
from chainsim.explore.sweep.coverage import Coverage
from chainsim.results.expectations import tolerated
from chainsim.runs.build import Simulation, build
from chainsim.trace.recorder import Recorder
from consensus.protocol import declaration_of
from scenarios.schema import Scenario

BROKEN: Final = "internal-error"
"""Takes the place of a check's name if the code raised an exception, or one of our assertions
failed."""

LATE: Final = "late"
"""The category of a liveness finding that is a miss of ``expect.within``."""
SEVERITY: Final = {"error": 3, "safety": 2, "money": 2, "liveness": 1}
"""Ranks the kinds of violations as their exit codes are ranked."""
DETAIL: Final = 400
"""Characters kept of what a check says."""


class NothingFails(Exception):
    """The run doesn't violate the given property; the message says what it violates."""


class Found(msgspec.Struct, frozen=True):
    """A broken property: the check, ``safety``, ``money``, ``liveness`` or ``error``, its words."""

    check: str
    kind: str
    detail: str
    category: str = ""
    """The class of the first failure (``Finding.category``); for an exception its type and line."""

    @property
    def is_late(self) -> bool:
        """Whether this violation is only a miss of ``expect.within``."""
        return (self.kind, self.category) == ("liveness", LATE)

    def alike(self, other: Found) -> bool:
        """Whether both are the same failure as far as code can tell: same check and same class."""
        return (self.check, self.category) == (other.check, other.category)


class Outcome(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one seed."""

    seed: int
    digest: str = ""
    """Of the milestone stream; empty if the run broke."""
    found: tuple[Found, ...]
    """Violated properties that the scenario doesn't expect to break, in the order of the checks."""
    kinds: tuple[str, ...] = ()
    """Kinds of the scenario's faults, sorted; for hostile validators their behaviours."""
    validators: int = 0
    height: int = 0
    deliveries: int = 0
    coverage: tuple[str, ...] = ()
    scenario: str = ""
    """The scenario of a failure as TOML, if its seed alone doesn't determine it (``coverage``)."""

    @property
    def worst(self) -> Found:
        """The run's first violation of the most severe kind."""
        return max(self.found, key=lambda found: SEVERITY[found.kind])

    @property
    def key(self) -> tuple[str, str, str, tuple[str, ...]]:
        """Failures with equal keys are grouped: the first violated check, the class of its failure,
        and the kinds of faults; for an exception only its place in the code."""
        first = self.worst
        return first.kind, first.check, first.category, () if first.kind == "error" else self.kinds

    def failure(self, check: str = "") -> Found:
        """What it violates of ``check``, by default the first there is. Raises ``NothingFails``."""
        if not self.found:
            raise NothingFails(
                "it violates nothing beyond what its scenario expects "
                '(with expect.safety = "holds" and expect.liveness = "recovers" '
                "each violation counts)"
            )
        for found in (self.worst, *self.found):
            if check in ("", found.check):
                return found
        raise NothingFails(f"it violates {self.found[0].check}, not {check}")

    def fails_like(self, failure: Found) -> bool:
        """Whether the same check is violated in the same way."""
        return any(found.alike(failure) for found in self.found)


Runner = Callable[[Scenario], Outcome]
Listen = Callable[[Recorder], None]


def run_seed(
    base: Scenario,
    strategy: str,
    model: FaultModel,
    seed: int,
    *,
    memoise: bool = False,
    further: tuple[str, ...] = (),
) -> Outcome:
    """Draws and runs one seed. A pure function of its arguments."""
    drawn = STRATEGIES[strategy](base, model, seed)
    return run_scenario(drawn, memoise=memoise, further=further)


def run_scenario(
    scenario: Scenario,
    *,
    memoise: bool = False,
    listen: Listen | None = None,
    further: tuple[str, ...] = (),
    begin: Callable[[Simulation], None] | None = None,
) -> Outcome:
    """Run a scenario as it is.

    An exception of our code is reported as the first failure, followed by whatever checks had found
    by then. ``memoise`` and ``further`` are those of ``build``. ``listen`` is given the recorder
    before the run; ``begin`` may run a part of it.
    """
    kinds, validators = fault_kinds(scenario), len(scenario.validators)
    outcome = partial(Outcome, seed=scenario.seed, kinds=kinds, validators=validators)
    recorder = Recorder()
    if listen is not None:
        listen(recorder)
    simulation: Simulation | None = None
    try:
        simulation = build(scenario, recorder, memoise=memoise, further=further)
        coverage = Coverage(recorder)
        if begin is not None:
            begin(simulation)
        result = simulation.run()
    except Exception as error:
        place = _where(error)
        broken = Found(BROKEN, "error", f"{place}: {error}"[:DETAIL], category=place)
        before = () if simulation is None else simulation.suite.so_far()
        return outcome(found=(broken, *_against(scenario, before)))
    simulation.discard()
    found = _against(scenario, result.checks)
    if scenario.expect.within is not None and any(map(_full_of_misses, result.checks)):
        expect = msgspec.structs.replace(scenario.expect, within=None)
        relaxed = msgspec.structs.replace(scenario, expect=expect)
        again = run_scenario(relaxed, memoise=memoise, further=further, begin=begin)
        found = (*again.found, *(each for each in found if not again.fails_like(each)))
    return outcome(
        digest=result.digest,
        found=found,
        height=result.height,
        deliveries=sum(result.messages.delivered.values()),
        coverage=coverage.seen(result),
    )


def _full_of_misses(check: CheckResult) -> bool:
    """Whether misses of ``within`` fill a check's bounded list, and so may hide other findings."""
    return sum(finding.category == LATE for finding in check.findings) >= FINDINGS_KEPT


def _against(scenario: Scenario, verdicts: Iterable[CheckResult]) -> tuple[Found, ...]:
    """Return the violations that the scenario doesn't expect, misses of ``within`` last."""
    found = (
        violation
        for check in verdicts
        if not check.ok and check.kind != "coverage" and not tolerated(check, scenario.expect)
        for violation in _violations(check)
    )
    return tuple(sorted(found, key=lambda violation: violation.is_late))


def _violations(check: CheckResult) -> Iterator[Found]:
    """Yield a failed check's first miss of ``within`` and its first other finding."""
    category = check.findings[0].category if check.findings else ""
    yield Found(check.name, check.kind, check.detail[:DETAIL], category)
    for finding in check.findings:
        if (finding.category == LATE) != (category == LATE):
            yield Found(check.name, check.kind, str(finding)[:DETAIL], finding.category)
            return


def fault_kinds(scenario: Scenario) -> tuple[str, ...]:
    """The kinds of a scenario's faults, each once; of hostile validators the behaviour."""
    return tuple(sorted({getattr(fault, "behaviour", fault.kind) for fault in scenario.faults}))


def _where(error: Exception) -> str:
    frames = traceback.extract_tb(error.__traceback__)
    last = frames[-1]
    place = f"{last.name} ({last.filename.rpartition('/')[2]}:{last.lineno})"
    return f"{type(error).__name__} in {place}"


def judges(scenario: Scenario) -> tuple[str, ...]:
    """The further checks for runs of ``scenario``."""
    return (SPECIFICATION,) if declaration_of(scenario.consensus.protocol).specified else ()


def judges_of(scenario: Scenario, check: str) -> tuple[str, ...]:
    """Those that a run needs which is repeated for ``check`` alone (empty: for whatever fails)."""
    return tuple(name for name in judges(scenario) if check in ("", name))
