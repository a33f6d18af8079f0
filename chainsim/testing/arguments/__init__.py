"""Checks the arguments that a test passes to its ``Cluster`` (the simulated network that it
controls), and converts them for the simulation."""
