"""Exports a run in Chrome's JSON trace format, for ui.perfetto.dev.

Each node is a process with the tracks CPU, sends, arrivals, view, state (down, paused) and protocol
(notable events, blocks). Messages are flows from sends to arrivals. Faults are asynchronous events
of a separate process. Times are virtual microseconds.

Slices of a track may overlap only by nesting, so a message takes 1 us and a broadcast is one slice.
Format: "Trace Event Format" (Chromium project), with version 2 flows (``bind_id``, ``flow_out`` and
``flow_in``), which may have many ends.
"""

from collections.abc import Iterator
from typing import Any, Final

import msgspec

from chainsim.report.replay.messages import Flight
from chainsim.report.replay.observed import Observed
from chainsim.support.text.foreign import sanitise_json

CPU, SENDS, ARRIVALS, VIEW, STATE, PROTOCOL = range(1, 7)
TRACKS: Final = {
    CPU: "CPU",
    SENDS: "sends",
    ARRIVALS: "arrivals",
    VIEW: "view",
    STATE: "state",
    PROTOCOL: "protocol",
}
"""Thread id -> name, in the order shown."""

FAULTS: Final = 1
"""Process id of the faults; nodes follow."""

Event = dict[str, Any]


def trace(observed: Observed) -> str:
    """Returns the run's Perfetto trace as JSON text."""
    summary = observed.summary
    processes = {node: pid for pid, node in enumerate(observed.nodes, FAULTS + 1)}
    events = [
        *_metadata_events(observed, processes),
        *_fault_events(observed),
        *_view_slices(observed, processes),
        *_outage_slices(observed, processes),
        *_notable_events(observed, processes),
        *_block_events(observed, processes),
        *_cpu_task_slices(observed, processes),
        *_message_slices(observed, processes),
    ]
    document = {
        "displayTimeUnit": "ms",
        "otherData": {
            "scenario": summary.scenario,
            "seed": str(summary.seed),
            "digest": summary.digest,
            "chainsim": summary.version,
            "messages": observed.messages.thinning,
        },
        "traceEvents": events,
    }
    return sanitise_json(msgspec.json.encode(document).decode()) + "\n"


def _metadata_events(observed: Observed, processes: dict[str, int]) -> Iterator[Event]:
    roles = {node.id: node.role for node in observed.summary.nodes}
    for node, pid in {"": FAULTS, **processes}.items():
        name = f"{node} ({roles[node]})" if node in roles else node or "faults"
        yield _metadata_event(pid, 0, "process_name", name)
        yield _metadata_event(pid, 0, "process_sort_index", pid)
        if node:
            for tid, track in TRACKS.items():
                yield _metadata_event(pid, tid, "thread_name", track)
                yield _metadata_event(pid, tid, "thread_sort_index", tid)


def _metadata_event(pid: int, tid: int, what: str, value: str | int) -> Event:
    """Builds a metadata event, which gives a process or a thread its name or position."""
    argument = "sort_index" if what.endswith("sort_index") else "name"
    return {"ph": "M", "pid": pid, "tid": tid, "name": what, "args": {argument: value}}


def _event(phase: str, pid: int, tid: int, at_us: int, **fields: Any) -> Event:
    """Builds an event. The format's phases are X (slice), i (instant), C (counter), and b and e
    (begin and end of an asynchronous event)."""
    return {"ph": phase, "pid": pid, "tid": tid, "ts": at_us, **fields}


def _slice(pid: int, tid: int, at_us: int, lasts_us: int, name: str, **arguments: Any) -> Event:
    lasts_us = max(lasts_us, 1)
    return _event("X", pid, tid, at_us, dur=lasts_us, cat=TRACKS[tid], name=name, args=arguments)


def _fault_events(observed: Observed) -> Iterator[Event]:
    for number, fault in enumerate(observed.summary.effective_faults, start=1):
        until_us = fault.until_us
        end_us = observed.summary.virtual_time_us if until_us is None else until_us
        fields = {"cat": "fault", "id": f"0x{number:x}", "name": fault.label}
        for phase, at_us in (("b", fault.from_us), ("e", max(end_us, fault.from_us + 1))):
            yield _event(phase, FAULTS, 0, at_us, **fields, args={"nodes": fault.nodes})


def _view_slices(observed: Observed, processes: dict[str, int]) -> Iterator[Event]:
    spans = observed.timeline.view_spans(observed.summary.virtual_time_us)
    for node, at_us, end_us, view, active in spans:
        if end_us > at_us:
            name = observed.protocol.say(f"view {view}" if active else f"waits for view {view}")
            yield _slice(processes[node], VIEW, at_us, end_us - at_us, name)


def _outage_slices(observed: Observed, processes: dict[str, int]) -> Iterator[Event]:
    for node, state, from_us, until_us in observed.timeline.outages(
        observed.summary.virtual_time_us
    ):
        if node in processes:
            yield _slice(processes[node], STATE, from_us, until_us - from_us, state)


def _notable_events(observed: Observed, processes: dict[str, int]) -> Iterator[Event]:
    """Yields an instant event for each notable event, such as a view change or a violation."""
    for moment in observed.timeline.moments:
        if moment.node in processes:
            yield _instant(processes[moment.node], moment.at_us, moment.text, moment.kind)
        elif moment.kind == "violation":
            yield _instant(FAULTS, moment.at_us, moment.text, moment.kind)


def _instant(pid: int, at_us: int, name: str, category: str) -> Event:
    tid = PROTOCOL if pid != FAULTS else 0
    return _event("i", pid, tid, at_us, s="t", cat=category, name=name, args={})


def _block_events(observed: Observed, processes: dict[str, int]) -> Iterator[Event]:
    """Yields an instant event and a height counter sample for each executed block."""
    for node, heights in observed.timeline.heights.items():
        pid = processes[node]
        for at_us, height in heights[1:]:
            yield _instant(pid, at_us, f"block {height}", "block")
            yield _event("C", pid, 0, at_us, name="height", args={"height": height})


def _cpu_task_slices(observed: Observed, processes: dict[str, int]) -> Iterator[Event]:
    """Yields a slice for each CPU task, named by the work done in it."""
    by_node: dict[str, list[Any]] = {}
    for record in observed.workload.slices:
        by_node.setdefault(record.node, []).append(record)
    for node, records in by_node.items():
        pid = processes.get(node)
        if pid is None:
            continue
        # The start of the following task; for the last one, a time that is never reached.
        starts = [*(record.at_us for record in records[1:]), 1 << 62]
        for record, next_us in zip(records, starts, strict=True):
            counts = {
                "sign": record.signatures,
                "verify": record.verifications,
                "execute": record.transactions,
            }
            name = ", ".join(f"{kind} {count}" for kind, count in counts.items() if count)
            # A process that crashes during a task may restart before the task would have ended.
            lasts_us = min(record.busy_us, next_us - record.at_us)
            yield _slice(pid, CPU, record.at_us, lasts_us, name, **counts)


def _message_slices(observed: Observed, processes: dict[str, int]) -> Iterator[Event]:
    """Yields a slice for each send or broadcast, followed by the slices of its arrivals."""
    # A ``Flight`` is one message to one receiver. Those of a broadcast share this key.
    bursts: dict[tuple[str, int, int], list[Flight]] = {}
    for flight in observed.messages.flights.values():
        bursts.setdefault((flight.sender, flight.sent_us, flight.content), []).append(flight)
    for number, flights in enumerate(bursts.values(), start=1):
        first = flights[0]
        content = observed.messages.contents[first.content]
        to = [flight.receiver for flight in flights]
        flow = f"0x{number:x}"
        sent = _slice(processes[first.sender], SENDS, first.sent_us, 1, first.type, to=to)
        sent["args"].update(content)
        if any(flight.ended_us > flight.sent_us for flight in flights):
            sent.update(bind_id=flow, flow_out=True)
        yield sent
        for flight in flights:
            yield from _arrival_slices(flight, flow, processes)


def _arrival_slices(flight: Flight, flow: str, processes: dict[str, int]) -> Iterator[Event]:
    """Yields a slice on the receiver's track for a message's arrival or loss, and any duplicate."""
    if flight.ended_us < 0:
        return  # still under way when the run ended
    for at_us in (flight.ended_us, *flight.copies):
        name = f"lost: {flight.type} ({flight.lost})" if flight.lost else flight.type
        end = _slice(processes[flight.receiver], ARRIVALS, at_us, 1, name, sender=flight.sender)
        # A message lost at sending gets no flow, because a flow needs a positive duration.
        if at_us > flight.sent_us:
            end.update(bind_id=flow, flow_in=True)
        yield end
