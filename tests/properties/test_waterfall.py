"""Every bar of the dashboard's waterfall follows from the stored trace of a generated run."""

import gzip
import json
import re
from collections import defaultdict
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.dashboard.app import App
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.panels.waterfall import waterfall
from chainsim.testing.random_scenarios.generator import generate
from chainsim.trace.recorder import Recorder
from consensus.declaring.lookup import declaration_of
from scenarios.schema import Scenario
from tests.cases import sized
from tests.unit.dashboard.support import until

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

Event = dict[str, Any]
Waits = list[tuple[str, int]]
STAGES = {"pre-prepare-accepted": "─", "prepared": "▃", "committed": "▆"}
OUTAGES = ("crash", "partition", "isolate", "pause")
MAX_EVENTS = 150_000


def expected_waits(
    own: list[Event], stages: list[str], start_us: int, now_us: int | None
) -> tuple[Waits, bool]:
    """A validator's waits, and whether it has the block. ``own`` are its records on the block."""
    waits: Waits = []
    seen, left = set(), stages.copy()
    # Within one microsecond, a validator takes its steps in the protocol's order.
    steps = [(event["at_us"], event.get("event", "executed")) for event in own]
    for at_us, name in sorted(
        steps, key=lambda step: (step[0], [*STAGES, "executed"].index(step[1]))
    ):
        stage = "committed" if name == "executed" else name
        if name not in seen and stage in left and at_us >= start_us:
            waits.append((left[0], at_us - start_us))
            left = left[left.index(stage) + 1 :]
        seen.add(name)
    has_block = not left or "executed" in seen
    if not has_block and now_us is not None:
        waits.append((left[0], now_us - start_us))
    return waits, has_block


class Trace:
    """The records of a trace file up to a time, by block."""

    def __init__(self, events: list[Event], now_us: int) -> None:
        self.now_us = now_us
        self.by_block = defaultdict[int, list[Event]](list)
        self.up = set[str]()
        for event in events:
            if event["at_us"] > now_us:
                continue
            if event["record"] == "node" and event["state"] in ("up", "down"):
                (self.up.add if event["state"] == "up" else self.up.discard)(event["node"])
            elif event["record"] == "installed":
                for sequence, records in self.by_block.items():
                    if sequence <= event["sequence"]:
                        records.append(event)
            elif event["record"] in ("executed", "signed") or event.get("event") in STAGES:
                self.by_block[event["sequence"]].append(event)

    def bar(
        self, sequence: int, view: int, node: str, types: tuple[str, ...]
    ) -> tuple[Waits, bool]:
        """``types`` are the protocol's proposal and votes; none if it hides them."""
        records = self.by_block[sequence]
        ends = [event for event in records if event["record"] in ("executed", "installed")]
        in_view = [event for event in records if types and event.get("view") == view]
        steps = [event for event in in_view if event["record"] == "reached"]
        signed = [event for event in in_view if event.get("type") in types]
        begun = steps + [event for event in signed if event["type"] == types[0]]
        if not begun:
            begun = [event for event in records if event in ends or event.get("type") in types]
        own = [event for event in steps + ends if event["node"] == node]
        stages = list(STAGES) if steps or signed else ["committed"]
        start_us = min(event["at_us"] for event in begun)
        return expected_waits(own, stages, start_us, self.now_us if node in self.up else None)


def under_raft(seed: int) -> Scenario:
    """A generated scenario with only the faults that Raft tolerates."""
    scenario = generate(seed, additions=False)
    outages = tuple(fault for fault in scenario.faults if fault.kind in OUTAGES and not fault.when)
    return replace(scenario, consensus=replace(scenario.consensus, protocol="raft"), faults=outages)


def bars_around_faults(scenario: Scenario, path: Path) -> list[tuple[Any, ...]]:
    """Runs a scenario, and returns each bar with its row, at times shortly after faults begin."""
    app = App(LiveRun(scenario, lambda: Recorder("milestones", path)), 1_000)
    run, ballots = app.run, app.run.model.ballots
    starts_us = sorted(fault.begins_us() or 0 for fault in scenario.faults)[:4]
    shown = []
    for at_us in sorted({us + later for us in starts_us for later in (300_000, 2_000_000)}):
        if run.simulation.world.events < MAX_EVENTS:
            until(run, at_us)
        if run.over:
            break
        scene = replace(app.scene(), selected=-1)
        for sequence, view in ballots.places():
            ballot = ballots.by_block[sequence][view]
            bars = scene.bars(ballot)
            rows = waterfall(scene, ballot, 200, 200)[2:]
            for node, row in zip(scene.info.ids, rows, strict=True):
                if node in ballots.committee(sequence):
                    text = "".join(words for words, _ in row)
                    shown.append((run.now_us, sequence, view, node, bars[node], text))
    run.simulation.recorder.close()
    return shown


@pytest.mark.parametrize("number", sized([1], range(50)))
def test_bars_of_a_generated_run_with_faults_match_its_stored_trace(
    number: int, tmp_path: Path
) -> None:
    draw = under_raft if number % 5 == 2 else generate
    path, shown = tmp_path / "trace.jsonl.gz", []
    for scenario in map(draw, range(20 * number, 20 * number + 20)):
        # Some runs have no faults, or no block around their time.
        if scenario.faults and (shown := bars_around_faults(scenario, path)):
            break
    protocol = declaration_of(scenario.consensus.protocol)
    types = () if protocol.opaque else protocol.agreement
    with gzip.open(path) as file:
        events = [json.loads(line) for line in file]
    traces = {now_us: Trace(events, now_us) for now_us in {entry[0] for entry in shown}}
    assert shown
    for now_us, sequence, view, node, bar, text in shown:
        waits, has_block = traces[now_us].bar(sequence, view, node, types)
        place = f"{node}, block {sequence} in view {view}, at {now_us}"
        assert (list(bar.waits), bar.is_done) == (waits, has_block), place
        # The row has the parts in order; only a first part of almost no length may be left out.
        drawn = "".join(dict.fromkeys(re.findall("[─▃▆]", text)))
        parts = "".join(STAGES[stage] for stage, _ in waits)
        assert drawn in (parts, parts[1:]), place
