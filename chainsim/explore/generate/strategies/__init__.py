"""The search strategies that simulate a whole network. Each turns a base scenario and a seed into a
scenario with faults.

To add one, write a pure function from a base scenario, a fault model (the faults that may be drawn)
and a seed to a scenario, and enter it in ``STRATEGIES`` in ``chainsim.explore.sweep.strategies``. A
search that learns from earlier runs also implements ``Feedback``.
"""
