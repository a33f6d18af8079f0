"""Consensus protocols in other processes, driven by JSON lines (docs/guides/any-language.md).

``wire`` defines the lines, ``child`` runs one process, ``commands`` decides which commands may run,
``session`` serves one run, and ``replica`` presents one node instance to its validator.

A ``node.Node`` class answers the same lines without a process: ``host`` takes the child's place,
``port`` turns a node's calls into effects, and ``values`` and ``forging`` handle its messages.
``limits`` bounds what a node of either kind may pile up.

    scenario = load("quick", [setting("node protocol.js")])
"""

from chainsim.protocols.external.child import ChildFailure
from chainsim.protocols.external.commands import allow, setting

__all__ = ["ChildFailure", "allow", "setting"]
