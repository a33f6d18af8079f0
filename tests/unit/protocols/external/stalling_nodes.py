"""Nodes that stall on split votes, or fork.

The determinism check imports a class in a new process, which takes far longer for a test module.
"""

from dataclasses import dataclass

from chainsim import Node


@dataclass(frozen=True)
class Vote:
    phase: str
    height: int
    view: int
    value: str


class Stalls(Node):
    fault_model = "byzantine"
    signers = ()

    def on_boot(self, records):
        pass

    def on_submit(self, token):
        self.send(self.others, Vote("prepare", 1, 12, "x"))
        self.send(self.others, Vote("commit", 1, 12, "y" if self.id == "r3" else "nil"))

    def on_message(self, sender, message):
        pass


class Led(Stalls):
    def on_boot(self, records):
        self.set_leader(12, "r0")


class Forks(Stalls):
    def on_submit(self, token):
        self.decide(1, None, block=self.id)
