"""Recovery and replay faults are drawn, and the mutants that they expose fit the code."""

from collections.abc import Callable
from functools import cache

import pytest

from chainsim.checks.liveness.single_source_catch_up import intervals_per_step
from chainsim.explore.generate.model import model_of
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.strategies import drawn
from scenarios import loader
from scenarios.faults import Fault
from scenarios.faults.membership import MembershipFault
from scenarios.schema import Scenario
from tests.mutants import MUTANTS, further, qbft, recovery

pytestmark = pytest.mark.slow

Wanted = Callable[[Fault], bool]


@cache
def scenarios() -> list[Scenario]:
    base = loader.load("explore-base", ["consensus.protocol=qbft"])
    return [drawn(base, "swarm", model_of(base), seed) for seed in range(200)]


def having(wanted: Wanted) -> list[Scenario]:
    return [scenario for scenario in scenarios() if any(map(wanted, scenario.faults))]


def after(event: str) -> Wanted:
    return lambda fault: fault.kind != "mangle" and getattr(fault.when, "event", "") == event


def replays(fault: Fault) -> bool:
    return getattr(fault, "behaviour", "") == "replay-proofs"


def damages_the_log(fault: Fault) -> bool:
    return getattr(fault, "area", "") == "log"


def compacts(fault: Fault) -> bool:
    return after("checkpoint-stable")(fault) and getattr(fault.when, "sequence", None) is not None


@pytest.mark.parametrize("event", ["checkpoint-stable", "state-transferred", "epoch-entered"])
def test_crashes_are_generated_directly_after_each_rare_event(event: str) -> None:
    assert len(having(after(event))) >= 3


def test_some_generated_membership_changes_are_within_one_timeout_of_each_other() -> None:
    gaps = []
    for scenario in having(after("epoch-entered")):
        times = sorted(f.at or 0 for f in scenario.faults if isinstance(f, MembershipFault))
        gaps += [times[k + 1] - times[k] for k in range(len(times) - 1)]
    assert sum(gap < scenarios()[0].consensus.request_timeout for gap in gaps) >= 3


def test_every_recovery_mutant_fits_the_code_and_has_its_own_number() -> None:
    assert not set(recovery.MUTANTS) & {*MUTANTS, *further.MUTANTS, *qbft.MUTANTS}
    for number in recovery.MUTANTS:
        with planted(Planted(recovery.__name__, number)):
            pass


def isolates_for_long(fault: Fault) -> bool:
    return fault.kind == "isolate" and (fault.for_ or 0) >= 1_500_000


@pytest.mark.parametrize("wanted", [replays, damages_the_log, isolates_for_long, compacts])
def test_sweeps_generate_the_faults_that_expose_the_recovery_mutants(wanted: Wanted) -> None:
    assert having(wanted)


@pytest.mark.parametrize("behaviour", ["bogus-state", "false-proofs"])
def test_plain_sweeps_forge_both_the_content_and_the_shape_of_answers(behaviour: str) -> None:
    faults = (fault for scenario in scenarios() for fault in scenario.faults)
    forgers = (fault for fault in faults if getattr(fault, "behaviour", "") == behaviour)
    assert {fault.changes for fault in forgers} == {(), ("shape",)}


def test_some_laggards_keep_a_single_source_beyond_their_deadline() -> None:
    deadline_us = intervals_per_step(4) * scenarios()[0].consensus.status_interval
    assert having(lambda fault: len(getattr(fault, "bridge", ())) == 1 and fault.for_ > deadline_us)
