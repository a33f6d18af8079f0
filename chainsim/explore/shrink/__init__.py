"""Reduces a failing scenario to a minimal one.

A failure keeps its ``category``: a livelock stays a livelock, and an exception keeps its line.
"""

from consensus.support.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "shrinker")
