"""Attacks as a user would write them."""

import chainsim

SECOND_VOTE = "tests.own_attacks:SecondVote"


class SecondVote(chainsim.Attack):
    """Follows each of its COMMITs with one for a batch that doesn't exist."""

    STEADY = True

    def on_send(self, to, message):
        self.send(to, message)
        if message.TYPE == "commit" and message.sender == self.id:
            self.send(to, self.sign(message, digest=bytes(32)))


class Mute(chainsim.Attack):
    def on_send(self, to, message):
        pass


class Late(chainsim.Attack):
    def on_send(self, to, message):
        self.send(to, message, delay_us=300_000)


class Harmless(chainsim.Attack):
    def on_send(self, to, message):
        self.send(to, self.sign(message) if message.sender == self.id else message)
