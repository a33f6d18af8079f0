"""Nodes of the network: validators, clients, observers, and the ledger that they replicate."""

from nodes import _compat  # noqa: F401
