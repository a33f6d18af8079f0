"""Runs nodes as real processes, with sockets, files and a clock (docs/guides/real-nodes.md).

Start at ``driver``, which runs one node. It talks through an ``endpoint``, whose ``gate`` decides
who may connect, keeps its disk in ``files``, and writes its trace with ``journal``. ``local`` runs
a whole scenario in this way on one machine, with faults; ``deployed`` lets operators run one node
each, and ``recovery`` starts the successor of their network.
"""
