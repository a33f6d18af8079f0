"""Derives a scenario with random faults from a base scenario and a seed, for ``chainsim explore``.

``strategies`` has the methods of choosing a run's faults, ``faults`` the single faults and patterns
that they use, and ``market`` the transactions for testing the ledger alone. The same base and seed
always give the same scenario.
"""
