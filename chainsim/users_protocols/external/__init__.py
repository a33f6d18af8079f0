"""Hosts users' consensus protocols, which talk to the simulator in lines of JSON.

A protocol is either a program in any language (docs/guides/any-language.md) or a Python subclass of
``node.Node``. This line loads a scenario that uses a program:

    scenario = load("quick", [setting("node protocol.js")])

An event takes this path:

    replica ──> session ──> child (a process), or host ──> node ──> port

- ``wire`` defines the lines; start reading there.
- ``replica`` presents one node of the protocol to its validator, and ``session`` serves one run.
- ``child`` runs a program's process, and ``commands`` decides which commands may run.
- ``host`` answers the same lines for a ``Node`` class, without a process. ``port`` turns the node's
  calls into effects, ``values`` handles its messages, and ``forging`` alters them for attacks.
- ``limits`` bounds the resources of a node of either kind. The package ``protocol_run``, which runs
  a protocol without a ledger, shares ``limits`` and ``rules``.

Other packages' outputs must explain such a protocol's failures, use its terms and assume nothing of
PBFT. ``test_diagnostics.py``, ``test_own_terms.py`` and ``test_statements.py`` test that.
"""

from chainsim.users_protocols.external.child import ChildFailure
from chainsim.users_protocols.external.commands import allow, setting

__all__ = ["ChildFailure", "allow", "setting"]
