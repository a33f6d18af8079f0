"""Feeds the trace to the executable specification of PBFT."""
