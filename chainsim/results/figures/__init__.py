"""Condenses a run's tables to figures. ``run_result`` holds all of them."""

from consensus.support.module_aliases import forward_attributes

# In earlier releases, this path was that of a module, whose names stay importable.
__getattr__ = forward_attributes(__name__, "formulas")
