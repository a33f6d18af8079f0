"""The real world: nodes as processes, with sockets, files and a clock (docs/guides/deployment.md).

``driver`` runs one node. It talks through an ``endpoint``, whose ``gate`` decides who may connect,
keeps its disk in ``files``, and records what happens in a ``journal``. ``local`` runs a whole
scenario in this way on one machine, with faults; ``deployed`` lets operators run one node each.
"""
