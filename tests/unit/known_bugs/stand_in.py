"""A scripted network for ``Node`` classes, which shares no code with the simulator.

Nodes are numbered from 0. The network only delays, loses and repeats messages, fires timers that
are set, restarts nodes with all they stored, and lets at most f nodes lie without forging an honest
node's signature.
"""

import dataclasses
import pickle

A, B, C = "a" * 16, "b" * 16, "c" * 16


class Host:
    """Replaces the members of Node that reach the simulator."""

    timeout_us = 300_000

    @property
    def last_decided(self):
        return len(self._net.ledgers[self.id])

    def send(self, to, message, **_):
        self._net.signed.update(signatures(message))
        for peer in [to] if isinstance(to, str) else to:
            packet = self.id, peer, copied(message)
            self._net.flight.append(packet)
            self._net.history.append(packet)

    def store(self, record, *, replace=False):
        if replace:
            self._net.disks[self.id].clear()
        self._net.disks[self.id].append(copied(record))

    def set_timer(self, name, after_us):
        self._net.timers[self.id, name] = self._net.now + after_us

    def cancel_timer(self, name):
        self._net.timers.pop((self.id, name), None)

    def decide(self, index, token, *, block=None):
        assert index == self.last_decided + 1
        self._net.ledgers[self.id].append((token, block))

    def set_leader(self, term, leader):
        pass


def copied(value):
    """A deep copy, several times faster than that of the module ``copy``."""
    return pickle.loads(pickle.dumps(value))


def signatures(value):
    if dataclasses.is_dataclass(value):
        if hasattr(value, "signer"):
            yield value
        value = list(vars(value).values())
    if isinstance(value, list):
        for item in value:
            yield from signatures(item)


def ids(nodes):
    return [f"n{digit}" for digit in str(nodes)]


class Net:
    """Groups of nodes are strings of digits, such as "012"."""

    def __init__(self, cls, n, liars=""):
        self.cls = type(cls.__name__, (Host, cls), {})
        self.everyone = "".join(map(str, range(n)))
        self.peers = tuple(ids(self.everyone))
        byzantine = cls.fault_model == "byzantine"
        self.f = (n - 1) // (3 if byzantine else 2)
        self.quorum = (n + self.f) // 2 + 1 if byzantine else n // 2 + 1
        self.liars = ids(liars)
        assert len(self.liars) <= (self.f if byzantine else 0)
        self.disks = {peer: [] for peer in self.peers}
        self.ledgers = {peer: [] for peer in self.peers}
        self.nodes, self.timers, self.flight, self.history = {}, {}, [], []
        self.signed, self.now = set(), 0
        self.restart(self.everyone)

    def restart(self, nodes):
        for peer in ids(nodes):
            self.timers = {key: at for key, at in self.timers.items() if key[0] != peer}
            node = self.nodes[peer] = object.__new__(self.cls)
            others = tuple(other for other in self.peers if other != peer)
            vars(node).update(_net=self, id=peer, peers=self.peers, others=others)
            vars(node).update(max_faulty=self.f, quorum=self.quorum)
            node.on_boot(copied(self.disks[peer]))

    def submit(self, nodes, token):
        for peer in ids(nodes):
            self.nodes[peer].on_submit(token)

    def fire(self, nodes, name):
        for peer in ids(nodes):
            if self.timers.pop((peer, name), None) is not None:
                self.nodes[peer].on_timer(name)

    def deliver(self, to, kinds="", by=None):
        """Deliver matching messages until none is left. Senders default to the receivers."""
        receivers, senders = ids(to), ids(to if by is None else by)
        for _ in range(100_000):
            for position, (sender, receiver, message) in enumerate(self.flight):
                wanted = not kinds or type(message).__name__ in kinds.split()
                if wanted and sender in senders and receiver in receivers:
                    del self.flight[position]
                    self.nodes[receiver].on_message(sender, copied(message))
                    break
            else:
                return
        raise AssertionError("the messages never end")

    def lose(self):
        self.flight.clear()

    def sent(self, kind, **fields):
        found = []
        for _, _, message in self.history:
            is_new = isinstance(message, kind) and message not in found
            if is_new and all(getattr(message, name) == value for name, value in fields.items()):
                found.append(message)
        return found

    def lie(self, liar, to, message):
        (sender,) = ids(liar)
        assert sender in self.liars
        for signed in signatures(message):
            assert signed.signer in self.liars or signed in self.signed, "a forged signature"
        for peer in ids(to):
            self.nodes[peer].on_message(sender, copied(message))

    def heal(self, seconds=10):
        end = self.now + seconds * 1e6
        while self.now < end:
            self.deliver(self.everyone)
            (peer, name), at = min(self.timers.items(), key=lambda item: item[1])
            self.now = max(self.now, at)
            self.fire(peer[1:], name)

    def honest(self):
        return [ledger for peer, ledger in self.ledgers.items() if peer not in self.liars]

    def forked(self):
        ledgers = self.honest()
        return any(one[: len(two)] != two[: len(one)] for one in ledgers for two in ledgers)
