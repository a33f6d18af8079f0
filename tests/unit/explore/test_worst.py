"""``explore --worst``: the search for the attack that makes a figure worst."""

import json
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim import sweep
from chainsim.api import worst_attacks
from chainsim.explore.generate.budget import Budget
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.generate.strategies.attacks import Attack, Attacks
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.effect import Effect, Goal
from chainsim.explore.sweep.search import LAG, AttackSearch
from scenarios.faults.process import Crash
from scenarios.loader import brief_toml, load, load_text
from scenarios.support.rng import Stream
from tests.unit.cli.conftest import Chainsim
from tests.unit.explore.support import QUICK, a_job, quick_base

DELAYS = ("--kinds", "byzantine", "--behaviours", "delay-proposals")
TIMEOUT_US = 300_000


@pytest.fixture(autouse=True)
def _base(tmp_path: Path) -> None:
    (tmp_path / "base.toml").write_text(QUICK)


def search(chainsim: Chainsim, metric: str, *options: str, code: int = 0) -> Any:
    done = chainsim("explore", "./base.toml", "--worst", metric, "--jobs", "1", "--json", *options)
    assert done.returncode == code, done.stderr
    return json.loads(done.stdout)["sweeps"][0]


@pytest.mark.slow
def test_worst_case_search_beats_the_default_attack_and_saves_a_reproducing_scenario(
    chainsim: Chainsim,
) -> None:
    first = search(chainsim, "finality_p50", *DELAYS, "--seeds", "1")["worst"]
    worst = search(chainsim, "finality_p50", *DELAYS, "--seeds", "14")["worst"]
    [default], [attack] = first["attacks"], worst["attacks"]
    assert worst["baseline"]["value"] < TIMEOUT_US * 3 // 4 < default["effect"]["value"]
    assert attack["effect"]["value"] > default["effect"]["value"]
    assert (attack["attackers"], attack["evidence"], attack["shrunk"]) == (["v0"], False, True)
    summary = json.loads(chainsim("run", attack["file"], "--json").stdout)
    assert summary["figures"]["finality_p50"] == attack["effect"]["value"]
    saved = load(attack["file"])
    assert saved.faults[0].delay % (TIMEOUT_US // 4), "new attacks draw quarters of the time-out"
    assert "In this attack, the delay is" in attack["description"][0]
    same = replace(saved, faults=(), title=quick_base().title, description=quick_base().description)
    assert brief_toml(same) == brief_toml(quick_base())


@pytest.mark.slow
@pytest.mark.parametrize("named", [("v2",), ("v5", "v3")])
def test_named_attackers_are_the_only_ones_in_every_attack(named: tuple[str, ...]) -> None:
    base = load_text(QUICK, overrides=["validators=7"])
    attacks, stream = Attacks(base, FaultModel(), named), Stream(1, "test")
    for method in attacks.methods:
        attack = attacks.fresh(method, attacks.team(("v0",)), stream, plain=False)
        for _ in range(5):
            assert attack.attackers == named
            assert all(attack.actors(fault) for fault in attack.faults)
            attack = attacks.varied(attack, attack, stream) if attack.faults else attack


@pytest.mark.slow
def test_a_named_attacker_attacks_instead_of_the_leader(chainsim: Chainsim) -> None:
    options = ("--kinds", "crash", "--seeds", "1", "--no-shrink", "--attacker", "v2")
    worst = search(chainsim, "messages_dropped", *options)["worst"]
    assert (worst["attackers"], worst["named"]) == (1, ["v2"])
    [attack] = worst["attacks"]
    assert [fault.selectors() for fault in load(attack["file"]).faults] == [("v2",)]
    text = chainsim("explore", "./base.toml", "--worst", "messages_dropped", *options).stdout
    assert "found for 1 attacking validator (v2)" in text
    assert "No Byzantine behaviour was tried" in text
    found = sweep("./base.toml", worst="messages_dropped", attackers=["v2"], kinds="crash", seeds=1)
    assert list(found.attacks["attackers"]) == ["v2"]


@pytest.mark.slow
def test_no_evidence_option_excludes_attacks_that_leave_proof_of_equivocation(
    chainsim: Chainsim,
) -> None:
    options = ("--kinds", "byzantine", "--behaviours", "equivocate", "--seeds", "1")
    text = chainsim("explore", "./base.toml", "--worst", "finality_max", *options).stdout
    assert "evidence against v0, no view change" in text
    assert "No Byzantine behaviour was tried" not in text
    assert "v0 cheated. Its plan: As the primary, proposes two different batches" in text
    assert search(chainsim, "finality_max", *options, "--no-evidence")["worst"]["attacks"] == []


@pytest.mark.slow
def test_lower_bounds_and_unknown_figures_are_marked(chainsim: Chainsim) -> None:
    options = (*DELAYS, "--seeds", "1", "--set", "duration=400ms")
    [attack] = search(chainsim, "finality_max", *options)["worst"]["attacks"]
    assert attack["effect"]["at_least"]
    assert attack["effect"]["text"].startswith("at least ")
    text = chainsim("explore", "./base.toml", "--worst", "finality_mean", *options).stdout
    assert "not ranked: 1 seed whose finality_mean is unknown" in text


@pytest.mark.slow
def test_vary_compares_the_worst_figures_in_a_table(chainsim: Chainsim) -> None:
    options = (*DELAYS, "--seeds", "1", "--no-shrink", "--vary", "seed=1,2")
    heading, *rows = chainsim(
        "explore", "./base.toml", "--worst", "finality_max", *options
    ).stdout.splitlines()
    assert heading.split()[-4:] == ["no", "attack", "worst", "found"]
    found = search(chainsim, "finality_max", *options)["worst"]
    texts = found["baseline"]["text"], found["attacks"][0]["effect"]["text"]
    assert " ".join(rows[0].split()) == f"1 1 0 {' '.join(texts)}"


@pytest.mark.slow
def test_a_violation_is_reported_and_saved_instead_of_ranked(chainsim: Chainsim) -> None:
    options = ("--kinds", "byzantine", "--behaviours", "equivocate", "--seeds", "1", "--no-shrink")
    with planted(Planted("tests.mutants", 2)):
        found = search(chainsim, "finality_max", *options, code=3)
    assert Path(found["groups"][0]["run_dir"]).is_dir()
    assert found["worst"]["attacks"] == []


@pytest.mark.slow
def test_ctrl_c_while_shrinking_keeps_the_attacks(
    chainsim: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(worst_attacks, "_shrink", interrupt)
    found = search(chainsim, "finality_p50", *DELAYS, "--seeds", "1", code=130)
    [attack] = found["worst"]["attacks"]
    assert not attack["shrunk"]
    assert Path(attack["file"]).is_file()


@pytest.mark.slow
def test_proposed_attacks_do_not_depend_on_how_many_seeds_run_in_parallel() -> None:
    def proposals(in_progress: int) -> list[object]:
        finder = AttackSearch(
            a_job(goal=Goal("finality_p50"), model=FaultModel(kinds=("link", "slow")))
        )
        found: list[object] = []
        for seed in range(24):
            if (done := seed - in_progress) >= 0:
                finder.learn(done, Effect(value=10**6 + done))
            assert finder.may_begin(seed)
            found.append(finder.propose(seed))
        return found

    assert proposals(1) == proposals(LAG)


@pytest.mark.slow
@pytest.mark.parametrize("count", [1, 2])
def test_generated_attacks_involve_only_the_chosen_attackers_and_round_trip_through_toml(
    count: int,
) -> None:
    base = load_text(QUICK.replace("validators = 4", "validators = 7"))
    attacks, stream = Attacks(base, FaultModel(), count), Stream(count, "test")
    last = Attack(attacks.team(()), (Crash(node="v0", at=1_000, for_=1_000),))
    for method in attacks.methods:
        team = attacks.team(tuple(stream.sample([it.id for it in base.validators], count)))
        fresh = attacks.fresh(method, team, stream, plain=False)
        assert method in fresh.methods
        last = attacks.varied(attacks.varied(fresh, last, stream), last, stream)
        assert len(last.attackers) == count
        assert all(map(last.actors, last.faults))
        scenario = attacks.scenario(attacks.admit(last))
        assert Budget(base).allows(scenario)
        assert load_text(brief_toml(scenario)).faults == scenario.faults


def test_validator_that_the_base_scenario_crashes_is_the_only_possible_attacker() -> None:
    base = replace(quick_base(), faults=(Crash(node="v2", at=1_000),))
    assert Attacks(base, FaultModel(), 1).team(("v0",)) == ("v2",)


def test_worst_means_lowest_for_throughput_figures_and_highest_for_waiting_times() -> None:
    assert all(Goal(name).lowest for name in ("throughput", "uptime_ppm", "transactions_final"))
    assert not any(Goal(name).lowest for name in ("time_down", "beside_finality_p50_ppm"))
    bounded = Effect(value=10, at_least=True, at_most=30)
    assert Goal("final_by_value_date_ppm").badness(bounded) == -30


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--worst finalty_p50", 'did you mean "finality_p50"?'),
        ("--no-evidence", "need --worst"),
        ("--worst time_down --attacker v1 --attacker v2", "1 attacker among v1, v2, not 2"),
        ("--worst time_down --attacker v11", '--attackers: there is no "v11"; did you mean'),
        ("--worst time_down --attackers 0", "expected 1 to 512 or validators' ids, got 0"),
        ("--attacker v1", "need --worst METRIC"),
        ("--worst time_down --attackers 2", "allows 1 attacker, not 2"),
        ("--worst time_down --sizes 7", "leave out --sizes"),
        ("--worst time_down --kinds remove-validator", "can't inject remove-validator"),
    ],
)
def test_impossible_searches_are_refused(chainsim: Chainsim, options: str, message: str) -> None:
    done = chainsim("explore", "./base.toml", *options.split())
    assert done.returncode == 2
    assert message in " ".join(done.stderr.split())


@pytest.mark.slow
def test_a_figure_that_compares_implies_the_run_without_faults(chainsim: Chainsim) -> None:
    worst = search(chainsim, "beside_finality_p50_ppm", *DELAYS, "--seeds", "1", "--no-shrink")
    assert worst["worst"]["baseline"]["value"] == 10**6
    assert worst["worst"]["attacks"][0]["effect"]["value"] > 10**6
