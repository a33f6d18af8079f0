"""The id of a party's client: that of the party, with ``.desk`` if a server has that id too."""

from collections.abc import Collection


def client_id(party: str, validators: Collection[str]) -> str:
    """The node id of a party's client."""
    return f"{party}.desk" if party in validators else party


def party_of(node: str) -> str:
    """The party that a validator or a client belongs to."""
    return node.removesuffix(".desk")
