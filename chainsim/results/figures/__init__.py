"""Condenses a run's tables to figures. ``run_result`` holds all of them."""

from consensus.module_aliases import forward_attributes

# Earlier releases had the module ``formulas`` at this path.
__getattr__ = forward_attributes(__name__, "formulas")
