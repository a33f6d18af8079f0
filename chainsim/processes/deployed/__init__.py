"""A *deployment*: a real network in which each operator runs a node from its own folder.

Start at ``service`` for an operator's node, and at ``submit`` for a party's transactions. The
user's guide is docs/guides/real-nodes.md.
"""
