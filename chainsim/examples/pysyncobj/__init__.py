"""An adapter that runs the Raft library PySyncObj, unmodified, as an external protocol.

    python -m chainsim.examples.pysyncobj FOLDER

``FOLDER`` holds the library, as ``pip install --target`` leaves it. ``node.py`` gives it a
transport, a clock and randomness, and ``files.py`` gives it files on the simulated disk.

- Network: the adapter implements the library's ``Transport`` on ordered links, and ticks after
  every message.
- Time: the library's monotonic clock is virtual and never runs backwards. Elections start after
  half of ``consensus.view_change_timeout`` to all of it; heartbeats are a seventh of it apart.
- Decisions: the replicated object is the list of tokens, so snapshots are checked by their content.
- Disk: a crash kills the process but loses no writes, unless you pass ``--power-loss``.
- Compaction starts at 5,000 entries, as in the library, which a sweep doesn't reach.
  ``--compact-after 8`` tests it.
- Each vote is reported as a claim, so chainsim notices if a node changes or forgets its vote.
"""
