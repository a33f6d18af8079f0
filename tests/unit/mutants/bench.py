"""Small Raft and Tendermint networks in which a test schedules every message and time-out."""

import json
import runpy
import shlex
from collections import defaultdict
from collections.abc import Callable
from itertools import permutations
from pathlib import Path
from typing import Any

from chainsim.examples import tendermint
from consensus.common.submitter import BATCH
from consensus.effects import Deliver, Send
from consensus.events import Event, LinkChanged, Receive, TimerFired
from consensus.raft.core import ELECTION, Role
from tests.mutants.published_bugs import Bug, planted
from tests.unit.raft.bench import Node, request

TIMEOUT_US = 1_000_000


class Raft:
    """The replicas a, b and c on ordered links. A message waits until it is delivered."""

    def __init__(self) -> None:
        self.nodes = {name: Node(id_=name) for name in "abc"}
        self.links: dict[tuple[str, str], list[Any]] = defaultdict(list)
        self.decisions: dict[int, set[bytes]] = defaultdict(set)
        self.leaders: dict[int, set[str]] = defaultdict(set)

    def violations(self) -> set[str]:
        unique = {"agreement": self.decisions, "one-leader-per-term": self.leaders}
        return {name for name, seen in unique.items() if any(len(it) > 1 for it in seen.values())}

    def handle(self, name: str, event: Event) -> None:
        node = self.nodes[name]
        node.handle(event)
        for effect in node.effects:
            if isinstance(effect, Send):
                self.links[name, effect.to].append(effect.message)
            elif isinstance(effect, Deliver):
                self.decisions[effect.sequence].add(effect.batch.digest)
                node.replica.executed = effect.sequence
        if node.core.role is Role.LEADER:
            self.leaders[node.replica.view].add(name)

    def deliver(self, sender: str, to: str, count: int | None = None) -> None:
        """Deliver the first ``count`` messages of a link; by default, all."""
        link = self.links[sender, to]
        for _ in link[:count]:
            self.handle(to, Receive(0, link.pop(0)))

    def exchange(self, first: str, second: str, round_trips: int = 6) -> None:
        for _ in range(round_trips):
            self.deliver(first, second)
            self.deliver(second, first)

    def reset(self, first: str, second: str) -> None:
        """Reset a connection, which loses its messages."""
        for name, peer in permutations((first, second)):
            self.links[name, peer].clear()
            self.handle(name, LinkChanged(0, peer, up=False))

    def restart(self, name: str) -> None:
        """Restart a replica that has no blocks."""
        for peer in self.nodes[name].core.peers:
            self.reset(name, peer)
        self.nodes[name].boot()

    def forget_leader(self, name: str) -> None:
        while self.nodes[name].core.leader:
            self.handle(name, TimerFired(0, ELECTION))

    def time_out(self, name: str) -> None:
        """Let time pass until the replica asks for pre-votes."""
        self.forget_leader(name)
        self.handle(name, TimerFired(0, ELECTION))

    def elect(self, candidate: str, voter: str) -> None:
        """Lose all messages, then hold an election; a winner's first entries stay on the links."""
        for first, second in ("ab", "ac", "bc"):
            self.reset(first, second)
        self.forget_leader(voter)
        for _ in range(2):  # the first attempt may only reveal the voter's term
            self.time_out(candidate)
            self.exchange(candidate, voter, 1)
            if self.nodes[candidate].core.role is Role.CANDIDATE:
                self.exchange(candidate, voter, 1)
                return

    def start_with_unreplicated_request(self) -> None:
        """Let a lead term 1, commit entry 1 everywhere, and append a request as entry 2."""
        self.elect("a", "b")
        self.exchange("a", "b")
        self.exchange("a", "c")
        self.handle("a", TimerFired(0, BATCH))
        self.handle("a", Receive(0, request(1)))


class Tendermint:
    """The validators a to d at height 1. The test signs the messages of the Byzantine one."""

    def __init__(self, file: str, byzantine: str) -> None:
        self.byzantine = byzantine
        self.honest = "abcd".replace(byzantine, "")
        self.now_us = 0
        self.is_healed = False
        self.links: dict[tuple[str, str], list[Any]] = defaultdict(list)
        self.timers: dict[tuple[str, str], int] = {}
        self.decisions: dict[str, str | None] = {}
        self.nodes = {}
        node = runpy.run_path(file)["Node"]
        for name in self.honest:
            boot = {"id": name, "peers": [*"abcd"], "timeout_us": TIMEOUT_US, "disk": []}
            self.nodes[name] = node(boot, "")
            self.handle(name, type="boot", **boot)

    def violations(self) -> set[str]:
        failed = {
            "agreement": len(set(self.decisions.values())) > 1,
            "liveness": self.is_healed and len(self.decisions) < len(self.honest),
        }
        return {name for name, has_failed in failed.items() if has_failed}

    def handle(self, validator: str, /, **event: Any) -> None:
        """Handle an event. Syncs and a validator's messages to itself take no time."""
        for effect in json.loads(json.dumps(self.nodes[validator].handle(event))):
            match effect:
                case {"type": "send", "to": to, "data": data}:
                    self.links[validator, to].append(data)
                case {"type": "sync"}:
                    self.handle(validator, type="synced")
                case {"type": "timer", "name": timer, "after_us": after_us}:
                    self.timers[validator, timer] = self.now_us + after_us
                case {"type": "decide", "index": 1}:
                    self.decisions[validator] = effect["token"]
        self.deliver(validator, validator)

    def deliver(self, sender: str, to: str) -> None:
        while link := self.links[sender, to]:
            self.handle(to, type="receive", data=link.pop(0), **{"from": sender})

    def exchange(self, group: str) -> None:
        """Deliver messages within ``group`` until none is left."""
        while busy := [pair for pair in permutations(group, 2) if self.links[pair]]:
            self.deliver(*busy[0])

    def sign(self, group: str, round_: int, step: str, value: str, valid_round: int = -1) -> None:
        """Deliver a message of the Byzantine validator to ``group``."""
        signed = [1, round_, step, self.byzantine, value, valid_round]
        for to in group:
            self.links[self.byzantine, to].append({"signed": [signed], "wanted": 0})
            self.deliver(self.byzantine, to)

    def heal(self) -> None:
        """Connect the honest validators for 100 time-outs, while the Byzantine one is silent."""
        self.is_healed = True
        while self.now_us < 100 * TIMEOUT_US:
            self.exchange(self.honest)
            name, timer = min(self.timers, key=self.timers.__getitem__)
            self.now_us = self.timers.pop((name, timer))
            self.handle(name, type="timer", name=timer)


def outcomes(bug: Bug, script: Callable[..., Any], folder: Path) -> tuple[set[str], set[str]]:
    """The properties that ``script`` violates without the bug and with it.

    A script returns its network. One for Tendermint takes the path of the protocol's file.
    """
    correct = script() if bug.raft else script(tendermint.__file__)
    with planted(bug, folder) as protocol:
        mutant = script() if bug.raft else script(shlex.split(protocol)[-1])
    return correct.violations(), mutant.violations()
