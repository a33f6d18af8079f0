"""Chained HotStuff with a two-chain commit, and a published flaw. See docs/guides/own-protocol.md.

Leaders take turns, and each round adds one block. A block is final once its child is certified too.
``HotStuff`` accepts a child from any later round. Bano et al. report this flaw of Fast-HotStuff in
"Twins: BFT Systems Made Robust". ``Repaired`` demands consecutive rounds.
"""

from dataclasses import dataclass, replace
from hashlib import sha256
from typing import Any

from chainsim import Node


@dataclass(frozen=True)
class Vote:
    round: int
    block: str
    voter: str


@dataclass(frozen=True)
class QC:
    """A quorum certificate: the votes of a quorum for one block."""

    round: int
    block: str
    voters: tuple[str, ...]


@dataclass(frozen=True)
class Timeout:
    round: int
    high: int  # the round of the voter's highest certificate
    voter: str


@dataclass(frozen=True)
class Block:
    round: int
    token: str | None
    parent: QC

    @property
    def id(self) -> str:
        return sha256(f"{self.round} {self.token} {self.parent.block}".encode()).hexdigest()[:8]


@dataclass(frozen=True)
class Proposal:
    block: Block
    timeouts: tuple[Timeout, ...]  # a quorum of them, unless the parent is from the round before


@dataclass(frozen=True)
class GiveUp:
    timeout: Timeout
    high: QC


@dataclass(frozen=True)
class Ask:
    after: int  # the round of the sender's last final block


@dataclass(frozen=True)
class History:
    blocks: tuple[Block, ...]
    high: QC
    timeouts: tuple[Timeout, ...]


GENESIS = QC(0, "genesis", ())


@dataclass(frozen=True)
class Promises:
    """The state that a node stores before it sends, so that a restart can't make it vote twice."""

    proposed: int = 0
    voted: int = 0  # the last round in which it has voted or given up
    high: QC = GENESIS


class HotStuff(Node):
    fault_model = "byzantine"
    signers = ("voter", "voters")
    mempool = True
    skip_idle = True

    # The rules of safety

    def may_vote(self, block: Block, timeouts: tuple[Timeout, ...]) -> bool:
        if block.round != self.round or block.round <= self.promises.voted:
            return False
        if block.parent.round + 1 == block.round:
            return True
        # After a failed round, a block must build on the highest certificate that a quorum knew.
        is_justified = self.ends_round(timeouts) and timeouts[0].round + 1 == block.round
        return is_justified and block.parent.round >= max(it.high for it in timeouts)

    def makes_parent_final(self, certified: Block) -> bool:
        return True  # the flaw

    def is_quorum(self, voters: tuple[str, ...]) -> bool:
        return len(set(voters) & set(self.peers)) >= self.quorum

    def ends_round(self, timeouts: tuple[Timeout, ...]) -> bool:
        is_one_round = len({it.round for it in timeouts}) == 1
        return is_one_round and self.is_quorum(tuple(it.voter for it in timeouts))

    # Handlers

    def on_boot(self, records: list[Block | Promises]) -> None:
        self.blocks = {it.id: it for it in records if isinstance(it, Block)}
        self.promises = [Promises(), *(it for it in records if isinstance(it, Promises))][-1]
        self.certified = {block.parent.block for block in self.blocks.values()}
        self.certified.add(self.promises.high.block)
        self.final: list[Block] = []
        self.waiting: list[str] = []
        self.votes: dict[tuple[int, str], set[str]] = {}
        self.timeouts: dict[int, dict[str, Timeout]] = {}
        self.last_timeouts: tuple[Timeout, ...] = ()  # those that ended the latest failed round
        self.timed_round = 0
        self.set_timer("ask", self.timeout_us)
        self.go_on()

    def on_submit(self, token: str) -> None:
        self.waiting.append(token)
        self.go_on()

    def on_timer(self, name: str) -> None:
        if name == "ask":  # a node that has missed something catches up
            self.send(self.others, Ask(self.final_round))
            self.set_timer("ask", self.timeout_us)
        else:
            self.promise(voted=max(self.round, self.promises.voted))
            high = self.promises.high
            self.send(self.peers, GiveUp(Timeout(self.round, high.round, self.id), high))
            self.set_timer("round", self.timeout_us)  # send it again, in case it is lost

    def on_message(self, sender: str, message: object) -> None:
        match message:
            case Proposal(block, timeouts) if sender == self.leader(block.round):
                self.learn_timeouts(timeouts)
                if self.learn_block(block) and self.may_vote(block, timeouts):
                    self.promise(voted=block.round)
                    self.send(self.peers, Vote(block.round, block.id, self.id))
            case Vote(round_, block_id, voter):
                voters = self.votes.setdefault((round_, block_id), set())
                voters.add(voter)
                self.learn_certificate(QC(round_, block_id, tuple(sorted(voters))))
            case GiveUp(timeout, high) if timeout.high <= high.round:
                if self.learn_certificate(high):
                    alike = self.timeouts.setdefault(timeout.round, {})
                    alike[timeout.voter] = timeout
                    self.learn_timeouts(tuple(alike.values()))
            case Ask(after):
                blocks = [it for it in self.blocks.values() if it.round > after]
                known = tuple(it for it in blocks if it.id in self.certified)
                self.send(sender, History(known, self.promises.high, self.last_timeouts))
            case History(missed, high, timeouts):
                for block in missed:
                    self.learn_block(block)
                self.learn_certificate(high)
                if timeouts and max(it.high for it in timeouts) <= self.promises.high.round:
                    self.learn_timeouts(timeouts)
        self.go_on()

    # What a node knows

    @property
    def round(self) -> int:
        failed = self.last_timeouts[0].round if self.last_timeouts else 0
        return max(self.promises.high.round, failed) + 1

    @property
    def final_round(self) -> int:
        return self.final[-1].round if self.final else 0

    def leader(self, round_: int) -> str:
        return self.peers[(round_ - 1) % len(self.peers)]

    def promise(self, **changes: Any) -> None:
        self.promises = replace(self.promises, **changes)
        self.store(self.promises)

    def learn_certificate(self, certificate: QC) -> bool:
        if certificate != GENESIS and not self.is_quorum(certificate.voters):
            return False
        self.certified.add(certificate.block)
        if certificate.round > self.promises.high.round:
            self.promise(high=certificate)
        return True

    def learn_block(self, block: Block) -> bool:
        if block.round <= block.parent.round or not self.learn_certificate(block.parent):
            return False
        if block.id not in self.blocks:
            self.blocks[block.id] = block
            self.store(block)
        return True

    def learn_timeouts(self, timeouts: tuple[Timeout, ...]) -> None:
        if self.ends_round(timeouts) and timeouts[0].round >= self.round:
            self.last_timeouts = timeouts

    def open_chain(self, tip: str) -> list[Block] | None:
        """The blocks up to ``tip`` that are not final yet; None if one is missing."""
        chain: list[Block] = []
        while tip in self.blocks and self.blocks[tip].round > self.final_round:
            chain.insert(0, self.blocks[tip])
            tip = chain[0].parent.block
        return chain if tip in self.blocks or tip == GENESIS.block else None

    # What it does next

    def go_on(self) -> None:
        for block in list(self.blocks.values()):
            is_news = block.parent.round > self.final_round and block.id in self.certified
            if is_news and self.makes_parent_final(block):
                for ancestor in self.open_chain(block.parent.block) or ():
                    self.final.append(ancestor)
                    parent = ancestor.parent.block
                    self.decide(len(self.final), ancestor.token, block=ancestor.id, parent=parent)

        decided = {block.token for block in self.final}
        self.waiting = [token for token in self.waiting if token not in decided]
        chain = self.open_chain(self.promises.high.block) or []
        proposed = [block.token for block in chain if block.token is not None]
        if not (self.waiting or proposed):  # an idle network starts no rounds
            self.cancel_timer("round")
            self.timed_round = 0
            return
        if self.timed_round < self.round:
            self.timed_round = self.round
            self.set_timer("round", self.timeout_us * (self.round - self.final_round))
        if self.id == self.leader(self.round) and self.promises.proposed < self.round:
            self.promise(proposed=self.round)
            token = next((it for it in self.waiting if it not in proposed), None)
            block = Block(self.round, token, self.promises.high)
            is_direct = block.parent.round + 1 == block.round
            self.send(self.peers, Proposal(block, () if is_direct else self.last_timeouts))


class Repaired(HotStuff):
    def makes_parent_final(self, certified: Block) -> bool:
        return certified.parent.round + 1 == certified.round
