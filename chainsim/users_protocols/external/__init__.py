"""Consensus protocols in other processes, driven by JSON lines (docs/guides/any-language.md).

    replica ──> session ──> child (a process), or host ──> node ──> port

Start at ``wire``, which defines the lines. ``child`` runs one process, ``commands`` decides which
commands may run, ``session`` serves one run, and ``replica`` presents one node instance to its
validator.

A ``node.Node`` class answers the same lines without a process: ``host`` takes the child's place,
``port`` turns a node's calls into effects, and ``values`` and ``forging`` handle its messages.
``limits`` bounds what a node of either kind may pile up. Runs of the protocol alone
(``protocol_run``) share it, and ``rules``.

    scenario = load("quick", [setting("node protocol.js")])

Other packages' outputs must explain such a protocol's failures, use its terms and assume nothing of
PBFT. ``test_diagnostics.py``, ``test_own_terms.py`` and ``test_statements.py`` test that.
"""

from chainsim.users_protocols.external.child import ChildFailure
from chainsim.users_protocols.external.commands import allow, setting

__all__ = ["ChildFailure", "allow", "setting"]
