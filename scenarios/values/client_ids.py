"""Names a party's *client*, the node that sends its transactions.

The client has the party's id. If a validator has that id too, the client's ends in ``.desk``.
"""

from collections.abc import Collection
from typing import Final

MONITOR: Final = "Monitor"
"""The party and client that measure the uptime in a second run. No user's id has a capital."""


def client_id(party: str, validators: Collection[str]) -> str:
    """The node id of a party's client."""
    return f"{party}.desk" if party in validators else party


def party_of(node: str) -> str:
    """The party that a validator or a client belongs to."""
    return node.removesuffix(".desk")
