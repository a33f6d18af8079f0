"""Movement of holdings: payments, delivery versus payment, freezes and market claims."""

from consensus.support.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "dvp")
