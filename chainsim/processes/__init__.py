"""Runs nodes as real processes, with sockets, files and a clock (docs/guides/real-nodes.md).

Start at ``driver``, which runs one node. It uses these modules:

- ``endpoint``: the connections to peers.
- ``gate``: decides which peers may connect.
- ``files``: the node's disk.
- ``journal``: its trace, the log of events that the checks read.

The package ``local`` runs a whole scenario on one machine, with faults. ``deployed`` lets operators
run one node each, and ``recovery`` starts a successor if their network has stopped for good.
"""
