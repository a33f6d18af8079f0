"""Variants of the example Paxos that differ in what they do while idle."""

from chainsim.examples.paxos import Paxos

ALARM_US = 200_000_000


class Counting(Paxos):
    """Counts its timers, so the declaration of its base class is not true of it."""

    expiries = 0

    def on_timer(self, name):
        self.expiries += 1
        super().on_timer(name)


class Watchful(Paxos):
    """Has a timer that expires once, and one that each message from a peer restarts."""

    skip_idle = True

    def on_boot(self, records):
        super().on_boot(records)
        self.expired_us = {}
        self.set_timer("alarm", ALARM_US)

    def on_message(self, sender, message):
        if sender != self.id:
            self.set_timer("silence", 1.5 * self.timeout_us)
        super().on_message(sender, message)

    def on_timer(self, name):
        if name in ("alarm", "silence"):
            self.expired_us[name] = self.now_us
        else:
            super().on_timer(name)
