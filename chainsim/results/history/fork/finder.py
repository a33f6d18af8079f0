"""Describes a fork among honest validators as a ``Fork``, during a run or at its end.

After a fork, the results of a run are measured on a single branch, *the run's chain*. If another
branch gets far enough ahead, or is longer at the end, the run's chain switches to that branch.

A run has a second cause of branches: the fault ``diverge`` makes a validator miscalculate a block,
so that its ledger differs although consensus agreed. ``Divergences`` collects such blocks.
"""

from collections.abc import Callable, Iterator
from string import ascii_uppercase
from typing import Final

from msgspec import UNSET, UnsetType
from msgspec.structs import replace

from chainsim.checks.suite import CheckSuite
from chainsim.results.history.fork.divergences import Divergences
from chainsim.results.history.fork.tree import BlockTree, Hashes, fitting
from chainsim.results.history.validator_logs import Logs
from chainsim.results.values.fork import Branch, Fork, Signers
from chainsim.results.values.summary import MisbehaviourLine
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Installed
from chainsim.trace.unsafe_quorum import unsafe_quorum
from scenarios.derived_facts import ledger_nodes
from scenarios.schema import Scenario


class ForkFinder:
    """Follows the blocks of a run, and builds its ``Fork`` on request."""

    def __init__(
        self,
        scenario: Scenario,
        suite: CheckSuite,
        logs: Logs,
        divergences: Divergences,
        on_switch: Callable[[], None],
    ) -> None:
        """``on_switch`` is called after the run's chain has switched branches. The caller then
        replaces the ledger audit, each ``ChainProperty`` check and the log of settlements, which
        all follow one chain. So this class must not keep references to them."""
        self.tree: Final = BlockTree(suite.cluster.context.honest)
        self.logs: Final = logs
        self._scenario: Final = scenario
        self._suite: Final = suite
        self._divergences: Final = divergences
        self._nodes: Final = [node.id for node in ledger_nodes(scenario)]
        # In a network of OS processes, validators that the scenario doesn't list may have joined.
        self._nodes.extend(sorted(self.tree.honest.difference(self._nodes)))
        suite.cluster.context.roster.on_join.append(self._nodes.append)
        self._on_switch: Final = on_switch
        self._tolerated_lead = 1
        """The number of blocks by which another branch may lead before the chain switches to it."""

    def listen(self, recorder: Recorder) -> None:
        """Subscribes to the trace. The recorder is *sealed* once the measured part of the run is
        over, though the nodes run on for a while. A fork that exists by then is not followed any
        further. If there is none yet, the finder keeps watching for one."""
        self.tree.is_sealed = recorder.sealed
        if self.tree.split_height() is None:
            recorder.subscribe(Executed, self._on_executed)
            recorder.subscribe(Installed, self.tree.on_installed)
            self.logs.listen(recorder)

    def _on_executed(self, record: Executed) -> None:
        tree = self.tree
        tree.on_executed(record)
        is_rival = record.header_hash in tree.followed.rivals
        if is_rival and record.sequence > len(tree.chain) + self._tolerated_lead:
            # The dashboard must not keep showing an abandoned branch. But a switch is costly, as
            # it audits the chain again from genesis. Doubling the margin keeps switches rare if
            # two branches keep overtaking each other.
            self._tolerated_lead *= 2
            self.follow_longest()

    def follow_longest(self) -> None:
        """Makes the run's chain the longest branch, unless the measured run is over."""
        if self.tree.follow_longest():
            self._on_switch()

    def fork(self) -> Fork | None:
        """The fork so far, or None. Calling it doesn't change the run."""
        tree, split = self.tree, self.tree.split_height()  # the first height with two blocks
        if split is not None:
            unsafe = unsafe_quorum([self.logs.epochs.at(split)])
            return replace(self._fork_in(tree, split), unsafe_quorum=unsafe)
        tree = tree.with_diverged_blocks(self._divergences.blocks, self._divergences.tips)
        if (split := tree.split_height()) is None:
            return None
        # A diverged ledger is a fork only for as long as running validators disagree.
        running, chains = self._suite.cluster.connectivity.running, tree.branches(split)
        live_branches = [
            branch
            for branch in self._branches(tree, split, chains)
            if running & set(branch.validators)
        ]
        if len(live_branches) < 2:
            return None
        # The results hold for every branch without a diverged validator, so all those are named.
        fork = self._fork_in(tree, split)
        correct = (
            branch
            for branch in fork.branches
            if self._divergences.tips.keys().isdisjoint(branch.validators)
        )
        measured = tuple(branch.name for branch in correct)
        return replace(
            fork, inquiry="diverged", measured=measured, too_few_signers=self._signer_shortage()
        )

    def _signer_shortage(self) -> Signers | UnsetType:
        """Returns the number of validators that can still sign a correct checkpoint, and the quorum
        that they fall short of; UNSET if they suffice. Diverged validators can't help: no two of
        them sign the same checkpoint, and one that has noticed its error signs none."""
        cluster, divergences = self._suite.cluster, self._divergences
        if cluster.context.protocol.opaque:  # Raft's validators don't compare their states
            return UNSET
        committee = cluster.connectivity.committee
        diverged = {*divergences.tips, *cluster.connectivity.diverged}
        signers = cluster.connectivity.running.intersection(committee.ids) - diverged
        # A validator that is a quorum by itself makes even a wrong checkpoint stable.
        if committee.quorum == 1 or len(signers) >= committee.quorum:
            return UNSET
        return Signers(len(signers), committee.quorum)

    def _fork_in(self, tree: BlockTree, split: int) -> Fork:
        """Builds the ``Fork`` for a tree whose branches first differ at height ``split``."""
        from chainsim.results.history.fork.differences import differences_of

        chains = tree.branches(split)
        branches = tuple(self._branches(tree, split, chains))
        placed = {node for branch in branches for node in branch.validators}
        rivals = {chain[split] for chain in chains if split in chain}
        named = dict(zip(branches, chains, strict=True))
        self._suite.catch_up()  # so that the audit's books have all accounts and series
        assert self._suite.audit is not None
        proofs = self.logs.investigate().findings.proofs if self.logs.are_kept else ()
        has_forensics = self._suite.cluster.context.protocol.forensics is not None
        no_inquiry: Final = "no-logs" if has_forensics else "no-forensics"
        return Fork(
            height=split,
            at_us=sorted(tree.first_seen_us[hash_] for hash_ in rivals)[1],
            branches=branches,
            on_no_branch=tuple(node for node in self._nodes if node in tree.honest - placed),
            not_compared=tuple(node for node in self._nodes if node not in tree.honest | placed),
            measured=_measured_branch(tree, named),
            differences=differences_of(tree, split, named, self._suite.audit.books, self._scenario),
            inquiry="done" if self.logs.are_kept else no_inquiry,
            culprits=tuple(dict.fromkeys(proof.culprit for proof in proofs)),
            proofs=tuple(
                MisbehaviourLine(node=proof.culprit, kind=proof.kind, evidence="")
                for proof in proofs
            ),
        )

    def _branches(self, tree: BlockTree, split: int, chains: list[Hashes]) -> Iterator[Branch]:
        """Yields a ``Branch`` for each of ``chains``, with the validators that are or were on
        it."""
        # ``fitting`` gives the indexes of the chains that don't conflict with a node's own blocks.
        # A node is on a branch only if no other branch fits it.
        now = {id_: fitting(tree.chain_to(tip, split), chains) for id_, tip in tree.tips.items()}
        before = [
            (id_, fitting(tree.chain_to(tip, split), chains)) for id_, tip in tree.former_tips
        ]
        for index, chain in enumerate(chains):
            holders = [node for node in self._nodes if now.get(node) == [index]]
            former_holders = [node for node in self._nodes if (node, [index]) in before]
            height = max(chain)
            # Branches are named A to Z, then AA to ZZ, and so on.
            lap, letter = divmod(index, len(ascii_uppercase))
            yield Branch(
                name=ascii_uppercase[letter] * (lap + 1),
                validators=tuple(holders),
                height=height,
                abandoned_by=tuple(node for node in former_holders if node not in holders),
                behind=tuple(node for node in holders if tree.tips[node].height < height),
            )


def _measured_branch(tree: BlockTree, chains: dict[Branch, Hashes]) -> tuple[str, ...]:
    """The name of the branch on which the run's chain ends; none if it ends before the split."""
    if tree.chain:
        last = tree.chain[-1]
        for branch, hashes in chains.items():
            if hashes.get(last.header.height) == last.header.hash:
                return (branch.name,)
    return ()
