"""Flawed protocols of a few lines.

A run fingerprints all that its protocol's module imports, and a second process imports it again, so
this module must import nothing else.
"""

import chainsim


class Selfish(chainsim.Node):
    """Decides each token that it gets, without asking anyone."""

    fault_model = "crash"

    def on_boot(self, records):
        self.count = 0

    def on_submit(self, token):
        self.count += 1
        self.send(self.others, token)
        self.decide(self.count, token)

    def on_message(self, sender, message):
        pass


class Mute(Selfish):
    def on_submit(self, token):
        pass


class Broken(Selfish):
    def on_message(self, sender, message):
        raise ValueError("a mistake of the protocol")
