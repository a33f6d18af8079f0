"""Trace records of messages and CPU work."""

from collections import Counter
from pathlib import Path

import pytest

from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder, read_trace
from chainsim.trace.records import Arrived, MessageMoved, Sent, Worked
from consensus.messages import PrePrepare
from scenarios.loader import load_text
from tests.simulation.runs import BASE

pytestmark = pytest.mark.slow

ROUGH = """
[[faults]]
kind = "crash"
node = "v0"
at = "1s"
for = "500ms"

[[faults]]
kind = "link"
from = ["v1"]
to = ["v2"]
loss = 0.3
duplicate = 0.3
at = "0s"
until = "2s"
"""


class TracedRun:
    """A finished run with its message and CPU records."""

    def __init__(self, path: Path | None = None, *, listen: bool = True) -> None:
        recorder = Recorder("messages" if path else "off", path)
        self.moves: list[MessageMoved] = []
        self.work: list[Worked] = []
        if listen:
            recorder.subscribe(MessageMoved, self.moves.append)
            recorder.subscribe(Worked, self.work.append)
        self.result: RunResult = build(load_text(BASE.format(n=4) + ROUGH), recorder).run()
        recorder.close()


@pytest.fixture(scope="module")
def run() -> TracedRun:
    return TracedRun()


def test_every_sent_message_is_delivered_dropped_or_still_in_flight(run: TracedRun) -> None:
    sent = {move.flight: move for move in run.moves if move.what == "sent"}
    assert len(sent) == sum(run.result.messages.sent.values())
    assert 0 not in sent
    ends = Counter[int]()
    for move in run.moves:
        if move.what == "sent":
            continue
        start = sent[move.flight]
        ends[move.flight] += 1
        lost = move.what == "dropped"
        assert (move.node, move.peer) == (
            (start.node, start.peer) if lost else (start.peer, start.node)
        )
        assert (move.type, move.view, move.sequence) == (start.type, start.view, start.sequence)
        assert move.at_us >= start.at_us
    copies = sum(count - 1 for count in ends.values())
    in_flight = run.result.messages.in_flight
    assert copies == run.result.messages.duplicated > 0
    assert len(sent) - len(ends) == in_flight


def test_message_bodies_reach_subscribers_but_not_the_trace_file(
    run: TracedRun, tmp_path: Path
) -> None:
    proposals = [move for move in run.moves if move.type == "pre-prepare"]
    assert proposals
    for move in proposals:
        assert isinstance(move.message, PrePrepare)
        assert move.message.slot() == (move.view, move.sequence)
    TracedRun(tmp_path / "trace")
    written = [r for r in read_trace(tmp_path / "trace") if isinstance(r, MessageMoved)]
    assert [m.flight for m in written] == [m.flight for m in run.moves]
    assert all(move.message is None for move in written)


@pytest.mark.parametrize("traced", [False, True])
def test_arrived_and_sent_records_match_the_message_trace(run: TracedRun, *, traced: bool) -> None:
    recorder = Recorder()
    arrived: list[Arrived] = []
    sent: list[Sent] = []
    recorder.subscribe(Arrived, arrived.append)
    recorder.subscribe(Sent, sent.append, ("commit",))
    if traced:
        recorder.subscribe(MessageMoved, lambda record: None)
    result = build(load_text(BASE.format(n=4) + ROUGH), recorder).run()
    assert result.digest == run.result.digest
    delivered = [move for move in run.moves if move.what == "delivered"]
    processed = Counter((a.node, repr(a.message)) for a in arrived)
    assert processed <= Counter((move.node, repr(move.message)) for move in delivered)
    assert len(arrived) > 0.99 * len(delivered), "only a crash or the end empties a queue"
    commits = [m for m in run.moves if (m.what, m.type) == ("sent", "commit")]
    assert [(s.at_us, s.node, to, s.message) for s in sent for to in s.to] == [
        (move.at_us, move.node, move.peer, move.message) for move in commits
    ]


def test_cpu_records_match_the_configured_costs_and_never_overlap(run: TracedRun) -> None:
    """60 us a signature, 150 us a verification, 20 us a transaction (the defaults)."""
    assert {work.node for work in run.work} >= {"v0", "v1", "v2", "v3"}
    for work in run.work:
        expected = 60 * work.signatures + 150 * work.verifications + 20 * work.transactions
        assert work.busy_us == expected > 0
    free_at: dict[str, int] = {}
    for work in run.work:
        if work.node != "v0":  # it dies in the middle of something
            assert work.at_us >= free_at.get(work.node, 0), "one CPU does one thing at a time"
        free_at[work.node] = work.at_us + work.busy_us


def test_subscribers_and_trace_files_do_not_change_the_digest(
    run: TracedRun, tmp_path: Path
) -> None:
    assert TracedRun(listen=False).result.digest == run.result.digest
    assert TracedRun(tmp_path / "trace", listen=False).result.digest == run.result.digest
