"""Each Byzantine behaviour is harmless to the correct protocol and breaks a weakened one."""

from contextlib import nullcontext
from itertools import cycle

import pytest

from chainsim.support.exit_codes import ExitCode
from nodes.byzantine import BEHAVIOURS
from scenarios.faults.byzantine import ALTER
from tests.cases import sized
from tests.simulation.attacks.byzantine_cases import (
    BRIEF,
    DAMAGE,
    ELSEWHERE,
    PROVEN,
    SILENT_PRIMARY,
    byzantine,
)
from tests.simulation.runs import Run

pytestmark = pytest.mark.slow


def test_every_byzantine_behaviour_has_a_damage_test() -> None:
    attacks = {name.partition(",")[0] for name in DAMAGE}
    assert set(BEHAVIOURS) == {*attacks, *ELSEWHERE}
    assert not attacks & set(ELSEWHERE)


# The correct protocol

RIGHT = [
    (behaviour, node, n, seed)
    for behaviour, backup in zip(BEHAVIOURS, cycle((("v2", 4, 2), ("v1", 5, 3), ("v1", 7, 4))))
    if behaviour not in ("collude", ALTER)
    for node, n, seed in (("v0", 4, 1), backup)
    if sized((node == "v0") == (behaviour == "twins" or BEHAVIOURS[behaviour].AS_PRIMARY), True)
]
"""Each behaviour as the primary if it needs that role, or else as a backup; at full size, both."""
CRASH = '\n[[faults]]\nkind = "crash"\nnode = "{node}"\nat = "1s"\nfor = "2s"\n'


def by_chance(behaviour: str, node: str, chance: float) -> str:
    """A Byzantine fault that acts with this chance, if its behaviour has that option."""
    has_chance = behaviour != "twins" and "chance" in BEHAVIOURS[behaviour].OPTIONS
    return byzantine(behaviour, node, f"chance = {chance}" if has_chance else "")


@pytest.mark.parametrize(("behaviour", "node", "n", "seed"), RIGHT)
def test_the_correct_protocol_survives_each_behaviour_combined_with_a_crash(
    behaviour: str, node: str, n: int, seed: int
) -> None:
    crash = CRASH.format(node="v1" if node == "v0" else "v0")
    rate = sized(8, 20)
    load = (f"workload[0].rate={rate}/s",)
    run = Run(by_chance(behaviour, node, 0.5) + crash, n=n, seed=seed, settings=load)
    assert run.result.exit_code == ExitCode.OK, run.why()
    assert set(run.proven()) <= {node}
    assert run.result.metrics["transactions_final"] == 2 * rate


@pytest.mark.parametrize("behaviour", PROVEN)
def test_a_validator_that_sends_conflicting_messages_is_proven_guilty(behaviour: str) -> None:
    node, more, kind = PROVEN[behaviour]
    more += f"\n{SILENT_PRIMARY if behaviour == 'bogus-view-change' else ''}"
    expect = f'[expect]\nculprits = ["{node}"]\n'
    run = Run(byzantine(behaviour, node, more) + expect, seed=2, settings=BRIEF)
    assert kind in run.proven()[node]
    assert set(run.proven()) == {node}
    assert run.result.exit_code == ExitCode.OK, run.why()


@pytest.mark.parametrize(
    "behaviour",
    [
        "silent",
        "withhold",
        "stale-replay",
        "censor",
        "delay-proposals",
        "reorder-transactions",
        "bad-block-time",
        "false-reply",
    ],
)
def test_behaviours_without_conflicting_signatures_yield_no_evidence(behaviour: str) -> None:
    node = "v0" if BEHAVIOURS[behaviour].AS_PRIMARY else "v2"
    assert Run(by_chance(behaviour, node, 1.0), settings=BRIEF).proven() == {}


def test_twins_sign_conflicting_messages_without_breaking_a_check() -> None:
    run = Run(byzantine("twins", "v0", 'groups = [["v1"], ["v2", "v3"]]'))
    signed: dict[tuple[object, ...], set[bytes]] = {}
    for record in run.signed("v0"):
        key = record.type, record.view, record.sequence
        if record.type in ("pre-prepare", "prepare", "commit"):
            signed.setdefault(key, set()).add(record.digest)
    assert any(len(digests) > 1 for digests in signed.values())
    assert run.result.exit_code == ExitCode.OK, run.why()


def test_a_delaying_primary_is_replaced_only_if_it_exceeds_the_time_out() -> None:
    just_under = Run(byzantine("delay-proposals")).result
    assert just_under.metrics["view_changes"] == 0
    assert just_under.metrics["finality_p50"] > 375_000, "three quarters of 500 ms"
    beyond = Run(byzantine("delay-proposals", more='delay = "2s"')).result
    assert beyond.metrics["view_changes"] > 0
    assert beyond.metrics["finality_max"] < 2_000_000
    assert {just_under.exit_code, beyond.exit_code} == {ExitCode.OK}


# Weakened protocols


def harm(run: Run) -> list[str]:
    """The names of failed checks and the error codes of failed transactions."""
    codes = run.result.measures.transactions.by_code
    return [*run.broken(), *sorted(code for code in codes if code != "OK")]


@pytest.mark.parametrize("behaviour", DAMAGE)
def test_each_behaviour_breaks_the_protocol_without_its_defence(behaviour: str) -> None:
    damage = DAMAGE[behaviour]
    with damage.weakened():
        run = damage.run(damage.fault)
    assert damage.breaks in harm(run), harm(run)


@pytest.mark.acceptance
@pytest.mark.parametrize("behaviour", DAMAGE)
@pytest.mark.parametrize("weak", [True, False])
def test_neither_a_removed_defence_nor_a_behaviour_does_damage_alone(
    behaviour: str, weak: bool
) -> None:
    damage = DAMAGE[behaviour]
    with damage.weakened() if weak else nullcontext():
        run = damage.run("" if weak else damage.fault)
    assert harm(run) == [], run.why()
