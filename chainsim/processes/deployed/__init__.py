"""A network that operators run, one folder for each node (docs/guides/real-nodes.md).

Start at ``service`` for an operator's node, and at ``submit`` for a party's transactions.
"""
