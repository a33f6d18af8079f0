"""Paxos, one log slot at a time, with a deliberate bug. See docs/guides/own-protocol.md."""

from dataclasses import dataclass

from chainsim import Node


@dataclass
class Prepare:
    slot: int
    ballot: int


@dataclass
class Promise:
    slot: int
    ballot: int
    voted: int  # the ballot and token of the sender's last vote
    token: str


@dataclass
class Propose:
    slot: int
    ballot: int
    token: str


@dataclass
class Vote:
    slot: int
    ballot: int
    token: str


@dataclass
class Chosen:
    slot: int
    token: str


@dataclass
class Ask:
    slot: int


class Paxos(Node):
    fault_model = "crash"
    mempool = True  # nodes keep each token until it is decided
    skip_idle = True  # idle nodes only repeat messages

    def on_boot(self, records: list[object]) -> None:
        self.promised: dict[int, int] = {}
        self.votes: dict[int, tuple[int, str]] = {}
        self.log: dict[int, str] = {}
        for record in records:
            self.apply(record)
        self.waiting: list[str] = []
        self.start_ballot()
        self.set_timer("poll", 0)

    def apply(self, record: object) -> None:
        match record:
            case Prepare(slot, ballot):
                self.promised[slot] = ballot
            case Propose(slot, ballot, token):
                self.promised[slot] = ballot
                self.votes[slot] = ballot, token
            case Chosen(slot, token):
                self.log[slot] = token

    def remember(self, record: object) -> None:
        self.store(record)  # later messages wait for the disk
        self.apply(record)

    def on_submit(self, token: str) -> None:
        self.waiting.append(token)
        if self.attempt is None:
            self.start_ballot()

    def on_timer(self, name: str) -> None:
        if name == "retry":
            self.start_ballot()
        else:  # an idle node must catch up too
            self.send(self.peers, Ask(self.last_decided + 1))
            self.set_timer("poll", self.timeout_us)

    def start_ballot(self) -> None:
        self.attempt: Prepare | None = None
        self.promises: dict[str, Promise] = {}
        self.voters: set[str] = set()
        self.waiting = [token for token in self.waiting if token not in self.log.values()]
        if self.waiting:
            slot = self.last_decided + 1
            turn = self.promised.get(slot, 0) // len(self.peers) + 1
            self.attempt = Prepare(slot, turn * len(self.peers) + self.peers.index(self.id))
            self.remember(self.attempt)  # never use a ballot twice
            self.send(self.peers, self.attempt)
            self.set_timer("retry", self.timeout_us * turn * self.random.uniform(1, 2))

    def on_message(self, sender: str, message: object) -> None:
        match message:
            case Ask(slot) | Prepare(slot) if slot in self.log:
                self.send(sender, Chosen(slot, self.log[slot]))
            case Prepare(slot, ballot) if ballot >= self.promised.get(slot, 0):
                self.remember(message)
                self.send(sender, Promise(slot, ballot, *self.votes.get(slot, (0, ""))))
            case Promise(slot, ballot) if Prepare(slot, ballot) == self.attempt:
                is_new = sender not in self.promises
                self.promises[sender] = message
                if is_new and len(self.promises) == self.quorum:
                    token = self.earlier_token() or self.waiting[0]
                    self.send(self.peers, Propose(slot, ballot, token))
            case Propose(slot, ballot, token) if ballot >= self.promised.get(slot, 0):
                self.remember(message)
                self.send(sender, Vote(slot, ballot, token))
            case Vote(slot, ballot, token) if Prepare(slot, ballot) == self.attempt:
                self.voters.add(sender)
                if len(self.voters) == self.quorum:
                    self.send(self.peers, Chosen(slot, token))
            case Chosen(slot, token) if slot == self.last_decided + 1:
                self.remember(message)
                self.decide(slot, token)
                self.send(sender, Ask(slot + 1))
                self.start_ballot()

    def earlier_token(self) -> str:
        return max(self.promises.values(), key=lambda promise: promise.ballot).token
