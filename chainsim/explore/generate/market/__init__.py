"""Draws the transactions and rules of runs that test the ledger alone, without network or
consensus.

A ``market`` workload plans random deals, such as auctions and trades. These modules make its plan
harder for the ledger:

- ``disorder`` delays, repeats and alters the planned transactions;
- ``probing`` inserts transactions that interfere with open deals;
- ``obstruction`` withdraws a condition of a settlement, such as the buyer's cash, just before it.

Runs of other workloads only get invalid requests, and restore the ledger from snapshots.
"""
