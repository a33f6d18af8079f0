"""A network that operators run, one folder for each node (docs/guides/deployment.md)."""
