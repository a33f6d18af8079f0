"""Every cell of the dashboard's lanes and charts follows from the trace of a generated run.

The oracle reads the trace file as JSON, and asks of each cell what happened in it. Some facts are
not in that file: dead links come from their records; leaders, branches and voters from the run.
"""

import gzip
import json
from collections import defaultdict
from collections.abc import Iterator
from fractions import Fraction
from itertools import pairwise
from math import ceil, inf
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.dashboard.app import App
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.marks import LaneState
from chainsim.dashboard.panels.charts import charts
from chainsim.dashboard.panels.lanes import Columns, marks_of
from chainsim.dashboard.panels.rows import Row
from chainsim.dashboard.panels.time_axis import time_axis
from chainsim.testing.random_scenarios.generator import generate
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Hindered
from scenarios.loader import load
from scenarios.schema import Scenario
from tests.cases import sized
from tests.unit.dashboard.support import until

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

Event = dict[str, Any]
RANKS = "·▪━o=█~»?&u/░A!‖x_'"
"""A letter for each ``LaneState``, in ascending order of precedence."""
LETTERS = dict(zip(LaneState, RANKS, strict=True))
STOPS = {"down": "x", "paused": "‖"}
ABSENT = {"alone": "&", "catching-up": "»", "silent": "!", "paused": "‖", "down": ""}
ABSENT |= dict.fromkeys(("flapping", "cut-off", "split", "few-links"), "u")
NOT_IMPAIRING = {
    "crash", "pause", "isolate", "partition", "late-start", "power-loss", "restart", "change-view",
    "diverge", "bit-rot", "revoke-licence", "add-validator", "remove-validator", "rotate-key",
    "fire-timer", "send-message",
}  # fmt: skip
BAND_STYLES = ("fail.word", "fail.fill", "fail.pill", "solid")
MAX_EVENTS = 60_000
COLUMNS = Columns(24, 19, 0, 100)


class Oracle:
    """The periods in which each node deserves each glyph, and the life of each request."""

    def __init__(self, run: LiveRun, events: list[Event]) -> None:
        self._run = run
        self.periods = defaultdict[str, list[tuple[float, float, str]]](list)
        self.requests: list[dict[str, float]] = []
        self._acts(events)
        self._conditions(events)
        self._requests(events)

    def _acts(self, events: list[Event]) -> None:
        protocol, history = self._run.model.info.protocol, self._run.model.history
        proposal, *votes = protocol.agreement if protocol.shows_votes else ("",)
        top, elected, term = 0, "", -1
        voted = set()
        for event in events:
            node, glyph = event["node"], ""
            if event["record"] == "signed":
                glyph = "━" if event["type"] in (proposal, *votes) else ""
                if event["type"] == proposal and protocol.rounds:
                    glyph = "█"
                if event["type"] in votes:
                    voted.add((node, event["sequence"]))
            elif event.get("event") == "view-change-started":
                glyph = "?"
            elif event.get("event") == "leader-elected":
                glyph = "█"
                if event["view"] >= term:
                    elected, term = node, event["view"]
            elif event["record"] in ("executed", "installed") and not event["replayed"]:
                top = max(top, event["sequence"])
                is_late = event["sequence"] < top - 2
                has_voted = (node, event["sequence"]) in voted
                voted.discard((node, event["sequence"]))
                if event["record"] == "installed" or (is_late and not has_voted):
                    glyph = "»"
                elif protocol.opaque:
                    glyph = "█" if node == elected else "▪"
                elif node not in history.epochs.at(event["sequence"]):
                    glyph = "▪"
            if glyph:
                self.periods[node].append((event["at_us"], event["at_us"] + 1, glyph))

    def _conditions(self, events: list[Event]) -> None:
        states: dict[str, str] = {}
        faults: dict[int, Event] = {}
        dead: frozenset[tuple[str, str]] = frozenset()
        height, changes = 0, []
        for event in events:
            if event["record"] == "executed":
                height = max(height, event["sequence"])
            elif event["record"] in ("node", "fault", "links"):
                changes.append((event, self._run.model.history.epochs.at(height + 1)))
        for (event, committee), (after, _) in pairwise([*changes, ({"at_us": inf}, None)]):
            if event["record"] == "node":
                states[event["node"]] = event["state"]
            elif event["record"] == "fault":
                faults[event["index"]] = event
            else:
                dead = event["dead"]
            marks = [(node, STOPS[state]) for node, state in states.items() if state in STOPS]
            for fault in faults.values():
                spares_some = set(committee.ids) - set(fault["nodes"])
                if fault["active"] and fault["kind"] not in NOT_IMPAIRING:
                    glyph = "!" if fault["kind"] == "byzantine" else "~" if spares_some else "="
                    marks += [(node, glyph) for node in fault["nodes"]]
            marks += self._separated(committee.ids, committee.quorum, dead)
            for node, glyph in marks:
                if node in states and event["at_us"] < after["at_us"]:
                    self.periods[node].append((event["at_us"], after["at_us"], glyph))

    def _separated(self, members, quorum, dead) -> Iterator[tuple[str, str]]:
        def peers(node: str) -> set[str]:
            return {other for other in members if dead.isdisjoint({(node, other), (other, node)})}

        sides = []
        for node in members:
            side = {node}
            for _ in members:
                side = side.union(*map(peers, side))
            if len(side) > 1 and side not in sides:
                sides.append(side)
        for side in sides:
            if len(sides) > 1 and len(side) < quorum:
                yield from ((node, "/") for node in side)
        for node in self._run.model.info.ids:
            if set(members) != {node} and peers(node) <= {node}:
                yield node, "░"

    def _requests(self, events: list[Event]) -> None:
        unsent = defaultdict[str, dict[int, dict[str, float]]](dict)
        sent = {}
        for event in events:
            client, kind = event["node"], event["record"]
            if kind == "offered":
                request = unsent[client][event["ticket"]] = {"from": event["at_us"], "until": inf}
                if not event.get("is_probe"):
                    self.requests.append(request)
            elif kind == "submitted" and unsent[client]:
                sent[client, event["number"]] = unsent[client].pop(min(unsent[client]))
            elif kind in ("final", "refused"):
                request = unsent[client].pop(event.get("ticket"), None)
                if request := request or sent.get((client, event["number"])):
                    request["until"] = min(request["until"], event["at_us"])
                    request[kind] = event["at_us"]

    def lane(self, node: str, edges_us: list[int]) -> str:
        periods, cells = self.periods[node], ""
        for from_us, until_us in pairwise(edges_us):
            glyphs = [glyph for start, end, glyph in periods if start < until_us and from_us < end]
            cells += max(glyphs, key=RANKS.index, default="·")
        return cells

    def charts(self, edges_us: list[int]) -> tuple[list[int], list[float]]:
        finals, waits_us = [], []
        for from_us, until_us in pairwise(edges_us):
            ended = [one for one in self.requests if from_us <= one.get("final", -1) < until_us]
            waiting = [one for one in self.requests if one["from"] < until_us <= one["until"]]
            ages_us = [one["final"] - one["from"] for one in ended]
            ages_us += [until_us - one["from"] for one in waiting]
            finals.append(len(ended))
            waits_us.append(max(ages_us, default=0))
        return finals, waits_us

    def offers(self, edges_us: list[int]) -> list[int]:
        """The number of requests that arrived in each cell."""
        return [
            sum(from_us <= one["from"] < until_us for one in self.requests)
            for from_us, until_us in pairwise(edges_us)
        ]


def assert_bars(lines: list[Row], values: list[Any], outages: list[bool], least: int = 1) -> None:
    rows = ["".join(text for text, _ in line)[-len(values) :] for line in lines]
    styles = [style for text, style in lines[-1] for _ in text][-len(values) :]
    for column, (value, is_outage) in enumerate(zip(values, outages, strict=True)):
        *upper, lowest = (row[column] for row in rows)
        eighths = ceil(Fraction(value * 8 * len(rows), max(least, *values)))
        # An outage's band leaves out the cells at its ends that have results.
        assert value or not is_outage or styles[column] in BAND_STYLES
        assert is_outage or " ▁▂▃▄▅▆▇█".index(lowest) == min(8, eighths)
        assert sum(map(" ▁▂▃▄▅▆▇█".index, upper)) == max(0, eighths - 8)


@pytest.mark.parametrize("number", sized([1], range(50)))
def test_cells_of_a_generated_run_with_faults_match_its_trace(number: int, tmp_path: Path) -> None:
    scenarios = map(generate, range(100 * number, 100 * number + 100))
    assert_cells(next(scenario for scenario in scenarios if scenario.faults), tmp_path)


@pytest.mark.parametrize(
    ("name", "protocol"),
    [("primary-crash", "raft"), ("partition-heal", "qbft"), ("fork-bond", "pbft")],
)
def test_cells_of_an_election_a_split_and_a_fork_match_the_trace(
    name: str, protocol: str, tmp_path: Path
) -> None:
    settings = [f"consensus.protocol={protocol}", "consensus.signatures=fast"]
    assert_cells(load(name, settings), tmp_path)


def assert_cells(scenario: Scenario, tmp_path: Path) -> None:
    """Plays a run until shortly after its last fault begins, and compares three zooms."""
    path, links = tmp_path / "trace.jsonl.gz", list[Hindered]()

    def recorder() -> Recorder:
        made = Recorder("milestones", path)
        made.subscribe(Hindered, links.append)
        return made

    app = App(LiveRun(scenario, recorder), 1_000)
    run = app.run
    end_us = max(fault.begins_us() or 0 for fault in scenario.faults) + 5_000_000
    while run.now_us < end_us and run.simulation.world.events < MAX_EVENTS and not run.over:
        until(run, run.now_us + 250_000)
    frames = []
    for zoom_us in (None, 3_000_000, 50_000):
        scene = replace(app.scene(), zoom_us=zoom_us)
        axis = time_axis(scene, COLUMNS.lane)
        lanes = {
            node: "".join(LETTERS[mark.state] for mark in marks_of(scene, node, axis))
            for node in scene.info.ids
        }
        frames.append((axis.edges_us, lanes, charts(scene, axis, COLUMNS, 10)))
    result = run.leave()
    run.simulation.recorder.close()
    with gzip.open(path) as file:
        events = [json.loads(line) for line in file]
    events += [{"record": "links", "at_us": r.at_us, "node": "", "dead": r.dead()} for r in links]
    events.sort(key=lambda event: event["at_us"])

    oracle = Oracle(run, events)
    history = run.model.history
    if not history.protocol.rounds:
        ends_us = [*(lead.at_us for lead in history.leads[1:]), inf]
        for lead, until_us in zip(history.leads, ends_us, strict=True):
            oracle.periods[lead.node].append((lead.at_us, until_us, "█"))
    for line in (line for line in history.faults if line.kind == "diverge"):
        for node in scene.probe.nodes:
            if node.diverged and node.id in line.nodes:
                oracle.periods[node.id].append((line.from_us, inf, "~"))
    voters = scene.voters
    for absence in voters.absences:
        if glyph := ABSENT.get(absence.why, "_"):
            oracle.periods[absence.node].append((absence.from_us, absence.until_us or inf, glyph))
    for node in scene.info.ids:
        joined_us = next((each.from_us for each in voters.sets if node in each.members), inf)
        oracle.periods[node].append((0, joined_us, "o"))
    for earlier, later in pairwise(voters.sets):
        for node in set(earlier.members) - set(later.members):
            returns = (it for it in voters.sets if it.from_us > later.from_us)
            until_us = next((it.from_us for it in returns if node in it.members), inf)
            oracle.periods[node].append((later.from_us, until_us, "'"))
    for branch in result.fork.branches if result.fork else ():
        for node in branch.validators:
            own = (one for one in events if one["node"] == node and "header_hash" in one)
            since_us = next(one["at_us"] for one in own if one["sequence"] >= result.fork.height)
            oracle.periods[node].append((since_us, inf, "A"))
    ids, outages = scene.info.ids, scene.service.outages()
    for edges_us, lanes, texts in frames:
        expected = {node: oracle.lane(node, edges_us) for node in ids}
        assert lanes == expected
        finals, waits_us = oracle.charts(edges_us)
        is_out = [
            any(
                outage.from_us < until_us and (from_us < outage.until_us or not outage.is_over)
                for outage in outages
            )
            for from_us, until_us in pairwise(edges_us)
        ]
        offers, no_outage = oracle.offers(edges_us), [False] * len(is_out)
        top = max(1, *offers, *finals)  # The two rates share their scale.
        assert_bars(texts[:3], offers, no_outage, top)
        assert_bars(texts[3:6], finals, is_out, top)
        assert_bars(texts[-2:], waits_us, no_outage, 5_000_000)
