"""Draws the transactions and rules of runs on a ledger alone.

With a ``market`` workload, such runs vary the planned transactions (``disorder``), aim further ones
at open deals (``probing``), and withdraw a condition before each settlement (``obstruction``).
Other workloads get only invalid requests and snapshots.
"""
