"""Builds the tree of all blocks that honest nodes executed, to find and describe forks.

Each header names its parent, so a node's last block (its *tip*) implies its whole chain, even if
the node skipped blocks by installing a snapshot. A *branch* is a chain that no other one extends,
and the *split* is the first height with two different blocks.

A run's results are measured on one branch, the *followed* one, whose blocks are in ``chain``. At
first that is the branch whose blocks were executed first. It often dies out, so ``follow_longest``
can switch to the longest one.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final

from chainsim.results.storage.agreed_chain import AgreedChain
from chainsim.trace.branch import FollowedBranch
from chainsim.trace.records import Diverged, Executed, Installed
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block, Header
from nodes.ledger.values.receipts import Posting

Hashes = dict[Sequence, Digest]
"""The known blocks of one chain from the split on, by height."""


class BlockTree:
    """All blocks that honest nodes executed. Those of the followed branch are in ``chain``."""

    def __init__(self, honest: set[NodeId], chain: AgreedChain | None = None) -> None:
        self.honest: Final = honest
        self.chain: Final = AgreedChain() if chain is None else chain
        self.followed: Final = FollowedBranch()
        self.errors: Final[dict[Digest, Posting]] = {}
        """Block hash -> the wrong balance change that the injected fault ``diverge`` put into
        it."""
        self.is_sealed = False
        """Set once measuring has ended; ``chain`` then stays as it is."""
        self.tips: Final[dict[NodeId, Header]] = {}
        self.former_tips: Final[list[tuple[NodeId, Header]]] = []
        """Tips that a node abandoned by a restart or a snapshot; they may end a dead branch."""
        self.first_seen_us: Final[dict[Digest, int]] = {}
        """When each block was first executed or installed, in the order of the trace."""
        self._first_executors: Final[dict[Digest, NodeId]] = {}
        self._other_blocks: Final[dict[Digest, Block]] = {}
        """The executed blocks that are not in ``chain``."""
        self._snapshots: Final[dict[Digest, Header]] = {}
        """The headers that came with a snapshot, and whose blocks no honest node has executed."""

    def on_executed(self, record: Executed) -> None:
        block, hash_ = record.block, record.header_hash
        if block is None or record.node not in self.honest:
            return
        if hash_ not in self.first_seen_us or hash_ in self._snapshots:
            self._snapshots.pop(hash_, None)
            self._first_executors[hash_] = record.node
            if not self.is_sealed and self.followed.take(record):
                self.chain.add(record.sequence, block)
            else:
                self._other_blocks[hash_] = block
        self._set_tip(record, block.header)

    def on_installed(self, record: Installed) -> None:
        if record.header is not None and record.node in self.honest:
            if record.header_hash not in self.first_seen_us:
                self._snapshots[record.header_hash] = record.header
            self.followed.take(record)
            self._set_tip(record, record.header)

    def _set_tip(self, record: Executed | Installed, header: Header) -> None:
        self.first_seen_us.setdefault(record.header_hash, record.at_us)
        tip = self.tips.get(record.node)
        if tip is not None and tip.hash != header.parent:
            self.former_tips.append((record.node, tip))
        self.tips[record.node] = header

    def follow_longest(self) -> bool:
        """Makes ``chain`` the longest branch, and returns whether that changed it."""
        split = self.split_height()
        if split is None or self.is_sealed:
            return False
        longest = self._longest_branch(split)
        if not longest or longest[-1].header == self.chain[-1].header:
            return False
        for block in self.chain.truncate(split):
            hash_ = self.followed.hashes.pop(block.header.height)
            self._other_blocks[hash_] = self.followed.rivals[hash_] = block
        for block in longest:
            height, hash_ = block.header.height, block.header.hash
            del self._other_blocks[hash_], self.followed.rivals[hash_]
            self.followed.hashes[height] = hash_
            self.chain.add(height, block)
        return True

    def _longest_branch(self, split: Sequence) -> list[Block]:
        """The blocks of the longest branch, from ``split`` on. Ties go to the branch that is the
        tip of most nodes, and then to the one that was executed first."""
        holders = Counter(tip.hash for tip in self.tips.values())
        candidates = []
        for branch in self.branches(split):
            # Stop at a gap: a block that is known only from a snapshot can't be replayed.
            blocks, height = [], split
            while block := self.block(height, branch.get(height, b"")):
                blocks.append(block)
                height += 1
            if blocks:
                candidates.append(blocks)
        return max(
            candidates,
            key=lambda candidate: (len(candidate), holders[candidate[-1].header.hash]),
            default=[],
        )

    def executions(self) -> Iterator[tuple[Executed, Block]]:
        """Yields each block of ``chain`` with the record of its first execution."""
        for block in self.chain:
            header = block.header
            first = self.first_seen_us[header.hash], self._first_executors[header.hash]
            hashes = header.hash, header.state_root, block.reply_root, header.batch_digest
            count = len(block.batch.requests)
            yield Executed(*first, header.height, *hashes, count, False, block), block

    def with_diverged_blocks(
        self, wrong: Mapping[Digest, Diverged], tips: Mapping[NodeId, Diverged]
    ) -> BlockTree:
        """A copy of this fork-free tree with a branch for each validator that miscalculated.
        ``wrong`` has the miscalculated blocks by hash, and ``tips`` each validator's last one."""
        tree = BlockTree(self.honest, self.chain)
        tree.first_seen_us.update(self.first_seen_us)
        tree.tips.update(self.tips)
        for node in self.honest.intersection(tips):
            header = tree.tips[node] = tips[node].block.header
            hash_ = header.hash
            while record := wrong.get(hash_):
                tree._other_blocks[hash_], tree.first_seen_us[hash_] = record.block, record.at_us
                if record.error is not None:
                    tree.errors[hash_] = record.error
                hash_ = record.block.header.parent
        return tree

    def split_height(self) -> Sequence | None:
        """The first height with two different blocks; None if there is no fork."""
        headers = [
            *self._snapshots.values(),
            *(block.header for block in self._other_blocks.values()),
        ]
        first_hashes: Hashes = {}
        for header in sorted(headers, key=lambda header: header.height):
            agreed = self.chain.at(header.height)
            first = header if agreed is None else agreed.header
            if first_hashes.setdefault(header.height, first.hash) != header.hash:
                return header.height
        return None

    def branches(self, split: Sequence) -> list[Hashes]:
        """The branches from the height ``split`` on, in the order in which they were executed."""
        tips = {tip.hash: tip for _, tip in (*self.tips.items(), *self.former_tips)}
        chains = [self.chain_to(tip, split) for tip in tips.values() if tip.height >= split]
        # Merge each chain into the one branch that it agrees with, the longest chains first. Chains
        # that begin at a snapshot come last, and are dropped if they fit several branches.
        chains.sort(key=lambda chain: (min(chain), -max(chain)))
        branches: list[Hashes] = []
        for chain in chains:
            matches = fitting(chain, branches)
            if not matches:
                branches.append(chain)
            elif len(matches) == 1:
                branches[matches[0]].update(chain)
        order = {hash_: index for index, hash_ in enumerate(self.first_seen_us)}
        return sorted(
            branches, key=lambda branch: [order[branch[height]] for height in sorted(branch)]
        )

    def chain_to(self, tip: Header, lowest: Sequence) -> Hashes:
        """The hashes of ``tip`` and of its known ancestors, down to the height ``lowest``."""
        hashes: Hashes = {}
        header: Header | None = tip
        while header is not None and header.height >= lowest:
            hashes[header.height] = header.hash
            parent = self.block(header.height - 1, header.parent)
            header = parent.header if parent else self._snapshots.get(header.parent)
        return hashes

    def block(self, height: Sequence, hash_: Digest) -> Block | None:
        """The block with this height and hash; None if no honest node executed it."""
        block = self._other_blocks.get(hash_) or self.chain.at(height)
        return block if block is not None and block.header.hash == hash_ else None

    def lineage(self, height: Sequence, hash_: Digest) -> Iterator[Block]:
        """A block and its ancestors, the latest first, as far as honest nodes executed them."""
        while block := self.block(height, hash_):
            yield block
            height, hash_ = height - 1, block.header.parent


def fitting(chain: Hashes, branches: list[Hashes]) -> list[int]:
    """The indexes of the branches that conflict with ``chain`` at no height."""
    return [
        index
        for index, branch in enumerate(branches)
        if all(branch.get(height, hash_) == hash_ for height, hash_ in chain.items())
    ]
