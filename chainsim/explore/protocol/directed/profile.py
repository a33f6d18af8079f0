"""Learns how a consensus protocol behaves, so that the search for forks needs no settings for it.

The search must know, for example, which messages are votes and which timers are time-outs. It
learns most of that from a *healthy run*, which has no faults. The *kernel* runs the nodes, a
*token* is a client's request, and a *phase* is all messages of one kind in one round.
"""

from collections import defaultdict
from typing import Final

from chainsim.users_protocols.protocol_run.kernel import Kernel

MAX_PHASES: Final = 40
"""Maximum number of phases in a healthy run, so that it ends even if the protocol never decides."""


class ProtocolProfile:
    """The roles of a protocol's messages and timers, as observed in the runs of one seed."""

    def __init__(self) -> None:
        self.gossip_kinds: frozenset[str] = frozenset()
        """The kinds of message that only forward tokens or ask for a peer's status."""
        self.decides = False
        """Whether a healthy run has decided."""
        self.allows_trials = False
        """Whether nodes can be copied, so that the search can try out a fault on a copy first."""
        self.phases = MAX_PHASES
        """Number of phases from the first proposal of the healthy run to its decision."""
        self.rounds = 1
        """Number of rounds that the decision took; more than 1 in a chained protocol."""
        self.first_proposer = ""
        self.normal_case_kinds: frozenset[str] = frozenset()
        """The kinds of message that proposed or voted for a value in the healthy run."""
        self.view_change_kinds: Final[set[str]] = set()
        """The kinds that are sent at a time-out, except normal-case ones such as a nil vote."""
        self.deciding_kinds: Final[set[str]] = set()
        """The kinds of message that have made a node decide."""
        self.periodic_timers: Final[set[str]] = set()
        """The timers that were seen to expire and restart themselves without any other change."""
        self.time_out_timers: Final[set[str]] = set()
        """The timers that have made a node act."""

    def is_poll(self, timer: str) -> bool:
        """Whether a timer has only ever resent messages or asked for status, like a heartbeat."""
        return timer in self.periodic_timers and timer not in self.time_out_timers

    def learn_gossip(self, kernel: Kernel) -> None:
        """Find out which kinds of message are mere gossip, and store them in ``gossip_kinds``.

        Each freshly booted node first has a timer expire, and then gets a token. A kind is gossip
        if nodes send it in response without writing to disk. At least two nodes must do so, which
        rules out the leader's proposal. Kinds that are already sent at boot don't count.
        """
        at_boot = {message.kind for message in kernel.sent}
        senders: dict[str, set[str]] = defaultdict(set)
        for number, process in enumerate(kernel.honest, 1):
            for gets_token in (False, True):
                writes = process.disk.writes
                start = len(kernel.sent)
                timer = process.first_timer
                if kernel.judge.has_failed:
                    return
                if gets_token:
                    kernel.submit(process, number)
                elif not (kernel.fire(process, timer) and timer in process.timers):
                    continue
                if process.disk.writes == writes:
                    for message in kernel.sent[start:]:
                        senders[message.kind].add(process.id)
        self.gossip_kinds = frozenset(kind for kind in senders if len(senders[kind]) > 1) - at_boot
