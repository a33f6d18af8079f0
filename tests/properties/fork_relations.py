"""Relations between a run's ``Fork`` and the facts that the test reads from the trace by itself.

The product walks back from each validator's last header. This module instead keeps each
validator's whole ledger as the trace goes by, and compares the ledgers in pairs.
"""

from collections import Counter
from collections.abc import Iterator
from itertools import combinations

from chainsim.results.figures.run_result import RunResult
from chainsim.results.history.validator_logs import Investigation
from chainsim.results.values.fork import Fork
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import run_timed
from chainsim.runs.follow_ups.needs import NOTHING
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Installed, NodeChanged
from scenarios.schema import Scenario

Ledger = dict[int, bytes]
"""The hash of a validator's block at each height."""

FORK_RELATIONS = (
    "a fork is reported only if blocks conflict",
    "validators whose blocks conflict never share a branch",
    "branches that agree are one",
    "a validator that crashed has its branch",
    "a validator that installed a snapshot has its branch",
    "the culprits are those of forensics",
    "whoever signed both sides is a culprit",
    "no culprit is honest",
)


def conflict(one: Ledger, other: Ledger) -> bool:
    return any(other.get(height, hash_) != hash_ for height, hash_ in one.items())


class Ledgers:
    """The ledger of each node during the measured run, and the signers of its blocks."""

    def __init__(self) -> None:
        self.now: dict[str, Ledger] = {}
        self.ever: list[tuple[str, Ledger]] = []
        """Every ledger that a node has held."""
        self.signers: dict[str, list[tuple[tuple[int, int, int], bytes, set[str]]]] = {}
        """For each node: the (epoch, view, height), digest and voters of its certificates."""
        self.crashed: set[str] = set()
        self.installed: set[str] = set()
        self._ending_in: dict[bytes, Ledger] = {}

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Executed, self._on_executed)
        recorder.subscribe(Installed, self._on_installed)
        recorder.subscribe(NodeChanged, self._on_process)

    def _on_executed(self, record: Executed) -> None:
        before = self.now.get(record.node, {})
        ledger = {height: hash_ for height, hash_ in before.items() if height < record.sequence}
        self._hold(record, ledger | {record.sequence: record.header_hash})
        assert record.block is not None
        proof = record.block.certificate
        place, voters = (proof.epoch, proof.view, proof.sequence), {v.sender for v in proof.votes}
        self.signers.setdefault(record.node, []).append((place, proof.digest, voters))

    def _on_installed(self, record: Installed) -> None:
        if not record.replayed:
            self.installed.add(record.node)
        alone = {record.sequence: record.header_hash}
        self._hold(record, self._ending_in.get(record.header_hash, alone))

    def _on_process(self, record: NodeChanged) -> None:
        if record.state == "down":
            self.crashed.add(record.node)

    def _hold(self, record: Executed | Installed, ledger: Ledger) -> None:
        self.now[record.node] = self._ending_in.setdefault(record.header_hash, ledger)
        self.ever.append((record.node, ledger))


def judge_fork(result: RunResult, ledgers: Ledgers, honest: frozenset[str]) -> dict[str, list[str]]:
    """For each relation, an entry for each case to which it applies: an empty string if it holds
    there, or else the fork."""
    fork = result.fork
    cases: dict[str, list[str]] = {relation: [] for relation in FORK_RELATIONS}
    if fork is not None and fork.at_us > result.virtual_time_us:
        return cases  # it forked while the run settled, which the trace doesn't show
    verdicts = list(_branches(fork, ledgers, honest))
    if fork is not None:
        verdicts += _culprits(fork, result, ledgers, honest)
    for relation, holds in verdicts:
        cases[relation].append("" if holds else str(fork))
    return cases


def _branches(
    fork: Fork | None, ledgers: Ledgers, honest: frozenset[str]
) -> Iterator[tuple[str, bool]]:
    reported, apart, joined, crashed, installed = FORK_RELATIONS[:5]
    blocks = {(max(it), it[max(it)]) for node, it in ledgers.ever if node in honest}
    contested = [height for height, count in Counter(h for h, _ in blocks).items() if count > 1]
    yield reported, (fork and fork.height) == min(contested, default=None)
    if fork is None:
        return
    now = {node: ledgers.now.get(node, {}) for node in honest}
    for branch in fork.branches:
        for one, other in combinations(branch.validators, 2):
            yield apart, not conflict(now[one], now[other])
    for first, second in combinations(fork.branches, 2):
        for one in first.validators:
            yield from ((joined, conflict(now[one], now[other])) for other in second.validators)
    # A validator has a branch unless ledgers that conflict with each other both extend its own.
    placed = {node for branch in fork.branches for node in branch.validators}
    held = {it[max(it)]: it for node, it in ledgers.ever if node in honest}
    for node in honest:
        longer = [it for it in held.values() if not conflict(it, now[node])]
        longest = max(longer, key=max)
        is_undecided = any(conflict(longest, other) for other in longer)
        is_right = (node in fork.on_no_branch) == is_undecided == (node not in placed)
        yield apart, is_right
        if node in ledgers.crashed:
            yield crashed, is_right
        if node in ledgers.installed:
            yield installed, is_right


def _culprits(
    fork: Fork, result: RunResult, ledgers: Ledgers, honest: frozenset[str]
) -> Iterator[tuple[str, bool]]:
    as_forensics, signed_both, never_honest = FORK_RELATIONS[5:]
    if fork.inquiry != "done":
        yield as_forensics, not fork.culprits
        return
    assert result.scenario is not None
    yield as_forensics, fork.culprits == investigate_scenario(result.scenario).findings.culprits
    if fork.culprits:
        yield never_honest, honest.isdisjoint(fork.culprits)
    votes: dict[tuple[tuple[int, int, int], str], set[bytes]] = {}
    for node in honest.intersection(result.epochs[0][1].ids):
        for place, digest, voters in ledgers.signers.get(node, ()):
            for voter in voters:
                votes.setdefault((place, voter), set()).add(digest)
    for (_, voter), digests in votes.items():
        if len(digests) > 1:
            yield signed_both, voter in fork.culprits


def investigate_scenario(scenario: Scenario) -> Investigation:
    """Run ``scenario``, and analyse the logs of its honest validators as ``forensics`` does."""
    simulation = build(scenario, Recorder(), needs=NOTHING)
    archive = simulation.measurement.forks.logs.keep()
    run_timed(simulation, None)
    return archive.investigate()
