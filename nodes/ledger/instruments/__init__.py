"""Terms, schedules and prices of bonds, bills, sukuk and metal."""

from consensus.support.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "registry")
