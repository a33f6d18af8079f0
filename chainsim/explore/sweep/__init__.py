"""Sweeps: runs one scenario under many seeds, locally or on a cluster, and collects the failures.

This is the engine of ``chainsim explore``. ``runner.py`` hands out the seeds, and ``strategies.py``
says which faults and runs each seed gets.
"""
