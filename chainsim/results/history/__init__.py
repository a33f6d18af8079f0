"""Follows a run's trace and nodes, and records what happened when."""

from consensus.support.module_aliases import forward_attributes

# In earlier releases, this path was that of a module, whose names stay importable.
__getattr__ = forward_attributes(__name__, "run_history")
