"""``run --real``: runs a scenario, including its faults, as processes of this machine.

Parent and children both use the fault definitions of ``chainsim.simulation``.

- In the parent, ``world`` schedules faults, ``machine`` and ``disk`` apply signals and file damage,
  and ``run`` merges the children's journals and checks them.
- In each child, ``member`` runs the nodes, and ``conditions`` applies link, clock and Byzantine
  faults.
"""
