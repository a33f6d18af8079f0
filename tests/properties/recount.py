"""Recomputes the headline figures of a run from its trace and scenario, as a test oracle.

This module uses the standard library only, and prefers brute force to speed. Times are integer
microseconds, and a span includes its start but not its end.

Periods without a quorum follow from the node and fault records. Those of changing the leader follow
from the gaps between results in which validators entered a new view; no latency or time-out enters.

Three facts come from ``summary.json``, because the trace doesn't give them simply: the end of the
run, the length of the service timeline, and its periods in the ``BORROWED`` states. Its periods of
changing the leader add only the start within a block interval and the gaps without a new view, and
only if the trace makes them plausible. The probe has no trace, so its periods come from there too.
The validator set must be fixed, and only the faults in
``STOPPING`` and ``CUTTING`` may occur.
"""

import gzip
import json
import re
import tomllib
from collections import Counter, defaultdict
from dataclasses import dataclass
from fractions import Fraction
from itertools import combinations, pairwise, product
from math import ceil, floor, inf
from pathlib import Path
from typing import NamedTuple

SECOND, PPM = 1_000_000, 1_000_000
HOUR = 3600 * SECOND
UNITS = {"us": 1, "ms": 1000, "s": SECOND, "m": 60 * SECOND, "h": HOUR, "d": 24 * HOUR}
STOPPING = ("crash", "restart", "pause", "late-start")
CUTTING = ("partition", "isolate", "flapping")
BORROWED = ("changing-leader", "stalled", "saturated", "no-leader")
DOWN = ("no-quorum", "no-leader", "changing-leader", "stalled")
CALLED = "view-change-started"
RANKS = {"p50": 50, "p99": 99, "max": 100}
RECORDS = ("held", "offered", "submitted", "final", "refused", "node", "fault", "reached")
RECORDS += ("deferred", "awaited", "dropped")


class Period(NamedTuple):
    state: str
    from_us: int
    until_us: int


@dataclass
class Request:
    """A request that became due. The fields from ``outcome`` on are set by ``_measure``."""

    client: str
    ticket: int | None
    """None while it is held for earlier steps."""
    due_us: int
    number: int | None = None
    sent_us: int | None = None
    final_us: int | None = None
    code: str | None = None
    refused_us: int | None = None
    reason: str | None = None
    offered_us: float = inf
    earlier: Request | None = None
    """The step that it was held for."""
    absent: str | None = None
    """The unresponsive client because of which it was deferred."""
    outcome: str = ""
    wait_us: int = 0
    down_us: int = 0
    """The part of the wait in which the client was down, paused or not yet booted."""
    outage_us: int = 0
    """The part of the wait in which the service was in one of the ``DOWN`` states."""
    uncounted_us: int = 0
    finality_us: int | None = None
    """None if the request is left out of finality."""

    @property
    def is_open(self):
        return self.final_us is None and self.refused_us is None


class Recount(NamedTuple):
    """The expected results of a run."""

    requests: list[Request]
    periods: list[Period]
    """The service timeline; adjacent periods have different states."""
    no_quorum: list[tuple[int, int]]
    """The spans without a quorum, including those after the end of the timeline."""
    figures: dict[str, int | None]
    """None for a figure that must be absent."""
    at_least: set[str]
    mean_us: int | None
    new_leaders: list[Period]
    """The periods of changing the leader that follow from the trace alone."""


def recount(folder: Path, *, borrow=True) -> Recount:
    """Computes the expected results of the run in ``folder``.

    Without ``borrow`` the ``BORROWED`` states count as serving, which shows what depends on them.
    """
    scenario = tomllib.loads((folder / "scenario.toml").read_text(encoding="utf-8"))
    summary = json.loads((folder / "summary.json").read_text(encoding="utf-8"))
    with gzip.open(folder / "trace.jsonl.gz", "rt", encoding="utf-8") as file:
        records = [record for record in map(json.loads, file) if record["record"] in RECORDS]
    end_us, service = summary["virtual_time_us"], summary["service"]
    given = [Period(it["state"], it["from_us"], it["until_us"]) for it in service["periods"]]
    length_us = given[-1].until_us if given else 0
    horizon_us = max(end_us, length_us) + 1  # a request can be due at the very end
    borrowed = [period for period in given if borrow and period.state in BORROWED]

    stopped, cuts = _stopped(records, horizon_us), _cuts(scenario, records, horizon_us)
    no_quorum = _no_quorum(scenario, cuts, stopped, horizon_us)
    requests = _requests(records)
    gaps = _gaps(scenario, requests, stopped, cuts, end_us)
    new_leaders = _new_leaders(scenario, records, gaps)
    # Earlier periods win. A stall may have a new view too, but has another cause.
    known = [it for it in borrowed if it.state in ("no-leader", "stalled")] + new_leaders
    known += [it for it in borrowed if _is_plausible(it, records)]
    states = _states(no_quorum, known, horizon_us)
    steady = [it for it in records if it.get("kind") != "flapping"]
    lasting_cuts = _cuts(scenario, steady, horizon_us)
    excused = _only_stopped(scenario, lasting_cuts, stopped, requests, horizon_us)
    for request in requests:
        _measure(request, stopped, excused, states, end_us)
    periods = [
        Period(state, from_us, min(until_us, length_us))
        for state, from_us, until_us in states
        if from_us < length_us
    ]
    latency, at_least, mean_us = _latency(requests)
    hours = _opening_hours(scenario, max(horizon_us, service["resumed_us"] or 0))
    figures = latency | _counts(requests) | _rates(requests, hours, end_us)
    measured, stored = periods, service
    if "combined" in service:  # The trace has only the run, and not its probe.
        stored = service["combined"]
        measured = [Period(*map(it.get, Period._fields)) for it in stored["periods"]]
    figures |= _service(measured, stored, hours)
    if measured and measured[-1].state in DOWN and stored["resumed_us"] is None:
        at_least.add("time_down")
    return Recount(requests, periods, no_quorum, figures, at_least, mean_us, new_leaders)


def microseconds(text):
    terms = re.findall(r"([\d.]+) ?([a-z]+)", text)
    return int(sum(Fraction(number) * UNITS[unit] for number, unit in terms))


def joined(periods):
    """Merges adjacent periods of the same state."""
    merged = []
    for state, from_us, until_us in periods:
        continues = merged and merged[-1].state == state and merged[-1].until_us == from_us
        merged.append(Period(state, merged.pop().from_us if continues else from_us, until_us))
    return merged


def nearest_rank(values, percent):
    return sorted(values)[ceil(Fraction(percent * len(values), 100)) - 1] if values else None


def _covers(spans, at_us):
    return any(from_us <= at_us < until_us for from_us, until_us in spans)


def _within(spans, from_us, until_us):
    clipped = ((max(first, from_us), min(last, until_us)) for first, last in spans)
    return [(first, last) for first, last in clipped if first < last]


def _length(spans):
    return sum(until_us - from_us for from_us, until_us in spans)


def _slices(spans, horizon_us):
    """Cuts the time up to ``horizon_us`` at the start and the end of every span."""
    return pairwise(
        sorted({0, horizon_us, *(at for span in spans for at in span if at < horizon_us)})
    )


# The service timeline


def _stopped(records, horizon_us):
    """By node, the spans in which it was down, paused or not yet booted."""
    spans = defaultdict(lambda: [(0, horizon_us)])
    for record in records:
        if record["record"] == "node":
            own = spans[record["node"]]
            is_stopped = own[-1][1] == horizon_us
            if is_stopped and record["state"] in ("up", "resumed"):
                own[-1] = (own[-1][0], record["at_us"])
            elif not is_stopped and record["state"] in ("down", "paused"):
                own.append((record["at_us"], horizon_us))
    return spans


def _windows(records, horizon_us):
    """(record of the start, time of the end) for each time that a fault was active."""
    active = defaultdict(list)
    for record in records:
        if record["record"] == "fault" and record["active"]:
            active[record["index"]].append(record)
        elif record["record"] == "fault":
            yield active[record["index"]].pop(0), record["at_us"]
    yield from ((record, horizon_us) for left in active.values() for record in left)


def _cuts(scenario, records, horizon_us):
    """By pair of nodes, the spans in which their link failed in at least one direction. A pair is
    two validators in their order, or a client and a validator."""
    ids = [validator["id"] for validator in scenario["validators"]]
    clients = {record["node"] for record in records if record["record"] in ("offered", "held")}
    cuts = defaultdict(list)
    for start, until_us in _windows(records, horizon_us):
        fault = scenario["faults"][start["index"]]
        if fault["kind"] in STOPPING:
            continue
        assert fault["kind"] in CUTTING, f"can't recount a run with the fault {fault['kind']}"
        assert not fault.get("to"), "can't recount faults on single links"
        assert not fault.get("bridge"), "can't recount a partition with a bridge"
        spans = [(start["at_us"], until_us)]
        if fault["kind"] == "flapping":
            down_us, up_us = microseconds(fault["down"]), microseconds(fault["up"])
            starts = range(start["at_us"], until_us, down_us + up_us)
            spans = [(at_us, min(at_us + down_us, until_us)) for at_us in starts]
        for pair in (*combinations(ids, 2), *product(clients, ids)):
            if _separates(fault, start["nodes"], pair):
                cuts[pair] += spans
    return cuts


def _separates(fault, targets, pair):
    if fault["kind"] != "partition":
        return any(node in targets for node in pair)
    groups = fault["groups"][:1] if fault.get("asymmetric") else fault["groups"]
    return any((pair[0] in group) != (pair[1] in group) for group in groups)


def _no_quorum(scenario, cuts, stopped, horizon_us):
    """The spans in which no set of validators of quorum size is running and fully connected."""
    ids = [validator["id"] for validator in scenario["validators"]]
    quorum = ceil(Fraction(len(ids) + (len(ids) - 1) // 3 + 1, 2))
    changes = [span for spans in (*cuts.values(), *map(stopped.__getitem__, ids)) for span in spans]
    lost = []
    for from_us, until_us in _slices(changes, horizon_us):
        running = [node for node in ids if not _covers(stopped[node], from_us)]
        cut = {pair for pair, spans in cuts.items() if _covers(spans, from_us)}
        groups = combinations(running, quorum)
        if not any(cut.isdisjoint(combinations(group, 2)) for group in groups):
            lost.append(("no-quorum", from_us, until_us))
    return [period[1:] for period in joined(lost)]


def _gaps(scenario, requests, stopped, cuts, end_us):
    """The spans without a result in which a running client waited for one, and had links to all
    validators but f."""
    ids = [validator["id"] for validator in scenario["validators"]]
    waits = defaultdict(list)
    for it in requests:
        if it.sent_us is not None:
            waits[it.client].append((it.sent_us, it.final_us or it.refused_us or end_us))

    def is_waiting(client, at_us):
        if _covers(stopped[client], at_us) or not _covers(waits[client], at_us):
            return False
        return 3 * sum(_covers(cuts.get((client, node), ()), at_us) for node in ids) < len(ids)

    results = {request.final_us for request in requests}
    changes = [it for spans in (waits, stopped, cuts) for own in spans.values() for it in own]
    gaps = []
    for from_us, until_us in _slices(changes, end_us):
        if any(is_waiting(client, from_us) for client in waits):
            continues = gaps and gaps[-1][1] == from_us and from_us not in results
            gaps.append((gaps.pop()[0] if continues else from_us, until_us))
    return gaps


def _new_leaders(scenario, records, gaps):
    """A gap is a change of leader if a view was first entered in it, later than a block interval
    after its start. It counts from the end of that interval, when a block was certainly due."""
    has_rounds = scenario["consensus"]["protocol"] != "pbft"
    entered = {}
    for record in records:
        if record.get("event") == "new-view-entered":
            entered.setdefault((has_rounds and record["sequence"], record["view"]), record["at_us"])
    interval_us = microseconds(scenario["consensus"]["block_interval"])
    return [
        Period("changing-leader", from_us + interval_us, until_us)
        for from_us, until_us in gaps
        if any(from_us + interval_us < at_us <= until_us for at_us in entered.values())
    ]


def _is_plausible(period, records):
    """A change of leader contains no result, and follows a fault or a call for a new view."""
    if period.state != "changing-leader":
        return True
    results = (it["at_us"] for it in records if it["record"] == "final")
    causes = (it for it in records if it["record"] == "fault" or it.get("event") == CALLED)
    return not any(period.from_us < at_us < period.until_us for at_us in results) and any(
        it["at_us"] <= period.until_us for it in causes
    )


def _states(no_quorum, others, horizon_us):
    known = [*(Period("no-quorum", *span) for span in no_quorum), *others]
    return joined(
        (next((it.state for it in known if _covers([it[1:]], from_us)), "serving"), from_us, until)
        for from_us, until in _slices([period[1:] for period in known], horizon_us)
    )


def _opening_hours(scenario, horizon_us):
    """The spans in which the market is open. Days follow each other from the start of a ``days`` or
    ``market`` workload, or from 0."""
    calendar = scenario["calendar"]
    if "hours" not in calendar:
        return [(0, horizon_us)]
    day_us = microseconds(calendar["day"])
    starts = (it["start"] for it in scenario["workload"] if it["kind"] in ("days", "market"))
    times = re.findall(r"(\d+):(\d+)", calendar["hours"])
    opens_us, closes_us = ((60 * int(h) + int(m)) * day_us // (24 * 60) for h, m in times)
    midnights = range(microseconds(next(starts, "0s")), horizon_us, day_us)
    return [(midnight + opens_us, midnight + closes_us) for midnight in midnights]


def _service(periods, stored, hours):
    """The figures of ``periods``, with the recurring outages of the service as it is ``stored``."""

    def total(*states, spans=hours):
        return sum(_length(_within(spans, *it[1:])) for it in periods if it.state in states)

    recurring_us = 0
    for it in stored.get("recurring", ()):
        spans = _within(hours, it["period"]["from_us"], it["period"]["until_us"])
        recurring_us += total("serving", spans=spans) * it["outage_us"] // it["every_us"]
    length_us, down_us = total("serving", "saturated", *DOWN), total(*DOWN) + recurring_us
    serving_us = total("serving") - recurring_us
    return {
        "time_no_quorum": total("no-quorum"),
        "time_down": down_us,
        "time_slow": total("saturated"),
        "availability_ppm": serving_us * PPM // length_us if length_us else None,
        "uptime_ppm": (length_us - down_us) * PPM // length_us if length_us else None,
    }


# Requests


def _requests(records):
    """Follows each request through the trace. A client sends in order of ticket."""
    requests, unsent, sent, held = [], defaultdict(dict), {}, {}
    origins, absent = [], {}
    for record in records:
        kind, client, at_us = record["record"], record["node"], record["at_us"]
        if kind == "held":
            held[record["step"]] = Request(client, None, at_us)
            origins.append((held[record["step"]], record))
        elif kind in ("deferred", "awaited"):
            absent[record["step"]] = client
        elif kind == "dropped":
            held.pop(record.get("step"), None)
        elif kind == "offered":
            held.pop(record.get("step"), None)
            requests.append(Request(client, record["ticket"], record.get("planned_us", at_us)))
            unsent[client][record["ticket"]] = requests[-1]
            requests[-1].offered_us = at_us
            origins.append((requests[-1], record))
        elif kind == "submitted":
            request = unsent[client].pop(min(unsent[client]))
            request.number, request.sent_us = record["number"], at_us
            sent[client, request.number] = request
        elif kind == "final":
            request = sent.pop((client, record["number"]))
            request.final_us, request.code = at_us, record["code"]
        elif kind == "refused":
            number, ticket = record["number"], record["ticket"]
            request = sent.pop((client, number)) if number else unsent[client].pop(ticket)
            request.refused_us, request.reason = at_us, record["reason"]
    steps = {record["step"]: request for request, record in origins if "step" in record}
    for request, record in origins:
        request.earlier = steps.get(record.get("waited_for"))
        request.absent = absent.get(record.get("step"))
    return [*requests, *held.values()]


def _needed_machines(request, stops, end_us):
    """The disjoint spans in which a request waited for a stopped client, its own or another."""
    spans, from_us, until_us, seen = [], 0, end_us, []
    while request and from_us < until_us and not any(it is request for it in seen):
        seen.append(request)
        from_us = max(from_us, request.due_us)
        until_us = min(until_us, request.final_us or request.refused_us or end_us)
        spans += _within(stops[request.client], from_us, until_us)
        until_us = min(until_us, request.offered_us)
        spans += _within(stops.get(request.absent, ()), from_us, until_us)
        request = request.earlier
    return [it for it in _slices(spans, end_us) if _covers(spans, it[0])]


def _only_stopped(scenario, cuts, stopped, requests, horizon_us):
    """By client, the spans in which it was stopped, but had links to f+1 validators of a quorum."""
    ids = [validator["id"] for validator in scenario["validators"]]
    f = (len(ids) - 1) // 3
    quorum = ceil(Fraction(len(ids) + f + 1, 2))
    clients = {node for it in requests for node in (it.client, it.absent) if node}
    changes = [span for spans in (*cuts.values(), *stopped.values()) for span in spans]
    found = defaultdict(list)
    for from_us, until_us in _slices(changes, horizon_us):
        cut = {pair for pair, spans in cuts.items() if _covers(spans, from_us)}
        groups = combinations((it for it in ids if not _covers(stopped[it], from_us)), quorum)
        working = {node for it in groups if cut.isdisjoint(combinations(it, 2)) for node in it}
        for client in clients:
            is_cut_off = working and sum((client, node) not in cut for node in working) <= f
            if _covers(stopped[client], from_us) and not is_cut_off:
                found[client].append((from_us, until_us))
    return found


def _measure(request, stops, excused, states, end_us):
    due_us, stopped = request.due_us, stops[request.client]
    needed = _needed_machines(request, excused, end_us)
    until_us = next(it for it in (request.final_us, request.refused_us, end_us) if it is not None)
    serving = [period[1:] for period in states if period.state == "serving"]
    outages = [period[1:] for period in states if period.state in DOWN]
    down = _within(stopped, due_us, until_us)
    request.wait_us = until_us - due_us
    request.down_us = _length(down)
    request.outage_us = _length(_within(outages, due_us, until_us))
    request.uncounted_us = sum(_length(_within(serving, *span)) for span in needed)
    own = excused[request.client]
    always_down = (
        _covers(own, due_us) and _length(_within(own, due_us, until_us)) == request.wait_us
    )
    if request.refused_us is not None:
        request.outcome = "no-result"
    elif request.sent_us is None and always_down and _covers(serving, due_us):
        request.outcome = "never-sent"
    elif not request.ticket and 0 < _length(needed) == request.wait_us and _covers(serving, due_us):
        request.outcome = "held"
    else:
        request.outcome = "open" if request.ticket else "held"
        request.outcome = request.outcome if request.is_open else "final"
        request.finality_us = request.wait_us - request.uncounted_us


def _latency(requests):
    """(figures, the names of those that are lower bounds, mean finality)."""
    counted = [request for request in requests if request.finality_us is not None]
    values = [request.finality_us for request in counted]
    worst = [inf if request.is_open else request.finality_us for request in counted]
    figures = {"longest_wait": max((request.wait_us for request in requests), default=None)}
    at_least = {"longest_wait"} if any(request.is_open for request in requests) else set()
    for name, percent in RANKS.items():
        figures[f"finality_{name}"] = nearest_rank(values, percent)
        if nearest_rank(values, percent) != nearest_rank(worst, percent):
            at_least.add(f"finality_{name}")
    return figures, at_least, sum(values) // len(values) if values and inf not in worst else None


def _counts(requests):
    outcomes = Counter(request.outcome for request in requests)
    return {
        "transactions_offered": len(requests),
        "transactions_submitted": sum(request.sent_us is not None for request in requests),
        "transactions_final": outcomes["final"],
        "transactions_open": outcomes["open"] + outcomes["never-sent"] + outcomes["held"],
        "transactions_never_sent": outcomes["never-sent"],
    }


def _rates(requests, hours, end_us):
    requests = [request for request in requests if _covers(hours, request.due_us)]
    due = [request.due_us for request in requests]
    sent = [request.sent_us for request in requests if request.sent_us is not None]
    final = [request.final_us for request in requests if request.final_us is not None]
    pending = [request for request in requests if request.is_open]

    def rate(times, is_unfinished):
        if len(due) < 2:
            return None
        span_us = _length(_within(hours, min(due), max(*due, *times, end_us * is_unfinished)))
        exact = Fraction(
            max(0, sum(_covers(hours, at_us) for at_us in times) - 1) * HOUR, span_us or 1
        )
        return floor(exact + Fraction(1, 2)) if span_us else None

    return {
        "offered_rate": rate(due, False),
        "sent_rate": rate(sent, any(request.sent_us is None for request in pending)),
        "final_rate": rate(final, bool(pending)),
    }
