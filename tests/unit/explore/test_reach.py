"""A sweep without a failure says what its runs of the protocol alone covered."""

import inspect
from dataclasses import dataclass

import msgspec
import pytest
from msgspec.structs import replace
from rich.console import Console

from chainsim import Node
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep import protocol_runs
from chainsim.explore.sweep.chunks import Chunk, run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.reach import Reach
from chainsim.explore.sweep.reach_wording import NO_CLAIMS, NO_ROUNDS, reach_lines
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import Sweep
from chainsim.explore.sweep.terminal import caveats, render
from scenarios.loader import load
from tests.unseen.raft import Raft


@dataclass(frozen=True)
class Vote:
    epoch: int


class Idle(Node):
    fault_model = "crash"

    def on_submit(self, token):
        self.vote()

    def vote(self):
        self.send(self.peers, Vote(1))

    def on_message(self, sender, message):
        if message.epoch < 0:
            self.note("never")
        if not self.last_decided:
            self.decide(1, None)


class Labelled(Idle):
    def vote(self):
        self.claim("vote/3", 1)
        self.send(self.peers, Vote(1), term=3)


class Elections(Raft):
    """Its candidates split the vote if they time out together."""


@pytest.fixture(autouse=True)
def short_seeds(monkeypatch):
    monkeypatch.setattr(protocol_runs, "EVENTS", 500)


def swept(name, change=lambda chunk: chunk, kinds=()):
    base = load("explore-protocol", [f"consensus.protocol={__name__}:{name}", "explore.sizes=[3]"])
    job = Job(base=base, strategy="protocol", model=replace(model_of(base), kinds=kinds))
    found = Sweep()
    found.merge(change(msgspec.json.decode(msgspec.json.encode(run_chunk(job, 0, 1)), type=Chunk)))
    return report(job, 0, {}, found)


def shown(result):
    console = Console(width=400)
    with console.capture() as captured:
        console.print(render([result], ""))
    return captured.get()


@pytest.mark.slow
def test_a_green_sweep_names_sizes_rounds_and_the_only_line_that_cannot_run():
    result = swept("Labelled")
    line = inspect.getsourcelines(Idle.on_message)[1] + 2
    assert result.reach.runs_by_size == {3: result.schedules}
    assert set(result.reach.runs_by_round) == {3}
    assert f"lines never executed: test_reach.py:{line} (Idle.on_message)" in shown(result)
    # The overridden Idle.vote is not listed.
    assert [name for name, left in result.reach.unexecuted.items() if left and "Idle" in name] == [
        "test_reach.py:Idle.on_message"
    ]
    assert not {NO_ROUNDS, NO_CLAIMS} & set(caveats(result))
    assert not result.reach.undirected


@pytest.mark.slow
def test_a_protocol_without_rounds_or_claims_is_told_so():
    assert {NO_ROUNDS, NO_CLAIMS} <= set(caveats(swept("Idle")))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "kinds", "reason", "words"),
    [
        ("Elections", (), "no-decision", "the protocol decided nothing"),
        ("Labelled", ("crash",), "no-isolation", "they need one of the fault kinds"),
    ],
)
def test_a_sweep_without_directed_runs_says_why(name, kinds, reason, words):
    result = swept(name, kinds=kinds)
    assert (result.reach + result.reach).undirected == {reason: 2}
    assert f"no directed runs in 1 seed, because {words}" in shown(result)


def test_two_seeds_leave_the_lines_that_neither_executed():
    one = Reach(runs_by_size={4: 9}, decided=5, runs_by_round={2: 5, 8: 1}, watched_seeds=1)
    one = replace(one, unexecuted={"a.py:A.f": (3, 4, 5, 9)})
    other = Reach(runs_by_size={5: 1}, watched_seeds=1, unexecuted={"a.py:A.f": (4, 5, 7, 9)})
    assert list(reach_lines(one + other, 2, is_node=True)) == [
        (
            "runs of the protocol alone: 9 with 4, 1 with 5 validators; 5 of 10 decided (50 %); "
            "half reached round 2; a tenth reached round 8"
        ),
        "lines never executed: a.py:4-5,9 (A.f)",
    ]


def test_seeds_of_an_older_journal_make_the_list_a_sample_or_unknown():
    older = Reach(runs_by_size={4: 1}, traced=1, unexecuted={"typing.py:f": (1,)})
    newer = Reach(runs_by_size={4: 1}, watched_seeds=1, unexecuted={"a.py:f": (3,)})
    *_, mixed = reach_lines(older + newer, 2, is_node=True)
    assert mixed == "lines never executed in a sample of 1 of 2 seeds: a.py:3 (f)"
    *_, alone = reach_lines(Reach() + older, 1, is_node=True)
    assert alone.startswith("lines never executed: unknown")


def test_a_function_that_one_seed_could_not_watch_is_named_without_lines():
    one = Reach(runs_by_size={4: 1}, watched_seeds=1, unexecuted={"a.py:f": (), "b.py:g": (3,)})
    other = Reach(watched_seeds=1, unwatched=("b.py:g",))
    assert list(reach_lines(other + one, 2, is_node=True))[1:] == [
        "lines never executed: none in a.py",
        "not watched (imported late, edited or rewritten): b.py:g",
    ]
