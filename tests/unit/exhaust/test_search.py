"""What the search visits, what it finds, and where it stops."""

from __future__ import annotations

from contextlib import suppress
from functools import cache
from pathlib import Path

import pytest

import consensus.types
from chainsim.exhaust.bound import Bound, NotExplorable, bound_of, setting_of
from chainsim.exhaust.schedule import BadSchedule, Move, Schedule, play, read, schedule_of, write
from chainsim.exhaust.search import Coverage, Search, Stop
from chainsim.explore.mutants import MODULE, Planted, planted
from chainsim.simulation.swaps import swapped
from scenarios.loader import load_text
from scenarios.schema import Scenario


def scenario(*hostile: str, n: int = 4, more: str = "") -> Scenario:
    text = 'name = "small"\nseed = 1\nduration = "10s"\n'
    text += "".join(f'[[validators]]\nid = "r{i}"\n' for i in range(n))
    for name in hostile:
        text += f'[[faults]]\nkind = "byzantine"\nnode = "{name}"\nbehaviour = "equivocate"\n'
    return load_text(text + more)


def search(
    *hostile: str,
    views: int = 1,
    timeouts: int = 0,
    plain: bool = False,
    symmetry: bool = True,
    n: int = 4,
) -> tuple[Search, Scenario]:
    made = scenario(*hostile, n=n)
    bound = bound_of(
        made, views=views, timeouts=timeouts, requests=1, plain=plain, symmetry=symmetry
    )
    return Search(bound, setting_of(made, bound)), made


def outcomes(done: Search) -> set[tuple[object, ...]]:
    """What replicas have prepared and executed, in each state; who is who among those that lead
    no view doesn't matter."""
    found = set()
    leaders = {done.bound.primary(view) for view in range(done.bound.views)}
    for facts in {tuple(local.facts for local in done._unpacked(one)) for one in done._states}:
        by_name = {}
        for name, number in zip(done.bound.honest, facts, strict=True):
            prepared, executed = done.actors.facts[number]
            by_name[name] = (tuple(sorted(prepared.items())), executed)
        alike = sorted(value for name, value in by_name.items() if name not in leaders)
        found.add((*(by_name.get(name) for name in sorted(leaders)), *alike))
    return found


@cache
def plain_search(*hostile: str) -> tuple[Coverage, set[tuple[object, ...]]]:
    done, _ = search(*hostile, plain=True)
    return done.run(), outcomes(done)


def test_plain_view_0_has_the_states_that_it_must_have() -> None:
    coverage, _ = plain_search()
    assert coverage.stop is Stop.COMPLETE
    assert coverage.states == coverage.explored == 96_234
    assert coverage.depth == 25, "three proposals, and each PREPARE and COMMIT, arrive one by one"


@pytest.mark.parametrize("hostile", [(), ("r0",)])
def test_what_is_reduced_reaches_what_plain_search_reaches(hostile: tuple[str, ...]) -> None:
    whole, reached = plain_search(*hostile)
    assert whole.stop is Stop.COMPLETE
    small, _ = search(*hostile)
    coverage = small.run()
    assert coverage.stop is Stop.COMPLETE
    assert coverage.states < 100
    assert outcomes(small) == reached
    assert len(outcomes(small)) > 10


@pytest.mark.parametrize("hostile", [(), ("r0",), ("r3",)])
def test_merging_who_is_who_loses_nothing(hostile: tuple[str, ...]) -> None:
    apart, _ = search(*hostile, symmetry=False)
    merged, _ = search(*hostile)
    states = apart.run().states, merged.run().states
    assert outcomes(apart) == outcomes(merged)
    backups = len(merged.actors.renamings)
    assert states[1] < states[0] <= states[1] * backups


def of_qbft(*hostile: str, **limits: int) -> Search:
    made = scenario(*hostile, more='[consensus]\nprotocol = "qbft"\n')
    within = {"views": 1, "timeouts": 0, **limits}
    bound = bound_of(made, requests=1, plain=False, symmetry=True, **within)
    return Search(bound, setting_of(made, bound))


@pytest.mark.parametrize("hostile", [(), ("r0",), ("r3",)])
def test_a_first_round_of_qbft_is_explored_whole(hostile: tuple[str, ...]) -> None:
    done = of_qbft(*hostile)
    assert done.run().stop is Stop.COMPLETE
    assert {len(facts.executed) for facts in done.actors.facts} == {0, 1}
    digests = {digest for facts in done.actors.facts for digest in facts.executed}
    assert len(digests) == 1 + (hostile == ("r0",)), "either proposal may be decided, never both"


def test_a_quorum_that_is_too_small_shows_in_a_first_round_of_qbft() -> None:
    with planted(Planted(MODULE, 2)):
        found = of_qbft("r0").run().found
    assert found is not None
    assert found.check == "one-prepared-digest"


def test_rounds_of_qbft_are_changed_within_the_bound() -> None:
    done = of_qbft(views=2, timeouts=1)
    assert done.run(limit_s=0).found is None  # the clock is first read after 4096 states
    assert "round-change" in {label[0] for label in done.actors.mail.labels}
    assert {local.view for local in done.actors.locals} == {0, 1}


def test_views_are_changed_within_the_bound() -> None:
    done, _ = search(views=2, timeouts=1)
    coverage = done.run(limit_s=0)
    assert coverage.found is None
    kinds = {label[0] for label in done.actors.mail.labels}
    assert {"view-change", "new-view"} <= kinds
    assert {local.view for local in done.actors.locals} == {0, 1}
    later = [local for local in done.actors.locals if local.view == 1 and not local.waits]
    assert later, "somebody entered view 1"


@pytest.mark.parametrize(
    ("number", "hostile", "views", "check"),
    [
        (2, "r0", 1, "one-prepared-digest"),  # quorum 2f
        (3, "r3", 2, "one-replica"),  # votes counted per message: NEW-VIEW contradicts history
        (4, "r0", 1, "one-replica"),  # a second proposal overwrites the first
        (5, "r0", 1, "one-prepared-digest"),  # the primary's PREPARE counts
        (6, "r0", 1, "one-prepared-digest"),  # vote digest not compared
    ],
)
def test_planted_bugs_are_found_and_the_way_plays_again(
    number: int, hostile: str, views: int, check: str, tmp_path: Path
) -> None:
    with planted(Planted(MODULE, number)):
        done, made = search(hostile, views=views, timeouts=views - 1)
        coverage = done.run(limit_s=60)
        assert coverage.stop is Stop.VIOLATION
        assert coverage.found is not None
        assert coverage.found.check == check
        schedule = read(write(tmp_path, "x", schedule_of(done, made, coverage.found)))
        faults = [fault for _, fault in play(schedule)]
        assert not any(faults[:-1])
        assert faults[-1]
    with suppress(BadSchedule):  # right code doesn't even say what must arrive
        assert not any(fault for _, fault in play(schedule)), "right code doesn't do it"


def test_the_way_is_a_shortest_one() -> None:
    with planted(Planted(MODULE, 2)):
        done, _ = search("r0")
        found = done.run().found
    assert found is not None
    assert len(found.steps) == 2


def test_a_deadlock_is_found() -> None:
    with swapped((consensus.types, "quorum_size", lambda n: n + 1)):
        done, made = search()
        coverage = done.run()
        assert coverage.found is not None
        assert (coverage.found.check, coverage.found.kind) == ("deadlock", "liveness")
        *_, (_, fault) = play(schedule_of(done, made, coverage.found))
        assert fault.startswith("deadlock")


# -- limits ------------------------------------------------------------------------------


@pytest.mark.usefixtures("early_limits")
def test_it_stops_where_memory_or_time_ends_and_says_how_far_it_was() -> None:
    done, _ = search(plain=True)
    coverage = done.run(memory_bytes=1)
    assert coverage.stop is Stop.MEMORY
    assert 0 < coverage.depth < 25
    assert coverage.explored < coverage.states
    done, _ = search(plain=True)
    assert done.run(limit_s=0).stop is Stop.TIME


@pytest.mark.usefixtures("early_limits")
def test_an_interrupt_keeps_what_was_done() -> None:
    def interrupt(_: Coverage) -> None:
        raise KeyboardInterrupt

    done, _ = search(plain=True)
    coverage = done.run(tell=interrupt)
    assert coverage.stop is Stop.INTERRUPTED
    assert coverage.explored == 64
    assert coverage.found is None


def test_what_is_not_explored_is_refused() -> None:
    crash = '[[faults]]\nkind = "crash"\nat = "1s"\nfor = "1s"\nnode = "r1"\n'
    silent = '[[faults]]\nkind = "byzantine"\nnode = "r1"\nbehaviour = "silent"\n'
    for more in (crash, silent):
        with pytest.raises(NotExplorable, match="leave it out"):
            bound(scenario(more=more))
    with pytest.raises(NotExplorable, match="larger block_max_txs"):
        bound(scenario(), requests=201)


def bound(made: Scenario, requests: int = 1) -> Bound:
    return bound_of(made, views=1, timeouts=0, requests=requests, plain=False, symmetry=True)


def test_a_schedule_says_what_it_needs(tmp_path: Path) -> None:
    done, made = search("r0")
    empty = Schedule(
        check="agreement", kind="safety", detail="", steps=(), bound=done.bound, scenario=""
    )
    with pytest.raises(BadSchedule, match="its scenario"):
        list(play(empty))
    for to, event, why in (
        ("r0", "PREPARE of r1: 0, 1, A", "no honest replica"),
        ("r1", "PREPARE of r2: 0, 1, A", "nobody has sent r1 this"),
        ("r1", "timer request", 'no timer "request" runs'),
    ):
        wrong = schedule_of(done, made, found_nothing())
        wrong = Schedule(
            check="", kind="safety", detail="", steps=(Move(to, (event,)),),
            bound=done.bound, scenario=wrong.scenario,
        )  # fmt: skip
        with pytest.raises(BadSchedule, match=why):
            list(play(wrong))
    path = tmp_path / "no.json"
    with pytest.raises(BadSchedule, match="can't read"):
        read(path)
    path.write_text('{"check": 1}')
    with pytest.raises(BadSchedule, match="is no schedule"):
        read(path)


def found_nothing():  # type: ignore[no-untyped-def]
    from chainsim.exhaust.search import Counterexample

    return Counterexample("", "safety", "", ())
