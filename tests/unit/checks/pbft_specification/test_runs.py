"""The specification accepts runs of correct code and rejects mutants at their first wrong step."""

import pytest
from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.checks.conformance.specification import FollowsSpecification
from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import MODULE, Planted, planted
from chainsim.explore.sweep.strategies import STRATEGIES, WITH_NETWORK
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.testing import cluster
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Reached
from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from tests.cases import sized
from tests.mutants import by_hand
from tests.mutants.counterexamples import saved

pytestmark = pytest.mark.slow

FAST = 'consensus.signatures="fast"'


def drawn(strategy: str, seed: int) -> Scenario:
    base = load("explore-base")
    return STRATEGIES[strategy].draw(base, model_of(base), seed)


def run(scenario: Scenario, *further: str) -> RunResult:
    simulation = build(scenario, Recorder(), memoise=True, further=further)
    result = simulation.run()
    simulation.discard()
    return result


def verdict(scenario: Scenario) -> CheckResult:
    (found,) = (c for c in run(scenario, SPECIFICATION).checks if c.name == SPECIFICATION)
    return found


@pytest.mark.parametrize("strategy", list(WITH_NETWORK))
def test_runs_without_mutants_conform_to_the_specification(strategy: str) -> None:
    for seed in range(sized(1, 3)):
        found = verdict(drawn(strategy, seed))
        assert found.ok, (seed, found.detail)


@pytest.mark.parametrize(
    "name",
    [
        *sized([], ["quick", "late-joiner"]),
        "add-and-remove-validator",
        "key-rotation",
        "amnesia-beyond-f",
    ],
)
def test_shipped_scenarios_conform_to_the_specification(name: str) -> None:
    found = verdict(load(name, (FAST,)))
    assert found.ok, found.detail
    assert int(found.detail.split()[0].replace(",", "")) > 100


def test_enabling_the_specification_changes_neither_digest_nor_other_verdicts() -> None:
    scenario = saved("8")
    plain, asked = run(scenario), run(scenario, SPECIFICATION)
    assert plain.digest == asked.digest
    assert asked.checks[:-1] == plain.checks


def test_a_vote_received_between_a_decision_and_its_fsync_does_not_justify_it() -> None:
    latency = 'network.latency={ kind = "uniform", low = "10ms", high = "12ms" }'
    seven = cluster(n=7, seed=1, settings=[latency, 'disk.fsync="5ms"'])
    seven.submit("a")
    seven.run_for("100ms")
    with planted(Planted(MODULE, 2)):  # quorum 2f
        found = verdict(seven.scenario)
    assert ": rule 4" in found.detail


def test_a_slow_disk_causes_no_missed_duty() -> None:
    found = verdict(load("failing-disks", (FAST, 'disk.fsync="400ms"')))
    assert found.ok, found.detail


@pytest.mark.parametrize("change", ["forgotten", "twice"])
def test_a_trace_that_was_tampered_with_is_refused(
    monkeypatch: pytest.MonkeyPatch, change: str
) -> None:
    """A run's own records, with one left out or one repeated for another view."""
    read = FollowsSpecification._reached
    seen: list[str] = []

    def tampered(check: FollowsSpecification, record: Reached) -> None:
        seen.append(record.event)
        fifth = record.event == "prepared" and seen.count("prepared") == 5
        if fifth and change == "forgotten":
            return
        read(check, record)
        if fifth:
            read(check, replace(record, view=1))

    monkeypatch.setattr(FollowsSpecification, "_reached", tampered)
    found = verdict(load("quick", (FAST, 'workload[0].stop="2s"')))
    assert not found.ok
    assert "rule" in found.detail


def with_faults(*faults: str) -> Scenario:
    return load_text(by_hand.written("".join(f"[[faults]]\n{fault}\n" for fault in faults)))


DEAD_PRIMARY = 'kind = "crash"\nnode = "v0"\nat = "1ms"'
DROP = 'kind = "mangle"\nat = "1ms"\ndrop = true\n'


@pytest.mark.parametrize(
    ("number", "loss", "rule"),
    [
        (19, 'type = "request"\nto = ["v3"]\nfor = "5s"', "rule 19"),
        (20, 'type = "view-change"\nfor = "3s"', "rule 17"),
        (21, 'type = "reply"\nfor = "1ms"', "rule 21"),
    ],
)
def test_a_mutant_that_misses_a_duty_fails_liveness(number: int, loss: str, rule: str) -> None:
    scenario = with_faults(DEAD_PRIMARY, DROP + loss)
    assert verdict(scenario).ok
    with planted(Planted(MODULE, number)):
        found = verdict(scenario)
    assert (found.kind, [each.category for each in found.findings]) == ("liveness", [rule])


def test_a_missed_duty_does_not_mask_a_later_forbidden_step() -> None:
    with planted(Planted(MODULE, 21)):
        simulation = build(with_faults(DEAD_PRIMARY), Recorder(), further=(SPECIFICATION,))
        simulation.run()
    check, recorder = simulation.suite.checks[-1], Recorder()
    assert check.result().kind == "liveness"
    check.listen(recorder)
    recorder.record(Reached(10**9, "v1", "prepared", 0, 1, b"never proposed", ""))
    assert (check.result().kind, check.result().findings[0].category) == ("safety", "rule 4")
