"""The Perfetto trace follows the Trace Event Format and matches the run."""

import json
from collections import Counter
from typing import Any

import pytest

from chainsim.report.exports.perfetto import CPU, FAULTS, PROTOCOL, TRACKS, VIEW, trace
from chainsim.report.replay.observed import Observed

pytestmark = pytest.mark.slow

NEEDED = {
    "M": {"pid", "tid", "name", "args"},
    "X": {"pid", "tid", "ts", "dur", "name", "cat", "args"},
    "i": {"pid", "tid", "ts", "name", "s"},
    "C": {"pid", "tid", "ts", "name", "args"},
    "b": {"pid", "ts", "cat", "id", "name"},
    "e": {"pid", "ts", "cat", "id", "name"},
}
"""The fields that the Trace Event Format requires, by phase."""


@pytest.fixture(scope="module")
def events(observed: Observed) -> list[dict[str, Any]]:
    document = json.loads(trace(observed))
    assert document["otherData"]["digest"] == observed.summary.digest
    found: list[dict[str, Any]] = document["traceEvents"]
    return found


def of(events: list[dict[str, Any]], phase: str, tid: int = 0) -> list[dict[str, Any]]:
    return [e for e in events if e["ph"] == phase and (not tid or e["tid"] == tid)]


def test_every_trace_event_has_the_fields_that_its_phase_requires(
    events: list[dict[str, Any]],
) -> None:
    assert {event["ph"] for event in events} == NEEDED.keys()
    for event in events:
        assert NEEDED[event["ph"]] <= event.keys()
        for name in ("pid", "tid", "ts", "dur"):
            assert isinstance(event.get(name, 0), int)


def test_every_perfetto_track_has_a_name(events: list[dict[str, Any]], observed: Observed) -> None:
    named = {
        (e["pid"], e["tid"]): e["args"]["name"]
        for e in of(events, "M")
        if e["name"] in ("process_name", "thread_name")
    }
    assert {e["pid"] for e in events} == {pid for pid, _ in named}
    for event in of(events, "X"):
        assert named[event["pid"], event["tid"]] == TRACKS[event["tid"]]
    names = {name for (_, tid), name in named.items() if not tid}
    assert {f"{node} (other)" for node in observed.validators} <= names


def test_slices_of_a_track_overlap_only_by_nesting(events: list[dict[str, Any]]) -> None:
    tracks: dict[tuple[int, int], list[tuple[int, int]]] = {}
    for event in of(events, "X"):
        span = (event["ts"], event["ts"] + event["dur"])
        tracks.setdefault((event["pid"], event["tid"]), []).append(span)
    for track, spans in tracks.items():
        open_: list[int] = []
        for start, end in sorted(spans, key=lambda span: (span[0], -span[1])):
            while open_ and open_[-1] <= start:
                open_.pop()
            assert not open_ or end <= open_[-1], (track, start)
            open_.append(end)


def test_messages_flow_from_sender_to_receivers(
    events: list[dict[str, Any]], observed: Observed
) -> None:
    out = {event["bind_id"]: event for event in events if event.get("flow_out")}
    ends = [event for event in events if event.get("flow_in")]
    for end in ends:
        start = out[end["bind_id"]]
        assert start["ts"] < end["ts"]
        assert start["name"] in end["name"]
    flights = observed.messages.flights.values()
    arrived = sum(1 + len(f.copies) for f in flights if f.ended_us > f.sent_us)
    assert len(ends) == arrived
    assert len(out) == len({e["bind_id"] for e in ends})
    assert "content" in next(iter(out.values()))["args"]


def test_cpu_slices_add_up_to_the_busy_time_of_each_node(
    events: list[dict[str, Any]], observed: Observed
) -> None:
    busy: Counter[int] = Counter()
    for event in of(events, "X", CPU):
        busy[event["pid"]] += event["dur"]
    expected = {
        FAULTS + 1 + number: sum(observed.workload.busy[node])
        for number, node in enumerate(observed.nodes)
        if node != "v0"  # which dies at work
    }
    assert {pid: busy[pid] for pid in expected} == expected


def test_the_trace_contains_the_faults_views_and_heights_of_the_run(
    events: list[dict[str, Any]], observed: Observed
) -> None:
    begins, ends = of(events, "b"), of(events, "e")
    assert [e["id"] for e in begins] == [e["id"] for e in ends]
    faults = observed.summary.effective_faults  # an attack begins with its first act
    assert [e["ts"] for e in begins] == [fault.from_us for fault in faults]
    assert "view 1" in {event["name"] for event in of(events, "X", VIEW)}
    top = {e["pid"]: e["args"]["height"] for e in of(events, "C")}
    assert sorted(top.values()) == sorted(node.height for node in observed.summary.nodes)
    assert any("wants view 1" in event["name"] for event in of(events, "i", PROTOCOL))
