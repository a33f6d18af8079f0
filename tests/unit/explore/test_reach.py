"""A sweep without a failure says what its runs of the protocol alone covered."""

import inspect
import sys
from dataclasses import dataclass

import msgspec
import pytest
from msgspec.structs import replace
from rich.console import Console

from chainsim import Node
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep import protocol_runs, reach
from chainsim.explore.sweep.chunks import Chunk, run_chunk
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.node_lines import NodeLines
from chainsim.explore.sweep.reach import Reach
from chainsim.explore.sweep.reach_wording import NO_CLAIMS, NO_ROUNDS, reach_lines
from chainsim.explore.sweep.report import caveats, render, report
from chainsim.explore.sweep.runner import Sweep
from scenarios.loader import load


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


@pytest.fixture(autouse=True)
def short_seeds_without_another_tracer(monkeypatch):
    monkeypatch.setattr(protocol_runs, "EVENTS", 500)
    tracer = sys.gettrace()
    sys.settrace(None)
    yield
    sys.settrace(tracer)


def swept(name, change=lambda chunk: chunk):
    base = load("explore-protocol", [f"consensus.protocol={__name__}:{name}", "explore.sizes=[3]"])
    job = Job(base=base, strategy="protocol", model=model_of(base))
    found = Sweep()
    found.merge(change(msgspec.json.decode(msgspec.json.encode(run_chunk(job, 0, 1)), type=Chunk)))
    return report(job, 0, {}, found)


def shown(result):
    console = Console(width=400)
    with console.capture() as captured:
        console.print(render([result], ""))
    return captured.get()


def test_a_green_sweep_names_sizes_rounds_and_the_only_line_that_cannot_run():
    result = swept("Labelled")
    line = inspect.getsourcelines(Idle.on_message)[1] + 2
    assert result.reach.runs_by_size == {3: result.schedules}
    assert set(result.reach.runs_by_round) == {3}
    # The overridden Idle.vote is not listed.
    assert f": test_reach.py:{line} (Idle.on_message)\n" in shown(result)
    assert not {NO_ROUNDS, NO_CLAIMS} & set(caveats(result))


def test_a_protocol_without_rounds_or_claims_is_told_so():
    assert {NO_ROUNDS, NO_CLAIMS} <= set(caveats(swept("Idle")))


def test_tracing_changes_no_digest(monkeypatch):
    traced = swept("Labelled")
    monkeypatch.setattr(reach, "TRACED_EVENTS", 0)
    untraced = swept("Labelled")
    assert traced.reach.traced > untraced.reach.traced == 0
    assert traced.digest == untraced.digest
    assert "lines never executed: unknown" in shown(untraced)


def test_runs_from_an_older_journal_are_unknown_and_raise_no_warning_about_rounds():
    result = swept("Idle", lambda chunk: replace(chunk, reach=Reach()))
    assert result.reach is None
    assert f"unknown for {result.schedules} runs from an older journal" in shown(result)
    assert NO_ROUNDS not in caveats(result)


def test_another_tracer_is_left_in_place():
    def other(*_):
        return None

    sys.settrace(other)
    assert not NodeLines(Idle).trace(pytest.fail)
    assert sys.gettrace() is other


def test_two_samples_leave_the_lines_that_neither_executed():
    one = Reach(runs_by_size={4: 9}, decided=5, runs_by_round={2: 5, 8: 1}, traced=1)
    one = replace(one, unexecuted={"a.py:A.f": (3, 4, 5, 9)})
    other = Reach(runs_by_size={5: 1}, traced=1, unexecuted={"a.py:A.f": (4, 5, 7, 9)})
    assert list(reach_lines(one + other, 10, is_node=True)) == [
        (
            "runs of the protocol alone: 9 with 4, 1 with 5 validators; 5 of 10 decided (50 %); "
            "half reached round 2; a tenth reached round 8"
        ),
        "lines of the Node's methods never executed in a sample of 2 runs: a.py:4-5,9 (A.f)",
    ]
