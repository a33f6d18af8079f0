"""Generates runs that lose voters, and compares what the outputs say of them with each other and
with the blocks. ``python -m tests.properties.voter_relations FIRST END`` tries further seeds."""

import re
import sys
from collections import Counter
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory

from chainsim.dashboard.app import App
from chainsim.dashboard.model.vitals import Quorum, quorum_of
from chainsim.report.replay.observed import Observed, observe
from chainsim.report.wording.outcome.recovery import interruptions
from chainsim.report.wording.summary.validator_rows import outage_rows
from chainsim.results.storage import run_folder
from chainsim.trace.inability import Inability
from chainsim.trace.recorder import read_trace
from chainsim.trace.records import Executed
from scenarios.loader import load_text
from scenarios.support.rng import Stream
from tests.unit.dashboard.support import live, until
from tests.unit.report.conftest import recorded

END_US = 6_000_000
NETWORK = """
schema = 6
name = "voters"
calendar.day = "20s"
seed = {seed}
duration = "6s"
ends_with_work = true
validators = {size}
observers = [{observers}]
network.latency = {{ kind = "uniform", low = "2ms", high = "9ms" }}
workload = [{{ kind = "transfers", arrivals = "even", rate = "4/s", stop = "5900ms" }}]
faults = [{faults}]
expect = {{ safety = "ignore" }}

[consensus]
signatures = "fast"
request_timeout = "500ms"
view_change_timeout = "500ms"
{protocol}
"""
PBFT = 'protocol = "pbft"\ncheckpoint_interval = 2'
QBFT = 'protocol = "qbft"\ncheckpoint_interval = 2'
RAFT = 'protocol = "raft"'
GOSSIP = f"{QBFT}\nqbft.gossip = true"
BESU = 'protocol = "besu"'
VIA_V3 = '\n[clients]\nvia = ["v3", "v1"]'
"""Lets requests wait at a backup, which may then give up on the leader by itself."""


def text_of(protocol: str, size: int, *faults: str, seed: int = 1) -> str:
    tables = ", ".join(f"{{ {fault} }}" for fault in faults)
    observers = '{ id = "new" }' if "add-validator" in tables else ""
    return NETWORK.format(
        observers=observers, seed=seed, size=size, faults=tables, protocol=protocol
    )


def generate(seed: int) -> str:
    stream = Stream(seed, "voters")
    protocol = stream.pick((PBFT, PBFT + VIA_V3, QBFT, GOSSIP, GOSSIP, BESU, RAFT))
    size = stream.pick((4, 4, 5, 7))
    ids = [f"v{number}" for number in range(size)]
    faults = [] if protocol == RAFT else _membership(stream, ids)
    for _ in range(stream.pick((2, 3, 4))):
        at_ms, for_ms = stream.pick(range(300, 3_000)), stream.pick(range(800, 2_800))
        fault = impairment(stream, ids, protocol)
        faults.append(f'{fault}, at = "{at_ms}ms", for = "{for_ms}ms"')
    return text_of(protocol, size, *faults, seed=seed)


def _membership(stream: Stream, ids: list[str]) -> list[str]:
    node, at = f'node = "{stream.pick(ids)}"', f'at = "{stream.pick(range(200, 2_000))}ms"'
    addition = [f'kind = "add-validator", node = "new", {at}']
    removal = [f'kind = "remove-validator", {node}, {at}'] if len(ids) > 4 else addition
    repair = [
        f'kind = "diverge", {node}, at = "0s"',
        f'kind = "crash", mode = "amnesia", {node}, at = "2s", for = "200ms"',
        f'kind = "rotate-key", {node}, at = "2300ms"',
    ]
    return stream.pick((addition, removal, repair))


def impairment(stream: Stream, ids: list[str], protocol: str) -> str:
    one = stream.pick(ids)
    others = [node for node in ids if node != one]
    some = sorted({stream.pick(others), stream.pick(others)})
    faults = [f'kind = "{kind}", node = "{one}"' for kind in ("crash", "pause", "isolate", "full")]
    faults += [
        f'kind = "partition", groups = [{some}]',
        f'kind = "partition", groups = {[[node] for node in others]}, bridge = ["{one}"]',
        f'kind = "link", from = "{one}", loss = 1.0',
        f'kind = "link", from = "{one}", to = {some}, loss = 1.0',
        f'kind = "link", from = {some}, to = "{one}", loss = 1.0',
        f'kind = "link", from = {others}, to = "{one}", loss = 1.0',
        f'kind = "mangle", from = "{one}", drop = true',
        f'kind = "mangle", from = "{one}", hold = true',
        f'kind = "flapping", from = "{one}", up = "300ms", down = "400ms"',
    ]
    if protocol != RAFT:
        faults.append(f'kind = "byzantine", behaviour = "silent", node = "{one}"')
    return stream.pick(faults)


def contradictions(text: str, folder: Path, seen: Counter[str]) -> Iterator[str]:
    """Yield each broken relation of a scenario, and count in ``seen`` what was compared."""
    scenario = load_text(text)
    observed = observe(scenario, recorded(folder, scenario))
    summary, app = observed.summary, App(live(scenario), 1_000)
    voters, end_us = summary.service.voters, min(END_US, summary.virtual_time_us)
    seen.update({each.why.value for each in voters.exclusions})
    seen.update(
        changed_sets=len(voters.sets) - 1,
        gossip=int(app.run.voting.reach.pattern.gossip),
        alone=len(voters.alone),
    )
    edges_us = {end_us, *(each.from_us for each in voters.sets)}
    for each in (*voters.exclusions, *summary.service.periods, *summary.faults):
        edges_us.update((each.from_us, each.until_us or end_us))
    rows = {row.label: row.text for row in outage_rows(summary, scenario)}
    longest = max(interruptions(summary), key=lambda outage: outage.length_us, default=None)
    halts = list(summary.service.spans("no-quorum"))
    for from_us, until_us in pairwise(sorted(at_us for at_us in edges_us if at_us <= end_us)):
        at_us = (from_us + until_us) // 2
        until(app.run, at_us)
        scene, out = app.scene(), voters.out_at(at_us)
        seen["moments"] += 1
        if Inability.FLAPPING in out.values():
            # The dashboard shows the present phase, and the record the worst one.
            seen["flapping moments"] += 1
            if voters.spare_at(at_us) >= 0 and not out.keys() >= set(scene.margin.missing):
                yield f"at {at_us} us: {quorum_of(scene)!r} is worse than {out}"
            continue
        if scene.margin.halted and not scene.margin.needs_byzantine:
            halts.append((from_us, until_us))
        validators = voters.set_at(at_us)
        size = len(validators.members)
        counts = size - len(out), size, validators.quorum
        # The margin doesn't rely on a validator whose miscalculation is not noticed yet.
        doomed = {node.id for node in scene.probe.nodes if node.diverged}.difference(out)
        absent = voters.absent_at(at_us)
        if doomed.intersection(validators.members):
            if scene.margin.more > max(0, voters.spare_at(at_us)):
                yield f"at {at_us} us: {quorum_of(scene)!r} relies on {doomed}"
        elif scene.margin.missing != tuple(out) or not _agree(
            quorum_of(scene), size - len(absent), validators.quorum
        ):
            yield f"at {at_us} us: {quorum_of(scene)!r}, but the record has {counts} and {out}"
        # The row tells the beginning of the longest outage's lack of a quorum.
        if "no quorum" in rows and from_us == longest.origin.from_us and voters.spare_at(at_us) < 0:
            seen["rows"] += 1
            numbers = "{} of {} could vote, {} needed".format(*counts)
            named = set(re.findall(r"\b(?:v\d|new)\b", rows["no quorum"]))
            if numbers not in rows["no quorum"] or not named <= out.keys():
                yield f"at {at_us} us: {quorum_of(scene)!r}, but {rows['no quorum']!r}"
    seen["halts"] += bool(halts)
    seen["blocks"] += summary.height
    for proposed_us, decided_us in _decisions(observed):
        if proposed_us and decided_us and any(a < proposed_us and decided_us < b for a, b in halts):
            yield f"a block was decided without a quorum, from {proposed_us} to {decided_us} us"
    for node in summary.nodes:
        if node.id in voters.alone and node.active:
            yield f"{node.id} is said to wait alone, but is in a view"


def _decisions(observed: Observed) -> Iterator[tuple[int | None, int | None]]:
    """Yield periods within which a block was both proposed and decided."""
    # A silent validator counts its own unsent vote, and so can execute what no other one can.
    cheats = {node for fault in observed.summary.faults if fault.behaviour for node in fault.nodes}
    for record in read_trace(observed.folder / run_folder.TRACE):
        if isinstance(record, Executed) and record.node not in cheats:
            proposed_us = observed.log.batches[record.batch_digest].proposed_us
            # Empty blocks share a digest, so that proposal may belong to a later block.
            if record.transactions or (proposed_us or 0) <= record.at_us:
                yield proposed_us, record.at_us
    # The trace doesn't show Raft's proposals, but a request's block lies within its wait.
    for row in observed.log.rows.values():
        yield row.sent_us, row.final_us


def _agree(tile: Quorum, voting: int, needed: int) -> bool:
    """Whether the tile has these numbers. Without a quorum, it counts only the largest side."""
    return tile.needed == needed and (tile.spare < 0 or tile.voting == voting)


if __name__ == "__main__":
    totals = Counter[str]()
    for number in range(int(sys.argv[1]), int(sys.argv[2])):
        with TemporaryDirectory() as runs:
            for line in contradictions(generate(number), Path(runs), totals):
                sys.stdout.write(f"seed {number}: {line}\n")
    sys.stdout.write(f"{dict(totals)}\n")
