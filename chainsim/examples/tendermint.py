"""Tendermint as an external protocol, with switches for three deliberate bugs.

After Buchman, Kwon and Milosevic, "The latest gossip on BFT consensus" (2018), Algorithm 1, with
two changes: an idle network starts no rounds, and a leader stays until a round fails. A message
names its signer and has no signature, because chainsim's Byzantine validators never forge data.
The file needs only the standard library: ``--exec "python tendermint.py [BUG]"``.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable
from typing import Any, Final, NamedTuple

BUGS: Final = ("small-quorum", "no-lock", "volatile-lock")
NIL: Final = ""
CATCH_UP: Final = 32
"""The number of decisions that one answer carries."""

Json = dict[str, Any]


class Signed(NamedTuple):
    """A proposal, prevote or precommit. Any node may forward it."""

    height: int
    round: int
    step: str
    signer: str
    value: str
    """``TERM:TOKEN`` with the term of its first proposal; a no-op has no token."""
    valid_round: int = -1
    """The round of the polka that a proposal builds on; a prevote repeats that of its proposal."""


MUTABLE: Final = {
    name: ("signed", 0, place) for place, name in enumerate(Signed._fields) if name != "signer"
}
"""The places in a message of the fields that its signer is free to choose."""


class Node:
    """One Tendermint node. ``handle`` takes an event and returns its effects."""

    def __init__(self, boot: Json, bug: str) -> None:
        self.id: Final[str] = boot["id"]
        self.peers: Final[list[str]] = boot["peers"]
        self.timeout_us: Final[int] = boot["timeout_us"]
        self.bug: Final = bug
        self.f: Final = (len(self.peers) - 1) // 3
        self.quorum: Final = (len(self.peers) + self.f) // 2 + (bug != "small-quorum")
        self.effects: list[Json] = []
        self.commits: Final[list[list[Signed]]] = []
        """The precommits that prove each decision."""
        self.log: Final[dict[int, dict[tuple[int, str, str], dict[str, Signed]]]] = {}
        """Messages by height, then by round, step and value, then by signer."""
        self.unsynced: Final[list[Signed]] = []
        self.tokens: list[str] = []
        self.height, self.first_term, self.round = 1, 0, 0
        self.lock = (-1, NIL)
        self.precommitted = Signed(0, -1, "precommit", self.id, NIL)
        """The last durable precommit for a value. Only claims read it, to check ``lock``."""
        self.done: set[str] = set()
        """The steps that this node has signed in the current round."""
        self.timers: set[str] = set()
        """The steps whose time-outs were started in the current round."""

    def handle(self, event: Json) -> list[Json]:
        self.effects, term = [], self.first_term + self.round
        match event:
            case {"type": "boot"}:
                self.recover(event["disk"])
                self.claim("round", (self.height, self.round), "at-least")
                self.claim("lock", (self.height, self.lock[0]), "at-least")
                self.emit("timer", name="gossip", after_us=self.timeout_us)
            case {"type": "submit"}:
                self.tokens.append(event["token"])
            case {"type": "synced"}:
                self.claim_signed(self.unsynced[0])
                self.send(self.peers, [self.unsynced.pop(0)])
            case {"type": "receive", "data": data}:
                self.learn(data["signed"])
                if 0 < (wanted := data["wanted"]) < self.height:
                    commits = self.commits[wanted - 1 :][:CATCH_UP]
                    self.send([event["from"]], [vote for votes in commits for vote in votes])
            case {"type": "timer", "name": "gossip"}:
                known = [it for votes in self.current().values() for it in votes.values()]
                self.send([peer for peer in self.peers if peer != self.id], known, self.height)
                self.emit("timer", name="gossip", after_us=self.timeout_us * (1 if known else 3))
            case {"type": "timer", "name": step} if step in self.timers:
                self.expire(step)
        while self.decide() or self.skip_rounds():
            pass
        if self.tokens or self.current():
            self.act()
        if term != self.first_term + self.round or event["type"] == "boot":
            self.emit("leader", term=self.first_term + self.round, id=self.leader())
        return self.effects

    def emit(self, type_: str, **fields: Any) -> None:
        self.effects.append({"type": type_, **fields})

    def send(self, peers: list[str], messages: list[Signed], wanted: int = 0) -> None:
        data = {"signed": messages, "wanted": wanted}
        tokens = [it.value.partition(":")[2] for it in messages if it.step == "propose"]
        labels: Json = {"kind": "gossip" if wanted else "commits", "index": self.height}
        if peers is self.peers:  # a new message of its own, whose fields it could falsify
            labels.update(kind=messages[0].step, mutable=MUTABLE)
        elif not wanted:
            labels["mutable"] = {"commits": ["signed"]}
        for peer in peers:
            self.emit("send", to=peer, data=data, tokens=tokens, **labels)

    def claim(self, key: str, value: object, rule: str = "same", scope: str = "node") -> None:
        self.emit("claim", key=key, value=value, rule=rule, scope=scope)

    def claim_signed(self, own: Signed) -> None:
        """Emit the claims (invariants to check) that an outgoing message implies. Any two quorums
        share an honest node, so all precommits of a round that are not nil have the same value."""
        self.claim_vote(own)
        self.claim("round", (own.height, own.round), "grows")
        if own.step == "precommit" and own.value != NIL:
            self.claim("lock", (own.height, own.round), "grows")
            self.claim(f"polka/{own.height}/{own.round}", own.value, scope="cluster")

    def claim_vote(self, own: Signed) -> None:
        """Claim a durable message and, for a prevote, the round of the lock that it overrides."""
        self.claim(f"{own.step}/{own.height}/{own.round}", own.value)
        if own.step == "precommit" and own.value != NIL:
            self.precommitted = own
        elif own.step == "prevote" and own.value != NIL:
            last = self.precommitted
            overrides = last.height == own.height and last.value != own.value
            self.claim(f"overridden/{own.height}/{own.round}", last.round if overrides else -1)

    def claim_quorum(self, step: str, round_: int, value: str, votes: list[Signed]) -> None:
        """Claim that a quorum cast the votes that this node acts on. The voters of a polka have
        overridden no lock that is later than the round which it builds on."""
        slot, by = f"{self.height}/{round_}", [it.signer for it in votes]
        self.emit("claim", key=f"{step}/{slot}", value=value, rule="backed", by=by)
        if step == "prevote":
            valid = max([-1, *(it.valid_round for it in votes)])
            self.emit("claim", key=f"overridden/{slot}", value=valid, rule="covers", by=by)

    def learn(self, messages: Iterable[Any]) -> None:
        for it in map(Signed._make, messages):
            if it.height >= self.height:
                slots = self.log.setdefault(it.height, {})
                slots.setdefault((it.round, it.step, it.value), {})[it.signer] = it

    def recover(self, disk: list[Json]) -> None:
        for record in disk:
            if "commit" in record:
                self.commit([Signed._make(vote) for vote in record["commit"]])
                continue
            own = Signed._make(record["signed"])
            self.claim_vote(own)  # a crash may have come between the sync and the claim
            self.learn([own, *record["polka"]])
            if own.round > self.round:
                self.enter(own.round)
            self.done.add(own.step)
            if record["polka"]:
                self.lock = own.round, own.value

    # Counting

    def current(self) -> dict[tuple[int, str, str], dict[str, Signed]]:
        return self.log.get(self.height, {})

    def quorums(self, step: str) -> dict[int, list[Signed]]:
        """For each round, a quorum of matching votes, if there is one."""
        slots = self.current().items()
        return {r: [*v.values()] for (r, s, _), v in slots if s == step and len(v) >= self.quorum}

    def signers(self, round_: int, step: str = "") -> int:
        slots = self.current().items()
        return len({it for (r, s, _), v in slots if r == round_ and step in ("", s) for it in v})

    def leader(self) -> str:
        return self.peers[(self.first_term + self.round) % len(self.peers)]

    # Heights and rounds

    def decide(self) -> bool:
        for votes in self.quorums("precommit").values():
            if votes[0].value != NIL:
                self.claim_quorum("precommit", votes[0].round, votes[0].value, votes)
                self.emit("write", data={"commit": votes})
                self.commit(votes)
                return True
        return False

    def commit(self, votes: list[Signed]) -> None:
        term, _, token = votes[0].value.partition(":")
        self.emit("decide", index=self.height, token=token or None, digest=votes[0].value)
        self.commits.append(votes)
        self.log.pop(self.height, None)
        self.height, self.first_term, self.lock = self.height + 1, int(term), (-1, NIL)
        self.enter(0)
        # A follower drops its tokens: chainsim submits their requests again if they still wait.
        self.tokens = [it for it in self.tokens if it != token and self.leader() == self.id]

    def skip_rounds(self) -> bool:
        later = [r for r, _, _ in self.current() if r > self.round and self.signers(r) > self.f]
        if self.round in self.quorums("precommit"):  # for nil, or the height would be decided
            later.append(self.round + 1)
        if later:
            self.enter(max(later))
        return bool(later)

    def enter(self, round_: int) -> None:
        self.round, self.done, self.timers = round_, set(), set()

    # Steps

    def act(self) -> None:
        polkas = self.quorums("prevote")
        self.start_timer("propose")
        if self.leader() == self.id:
            self.start_timer("no-op")
            self.propose(self.tokens[0] if self.tokens else None)
        for (round_, step, value), by_signer in self.current().items():
            if (round_, step) == (self.round, "propose") and self.leader() in by_signer:
                valid = by_signer[self.leader()].valid_round
                if valid < 0 or (valid in polkas and polkas[valid][0].value == value):
                    is_free = self.lock[0] <= valid or self.lock[1] == value
                    self.sign("prevote", value if is_free and self.is_valid(value) else NIL, valid)
        if "prevote" in self.done and self.round in polkas:
            self.sign("precommit", polkas[self.round][0].value)
        for step in ("prevote", "precommit"):
            if self.signers(self.round, step) >= self.quorum:
                self.start_timer(step)

    def is_valid(self, value: str) -> bool:
        """The paper's ``valid(v)``: the value is from this or an earlier round of this height."""
        return any(value.startswith(f"{self.first_term + r}:") for r in range(self.round + 1))

    def propose(self, token: str | None) -> None:
        polkas = self.quorums("prevote").items()
        valid = [(r, v[0].value) for r, v in polkas if r < self.round and v[0].value != NIL]
        if valid and self.bug != "no-lock":
            self.sign("propose", max(valid)[1], max(valid)[0])
        elif token is not None:
            self.sign("propose", f"{self.first_term + self.round}:{token}")

    def start_timer(self, step: str) -> None:
        if step not in self.timers:
            self.timers.add(step)
            share = 2 if step == "propose" else 4
            self.emit("timer", name=step, after_us=self.timeout_us * (2 + self.round) // share)

    def expire(self, step: str) -> None:
        if step == "no-op":
            self.propose("")
        elif step == "precommit":
            self.enter(self.round + 1)
        else:
            self.sign("prevote", NIL)
            if step == "prevote":
                self.sign("precommit", NIL)

    def sign(self, step: str, value: str, valid_round: int = -1) -> None:
        """Sign at most one message per round and step. It is sent once it is durable."""
        if step in self.done:
            return
        self.done.add(step)
        basis = self.round if step == "precommit" else valid_round
        if value != NIL and basis >= 0:
            self.claim_quorum("prevote", basis, value, self.quorums("prevote").get(basis, []))
        polka: list[Signed] = []
        if step == "precommit" and value != NIL and self.bug != "no-lock":
            self.lock = self.round, value
            polka = [] if self.bug == "volatile-lock" else self.quorums("prevote")[self.round]
        self.unsynced.append(Signed(self.height, self.round, step, self.id, value, valid_round))
        self.emit("write", data={"signed": self.unsynced[-1], "polka": polka})
        self.emit("sync")


def main(bug: str = "") -> None:
    """Answer events until standard input ends."""
    if bug not in ("", *BUGS):
        sys.exit(f"unknown bug {bug}; choose one of {', '.join(BUGS)}")
    nodes: dict[int, Node] = {}
    for event in map(json.loads, sys.stdin):
        answer: Json | list[Json] = []
        if event["type"] == "hello":
            answer = {"version": 1, "fault_model": "byzantine", "links": "datagram"}
            answer["features"] = ["leader", "reset"]
            answer["signers"] = [Signed._fields.index("signer")]
        elif event["type"] == "reset":
            nodes.clear()
        elif event["type"] == "stop":
            del nodes[event["instance"]]
        else:
            if event["type"] == "boot":
                nodes[event["instance"]] = Node(event, bug)
            answer = nodes[event["instance"]].handle(event)
        sys.stdout.write(json.dumps(answer) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main(*sys.argv[1:2])
