"""Multi-Paxos with a stable leader (Lamport, "Paxos Made Simple", section 3).

A leader runs phase 1 once for all undecided slots, and then phase 2 for several slots at a time.
Ballot b belongs to validator b mod n. Every validator is also an acceptor and a learner.
"""

from dataclasses import dataclass

from chainsim import Node

MAX_FETCHED_SLOTS = 64


@dataclass(frozen=True)
class Request:
    """A client's token, forwarded to the leader."""

    token: str


@dataclass(frozen=True)
class Prepare:
    """Phase 1a, for all slots from the given one."""

    ballot: int
    slot: int  # the candidate's first undecided slot


@dataclass(frozen=True)
class Accept:
    """A proposal. An acceptor stores it as its vote."""

    ballot: int
    slot: int
    token: str | None  # None fills a gap


@dataclass(frozen=True)
class Promise:
    """Phase 1b, with the sender's votes in those slots."""

    ballot: int
    votes: list[Accept]


@dataclass(frozen=True)
class Accepted:
    """Phase 2b."""

    ballot: int
    slot: int


@dataclass(frozen=True)
class Commit:
    """The leader's heartbeat: all slots up to this one are chosen."""

    ballot: int
    slot: int


@dataclass(frozen=True)
class Reject:
    """The answer to a message of an outdated ballot."""

    ballot: int  # the higher ballot that the sender knows


@dataclass(frozen=True)
class Fetch:
    """A request for the chosen tokens from this slot on."""

    slot: int


@dataclass(frozen=True)
class Chosen:
    """The answer to Fetch, and the stored form of the log."""

    slot: int
    tokens: list[str | None]  # for consecutive slots, starting at this one


@dataclass(frozen=True)
class Promised:
    """The stored form of a promise."""

    ballot: int


class Paxos(Node):
    """Multi-Paxos for 2f+1 validators, of which f may crash."""

    fault_model = "crash"
    promised: int  # no lower ballot may get a vote

    # Rules

    def owner(self, ballot: int) -> str:
        return self.peers[ballot % len(self.peers)]

    def promise(self, ballot: int) -> None:
        if ballot > self.promised:
            self.promised = ballot
            self.store(Promised(ballot))

    def accept(self, proposal: Accept) -> None:
        self.promise(proposal.ballot)
        if self.votes.get(proposal.slot) != proposal:
            self.votes[proposal.slot] = proposal
            self.store(proposal)

    def is_chosen(self, vote: Accept, commit: Commit) -> bool:
        """A vote from another ballot may differ from the token that the leader saw chosen."""
        return vote.ballot == commit.ballot

    def last_slot_to_recover(self, reported: dict[int, Accept]) -> int:
        return max([len(self.log), *reported])

    # State

    def on_boot(self, records: list[object]) -> None:
        self.promised = 0
        self.votes: dict[int, Accept] = {}
        self.log: list[str | None] = []
        self.chosen: dict[int, str | None] = {}  # slots that wait for an earlier one
        for record in records:
            match record:
                case Promised(ballot):
                    self.promised = max(self.promised, ballot)
                case Accept(ballot, slot):
                    self.promised = max(self.promised, ballot)
                    self.votes[slot] = record
                case Chosen(_, tokens):
                    self.log += tokens
        for slot in range(self.last_decided + 1, len(self.log) + 1):
            self.decide(slot, self.log[slot - 1])
        self.ballot = self.promised  # the highest ballot seen
        self.elections = 0  # since the last heartbeat
        self.step_down()
        self.watch()
        self.set_timer("tick", 0)

    def step_down(self) -> None:
        self.campaign: Prepare | None = None
        self.promises: dict[str, Promise] = {}
        self.leading = False
        self.proposals: dict[int, Accept] = {}
        self.acceptors: dict[int, set[str]] = {}
        self.next_slot = 0

    def watch(self) -> None:
        """Restart the election timer. Validators wait in turn, so that they seldom compete."""
        turn = (self.peers.index(self.id) - self.ballot - 1) % len(self.peers)
        self.set_timer("election", self.timeout_us * (1 + self.elections + turn / 2))

    def learn(self, slot: int, token: str | None) -> None:
        if slot > len(self.log):
            self.chosen.setdefault(slot, token)
        while (slot := len(self.log) + 1) in self.chosen:
            self.log.append(self.chosen.pop(slot))
            self.store(Chosen(slot, self.log[-1:]))
            if slot > self.last_decided:
                self.decide(slot, self.log[-1])

    # Events

    def on_submit(self, token: str) -> None:
        if self.leading:
            self.order(token)
        elif self.owner(self.ballot) != self.id:
            self.send(self.owner(self.ballot), Request(token))

    def on_timer(self, name: str) -> None:
        if name == "election":
            self.start_campaign()
            return
        if self.leading:
            self.send(self.peers, Commit(self.ballot, len(self.log)))
            for proposal in self.proposals.values():
                self.send(self.peers, proposal)
        elif self.campaign is not None:
            self.send(self.peers, self.campaign)
        self.set_timer("tick", self.timeout_us / 3)

    def on_message(self, sender: str, message: object) -> None:
        if isinstance(message, Prepare | Accept | Commit | Reject) and message.ballot > self.ballot:
            self.ballot = message.ballot
            self.step_down()
            self.watch()
        match message:
            case Request(token) if self.leading:
                self.order(token)
            case Prepare(ballot) | Accept(ballot) | Commit(ballot) if ballot < self.promised:
                self.send(sender, Reject(self.promised))
            case Prepare(ballot, slot):
                self.promise(ballot)
                votes = [vote for vote in self.votes.values() if vote.slot >= slot]
                self.send(sender, Promise(ballot, votes))
            case Promise(ballot) if self.campaign is not None and ballot == self.ballot:
                self.promises[sender] = message
                if len(self.promises) >= self.quorum:
                    self.take_over()
            case Accept(ballot, slot):
                self.accept(message)
                self.send(sender, Accepted(ballot, slot))
            case Accepted(ballot, slot) if ballot == self.ballot and slot in self.proposals:
                self.acceptors[slot].add(sender)
                if len(self.acceptors[slot]) >= self.quorum:
                    del self.acceptors[slot]
                    self.learn(slot, self.proposals.pop(slot).token)
                    self.send(self.others, Commit(ballot, len(self.log)))
            case Commit():
                self.on_commit(sender, message)
            case Fetch(slot) if slot <= len(self.log):
                self.send(sender, Chosen(slot, self.log[slot - 1 :][:MAX_FETCHED_SLOTS]))
            # A leader learns only from its own ballot, because its Commit vouches for that ballot.
            case Chosen(slot, tokens) if not self.leading:
                for offset, chosen in enumerate(tokens):
                    self.learn(slot + offset, chosen)

    def on_commit(self, sender: str, commit: Commit) -> None:
        if commit.ballot < self.ballot:
            self.send(sender, Reject(self.ballot))
            return
        self.set_leader(commit.ballot, sender)
        self.elections = 0
        self.watch()
        while len(self.log) < commit.slot:
            vote = self.votes.get(len(self.log) + 1)
            if vote is None or not self.is_chosen(vote, commit):
                self.send(sender, Fetch(len(self.log) + 1))
                return
            self.learn(vote.slot, vote.token)

    # The leader

    def start_campaign(self) -> None:
        self.step_down()
        self.ballot += 1
        while self.owner(self.ballot) != self.id:
            self.ballot += 1
        self.promise(self.ballot)  # never use a ballot twice
        self.campaign = Prepare(self.ballot, len(self.log) + 1)
        self.send(self.peers, self.campaign)
        self.elections = min(self.elections + 1, len(self.peers))
        self.watch()

    def take_over(self) -> None:
        """Propose the highest reported vote of each undecided slot again, and fill the gaps."""
        reported: dict[int, Accept] = {}
        for promise in self.promises.values():
            for vote in promise.votes:
                if vote.slot not in reported or vote.ballot > reported[vote.slot].ballot:
                    reported[vote.slot] = vote
        assert self.campaign is not None
        if self.campaign.slot <= len(self.log):
            # The slots learned meanwhile may have been chosen in a higher ballot.
            self.start_campaign()
            return
        self.campaign = None
        self.leading = True
        self.next_slot = len(self.log) + 1
        self.send(self.peers, Commit(self.ballot, len(self.log)))
        for slot in range(self.next_slot, self.last_slot_to_recover(reported) + 1):
            self.propose(reported[slot].token if slot in reported else None)

    def order(self, token: str) -> None:
        proposed = [proposal.token for proposal in self.proposals.values()]
        if token not in proposed and token not in self.log:
            self.propose(token)

    def propose(self, token: str | None) -> None:
        proposal = Accept(self.ballot, self.next_slot, token)
        self.next_slot += 1
        self.proposals[proposal.slot] = proposal
        self.acceptors[proposal.slot] = set()
        self.send(self.peers, proposal)


class PromiseNotStored(Paxos):
    """An acceptor stores its votes but not its promises, so a restart forgets a promise."""

    def promise(self, ballot: int) -> None:
        self.promised = max(self.promised, ballot)


class AcceptKeepsOldPromise(Paxos):
    """Accepting a proposal does not raise the promise, so an older proposal can overwrite it."""

    def accept(self, proposal: Accept) -> None:
        if self.votes.get(proposal.slot) != proposal:
            self.votes[proposal.slot] = proposal
            self.store(proposal)


class CommitIgnoresBallot(Paxos):
    """A follower decides its own vote for a committed slot, even a vote from an older ballot."""

    def is_chosen(self, vote: Accept, commit: Commit) -> bool:
        return True


class RecoveryStopsAtGap(Paxos):
    """A new leader recovers votes only up to the first empty slot, and reuses the later slots."""

    def last_slot_to_recover(self, reported: dict[int, Accept]) -> int:
        slot = len(self.log)
        while slot + 1 in reported:
            slot += 1
        return slot


CORRECT = Paxos
FLAWED = (PromiseNotStored, AcceptKeepsOldPromise, CommitIgnoresBallot, RecoveryStopsAtGap)
