"""``Node`` classes for tests: a correct one with richly typed messages, and faulty variants."""

import random  # noqa: TID251
from dataclasses import dataclass, field
from enum import Enum
from hashlib import sha256
from typing import Any, ClassVar, Literal

import msgspec

from chainsim import Node


class Colour(Enum):
    RED = 1
    BLUE = 2


@dataclass(frozen=True)
class Block:
    height: int
    value: str
    parent: tuple[int, bytes] | None
    digest: bytes = field(init=False)

    def __post_init__(self) -> None:
        text = repr((self.height, self.value, self.parent))
        object.__setattr__(self, "digest", sha256(text.encode()).digest()[:4])


@dataclass(frozen=True)
class Vote:
    voter: str
    height: int
    value: bytes


@dataclass
class Propose:
    block: Block
    colour: Colour
    step: Literal[1, 2]
    seen: set[int]
    by_height: dict[int, str]


@dataclass
class Commit:
    block: Block
    votes: list[Vote]


class Voting(Node):
    """The first validator proposes, collects votes and sends a certificate. Nothing is resent."""

    fault_model = "byzantine"
    signers = ("voter",)

    def __init__(self) -> None:
        self.leader = self.peers[0]
        self.blocks: dict[bytes, Block] = {}
        self.votes: dict[tuple[int, bytes], dict[str, Vote]] = {}
        self.certified: dict[int, Block] = {}
        self.received: list[Any] = []

    def on_boot(self, records: list[Any]) -> None:
        self.voted: dict[int, Vote] = {vote.height: vote for vote in records}
        self.set_leader(0, self.leader)

    def on_submit(self, token: str) -> None:
        height = len(self.blocks) + 1
        if self.id == self.leader:
            block = Block(height, token, (height - 1, b"p") if self.blocks else None)
            self.blocks[block.digest] = block
            colour = Colour(1 + height % 2)
            self.send(self.peers, Propose(block, colour, 1, {0, height}, {height: token}))

    def on_message(self, sender: str, message: Any) -> None:
        self.received.append(message)
        # A typed round trip fails or differs if any part contradicts its annotation.
        assert msgspec.json.decode(msgspec.json.encode(message), type=type(message)) == message
        match message:
            case Propose(block) if sender == self.leader and block.height not in self.voted:
                vote = self.voted[block.height] = Vote(self.id, block.height, block.digest)
                self.store(vote)
                self.claim(f"vote/{vote.height}", vote.value)
                self.cast(vote)
            case Vote(voter, height, digest) if digest in self.blocks:
                votes = self.votes.setdefault((height, digest), {})
                votes[voter] = message
                if len(votes) == self.quorum:
                    self.send(self.peers, Commit(self.blocks[digest], list(votes.values())))
            case Commit():
                self.commit(message.block, message.votes)

    def cast(self, vote: Vote) -> None:
        self.send(self.leader, vote)

    def commit(self, block: Block, votes: list[Vote]) -> None:
        voters = [v.voter for v in votes if (v.height, v.value) == (block.height, block.digest)]
        if self.count(voters) >= self.quorum:
            self.claim(f"vote/{block.height}", block.digest, "backed", by=set(voters))
            self.certified[block.height] = block
        while final := self.certified.get(self.last_decided + 1):
            self.decide(final.height, final.value, block=(final.height, final.digest))

    def count(self, voters: list[str]) -> int:
        return len(set(voters))


class CountsRepeats(Voting):
    def count(self, voters: list[str]) -> int:
        return len(voters)


class Raises(Voting):
    def cast(self, vote: Vote) -> None:
        raise KeyError(vote.height)


class Loops(Voting):
    def cast(self, vote: Vote) -> None:
        while True:
            pass


class SharesState(Voting):
    everyone: ClassVar[set[str]] = set()

    def cast(self, vote: Vote) -> None:
        self.everyone.add(self.id)


class Unseeded(Voting):
    def cast(self, vote: Vote) -> None:
        self.set_timer("late", 10**9 + random.randrange(10**9))
        super().cast(vote)


class OrdersBySet(Voting):
    def cast(self, vote: Vote) -> None:
        for name in set("abcdefgh"):
            self.cancel_timer(name)
        super().cast(vote)


class NeedsSetUp(Voting):
    is_set_up = False

    def cast(self, vote: Vote) -> None:
        assert self.is_set_up
        super().cast(vote)


class Debugged(Voting):
    def cast(self, vote: Vote) -> None:
        if self.id == self.leader:
            print("voting", self.random.random())
            breakpoint()
        super().cast(vote)


class Blank(Node):
    """Tests patch the handlers and attributes of this class."""

    fault_model = "byzantine"
    signers = ("voter", "voters")
