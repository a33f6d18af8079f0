"""The work of an *entry node*: a validator or full observer that is a party's only contact.

Such a party doesn't talk to all validators. It trusts its entry node to forward requests and to
report their results:

    client ── EntryRequest ──> entry node ── Request ──> all validators
    client <───── Reply ────── entry node, once it has executed the block

The other nodes send such a party no replies. ``entry_client`` has the client's part.

A full observer (a node that executes blocks but doesn't vote) may answer up to
``consensus.status_interval`` late. Censorship by an entry node can't be simulated under Raft, whose
messages the simulator doesn't read. A malicious client sends its attacks directly to the
validators.
"""

from typing import Final

from msgspec.structs import astuple

from consensus.accountability.rejections import DAMAGED
from consensus.messages import Request
from nodes.chain_spec import EntryNodes


class EntryRequest(Request, frozen=True, dict=True, tag="entry"):
    """A request on its way from a client to an entry node, which is to forward and answer it.

    The separate class models the client's connection: without it, an entry node could not tell its
    client's request from a copy that a validator has forwarded. Network faults treat it like any
    request.
    """

    @classmethod
    def of(cls, request: Request) -> EntryRequest:
        return cls(*astuple(request))

    def unwrapped(self) -> Request:
        """The request as validators pass it on and order it."""
        request = Request(*astuple(self))
        if DAMAGED in self.__dict__:
            request.__dict__[DAMAGED] = True
        return request


class AddressedRequest(EntryRequest, frozen=True, dict=True):
    """A request that names its entry node itself, which need not be one of its party's usual
    ones."""


class Customers:
    """Decides which parties one validator or full observer answers."""

    def __init__(self, node: str, entry_nodes: EntryNodes) -> None:
        self._node: Final = node
        self._entry_nodes: Final = entry_nodes
        self.served: Final[set[str]] = set()
        """The parties that have sent through this process. After a restart, a retransmission adds
        the party again."""

    def admit(self, request: EntryRequest, *, is_registered: bool) -> bool:
        """Start answering a request's party; return False if this is not its entry node."""
        party = request.sender
        if type(request) is not AddressedRequest and self._node not in self._entry_nodes.of(party):
            return False
        # Unknown names must not fill the memory. A party whose registration has not been executed
        # here yet is added when it retransmits.
        if is_registered:
            self.served.add(party)
        return True

    def answers(self, party: str) -> bool:
        """Whether the node sends its replies to ``party``."""
        return party in self.served or not self._entry_nodes.of(party)
