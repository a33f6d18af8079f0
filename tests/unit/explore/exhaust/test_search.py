"""State coverage, counterexamples and limits of the exhaustive search."""

from contextlib import suppress
from functools import cache
from pathlib import Path

import pytest

import consensus.types
from chainsim.explore.exhaust.bound import Bound, NotExplorable, bound_of, setting_of
from chainsim.explore.exhaust.host import ReplicaHost
from chainsim.explore.exhaust.schedule import (
    BadSchedule,
    Move,
    SavedSchedule,
    read,
    replay_schedule,
    schedule_of,
    write,
)
from chainsim.explore.exhaust.search import Search, StatesCovered, Stop
from chainsim.explore.mutants import MODULE, Planted, planted
from chainsim.simulation.patching import swapped
from consensus.effects import Report
from consensus.messages import Prepare
from consensus.misbehaviour import Misbehaviour
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.cases import sized

FIRST_STATES = sized(1024, 4096)
"""The states that a search explores before it first reads the clock."""


def scenario(*byzantine: str, n: int = 4, more: str = "") -> Scenario:
    text = 'name = "small"\nseed = 1\nduration = "10s"\n'
    text += "".join(f'[[validators]]\nid = "r{i}"\n' for i in range(n))
    for name in byzantine:
        text += f'[[faults]]\nkind = "byzantine"\nnode = "{name}"\nbehaviour = "equivocate"\n'
    return load_text(text + more)


def search(
    *byzantine: str,
    views: int = 1,
    timeouts: int = 0,
    plain: bool = False,
    symmetry: bool = True,
    n: int = 4,
) -> tuple[Search, Scenario]:
    made = scenario(*byzantine, n=n)
    bound = bound_of(
        made, views=views, timeouts=timeouts, requests=1, plain=plain, symmetry=symmetry
    )
    return Search(bound, setting_of(made, bound)), made


def outcomes(done: Search) -> set[tuple[object, ...]]:
    """The reachable combinations of prepared and executed digests, up to symmetry."""
    found = set()
    leaders = {done.actors.primary(view) for view in range(done.bound.views)}
    for facts in {tuple(local.facts for local in done._unpacked(one)) for one in done._states}:
        by_name = {}
        for name, number in zip(done.bound.honest, facts, strict=True):
            prepared, executed = done.actors.facts[number]
            by_name[name] = (tuple(sorted(prepared.items())), executed)
        alike = sorted(value for name, value in by_name.items() if name not in leaders)
        found.add((*(by_name.get(name) for name in sorted(leaders)), *alike))
    return found


@cache
def plain_search(*byzantine: str) -> tuple[StatesCovered, set[tuple[object, ...]]]:
    done, _ = search(*byzantine, plain=True)
    return done.run(), outcomes(done)


@pytest.mark.acceptance
def test_unreduced_search_of_view_0_has_the_known_state_count_and_depth() -> None:
    coverage, _ = plain_search()
    assert coverage.stop is Stop.COMPLETE
    assert coverage.states == coverage.explored == 113_114
    assert coverage.depth == 25, "three proposals, and each PREPARE and COMMIT, arrive one by one"


@pytest.mark.slow
@pytest.mark.parametrize("byzantine", sized([("r0",)], [(), ("r0",)]))
def test_reduced_search_reaches_the_same_outcomes_as_unreduced_search(
    byzantine: tuple[str, ...],
) -> None:
    unreduced, reached = plain_search(*byzantine)
    assert unreduced.stop is Stop.COMPLETE
    small, _ = search(*byzantine)
    coverage = small.run()
    assert coverage.stop is Stop.COMPLETE
    assert coverage.states < 100
    assert outcomes(small) == reached
    assert len(outcomes(small)) > 10


@pytest.mark.slow
@pytest.mark.parametrize("byzantine", [(), ("r0",), ("r3",)])
def test_symmetry_reduction_keeps_all_outcomes_with_fewer_states(
    byzantine: tuple[str, ...],
) -> None:
    apart, _ = search(*byzantine, symmetry=False)
    merged, _ = search(*byzantine)
    states = apart.run().states, merged.run().states
    assert outcomes(apart) == outcomes(merged)
    backups = len(merged.actors.renamings)
    assert states[1] < states[0] <= states[1] * backups


def of_qbft(*byzantine: str, **limits: int) -> Search:
    made = scenario(*byzantine, more='[consensus]\nprotocol = "qbft"\n')
    within = {"views": 1, "timeouts": 0, **limits}
    bound = bound_of(made, requests=1, plain=False, symmetry=True, **within)
    return Search(bound, setting_of(made, bound))


@pytest.mark.slow
@pytest.mark.parametrize("byzantine", [(), ("r0",), ("r3",)])
def test_search_of_the_first_qbft_round_completes_without_a_violation(
    byzantine: tuple[str, ...],
) -> None:
    done = of_qbft(*byzantine)
    assert done.run().stop is Stop.COMPLETE
    assert {len(facts.executed) for facts in done.actors.facts} == {0, 1}
    digests = {digest for facts in done.actors.facts for digest in facts.executed}
    assert len(digests) == 1 + (byzantine == ("r0",)), "either proposal may be decided, never both"


@pytest.mark.slow
def test_search_of_the_first_qbft_round_finds_the_small_quorum_mutant() -> None:
    with planted(Planted(MODULE, 2)):
        found = of_qbft("r0").run().found
    assert found is not None
    assert found.check == "one-prepared-digest"


@pytest.mark.slow
def test_qbft_search_with_one_timeout_reaches_round_1(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chainsim.explore.exhaust.search.LOOK_EVERY", FIRST_STATES)
    done = of_qbft(views=2, timeouts=1)
    assert done.run(limit_s=0).found is None
    assert "round-change" in {label[0] for label in done.actors.mail.labels}
    assert {local.view for local in done.actors.locals} == {0, 1}


@pytest.mark.slow
def test_pbft_search_with_one_timeout_enters_view_1(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chainsim.explore.exhaust.search.LOOK_EVERY", FIRST_STATES)
    done, _ = search(views=2, timeouts=1)
    coverage = done.run(limit_s=0)
    assert coverage.found is None
    kinds = {label[0] for label in done.actors.mail.labels}
    assert {"view-change", "new-view"} <= kinds
    assert {local.view for local in done.actors.locals} == {0, 1}
    later = [local for local in done.actors.locals if local.view == 1 and not local.waits]
    assert later, "a replica entered view 1"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "byzantine", "views", "check"),
    [
        (2, "r0", 1, "one-prepared-digest"),  # quorum 2f
        (3, "r3", 2, "one-replica"),  # votes counted per message: NEW-VIEW contradicts history
        (4, "r0", 1, "one-replica"),  # a second proposal overwrites the first
        (5, "r0", 1, "one-prepared-digest"),  # the primary's PREPARE counts
        (6, "r0", 1, "one-prepared-digest"),  # vote digest not compared
    ],
)
def test_search_finds_mutants_and_their_schedules_replay(
    number: int, byzantine: str, views: int, check: str, tmp_path: Path
) -> None:
    with planted(Planted(MODULE, number)):
        done, made = search(byzantine, views=views, timeouts=views - 1)
        coverage = done.run(limit_s=60)
        assert coverage.stop is Stop.VIOLATION
        assert coverage.found is not None
        assert coverage.found.check == check
        schedule = read(write(tmp_path, "x", schedule_of(done, made, coverage.found)))
        faults = [fault for _, fault in replay_schedule(schedule)]
        assert not any(faults[:-1])
        assert faults[-1]
    with suppress(BadSchedule):  # correct code may never send a scheduled message
        assert not any(fault for _, fault in replay_schedule(schedule)), "correct code passes"


def test_counterexample_has_the_minimum_number_of_steps() -> None:
    with planted(Planted(MODULE, 2)):
        done, _ = search("r0")
        found = done.run().found
    assert found is not None
    assert len(found.steps) == 2


def test_unreachable_quorum_is_reported_as_a_deadlock() -> None:
    with swapped((consensus.types, "quorum_size", lambda n, *_: n + 1)):
        done, made = search()
        coverage = done.run()
        assert coverage.found is not None
        assert (coverage.found.check, coverage.found.kind) == ("deadlock", "liveness")
        *_, (_, fault) = replay_schedule(schedule_of(done, made, coverage.found))
        assert fault.startswith("deadlock")


# -- limits ------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.usefixtures("early_limits")
def test_search_stops_at_the_memory_or_time_limit_with_partial_coverage() -> None:
    done, _ = search(plain=True)
    coverage = done.run(memory_bytes=1)
    assert coverage.stop is Stop.MEMORY
    assert 0 < coverage.depth < 25
    assert coverage.explored < coverage.states
    done, _ = search(plain=True)
    assert done.run(limit_s=0).stop is Stop.TIME


@pytest.mark.slow
@pytest.mark.usefixtures("early_limits")
def test_interrupted_search_returns_its_coverage_so_far() -> None:
    def interrupt(_: StatesCovered) -> None:
        raise KeyboardInterrupt

    done, _ = search(plain=True)
    coverage = done.run(tell=interrupt)
    assert coverage.stop is Stop.INTERRUPTED
    assert coverage.explored == 64
    assert coverage.found is None


def test_bound_rejects_unsupported_faults_and_too_many_requests() -> None:
    crash = '[[faults]]\nkind = "crash"\nat = "1s"\nfor = "1s"\nnode = "r1"\n'
    silent = '[[faults]]\nkind = "byzantine"\nnode = "r1"\nbehaviour = "silent"\n'
    for more in (crash, silent):
        with pytest.raises(NotExplorable, match="leave it out"):
            bound(scenario(more=more))
    with pytest.raises(NotExplorable, match="raise block_max_txs"):
        bound(scenario(), requests=201)


def bound(made: Scenario, requests: int = 1) -> Bound:
    return bound_of(made, views=1, timeouts=0, requests=requests, plain=False, symmetry=True)


def test_invalid_schedule_raises_bad_schedule_with_the_reason(tmp_path: Path) -> None:
    done, made = search("r0")
    empty = SavedSchedule(
        check="agreement", kind="safety", detail="", steps=(), bound=done.bound, scenario=""
    )
    with pytest.raises(BadSchedule, match="scenario is invalid"):
        list(replay_schedule(empty))
    for to, event, why in (
        ("r0", "PREPARE of r1: 0, 1, A", "no honest replica"),
        ("r1", "PREPARE of r2: 0, 1, A", "no replica has sent this message to r1"),
        ("r1", "timer request", 'the timer "request" is not running'),
    ):
        wrong = schedule_of(done, made, found_nothing())
        wrong = SavedSchedule(
            check="", kind="safety", detail="", steps=(Move(to, (event,)),),
            bound=done.bound, scenario=wrong.scenario,
        )  # fmt: skip
        with pytest.raises(BadSchedule, match=why):
            list(replay_schedule(wrong))
    path = tmp_path / "no.json"
    with pytest.raises(BadSchedule, match="can't read"):
        read(path)
    path.write_text('{"check": 1}')
    with pytest.raises(BadSchedule, match="is not an exhaust schedule"):
        read(path)


def found_nothing():  # type: ignore[no-untyped-def]
    from chainsim.explore.exhaust.search import Counterexample

    return Counterexample("", "safety", "", ())


def test_accusing_an_honest_replica_is_a_violation_only_if_its_votes_do_not_conflict() -> None:
    """Merged states can hold an honest replica's vote from another path."""
    small = scenario("r0")
    bound = bound_of(small, views=1, timeouts=0, requests=1, plain=True, symmetry=True)
    setting = setting_of(small, bound)
    host = ReplicaHost(bound, setting, "r2")

    def accuse(view: int) -> str:
        first = Prepare(setting.chain, 0, "r1", 0, 1, b"A" * 32)
        second = Prepare(setting.chain, 0, "r1", view, 1, b"B" * 32)
        host._apply(Report(Misbehaviour("conflicting-prepare", "r1", first, second)))
        return host.fault

    assert accuse(view=0) == ""
    assert accuse(view=1) == "r2 accuses r1, which is honest"
