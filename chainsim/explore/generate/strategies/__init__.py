"""The strategies of full runs. Each turns a base scenario and a seed into a scenario.

To add one, write a pure function from a base scenario, a fault model and a seed to a scenario, and
enter it in ``STRATEGIES`` in ``chainsim.explore.sweep.strategies``. A search that learns from
earlier runs also implements ``Feedback``.
"""
