"""The tables of a run, with a row for each request and for each settlement."""

from consensus.module_aliases import forward_attributes

# Earlier releases had the module ``run_tables`` at this path.
__getattr__ = forward_attributes(__name__, "run_tables")
