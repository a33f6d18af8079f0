"""``chainsim.Node`` for type checkers. The package ``chainsim`` names its API only through here
and the neighbouring modules, so that any layer may import it for its version."""

from chainsim.users_protocols.external.node import Node

__all__ = ["Node"]
