"""Reduces a failing scenario to a minimal one."""

from consensus.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "shrinker")
