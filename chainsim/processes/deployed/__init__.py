"""A network that operators run, one folder for each node (docs/guides/real-nodes.md)."""
