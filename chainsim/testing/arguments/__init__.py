"""Checks the arguments of the methods of ``Cluster``, and converts them for the simulation."""
