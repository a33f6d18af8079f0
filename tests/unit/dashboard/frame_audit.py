"""Draws a scenario at its turning points, and compares the frames with the messages that were sent.

The frames are read as text. ``make acceptance AREA=dashboard`` does so for all small scenarios.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import takewhile

from chainsim.dashboard.app import App
from chainsim.dashboard.model.scene import Scene, properties
from chainsim.dashboard.panels.lanes import state_label
from chainsim.dashboard.panels.vote_table import version_letters
from chainsim.dashboard.sentences import situation
from chainsim.runs.build import Simulation
from chainsim.trace.records import Agreed, Executed, Sent
from consensus.messages import Proposal, Vote
from consensus.types import Digest, NodeId, Sequence, View
from scenarios.schema import Scenario
from tests.unit.dashboard.support import finish, in_view, live, screen, until

SIZES = ((80, 24), (120, 40), (200, 60))


class Audit:
    """The problems in the frames of one scenario, and how often each comparison was made."""

    def __init__(self, scenario: Scenario) -> None:
        self.problems: list[str] = []
        self.counts = Counter[str]()
        self._sent = defaultdict[tuple[Sequence, View, str, NodeId], set[Digest]](set)
        self._unvoted: set[Sequence] = set()
        digest, moments_us = _turning_points(scenario)
        self._app = App(live(scenario), 1_000)
        run = self._app.run
        in_view(self._app, "consensus")
        self._app.press("v")
        self._listen(run.simulation)
        for at_us in moments_us:
            until(run, at_us)
            self._read_frames()
        result = finish(run)
        self._read_frames()
        if result.digest != digest:
            self.problems.append("drawing changed the digest")
        shown = {check.name for check in properties(run) if not check.unjudged}
        if differing := shown ^ {check.name for check in result.checks if check.judged}:
            self.problems.append(f"the summary counts other checks: {sorted(differing)}")

    def _listen(self, simulation: Simulation) -> None:
        if simulation.context.protocol.shows_votes:
            subscribe = simulation.recorder.subscribe
            subscribe(Sent, self._on_sent, simulation.context.protocol.agreement)
            subscribe(Agreed, lambda record: self._unvoted.add(record.sequence))
            subscribe(Executed, self._on_executed)

    def _on_sent(self, record: Sent) -> None:
        message, simulation = record.message, self._app.run.simulation
        assert isinstance(message, Proposal | Vote)
        if message.sender != record.node:
            committee = simulation.measurement.history.epochs.at(message.sequence)
            if isinstance(message, Proposal) or message.sender not in committee:
                return
            key, verify = committee.public_key(message.sender), simulation.context.verifier.verify
            if not verify(key, message.signing_bytes, message.signature):
                return
        self._sent[message.sequence, message.view, message.TYPE, message.sender].add(message.digest)

    def _on_executed(self, record: Executed) -> None:
        """Each block that votes decided must have their quorum, on every branch."""
        model = self._app.run.model
        views = model.ballots.by_block.get(record.sequence)
        is_voted = record.sequence not in self._unvoted and model.history.is_honest(record.node)
        if views and is_voted and record.block:
            self.counts["decisions"] += 1
            step, ballot = model.ballots.signed_steps[-1], views[record.block.certificate.view]
            # The certificate shows the node's own vote, which may still wait for an fsync.
            if any(vote.sender == record.node for vote in record.block.certificate.votes):
                self._sent[record.sequence, ballot.view, step, record.node].add(record.batch_digest)
            votes = model.ballots.count(ballot, step, record.batch_digest)
            if votes < model.history.epochs.at(record.sequence).quorum:
                self.problems.append(f"block {record.sequence} has only {votes} votes")

    def _read_frames(self) -> None:
        scene = self._app.scene()
        for width, height in SIZES:
            _, *lines, keys = screen(self._app, width, height).splitlines()
            top = list(takewhile(lambda line: not line.startswith("─ "), lines))
            # The table ends where the next panel or column begins.
            title, *below = lines[len(top) :]
            edge = re.search(r"─ ─|$", title)
            assert edge
            below = [line[: edge.start() + 1].rstrip() for line in below]
            table = list(takewhile(lambda line: line and not line.startswith("─ "), below))
            self.counts["frames"] += 1
            for problem in (*self._top(scene, top, keys), *self._table(scene, title, table)):
                self.problems.append(f"{scene.now_us} us, {width}x{height}: {problem}")

    def _top(self, scene: Scene, lines: list[str], keys: str) -> Iterator[str]:
        text = " ".join(" ".join(lines).split())
        if "…" in text:
            yield "a top line is cut off"
        for sentence in (situation.leader(scene), situation.describe_progress(scene)):
            if sentence not in text:
                yield f"missing: {sentence}"
        if bool(scene.fork) != ("FORKED" in text):
            yield "the fork is not told"
        if scene.verdict and "result: " not in keys:
            yield "the result is not told"

    def _table(self, scene: Scene, title: str, lines: list[str]) -> Iterator[str]:
        if any("…" in line for line in lines):
            yield "the table is cut off"
        head, *body = lines
        for node in scene.probe.nodes:
            name = "|".join(map(re.escape, (node.id, scene.info.name(node.id))))
            starts = [n for n, it in enumerate(body) if re.match(rf"...(.*, )?({name})(,|  )", it)]
            if not starts:  # the names of a joined row may end in a count, or be a range
                self.counts["unnamed in a joined row"] += 1
                if not any(re.search(r" \+\d|\w\.\.\w", line) for line in body):
                    yield f"{node.id} has no row"
                continue
            first, *rest = body[starts[0] :]
            more = takewhile(lambda line: line.startswith("    "), rest)
            words = " ".join((first, *more)).split()
            if not set(state_label(scene, node)[0].split()) <= set(words):
                yield f"the state of {node.id} is cut off"
            yield from self._letters(scene, node.id, head, first)
        ballot = scene.ballot
        if ballot and ballot.steps and ", final:" in title:
            self.counts["final blocks"] += 1
            column = head.index(scene.model.ballots.signed_steps[-1])
            if not any(re.match(r"\d+ ✓", line[column:]) for line in body):
                yield "a final block shows no quorum"

    def _letters(self, scene: Scene, node: NodeId, head: str, line: str) -> Iterator[str]:
        ballot = scene.ballot
        if ballot is None or not ballot.steps:
            return
        letters = version_letters(scene, ballot)
        proposal, *votes = scene.info.protocol.agreement
        for heading, step in (("proposal", proposal), *zip(votes, votes, strict=True)):
            cell = line[head.index(heading) :].partition("  ")[0]
            if cell == "mixed":
                self.counts["mixed cells"] += 1
                continue
            self.counts["cells"] += 1
            sent = self._sent[ballot.block.sequence, ballot.view, step, node]
            shown = [] if cell.startswith("got") else re.findall(r"[A-Z]+", cell)
            if cell in ("sent", "voted"):  # the only version has no letter
                shown = [""]
            if shown != sorted(letters.get(digest, "?") for digest in sent):
                yield f"{node} sent {len(sent)} versions of {step}, but its cell is {cell!r}"


def _turning_points(scenario: Scenario) -> tuple[str, list[int]]:
    """Runs a scenario without drawing it. Returns its digest, and the times of its view changes and
    of its first violation."""
    run = live(scenario)
    digest = finish(run).digest
    changes = run.model.view_changes
    moments_us = {change.started_us for change in changes}
    moments_us.update(change.entered_us for change in changes if change.entered_us)
    violations_us = [check.at_us for check in properties(run) if check.breaches]
    moments_us.update(sorted(violations_us)[:1])
    return digest, sorted(at_us for at_us in moments_us if at_us < scenario.duration)
