"""Executes a run's chain again in another process, to find contracts that aren't deterministic.

That process has another hash seed, and its clock shows another date and hour. Start reading at
``comparison``. It sends each request through ``processes`` to ``executor``, the program of the
other process, and ``packing`` gets the contracts' code there.
"""
