"""Rules that span several fields of a scenario."""

from consensus.support.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "rules")
