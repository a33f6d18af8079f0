"""The second table of mutants: they apply, revert cleanly and are detected."""

import pytest

from chainsim.checks.suite import SPECIFICATION
from chainsim.explore.mutants import Planted, load, planted
from chainsim.explore.sweep.outcome import BROKEN, Outcome, run_scenario
from chainsim.explore.sweep.strategies import STRATEGIES
from scenarios.loader import load_text
from tests.mutants import MUTANTS, by_hand, further
from tests.unit.explore.support import a_job, run_seed

pytestmark = pytest.mark.slow

MODULE = "tests.mutants.further"


def test_further_mutant_numbers_do_not_collide_with_the_main_table() -> None:
    assert list(load(MODULE)) == sorted(further.MUTANTS)
    assert not set(further.MUTANTS) & set(MUTANTS)
    assert all(mutant.number == number for number, mutant in further.MUTANTS.items())


def test_every_further_mutant_applies_and_reverts_cleanly(clean: Outcome) -> None:
    job = a_job()
    scenario = STRATEGIES[job.strategy].draw(job.base, job.model, 1)
    for number in further.MUTANTS:
        with planted(Planted(MODULE, number)):
            found = run_scenario(scenario).found
        assert BROKEN not in {each.check for each in found}, f"{number} no longer fits the code"
    assert run_seed(job.base, job.strategy, job.model, 1) == clean


AHEAD_OF_TIME = """
[[faults]]
kind = "byzantine"
node = "v0"
behaviour = "bad-block-time"
"""


MADE_UP = """
[[faults]]
kind = "byzantine"
node = "v2"
behaviour = "bogus-view-change"
chance = 1.0

[[faults]]
kind = "isolate"
node = "v0"
at = "150ms"
for = "1s"
"""


def test_accepting_a_proof_of_the_wrong_checkpoint_violates_the_specification() -> None:
    (number,) = [n for n, m in further.MUTANTS.items() if "proof may be of another" in m.name]
    faults = MADE_UP.replace("150ms", "750ms").replace("chance = 1.0", "chance = 0.0")
    steps = tuple(f"{tenth}00ms" for tenth in range(1, 13))
    scenario = load_text(by_hand.written(faults, seed=2, at=steps))
    with planted(Planted(MODULE, number)):
        (found,) = run_scenario(scenario, further=(SPECIFICATION,)).found
    assert "rule 13: the VIEW-CHANGE has 0 CHECKPOINTs for 14" in found.detail
    assert run_scenario(scenario, further=(SPECIFICATION,)).found == ()


@pytest.mark.parametrize(
    ("name", "faults", "seed", "check"),
    [
        ("clients retransmit to the primary alone", by_hand.SILENT, 1, "liveness"),
        ("block time not held against the clock", AHEAD_OF_TIME, 1, "chain-integrity"),
        ("C of a VIEW-CHANGE not checked", MADE_UP, 6, "liveness"),
    ],
)
def test_a_targeted_scenario_fails_only_with_its_mutant(
    name: str, faults: str, seed: int, check: str
) -> None:
    (number,) = [n for n, mutant in further.MUTANTS.items() if mutant.name == name]
    scenario = load_text(by_hand.written(faults, seed=seed, at=("100ms", "200ms", "600ms")))
    with planted(Planted(MODULE, number)):
        assert check in {found.check for found in run_scenario(scenario).found}
    assert run_scenario(scenario).found == ()
