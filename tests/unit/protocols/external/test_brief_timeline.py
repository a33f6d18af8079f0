"""The default timeline: what it shows of a fork, a stall and contradicting claims."""

import re
import shlex
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from chainsim.examples.paxos import Ask
from chainsim.results.values.summary import FirstViolation
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Handled
from chainsim.users_protocols.external import commands, setting
from chainsim.users_protocols.external.values import Codec, as_python_source
from chainsim.users_protocols.timeline import causes, stored, view
from chainsim.users_protocols.timeline.collector import Collector
from chainsim.users_protocols.timeline.steps import Item, TimelineStep
from consensus.effects import Broadcast, Persist
from consensus.events import TimerFired
from consensus.messages import Commit
from scenarios.loader import load_text
from tests.stored.releases import STORED
from tests.unit.protocols.external import claimant
from tests.unit.protocols.external.support import cli

PAXOS = STORED / "835668c/explore-protocol-0-b79b9ab4"
"""A fork in format 1. The second leader ignores the accepted values in its promises."""
STALL = """
schema = 6
name = "stall"
duration = "3s"
calendar.day = "20s"
validators = 4
consensus = { protocol = "%s", signatures = "fast" }
workload = [{ kind = "requests", rate = "4/s", arrivals = "even", start = "500ms", stop = "2s" }]
faults = [
  { kind = "isolate", node = "v2", at = "400ms", for = "500ms" },
  { kind = "crash", nodes = ["v0", "v1"], at = "1500ms" },
]
"""

Shown = Callable[[object], str]


@pytest.fixture
def shown(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Iterator[Shown]:
    monkeypatch.setenv("COLUMNS", "120")

    def shown(folder: object) -> str:
        assert cli("replay", str(folder), "--timeline") == 0
        text = capsys.readouterr().out
        assert len(text.splitlines()) <= 64
        return " ".join(text.split())

    yield shown
    commands.revoke()


def receipt(number: int, peer: str, index: int, *effects: Item) -> TimelineStep:
    return TimelineStep(
        number, number, "a", Item("receive", "", "ack", peer, index, term=1), [*effects]
    )


@pytest.mark.slow
def test_timeline_of_a_paxos_fork_shows_both_quorums_and_the_ignored_promises(
    shown: Shown,
) -> None:
    text = shown(PAXOS)
    votes = re.findall(r"(n\d) receive accepted from (n\d): \{ballot:(\d), slot:1\}", text)
    assert sorted(votes) == [
        *(("n2", peer, "9") for peer in ("n1", "n2", "n3")),
        *(("n4", peer, "7") for peer in ("n2", "n3", "n4")),
    ]
    promises = re.findall(r"n2 receive promise from (n\d): [^●]*b40bb63d02dd9a08", text)
    assert sorted(promises) == ["n1", "n2", "n3"]
    assert "send accept to n1, n2, n3, n4: {ballot:9, slot:1, token:null}" in text


@pytest.mark.slow
def test_timeline_of_a_fork_shows_the_message_behind_each_decision(
    shown: Shown,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    """``n2`` completes its quorum while it waits for the sync of an unrelated write."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    sweep = "explore explore-protocol --sizes 3 --kinds isolate --seeds 1:2 --no-shrink"
    cli(*sweep.split(), "--jobs=1", "--set=consensus.protocol=chainsim.examples.paxos:Paxos")
    capsys.readouterr()
    text = shown("@last")
    votes = re.findall(r"(n\d) receive Vote from (n\d): slot=16", text)
    assert sorted(votes) == [("n2", "n1"), ("n2", "n2"), ("n3", "n2"), ("n3", "n3")]
    assert re.search(r"n2 receive Vote from n1: [^→]*→ at \S+ send Chosen", text)
    assert len(re.findall(r"✗·* n\d receive Chosen[^●✗]*decide index=16", text)) == 2
    assert "n3 receive Promise from n2: slot=16, ballot=8, voted=4," in text
    assert "receive Ask" not in text
    assert "@" not in text


@pytest.mark.parametrize(
    "value", [Ask(1), ("@a",), [None, True, ()], {1: {2}}, {"@": set()}, {"by": [Ask(2)], "": 0.5}]
)
def test_a_nodes_value_is_shown_as_python_writes_it(value: object) -> None:
    assert as_python_source(Codec(["by"]).encode(value, "message")) == repr(value)


@pytest.mark.parametrize(
    ("lost", "note"), [("c", "copy to c"), ("ac", "copies to a, c"), ("abc", "all")]
)
def test_a_broadcast_names_the_receivers_of_its_lost_copies(lost: str, note: str) -> None:
    sends = [Item("send", "x", peer=to, fate="lost: down" if to in lost else "") for to in "abc"]
    step = receipt(1, "b", 1, *sends)
    _, line = view.View([step], [], 80, view.BRIEF).lines([step])
    assert line.endswith(f"send to a, b, c ({note} lost: down): x")


def test_timeline_file_of_format_1_is_loaded_with_typed_fields() -> None:
    steps = stored.load(PAXOS / "timeline.json.gz").steps
    assert (steps[0].effects[0].name, steps[0].effects[0].after_us) == ("election", 287_800)
    prepare = steps[11].effects[0]
    assert (prepare.text, prepare.term) == ('{"kind":"prepare","ballot":5,"first":1}', 5)
    effects = [item for step in steps for item in step.effects]
    decided = {it.tokens for it in effects if it.what == "decide" and it.index == 1}
    assert decided == {("b40bb63d02dd9a08",), ()}
    assert next(it.term for it in effects if it.what == "elected") == 7
    assert next(step.height for step in steps if step.height) == 2


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_timeline_of_a_stall_shows_the_last_decision_and_each_nodes_height_and_timers(
    protocol: str, shown: Shown, tmp_path: Path
) -> None:
    """``v2`` reaches the others' height by catching up, without a decision of its own."""
    summary = run_recorded(load_text(STALL % protocol), tmp_path, "off")
    text = shown(summary.run_dir)
    height = max(node.height for node in summary.nodes)
    decided = [int(it) for it in re.findall(r"decide index=(\d+)", text)]
    assert decided[0] == height
    assert f"while index {height + 1} stays undecided" in " ".join(text.split())
    assert re.search(r"v0 is down, reached index [1-9], waits for no timer", text)
    assert re.search(rf"v2 is up, reached index {height}, waits for \S+ \(\S+ m?s from", text)


@pytest.mark.slow
def test_contradicting_claims_are_both_marked_with_the_crash_between_them(
    shown: Shown, tmp_path: Path
) -> None:
    child = tmp_path / "child.py"
    child.write_text(claimant.CHILD, "utf-8")
    command = shlex.join([sys.executable, "-S", str(child), "timer", "{}"])
    loaded = load_text(claimant.SCENARIO, overrides=[setting(command)])
    text = shown(run_recorded(loaded, tmp_path, "off").run_dir)
    assert "✗·· v0 timer name=promise → write 1; sync → claim promised = 1 (grows)" in text
    assert re.search(
        r"crash: v0 .* ✗·· v0 boot .* disk=\[\] → claim promised = 0 \(at-least\)$", text
    )


def test_a_step_with_many_decisions_shows_the_violating_and_the_last_one() -> None:
    step = receipt(1, "v1", 1, *(Item("decide", index=index) for index in range(1, 20)))
    first = FirstViolation(check="agreement", at_us=1, node="a", height=9, meaning="")
    text = "\n".join(view.View([step], [step], 80, view.BRIEF, first).lines([step]))
    assert "decide index=9" in text
    assert "decide index=19" in text
    assert "more effects" in text


def test_only_timers_that_still_run_are_listed() -> None:
    def timer(name: str) -> Item:
        return Item("timer", name=name, after_us=5_000)

    steps = [
        TimelineStep(1, 0, "a", Item("boot"), [timer("lost")]),
        TimelineStep(2, 1, "a", Item("boot"), [timer("fired"), timer("cancelled"), timer("kept")]),
        TimelineStep(3, 2, "a", timer("fired"), [Item("cancel", name="cancelled")]),
    ]
    _, line = view.waiting(steps, 200)
    assert line == "a is up, reached index 0, waits for kept (5 ms from 0.000001)"


def test_votes_shown_for_a_decision_include_duplicates_but_not_votes_for_another_index() -> None:
    end = receipt(4, "b", 2, Item("decide", index=2))
    steps = [receipt(1, "c", 1), receipt(2, "b", 2), receipt(3, "c", 3), end]
    assert [step.number for step in next(causes.violation_causes(steps, [end], 2))] == [2, 4]


def test_decision_without_a_majority_of_equal_votes_shows_each_peers_last_reply() -> None:
    others = [TimelineStep(0, 0, lane, Item("boot")) for lane in "bcde"]
    end = receipt(3, "b", 2, Item("decide", index=2))
    steps = [*others, receipt(1, "c", 1), receipt(2, "c", 3), end]
    assert [step.number for step in next(causes.violation_causes(steps, [end], 2))] == [2, 3]


def test_effects_keep_the_order_in_which_the_replica_returned_them() -> None:
    vote = Commit(b"", 0, "a", 0, 1, b"digest")
    send, write = Broadcast(("b", "c"), vote), Persist("log", vote)
    recorder, collector = Recorder(), Collector()
    collector.listen(recorder)
    for effects in ([send, write], [write, send]):
        recorder.detail(Handled(0, "a", False, TimerFired(0, ("status",)), effects, None))
    orders = [[item.what for item in step.effects] for step in collector.timeline.steps]
    assert orders == [["send", "send", "write"], ["write", "send", "send"]]
