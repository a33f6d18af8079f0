"""Nodes with the habits of code that wasn't written for chainsim."""

from chainsim.examples.paxos import Paxos


class Raises(Paxos):
    """Has three bugs. Two have one type, and end in the same line of Python's library."""

    def on_submit(self, token):
        bug = self.random.randrange(3)
        if bug == 0:
            self.random.choice([])
        if bug == 1:
            self.random.choice(())
        self.ping()

    def ping(self):
        self.pong()

    def pong(self):
        self.ping()


class Repaired(Paxos):
    def earlier_token(self):
        return max(self.promises.values(), key=lambda promise: promise.voted).token


class LoopsOverSet(Repaired):
    def send(self, to, message, **options):
        for peer in {to} if isinstance(to, str) else set(to):
            super().send(peer, message, **options)


class HoldsLambda(Repaired):
    def on_boot(self, records):
        self.order = lambda: 0
        super().on_boot(records)


class InMemory(Repaired):
    def store(self, record, **options):
        pass


class Diskless(InMemory):
    has_disk = False
