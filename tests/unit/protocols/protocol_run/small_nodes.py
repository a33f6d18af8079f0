"""Nodes that ignore their peers.

The determinism check imports a class in a new process, which takes far longer for a test module.
"""

from chainsim import Node


class Chatty(Node):
    fault_model = "crash"

    def on_boot(self, records):
        self.on_timer("")

    def on_timer(self, name):
        self.send(self.others, "hello")
        self.set_timer("talk", 10_000)

    def on_message(self, sender, message):
        pass


class Busy(Chatty):
    def on_timer(self, name):
        super().on_timer(name)
        self.decide(self.last_decided + 1, None)


class Switching(Node):
    """All nodes decide the same two blocks, but the second may build on a third."""

    fault_model = "crash"
    parent = "left"

    def on_boot(self, records):
        self.decide(1, None, block="left", parent="genesis")
        self.decide(2, None, block="top", parent=self.parent)


class Switched(Switching):
    parent = "right"


class Idle(Node):
    """Elects a leader, which passes the check of elections, and never decides."""

    fault_model = "crash"

    def on_boot(self, records):
        self.set_leader(1, self.peers[0])
