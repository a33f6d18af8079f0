"""The tables of a run, with a row for each request and for each settlement."""

from consensus.support.module_aliases import forward_attributes

# In earlier releases, this path was that of a module, whose names stay importable.
__getattr__ = forward_attributes(__name__, "run_tables")
