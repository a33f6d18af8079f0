"""Compares the headline figures of generated scenarios, in every output, with ``recount``.

``python -m tests.properties.figures FIRST COUNT`` prints the mismatches of COUNT seeds and what
their scenarios covered. With ``--keep DIR`` it keeps the run folders.
"""

import argparse
import csv
import html
import io
import json
import random  # noqa: TID251 - seeded
import re
import sqlite3
import sys
import tempfile
import tomllib
from collections import Counter
from contextlib import closing, redirect_stderr, redirect_stdout, suppress
from importlib.resources import files
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import chainsim
from chainsim.cli import entry
from chainsim.support.text.quantities import format_ppm_percent, format_rate, seconds
from tests.properties.recount import (
    DOWN,
    RANKS,
    Period,
    joined,
    microseconds,
    nearest_rank,
    recount,
)

SAMPLE = 10
"""The expensive outputs are compared for seeds that are a multiple of this."""
CITIES = ("islamabad", "karachi", "dubai")
DEALERS = ("dealer-a", "dealer-b", "dealer-c", "dealer-d")
PARTS = (
    "held_us",
    "client_down_us",
    "window_us",
    "client_cpu_us",
    "pool_us",
    "consensus_us",
    "reply_us",
)
COLUMNS = ("outcome", "due_us", "sent_us", "final_us", "wait_us", "outage_us", "uncounted_us")
LATENCIES = ("longest_wait", *(f"finality_{rank}" for rank in RANKS))
RELEASED = {
    **{f"finality_us.{rank}": f"finality_{rank}" for rank in RANKS},
    **{f"load.{kind}_per_hour": f"{kind}_rate" for kind in ("offered", "sent", "final")},
    **{f"transactions.{it}": f"transactions_{it}" for it in ("offered", "submitted", "final")},
    "transactions.open": "transactions_open",
    "settlement.market.availability_ppm": "availability_ppm",
}
"""The figure that each released field of summary.json repeats."""
LABELS = {
    "finality_p50": r"finality p50",
    "finality_p99": r"finality p99",
    "offered_rate": r"load offered rate",
    "sent_rate": r"sent rate",
    "final_rate": r"(?<!main )final rate",
    "uptime_ppm": r"service uptime",
    "time_down": r"time down",
}
"""The text before a figure in the terminal summary."""


# Scenarios


def _ms(milliseconds):
    return f"{milliseconds}ms"


class _Draws(random.Random):
    """Draws one scenario. Times are milliseconds, and often coincide with each other."""

    def scenario(self, seed):
        self.ids = [f"v{index}" for index in range(self.choice((4, 4, 4, 5, 6, 7)))]
        self.spare = (len(self.ids) - 1) // 3 + (len(self.ids) == 6)
        self.duration = self.choice((6000, 8000, 12_000, 20_000))
        self.stop = self.choice((self.duration, self.duration // 2, self.duration // 4))
        base = files("scenarios").joinpath("library/explore-money.toml").read_text(encoding="utf-8")
        market = tomllib.loads(base)
        workload = [self.workload() for _ in range(self.choice((1, 1, 1, 2)))]
        if self.random() < 0.06:
            workload = [{"kind": "market", "start": "50ms", "stop": "4850ms", "cycles": 2}]
            genesis, self.clients = market["genesis"], DEALERS
        else:
            genesis, self.clients = self.genesis(market["genesis"]["series"][0]), DEALERS[:3]
        return {
            "schema": 6,
            "name": "figures",
            "seed": seed,
            "duration": _ms(self.duration),
            "validators": len(self.ids),
            "cities": self.sample(CITIES, 3) if self.random() < 0.7 else list(CITIES[:2]),
            "calendar": market["calendar"],
            "consensus": self.consensus(),
            "cpu": {"execute": self.choice(("20us", "20us", "20us", "60ms"))},
            "genesis": genesis,
            "workload": workload,
            "faults": self.faults(),
        }

    def opening_hours(self, workloads):
        hours = {"hours": self.choice(("09:00-15:00", "00:00-12:00", "07:13-24:00"))}
        is_market = workloads[0]["kind"] == "market"
        return hours if is_market else hours | {"day": self.choice(("800ms", "3s", "7s"))}

    def consensus(self):
        protocol = self.choice(("pbft", "qbft", "besu"))
        timeout = self.choice(("600ms", "1s", "2s"))
        return {
            "protocol": protocol,
            "signatures": "fast",
            "block_interval": "500ms" if protocol == "besu" else self.choice(("100ms", "300ms")),
            "block_max_txs": self.choice((3, 20, 200)),
            "request_timeout": timeout,
            "view_change_timeout": timeout,
        }

    def genesis(self, series):
        owners = [*DEALERS[:3], *self.choice(([], [], ["v1"]))]  # v1 also runs a validator
        accounts = [{"id": "mof/cash", "owner": "mof"}]
        for owner in owners:
            accounts += [
                {"id": f"{owner}/cash", "owner": owner, "balance": ["9000000.00 PKR"]},
                {
                    "id": f"{owner}/bonds",
                    "owner": owner,
                    "balance": [f"9000000.00 PKR {series['id']}"],
                },
            ]
        parties = [{"id": it, "role": "dealer", "city": self.choice(CITIES[:2])} for it in owners]
        return {
            "include": "none",
            "parties": [{"id": "mof", "role": "mof"}, *parties],
            "accounts": accounts,
            "series": [series],
            "policies": self.choice(({}, {}, {"request_window": 1}, {"request_window": 3})),
        }

    def workload(self):
        kind = self.choice(("low", "low", "low", "low", "high", "high", "dvp", "dvp", "script"))
        start = self.choice((0, 0, 250, 1000))
        span = {"start": _ms(start), "stop": _ms(self.stop), "arrivals": "even"}
        if kind == "low":
            return {"kind": "transfers", "rate": self.choice(("20/m", "1/s", "2/s", "4/s")), **span}
        if kind == "high":
            span["start"] = _ms(max(start, self.stop - 2500))
            return {"kind": "transfers", "rate": self.choice(("25/s", "50/s")), **span}
        if kind == "dvp":
            trades = {"series": "BOND", "between": list(DEALERS[:3]), "step": "500ms"}
            return {"kind": "dvp", "rate": self.choice(("30/m", "1/s")), **trades, **span}
        times = sorted(self.moment(self.stop) for _ in range(self.choice((1, 2, 2, 8))))
        if self.random() < 0.3:
            times = [times[0]] * len(times)
        return {"kind": "script", "steps": [self.step(at) for at in times]}

    def step(self, at):
        source, target = self.sample(DEALERS[:3], 2)
        amount = self.choice(("1.00 PKR", "1.00 PKR", "99000000.00 PKR"))
        body = {"source": f"{source}/cash", "target": f"{target}/cash", "amount": amount}
        waits = self.random() < 0.4
        return {"at": _ms(at), "from": source, "tx": "TRANSFER", "body": body, "wait": waits}

    def moment(self, before):
        return self.randrange(0, before, self.choice((500, 250, 1)))

    def span(self):
        """(start, end) of a fault; the end is None if it is permanent."""
        where = self.choice(("start", "load", "load", "load", "any", "end"))
        if where == "end":
            return self.duration - 1 - self.moment(3000), self.duration + self.moment(3000)
        at = 0 if where == "start" else self.moment(self.stop if where == "load" else self.duration)
        return at, None if self.random() < 0.15 else at + 250 + self.moment(4000)

    def faults(self):
        """Up to three faults of the network, and client faults placed relative to them."""
        spans = [self.span() for _ in range(self.choice((0, 1, 1, 1, 1, 2, 2, 3)))]
        faults = [self.network_fault(*span) for span in spans]
        for _ in range(self.choice((0, 1, 1, 2))):
            faults.append(self.client_fault(*self.choice(spans or [self.span()])))
        if self.random() < 0.1:  # a lost disk while the clients are busy
            fault = {"kind": "crash", "nodes": list(self.clients), "mode": "amnesia"}
            faults.append(self.timed(fault, self.stop - 990, self.stop - self.moment(990)))
        return faults

    def timed(self, fault, at, until):
        at = min(max(0, at), self.duration - 1)
        if fault["kind"] == "late-start":
            return fault | {"at": _ms(min(max(1, until or at), self.duration - 1))}
        return fault | {"at": _ms(at)} | ({} if until is None else {"for": _ms(max(1, until - at))})

    def network_fault(self, at, until):
        kind = self.choice(
            ("crash", "crash", "pause", "late-start", "isolate", "partition", "flap")
        )
        nodes = self.sample(self.ids, self.choice((1, self.spare, self.spare + 1, self.spare + 1)))
        if kind == "partition":
            groups = [nodes, *self.choice(([], [[it for it in self.ids if it not in nodes][:1]]))]
            fault = {"kind": kind, "groups": groups, "asymmetric": self.random() < 0.2}
        elif kind == "flap":
            down, up = (_ms(self.choice((150, 400, 1500))) for _ in range(2))
            fault = {"kind": "flapping", "from": nodes, "down": down, "up": up}
        elif self.random() < 0.4:
            targets = ["city:islamabad", "city:karachi", *["primary"] * (kind != "late-start")]
            fault = {"kind": kind, "node": self.choice(targets)}
        else:
            fault = {"kind": kind, "nodes": nodes}
        return self.timed(fault, at, until)

    def client_fault(self, at, until):
        end, gap = until or self.duration, 1 + self.moment(1500)
        third = (end - at) // 3
        placements = {
            "same": (at, until),
            "before": (at - 2 * gap, at - gap),
            "into": (at - gap, at + third),
            "during": (at + third, end - third),
            "out of": (at + third, end + gap),
            "after": (end + gap, end + 2 * gap),
            "across": (at - gap, end + gap),
            "for ever, from before": (at - gap, None),
            "for ever, from within": (at + third, None),
        }
        kind = self.choice(("crash", "crash", "crash", "pause", "pause", "late-start", "isolate"))
        fault = {"kind": kind, "nodes": self.sample(self.clients, self.choice((1, 1, 2, 3)))}
        if kind == "crash" and self.random() < 0.5:
            fault["mode"] = "amnesia"  # pending requests get a ``refused`` record
        return self.timed(fault, *self.choice(list(placements.values())))


def generate(seed):
    """The scenario of a seed, as a dict."""
    draws = _Draws(seed)
    scenario = draws.scenario(seed)
    if seed % 4 == 1:
        scenario["calendar"] |= draws.opening_hours(scenario["workload"])
    if seed % 3 == 2 and seed > 2:  # such links could explain gaps as long as a change of leader
        scenario["network"] = {"latency": {"kind": "constant", "value": "70ms"}, "loss": "1%"}
    return scenario


# Comparisons. Each yields one line for each mismatch, which begins with its subject and a colon.


def _differs(subject, got, wanted):
    if got != wanted:
        yield f"{subject}: got {got}, expected {wanted}"


def _field(value, path):
    """The value at a dotted path in JSON data; None if there is none."""
    for key in path.split("."):
        value = value[int(key)] if isinstance(value, list) else (value or {}).get(key)
    return value


def _released_fields(summary, expected):
    requests = expected.requests
    finals = [request for request in requests if request.outcome == "final"]
    wanted = {path: expected.figures[name] for path, name in RELEASED.items()}
    wanted["finality_us.mean"] = expected.mean_us
    wanted["transactions.by_code"] = dict(Counter(request.code for request in finals))
    wanted["transactions.without_result"] = dict(Counter(it.reason for it in requests if it.reason))
    for rank in ("p50", "p99"):
        value = nearest_rank([it.wait_us for it in requests if not it.reason], RANKS[rank])
        wanted[f"settlement.market.submit_to_final_{rank}_us"] = value
    for path, value in wanted.items():
        yield from _differs(path, _field(summary, path), value)
    bounds = sorted(rank for rank in RANKS if f"finality_{rank}" in expected.at_least)
    yield from _differs("finality_over", sorted(summary["finality_over"]), bounds)


def _figures(summary, expected):
    if "figures" not in summary:
        yield "figures: not in summary.json"
        return
    figures = summary["figures"]
    for name, value in expected.figures.items():
        if name in figures or not name.startswith("transactions_") or name.endswith("never_sent"):
            yield from _differs(f"figures.{name}", figures.get(name), value)
    marked = [name for name in summary["at_least"] if name in (*LATENCIES, "time_down")]
    yield from _differs("at_least", sorted(marked), sorted(expected.at_least))


def _timeline(summary, expected, scenario):
    periods = [Period(*map(it.get, Period._fields)) for it in summary["service"]["periods"]]
    yield from _differs("service.periods", joined(periods), expected.periods)
    edges = [0, *(period.until_us for period in periods)]
    if [period[1:] for period in periods] != list(pairwise(edges)) or edges != sorted(set(edges)):
        yield f"service.periods: gaps, overlaps or empty periods in {periods}"
    length_us, duration_us = edges[-1], microseconds(scenario["duration"])
    stops = [it["stop"] for it in scenario["workload"] if it["kind"] in ("transfers", "dvp")]
    needed = [*map(microseconds, stops), *(until_us for _, until_us in expected.no_quorum)]
    least_us = min(max([summary["virtual_time_us"], *needed]), duration_us)
    if not least_us <= length_us <= duration_us:
        yield f"timeline length: got {length_us}, expected {least_us} to {duration_us}"
    figures = summary.get("figures", {})
    if {"time_down", "time_slow"} <= figures.keys() and "hours" not in scenario["calendar"]:
        serving_us = length_us - figures["time_down"] - figures["time_slow"]
        share_ppm = serving_us * 1_000_000 // length_us
        yield from _differs("neither down nor slow", figures["availability_ppm"], share_ppm)


def _relations(summary, expected):
    offered, final = (_field(summary, f"load.{it}_per_hour") for it in ("offered", "final"))
    if expected.figures["offered_rate"] is not None and (final or 0) > (offered or 0):
        yield f"final rate above offered rate: {final} > {offered}"
    counts = summary["transactions"]
    total = counts["final"] + counts["open"] + sum(counts["without_result"].values())
    yield from _differs("final + open + without result", total, counts["offered"])
    for request in expected.requests:
        for from_us, until_us in expected.no_quorum:
            if request.final_us and from_us <= request.due_us and request.final_us < until_us:
                yield f"final without a quorum: {request} in {from_us}..{until_us}"


def _tables(folder):
    """The rows of the tables ``requests`` and ``service`` of chain.sqlite, if it has them."""
    with closing(sqlite3.connect(folder / "chain.sqlite")) as database:
        database.row_factory = sqlite3.Row
        names = {row["name"] for row in database.execute("select name from sqlite_master")}
        return {
            name: [dict(row) for row in database.execute(f"select * from {name}")]
            for name in ("requests", "service")
            if name in names
        }


def _request_rows(rows, expected):
    def key(client, ticket, due_us):
        return client.removesuffix(".desk"), ticket, None if ticket else due_us

    due = [row for row in rows if row["outcome"] != "not-due"]
    found = {key(row["client"], row["ticket"], row["due_us"]): row for row in due}
    yield from _differs("requests, rows of due requests", len(due), len(expected.requests))
    for row in rows:
        if row["outcome"] == "not-due" and (row["due_us"], row["wait_us"]) != (None, None):
            yield f"requests, times of a request that was not due: {row}"
    for request in expected.requests:
        row = found.get(key(request.client, request.ticket, request.due_us))
        if row is None:
            yield f"requests, missing row: {request}"
            continue
        for line in _request_row(row, request):
            yield f"requests.{line} ({request.client}, ticket {request.ticket})"


def _request_row(row, request):
    if row["outcome"] == "executed" and row["executed_us"] is not None:
        row = {**row, "outcome": "no-result"}  # the recount reads only the clients' records
    for column in (*COLUMNS, "number", "finality_us", *["code"] * (request.outcome == "final")):
        yield from _differs(column, row[column], getattr(request, column))
    parts = [row[part] or 0 for part in PARTS]
    if sum(parts) != row["wait_us"] or min(parts) < 0:
        yield f"parts: {parts} for a wait of {row['wait_us']}"
    if row["client_down_us"] > request.down_us:
        yield f"client_down_us: {parts[1]}, but the client was down for {request.down_us}"
    times = [row[f"{it}_us"] for it in ("planned", "due", "sent", "executed", "final")]
    times = [time for time in times if time is not None]
    if times != sorted(times):
        yield f"order of times: {times}"


def _stored_tables(tables, summary, expected, run):
    yield from _differs("tables of chain.sqlite", sorted(tables), ["requests", "service"])
    if "requests" in tables:
        yield from _request_rows(tables["requests"], expected)
    if "service" in tables:
        periods = summary["service"].get("combined", summary["service"])["periods"]
        wanted = [
            {name: period[name] for name in (*Period._fields, "cause")}
            | {"length_us": period["until_us"] - period["from_us"]}
            for period in periods
        ]
        yield from _same_rows("service table", tables["service"], wanted)
    for name, rows in tables.items():
        yield from _same_rows(f"run.{name}", getattr(run, name).rows(), rows)
    for name in ("figures", "at_least"):
        if name in summary:
            value = json.loads(json.dumps(getattr(run.summary, name)))
            yield from _differs(f"run.summary.{name}", value, summary[name])


def _same_rows(subject, rows, wanted):
    """Compares the columns of ``wanted`` as text, in which a missing value is empty."""

    def text(row, columns):
        return {name: "" if row.get(name) is None else str(row[name]) for name in columns}

    yield from _differs(f"{subject}, rows", len(rows), len(wanted))
    for row, other in zip(rows, wanted, strict=False):
        yield from _differs(subject, text(row, other), text(other, other))


# The expensive outputs


def _command(*arguments):
    """Runs a command in this process, and returns its standard output."""
    out = io.StringIO()
    with redirect_stdout(out), redirect_stderr(io.StringIO()), suppress(SystemExit):
        entry.main([str(argument) for argument in arguments])
    return out.getvalue()


def _shown(name, value):
    """A figure as the summary and the report write it."""
    if name.startswith("transactions_"):
        return f"{value:,}"
    if name.endswith("_ppm"):
        return format_ppm_percent(value)
    return format_rate(value) if name.endswith("_rate") else seconds(value)


def _text(subject, text, name, expected):
    """Compares text such as ``at least 2 s``: only a lower bound has words before its value."""
    shown, is_bound = _shown(name, expected.figures[name]), name in expected.at_least
    match = re.fullmatch(rf"(\D*){re.escape(shown)}", text.strip())
    if not match or (name in LATENCIES and bool(match[1]) != is_bound):
        yield f"{subject}, {name}: got {text!r}, expected {'at least ' * is_bound}{shown}"


def _terminal(folder, scratch, expected):
    text = " ".join(_command("run", folder / "scenario.toml", "--out", scratch, "-v").split())
    for name, label in LABELS.items():
        match = re.search(rf"\b{label} ([^\d·]{{0,10}}[\d.]+ ?(?:us|ms|s|%|/[smh]))", text)
        is_optional = name.endswith("_rate") and expected.figures["offered_rate"] is None
        if expected.figures[name] is not None and (match or not is_optional):
            yield from _text("terminal", match[1] if match else "", name, expected)
    if (wait_us := expected.figures["longest_wait"]) and seconds(wait_us) not in text:
        yield f"terminal, longest_wait: {seconds(wait_us)} is not shown"


def _varied(folder, scenario, expected):
    path, setting = folder / "scenario.toml", "consensus.block_max_txs"
    value = scenario["consensus"]["block_max_txs"]
    text = _command("run", path, "--vary", f"{setting}={value}", "--csv", "--jobs", 1)
    outputs = {
        "run --vary --csv": next(csv.DictReader(io.StringIO(text))),
        "chainsim.vary": chainsim.vary(path, {setting: [value]}).table.rows()[0],
    }
    for subject, row in outputs.items():
        names = {it: RELEASED.get(f"load.{it}", it.removesuffix("_us")) for it in row}
        for column, name in names.items():
            if name in expected.figures:
                got = None if row[column] in ("", None) else int(row[column])
                yield from _differs(f"{subject}, {column}", got, expected.figures[name])
        missing = {"finality_p99", "final_rate", "availability_ppm"} - set(names.values())
        yield from _differs(f"{subject}, missing columns", missing, set())


def _compared(folder, expected):
    rows = json.loads(_command("compare", folder, folder, "--all", "--json"))["rows"]
    seen = set()
    for row in rows:
        name, text = row["name"].replace(" ", "_").removeprefix("market."), row["values"][0]
        if row["section"] in ("figures", "settlement") and expected.figures.get(name) is not None:
            seen.add(name)
            if text != str(expected.figures[name]):
                yield from _text("compare", text, name, expected)
    if expected.figures["finality_p99"] is not None and "finality_p99" not in seen:
        yield "compare, finality_p99: no such row"


def _report(folder, scratch, summary, expected):
    page = scratch / "report.html"
    _command("report", folder, "-o", page)
    pattern = r'<data value="([^"]*)" data-path="([^"]*)">([^<]*)'
    elements = re.findall(pattern, page.read_text(encoding="utf-8") if page.exists() else "")
    if not elements:
        yield "report: no <data> elements"
    for value, path, text in elements:
        name = RELEASED.get(path, path.removeprefix("figures."))
        wanted = expected.figures.get(name, _field(summary, path))
        if value or wanted is not None:
            yield from _differs(f"report, {path}", html.unescape(value), str(wanted))
        if name in expected.figures and wanted is not None and _shown(name, wanted) not in text:
            yield f"report, text of {path}: got {text!r}, expected {_shown(name, wanted)}"


def _exported(folder, scratch, tables):
    _command("export", folder, "--format", "csv", "-o", scratch / "export")
    for name, rows in tables.items():
        path = scratch / "export" / f"{name}.csv"
        text = path.read_text(encoding="utf-8-sig") if path.exists() else ""
        yield from _same_rows(path.name, list(csv.DictReader(io.StringIO(text))), rows)


# One seed, and many


class Outcome(NamedTuple):
    mismatches: list[str]
    covered: list[str]
    """The situations that occurred in the run."""


def _covered(folder, expected, every_output):
    def latencies(result):
        return [(it.outcome, it.finality_us) for it in result.requests]

    requests, states = expected.requests, {period.state for period in expected.periods}
    unborrowed = recount(folder, borrow=False)
    situations = {
        "no-quorum periods": "no-quorum" in states,
        "a derived change of leader": bool(expected.new_leaders),
        "client downtime": any(it.down_us for it in requests),
        "client downtime that counts": any(it.down_us > it.uncounted_us for it in requests),
        "open requests": any(it.outcome == "open" for it in requests),
        "never-sent requests": any(it.outcome == "never-sent" for it in requests),
        "refused requests": any(it.outcome == "no-result" for it in requests),
        "saturation": "saturated" in states,
        "an outage at the start": any(it.state in DOWN for it in expected.periods[:1]),
        "an outage at the end": any(it.state in DOWN for it in expected.periods[-1:]),
        "an absent rate": expected.figures["offered_rate"] is None,
        "figures that depend on states from summary.json": unborrowed.figures != expected.figures,
        "finality that depends on states from summary.json": (
            latencies(unborrowed) != latencies(expected)
        ),
        "every output compared": every_output,
    }
    return [name for name, occurred in situations.items() if occurred]


def compare(seed, *, every_output=None, keep=None):
    """Runs the scenario of a seed and compares its outputs with the recount."""
    every_output = seed % SAMPLE == 0 if every_output is None else every_output
    scenario = generate(seed)
    with tempfile.TemporaryDirectory(prefix="chainsim-figures-") as name:
        scratch = Path(name)
        run = chainsim.run(scenario, out=keep or scratch)
        folder = Path(run.folder)
        summary = json.loads((folder / "summary.json").read_text(encoding="utf-8"))
        expected, tables = recount(folder), _tables(folder)
        mismatches = [
            *_released_fields(summary, expected),
            *_figures(summary, expected),
            *_timeline(summary, expected, scenario),
            *_relations(summary, expected),
            *_stored_tables(tables, summary, expected, run),
        ]
        if every_output:
            mismatches += [
                *_terminal(folder, scratch, expected),
                *_varied(folder, scenario, expected),
                *_compared(folder, expected),
                *_report(folder, scratch, summary, expected),
                *_exported(folder, scratch, tables),
            ]
        first = {}
        for line in mismatches:  # one wrong column would otherwise give a line for each request
            first.setdefault(line.partition(":")[0], line)
        return Outcome(list(first.values()), _covered(folder, expected, every_output))


def survey(seeds, keep=None):
    """Yields (seed, outcome). An exception counts as a mismatch, so that the other seeds run."""
    for seed in seeds:
        try:
            yield seed, compare(seed, keep=keep)
        except Exception as error:
            yield seed, Outcome([f"exception: {error!r}"], [])


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.properties.figures", description=__doc__)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, help="the number of seeds")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the run folders in DIR")
    arguments = parser.parse_args()
    seeds = range(arguments.first, arguments.first + arguments.count)
    covered, subjects, failed = Counter(), Counter(), 0
    for seed, outcome in survey(seeds, arguments.keep):
        for line in outcome.mismatches:
            print(f"seed {seed}: {line}", flush=True)
        covered.update(outcome.covered)
        subjects.update(line.partition(":")[0] for line in outcome.mismatches)
        failed += bool(outcome.mismatches)
    print(f"{failed} of {len(seeds)} scenarios have mismatches")
    for subject, count in subjects.most_common():
        print(f"{count:6}  {subject}")
    print("Scenarios with")
    for situation, count in covered.most_common():
        print(f"{count:6}  {situation}")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
