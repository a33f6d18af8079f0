"""Parties, licences, claims, orders of authorities and validator governance."""

from consensus.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "conditions")
