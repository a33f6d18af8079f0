"""``run --real``: runs a scenario, including its faults, as processes of this machine.

Parent and children both use the fault definitions of ``chainsim.simulation``.

- In the parent, ``world`` schedules faults, ``machine`` and ``disk`` apply signals and file damage,
  and ``run`` merges the children's journals and checks them.
- In each child, ``child_main`` runs the nodes, and ``conditions`` applies link, clock and Byzantine
  faults.

What each fault does to a real process:

- ``restart``: SIGKILL. Another process boots from the files.
- ``crash``, ``late-start``: SIGKILL, and the files are cut back to the last fsync; with amnesia
  they are deleted.
- ``power-loss``, ``full``: the process sends itself SIGKILL at the write or fsync. A power loss
  then crashes the others.
- ``torn-write``: a crash keeps a random part of the unsynced data.
- ``bit-rot``: bits of the file are flipped.
- ``pause``: SIGSTOP, then SIGCONT.
- ``slow``, ``slow-fsync``: after its work, the node waits until that has taken ``factor`` times as
  long.
- Link faults: the receiver drops, buffers, delays, duplicates or corrupts messages; connections
  stay open.
- Clock faults: the node's clock and timers are shifted.
- Reconfiguration: the transaction is submitted; a key change includes a restart.
- Byzantine validators and clients: the simulation's wrappers run in the node's process.

Each validator is a process, as is each client that a fault kills, pauses or makes Byzantine. The
other clients share one. Under the dashboard, faults start up to a frame later.
"""
