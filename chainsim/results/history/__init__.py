"""Follows a run's trace and nodes, and records what happened when."""

from consensus.module_aliases import forward_attributes

# Earlier releases had the module ``run_history`` at this path.
__getattr__ = forward_attributes(__name__, "run_history")
