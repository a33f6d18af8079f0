"""Drawn clock faults and malicious clients."""

from collections.abc import Iterator
from contextlib import contextmanager

import msgspec
import pytest

from chainsim.explore.generate.declared import kinds_excluded_in
from chainsim.explore.generate.faults import rare_faults
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.rare_faults import INTRUDER, LINGERING, RARE, with_outsider
from chainsim.explore.generate.model import FaultModel, cast_of, hostile_in, model_of
from chainsim.explore.shrink.passes import fewer_validators
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.simulation.patching import swapped
from consensus.types import max_faulty
from nodes.hostile_clients import ATTACKS
from scenarios.faults import FAULTS, Fault
from scenarios.faults.outsider import FORMER_KEYS
from scenarios.loader import load, load_text, resolved_toml
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.mutants import further
from tests.mutants.counterexamples import saved
from tests.unit.explore.support import shipped_draw

BASE = load("explore-base")
DRAWING = ("random", "swarm", "coverage")


@contextmanager
def chance(ppm: int) -> Iterator[None]:
    with swapped((rare_faults, "CHANCE", ppm)):
        yield


def drawn(strategy: str, seed: int, model: FaultModel | None = None) -> Scenario:
    return STRATEGIES[strategy].draw(BASE, model or model_of(BASE), seed)


def has_former_keys(fault: Fault) -> bool:
    return getattr(fault, "impersonates", None) == FORMER_KEYS


def is_held(fault: Fault) -> bool:
    """Whether a fault holds messages, which timed draws do only across a requested view change."""
    return fault.kind == "mangle" and bool(fault.hold or fault.hold_until)


def others(scenario: Scenario) -> list[Fault]:
    """The faults that are not rare. Former keys follow from those, and not from chance."""
    common = [fault for fault in scenario.faults if not is_held(fault)]
    return [fault for fault in common if fault.kind not in RARE or has_former_keys(fault)]


@pytest.mark.parametrize("kind", ["remove-validator", "rotate-key", "proactive-recovery", "crash"])
def test_former_keys_vote_in_the_seeds_that_retire_a_key(kind: str) -> None:
    faults = drawn("random", 0, FaultModel(kinds=(kind, "outsider"), sizes=(6,))).faults
    assert kind in {fault.kind for fault in faults}
    assert any(map(has_former_keys, faults)) == (kind != "crash")


def test_former_keys_vote_after_each_retirement_but_not_through_idle_hours() -> None:
    week = load("sovereign-week")
    cast = cast_of(week)
    hour_us, lingering_us = 3_600_000_000, LINGERING * cast.timeout_us
    times_us = (hour_us, hour_us + 1, 30 * hour_us)
    rotations = tuple(FAULTS["rotate-key"](node="sbp", at=at_us) for at_us in times_us)
    draw = Draw(Stream(0, "test"), cast, FaultModel())
    faults = with_outsider(draw, msgspec.structs.replace(week, faults=rotations)).faults
    periods = [(fault.at, fault.for_) for fault in faults if has_former_keys(fault)]
    assert periods == [(hour_us, lingering_us + 1), (30 * hour_us, lingering_us)]


@pytest.mark.slow
@pytest.mark.parametrize("strategy", DRAWING)
def test_adding_rare_faults_leaves_the_other_faults_of_a_seed_unchanged(
    strategy: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A wrong clock, a forger of proofs and the combinations share the budget of f.
    monkeypatch.setattr("chainsim.explore.generate.faults.combinations.CHANCE", 0)
    monkeypatch.setattr("chainsim.explore.generate.faults.combinations.SILENCE_CHANCE", 0)
    monkeypatch.setattr("chainsim.explore.generate.faults.other_nodes.FORGERS", ())
    monkeypatch.setattr("chainsim.explore.generate.strategies.bare_quorum.CHANCE", 0)
    for seed in range(sized(6, 40)):
        with chance(0):
            without = drawn(strategy, seed)
        with chance(1_000_000):
            beside = drawn(strategy, seed)
        assert others(beside) == list(without.faults)
        assert len(beside.faults) > len(without.faults)
        assert not any(party.id == INTRUDER for party in without.genesis.parties)


@pytest.mark.slow
@pytest.mark.parametrize("strategy", DRAWING)
def test_rare_faults_are_temporary_valid_and_within_the_budget(strategy: str) -> None:
    with chance(1_000_000):
        for seed in range(sized(6, 40)):
            scenario = drawn(strategy, seed)
            assert len(hostile_in(scenario)) <= max_faulty(len(scenario.validators))
            for fault in scenario.faults:
                assert fault.kind not in RARE or fault.length_us() or fault.kind == "diverge"
            assert problems(scenario) == []
    assert load_text(resolved_toml(scenario)) == scenario


@pytest.mark.slow
def test_only_a_minority_of_seeds_has_rare_faults() -> None:
    with_some = sum(
        len(others(s)) < len(s.faults) for s in (shipped_draw("random", i) for i in range(300))
    )
    assert 30 < with_some < 130  # five independent chances of 10 % give at most 123 on average


@pytest.mark.slow
def test_fault_model_with_only_rare_kinds_generates_them_in_every_seed() -> None:
    model = FaultModel(kinds=("skew", "flood"))
    for seed in range(10):
        kinds = {fault.kind for fault in drawn("swarm", seed, model).faults}
        assert kinds == {"skew", "flood"}


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_requested_view_changes_are_drawn_while_messages_are_held(protocol: str) -> None:
    base = load("explore-base", [f"consensus.protocol={protocol}"])
    model = FaultModel(kinds=("mangle", "change-view"))
    releases = set()
    with chance(1_000_000):
        for seed in range(15):
            faults = STRATEGIES["random"].draw(base, model, seed).faults
            requests = [fault for fault in faults if fault.kind == "change-view"]
            assert requests
            for hold in filter(is_held, faults):
                assert any(hold.at < (it.at or 0) < hold.at + hold.for_ for it in requests)
                releases.add("at the end" if hold.hold else "by a vote")
    assert releases == {"at the end", "by a vote"}


def test_no_view_change_is_requested_of_a_protocol_that_takes_no_request() -> None:
    base = load("explore-base", ["consensus.protocol=raft"])
    assert "change-view" in kinds_excluded_in(base)
    with chance(1_000_000):
        faults = STRATEGIES["random"].draw(base, FaultModel(), 0).faults
    assert "change-view" not in {fault.kind for fault in faults}


@pytest.mark.slow
def test_rare_fault_kinds_outside_the_fault_model_are_never_generated() -> None:
    with chance(1_000_000):
        for seed in range(20):
            assert others(s := drawn("random", seed, FaultModel(kinds=("crash",)))) == list(
                s.faults
            )


@pytest.mark.slow
def test_no_client_attack_is_generated_if_the_scenario_has_no_dealer() -> None:
    bare = msgspec.structs.replace(
        BASE, genesis=msgspec.structs.replace(BASE.genesis, include="none", parties=(), accounts=())
    )
    with chance(1_000_000):
        for seed in range(10):
            kinds = {f.kind for f in STRATEGIES["random"].draw(bare, FaultModel(), seed).faults}
            assert not kinds & set(ATTACKS)


def test_shrinking_removes_the_attacker_once_no_fault_names_it() -> None:
    with chance(1_000_000):
        scenario = drawn("random", 1)
    assert any(party.id == INTRUDER for party in scenario.genesis.parties)
    calmer = msgspec.structs.replace(scenario, faults=tuple(others(scenario)))
    assert next(iter(fewer_validators(calmer))).genesis == BASE.genesis
    assert next(iter(fewer_validators(scenario))).genesis == scenario.genesis


@pytest.mark.slow
@pytest.mark.parametrize("loss", [0, 1])
@pytest.mark.parametrize("bug", [320, 321])
def test_a_spurious_view_change_for_a_locked_out_client_is_detected(bug: int, loss: int) -> None:
    """On lossy links, only the replaced key proves that no request is pending."""
    scenario = saved(str(bug), f"network.loss={loss / 1_000_000:f}")
    with further.MUTANTS[bug].apply():
        assert [each.check for each in run_scenario(scenario).found] == ["no-needless-view-change"]
    assert not run_scenario(scenario).found
