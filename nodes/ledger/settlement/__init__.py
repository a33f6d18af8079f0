"""Cash, transfers and delivery versus payment."""

from consensus.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "dvp")
