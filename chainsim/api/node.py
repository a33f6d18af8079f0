"""Re-exports ``Node``, the base class of users' own protocols, for type checkers.

The top-level package ``chainsim`` takes all its public names from ``chainsim.api``. The import
rules then need only one exception to let any layer import that package for its version.
"""

from chainsim.users_protocols.external.node import Node

__all__ = ["Node"]
