"""Recomputes the headline figures of a run from its trace and scenario, as a test oracle.

This module uses the standard library only, and prefers brute force to speed. Times are integer
microseconds, and a span includes its start but not its end.

Periods without a quorum follow from the node and fault records. Three facts come from
``summary.json``, because the trace doesn't give them simply: the end of the run, the length of the
service timeline, and its periods in the ``BORROWED`` states. The validator set must be fixed, and
only the faults in ``STOPPING`` and ``CUTTING`` may occur.
"""

from __future__ import annotations

import gzip
import json
import re
import tomllib
from collections import Counter, defaultdict
from dataclasses import dataclass
from fractions import Fraction
from itertools import combinations, pairwise
from math import ceil, floor, inf
from pathlib import Path
from typing import NamedTuple

SECOND, PPM = 1_000_000, 1_000_000
HOUR = 3600 * SECOND
UNITS = {"us": 1, "ms": 1000, "s": SECOND, "m": 60 * SECOND, "h": HOUR, "d": 24 * HOUR}
STOPPING = ("crash", "restart", "pause", "late-start")
CUTTING = ("partition", "isolate", "flapping")
BORROWED = ("changing-leader", "stalled", "saturated")
DOWN = ("no-quorum", "changing-leader", "stalled")
RANKS = {"p50": 50, "p99": 99, "max": 100}
RECORDS = ("offered", "submitted", "final", "refused", "node", "fault")


class Period(NamedTuple):
    state: str
    from_us: int
    until_us: int


@dataclass
class Request:
    """A request that became due. The fields from ``outcome`` on are set by ``_measure``."""

    client: str
    ticket: int
    due_us: int
    number: int | None = None
    sent_us: int | None = None
    final_us: int | None = None
    code: str | None = None
    refused_us: int | None = None
    reason: str | None = None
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

    stopped = _stopped(records, horizon_us)
    no_quorum = _no_quorum(scenario, records, stopped, horizon_us)
    states = _states(no_quorum, borrowed, horizon_us)
    requests = _requests(records)
    for request in requests:
        _measure(request, stopped[request.client], states, end_us)
    periods = [
        Period(state, from_us, min(until_us, length_us))
        for state, from_us, until_us in states
        if from_us < length_us
    ]
    latency, at_least, mean_us = _latency(requests)
    figures = latency | _counts(requests) | _rates(requests, end_us) | _service(periods)
    if periods and periods[-1].state not in ("serving", "saturated"):
        at_least.add("time_down")
    return Recount(requests, periods, no_quorum, figures, at_least, mean_us)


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
    """By pair of validators, the spans in which their link failed in at least one direction."""
    ids = [validator["id"] for validator in scenario["validators"]]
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
        for pair in combinations(ids, 2):
            if _separates(fault, start["nodes"], pair):
                cuts[pair] += spans
    return cuts


def _separates(fault, targets, pair):
    if fault["kind"] != "partition":
        return any(node in targets for node in pair)
    groups = fault["groups"][:1] if fault.get("asymmetric") else fault["groups"]
    return any((pair[0] in group) != (pair[1] in group) for group in groups)


def _no_quorum(scenario, records, stopped, horizon_us):
    """The spans in which no set of validators of quorum size is running and fully connected."""
    ids = [validator["id"] for validator in scenario["validators"]]
    quorum = ceil(Fraction(len(ids) + (len(ids) - 1) // 3 + 1, 2))
    cuts = _cuts(scenario, records, horizon_us)
    changes = [span for spans in (*cuts.values(), *map(stopped.__getitem__, ids)) for span in spans]
    lost = []
    for from_us, until_us in _slices(changes, horizon_us):
        running = [node for node in ids if not _covers(stopped[node], from_us)]
        cut = {pair for pair, spans in cuts.items() if _covers(spans, from_us)}
        groups = combinations(running, quorum)
        if not any(cut.isdisjoint(combinations(group, 2)) for group in groups):
            lost.append(("no-quorum", from_us, until_us))
    return [period[1:] for period in joined(lost)]


def _states(no_quorum, borrowed, horizon_us):
    known = [*(Period("no-quorum", *span) for span in no_quorum), *borrowed]
    return joined(
        (next((it.state for it in known if _covers([it[1:]], from_us)), "serving"), from_us, until)
        for from_us, until in _slices([period[1:] for period in known], horizon_us)
    )


def _service(periods):
    def total(*states):
        return _length(period[1:] for period in periods if period.state in states)

    length_us = _length(period[1:] for period in periods)
    return {
        "time_no_quorum": total("no-quorum"),
        "time_down": total(*DOWN),
        "time_slow": total("saturated"),
        "availability_ppm": total("serving") * PPM // length_us if length_us else PPM,
        "uptime_ppm": (length_us - total(*DOWN)) * PPM // length_us if length_us else PPM,
    }


# Requests


def _requests(records):
    """Follows each request through the trace. A client sends in order of ticket."""
    requests, unsent, sent = [], defaultdict(dict), {}
    for record in records:
        kind, client, at_us = record["record"], record["node"], record["at_us"]
        if kind == "offered":
            requests.append(Request(client, record["ticket"], at_us))
            unsent[client][record["ticket"]] = requests[-1]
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
    return requests


def _measure(request, stopped, states, end_us):
    due_us = request.due_us
    until_us = next(it for it in (request.final_us, request.refused_us, end_us) if it is not None)
    serving = [period[1:] for period in states if period.state == "serving"]
    outages = [period[1:] for period in states if period.state in DOWN]
    down = _within(stopped, due_us, until_us)
    request.wait_us = until_us - due_us
    request.down_us = _length(down)
    request.outage_us = _length(_within(outages, due_us, until_us))
    request.uncounted_us = sum(_length(_within(serving, *span)) for span in down)
    always_down = _covers(stopped, due_us) and request.down_us == request.wait_us
    if request.refused_us is not None:
        request.outcome = "no-result"
    elif request.sent_us is None and always_down and _covers(serving, due_us):
        request.outcome = "never-sent"
    else:
        request.outcome = "open" if request.is_open else "final"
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
        "transactions_open": outcomes["open"] + outcomes["never-sent"],
        "transactions_never_sent": outcomes["never-sent"],
    }


def _rates(requests, end_us):
    due = [request.due_us for request in requests]
    sent = [request.sent_us for request in requests if request.sent_us is not None]
    final = [request.final_us for request in requests if request.final_us is not None]
    pending = [request for request in requests if request.is_open]

    def rate(times, is_unfinished):
        if len(due) < 2:
            return None
        span_us = max(*due, *times, end_us if is_unfinished else 0) - min(due)
        exact = Fraction(max(0, len(times) - 1) * HOUR, span_us or 1)
        return floor(exact + Fraction(1, 2)) if span_us else None

    return {
        "offered_rate": rate(due, False),
        "sent_rate": rate(sent, any(request.sent_us is None for request in pending)),
        "final_rate": rate(final, bool(pending)),
    }
