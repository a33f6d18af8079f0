"""Nodes that go through rounds without electing a leader.

The determinism check imports a class in a new process, which takes far longer for a test module.
"""

from dataclasses import dataclass

import chainsim


@dataclass
class Open:
    round: int


@dataclass
class Poll:
    slot: int


class Leaderless(chainsim.Node):
    """Stores and announces ever higher rounds, and decides nothing."""

    fault_model = "crash"

    def on_boot(self, records):
        self.round = 0
        self.on_timer("retry")

    def on_timer(self, name):
        self.round += 1
        self.store(Open(self.round))
        self.send(self.others, Open(self.round))
        self.send(self.others, Poll(1))
        self.set_timer("retry", 4 * self.timeout_us)

    def on_submit(self, token):
        pass

    def on_message(self, sender, message):
        pass


class LedOnce(Leaderless):
    def on_boot(self, records):
        self.set_leader(1, self.peers[0])
        super().on_boot(records)
