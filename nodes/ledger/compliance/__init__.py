"""Parties, licences, claims, holder restrictions and the programme cap."""

from consensus.support.module_aliases import forward_attributes

__getattr__ = forward_attributes(__name__, "conditions")
