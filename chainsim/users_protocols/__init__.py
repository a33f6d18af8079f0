"""Support for consensus protocols that users write themselves.

- ``external`` hosts such a protocol, as a child process or as a Python class.
- ``protocol_run`` runs a protocol alone, without the ledger and clients, for fast searches.
- ``timeline`` lists what the nodes did in a run.
"""
